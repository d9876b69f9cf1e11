"""Line results and the exit code derived from them."""

import pytest

from cluster.commands.script import parse_script_lines
from cluster.scripts.results import VALUES_MAX, LineResult, ScriptTracker
from cluster.scripts.verdict import add_script_findings
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.events import CommandDone
from cluster.telemetry.verdict import Finding, FindingKind, Verdict, decide


def line_with(*outcomes):
    result = LineResult(parse_script_lines("every 1s get pet")[0])
    for outcome in outcomes:
        result.add(CommandResult(CommandOutcome(outcome)))
    return result


@pytest.mark.parametrize(
    ("outcomes", "overall", "code"),
    [
        ("done", "done", 0),
        ("needless", "needless", 0),
        ("met cancelled", "met", 0),
        ("rejected done failed", "done", 0),
        ("met missed met", "missed", 1),
        ("rejected", "rejected", 3),
        ("rejected failed", "failed", 3),
        ("cancelled", "cancelled", 3),
        ("no_response", "no_response", 3),
        ("not_run", "not_run", 3),
    ],
)
def test_overall_outcome_and_exit_code(outcomes, overall, code):
    line = line_with(*outcomes.split())
    assert line.document()["outcome"] == overall
    assert decide(add_script_findings([], [line])).code == code


@pytest.mark.parametrize(
    ("outcome", "kind", "verdict"),
    [
        ("missed", FindingKind.ERROR, Verdict.VIOLATION),
        ("rejected", FindingKind.VIOLATED, Verdict.VIOLATION),
        ("rejected", FindingKind.ERROR, Verdict.ERROR),
        ("rejected", FindingKind.UNTESTED, Verdict.VACUOUS),
        ("done", FindingKind.UNEXPLAINED, Verdict.UNKNOWN),
    ],
)
def test_only_a_missed_line_outranks_the_other_findings(outcome, kind, verdict):
    assert decide(add_script_findings([Finding(kind)], [line_with(outcome)])).kind is verdict


def test_values_of_a_repeated_get_are_bounded_and_say_so():
    line = line_with()
    for number in range(VALUES_MAX + 1):
        assert not line.document().get("values_truncated")
        line.add(CommandResult(CommandOutcome.DONE, value=str(number)))
    entry = line.document()
    assert (len(entry["values"]), entry["values_truncated"], entry["counts"]) == (
        VALUES_MAX,
        True,
        {"done": VALUES_MAX + 1},
    )


def test_tracker_matches_responses_by_client_request_and_repetition():
    def response(seat, request, outcome, fault=0):
        return CommandDone.from_result(1, seat, request, "", CommandResult(CommandOutcome(outcome), fault=fault))

    tracker = ScriptTracker(parse_script_lines("every 1s pause leader 1s\nat 1 heal\nat 2 undo"), "me")
    tracker.record_submitted(0, 7)
    tracker.record_submitted(1, 8)
    tracker.feed([response("me", 7, "done", fault=4), response("you", 8, "done"), response("#5", 0, "done")])
    tracker.feed([response("#4", 0, "done"), response("#4", 0, "rejected"), response("#4", 0, "done")])
    counts = [line.document()["counts"] for line in tracker.results.snapshot()]
    assert counts == [{"done": 2, "rejected": 1}, {"no_response": 1}, {"not_run": 1}]
