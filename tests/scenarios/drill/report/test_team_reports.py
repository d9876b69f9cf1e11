"""Who did what in the saved file, reports, post-mortem, timeline and comparisons of a team drill."""

from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.engine.changes import list_changes
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import Pause, Remark
from scenarios.drill.model.team import Member, NotPermitted, Role
from scenarios.drill.prompt.text_prompt import TextPrompt
from scenarios.drill.report.comparison import TEAM_EXCLUSION_REASON, compare, exclusion_reason
from scenarios.drill.report.debrief.timeline import build_timeline
from scenarios.drill.report.history import score_and_save
from scenarios.drill.report.postmortem import render_postmortem, render_timeline
from scenarios.drill.report.practice import due_times_by_slug
from scenarios.drill.report.results import read_results
from scenarios.drill.saved.saved_drill import SavedDrill, read, write
from tests.scenarios.drill.model.test_team import ANN, BOB, IDA, OTTO, PLAN, SPEC, create_team_session
from tests.scenarios.drill.report.test_postmortem import rows, sections
from tests.scenarios.drill.saved_drills import GOOD_RESPONSE, build_drill, with_log
from tui.cli.drill.drills import command
from tui.cli.drill.report import build_drill_json, format_drill_report

SOLO = build_drill("..✖✖✓✓", *GOOD_RESPONSE, (71, Verb.NOTE, "w1 was paused"))


def build_team_drill(responder: Member = BOB) -> SavedDrill:
    """Return `SOLO`, with Ann performing the commander's actions and `responder` all the others."""
    actions = tuple(
        replace(record, actor=responder.name if responder.may_perform(record.action.verb) else ANN.name)
        for record in SOLO.log.actions
    )
    remarks = (Remark(50.0, "hint", "check w1", IDA.name),)
    return with_log(SOLO, actions=actions, remarks=remarks, team=(OTTO, IDA, ANN, responder))


def test_team_scores_the_same_as_one_person_with_the_same_actions() -> None:
    assert build_team_drill().score == SOLO.score


def test_team_and_solo_drills_are_saved_in_the_same_format(tmp_path: Path) -> None:
    team = score_and_save(build_team_drill().log, SPEC, tmp_path, blind=True)
    assert (team.format, score_and_save(SOLO.log, SPEC, None, blind=True).format) == (12, 12)
    (path,) = tmp_path.iterdir()
    assert read(path).log == team.log


def test_saved_drill_with_an_invalid_team_is_rejected(tmp_path: Path) -> None:
    write(tmp_path / "drill.json", with_log(SOLO, team=(ANN, Member("Bob\x1b[2J", Role.RESPONDER))))
    with pytest.raises(UsageError, match=r"log\.team"):
        read(tmp_path / "drill.json")


def test_postmortem_lists_the_participants_and_names_each_actor() -> None:
    found = sections(build_team_drill())
    assert "**Team:** Ann + Bob" in found[""]
    assert rows(found["Participants"]) == [
        ("Ann", "incident commander", "1 severity declaration, 1 status update, 1 request to resolve"),
        ("Bob", "responder", "1 acknowledgment, 2 pins, 1 diagnosis, 1 detail answer, 1 change, 1 summary"),
        ("Ida", "instructor", "1 hint"),
        ("Otto", "observer", "no actions"),
    ]
    actors = {time: actor for time, actor, _ in rows(found["Timeline"]) if actor}
    assert actors == {
        **dict.fromkeys(("T+0:06", "T+0:15", "T+0:16", "T+0:25"), "Bob"),
        **dict.fromkeys(("T+0:08", "T+0:10", "T+1:10"), "Ann"),
        "T+0:07": "Ida",
    }
    assert all("(by Bob)" in found[title] for title in ("Summary", "Root cause", "Evidence", "What was tried"))
    assert "he responder" not in "".join(found.values())


def test_postmortem_names_the_instructor_who_paused() -> None:
    found = sections(with_log(build_team_drill(), pauses=(Pause(56.0, 57.0, IDA.name),)))
    assert ("Ida", "instructor", "1 hint, 1 pause") in rows(found["Participants"])
    assert [time for time, actor, _ in rows(found["Timeline"]) if actor == "Ida"] == ["T+0:07", "T+0:13"]


def test_solo_documents_have_no_team_content() -> None:
    assert "Participants" not in sections(SOLO)
    assert "| Who |" not in render_postmortem(SOLO, SPEC) + render_timeline(SOLO, SPEC)
    assert "participants" not in build_drill_json(SOLO)


def test_names_stay_text_in_markdown() -> None:
    drill = build_team_drill(Member("<b>|*x*[y](z)", Role.RESPONDER))
    for document in (render_postmortem(drill, SPEC), render_timeline(drill, SPEC)):
        assert document.count("](z)") == document.count(r"\<b\>\|\*x\*\[y\](z)") > 0


def test_timeline_document_has_a_row_for_every_action(tmp_path: Path) -> None:
    drill = build_team_drill()
    write(tmp_path / "team.json", drill)
    result = CliRunner().invoke(command, ["--timeline", str(tmp_path / "team.json")], catch_exceptions=False)
    actors = [actor for _, actor, _ in rows(result.stdout.partition("## Events")[2]) if actor not in ("", "Ida")]
    assert actors == [record.actor for record in drill.log.actions]


def test_debrief_report_and_json_name_each_actor() -> None:
    drill = build_team_drill()
    events = [text for _, text in build_timeline(drill.log)]
    assert {"[Bob] ack", "[Ann] severity 1", "[Ida] instructor hint: check w1"} <= set(events)
    assert [change.author_label for change in list_changes(drill.log.batches, drill.log.actions)] == ["Bob"]
    assert "fencing=on (by Bob)" in format_drill_report(drill)
    commander, *_ = msgspec.to_builtins(build_drill_json(drill))["participants"]
    assert commander == {"name": "Ann", "role": "commander", "commands": {"severity": 1, "update": 1, "resolve": 1}}


def test_team_result_is_no_persons_result(tmp_path: Path) -> None:
    team = replace(build_team_drill(), trainee="Ann")
    write(tmp_path / "a.json", team)
    write(tmp_path / "b.json", replace(SOLO, trainee="Ann"))
    results = read_results([str(tmp_path)]).results
    assert [result.person for result in results] == ["Ann (Ann + Bob)", "Ann"]
    assert exclusion_reason(team) == TEAM_EXCLUSION_REASON
    (comparison,) = compare(results)
    assert [(person.name, person.drill_count) for person in comparison.people] == [("Ann", 1)]
    assert due_times_by_slug([team]) == {}


def test_single_remote_responder_is_compared_but_does_not_affect_the_hosts_schedule() -> None:
    drill = with_log(SOLO, team=(ANN, IDA))
    assert (drill.responder_label, exclusion_reason(drill)) == ("Ann", "")
    assert due_times_by_slug([drill]) == {}


def test_text_prompt_acts_within_the_members_role() -> None:
    session = create_team_session()
    prompt = TextPrompt(session, SPEC, PLAN, BOB)
    assert prompt.execute("ack") == []  # the usual next step, setting the severity, is the commander's
    with pytest.raises(NotPermitted):
        prompt.execute("severity 1")
    assert [record.actor for record in session.actions] == ["Bob"]
