"""Demo captions and counters, which are derived only from a run's records."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.spec.demo import Caption, DemoSpec, HeadlineNumber
from scenarios.watch.demo import current_caption, headline_number
from scenarios.watch.run_view import ObservedFault, RunView
from tests.scenarios.watch.test_differences import BROKEN, CANONICAL
from tests.tui.golden.recorded_runs import incidents_at, load_recorded_runs


def _demo() -> DemoSpec:
    demo = load_incident(load_recorded_runs().slug).spec.demo
    assert demo is not None
    return demo


def test_captions_follow_the_records() -> None:
    moments = [0.05, 1.0, 1.6, 0.0]
    said = {
        side: [current_caption(incidents_at(at, (side,)).runs[side], _demo(), "") for at in moments]
        for side in ("broken", "canonical")
    }
    assert said["broken"][:2] == said["canonical"][:2]
    by_trigger = {sentence.trigger: sentence.text for sentence in _demo().captions}
    assert said["broken"][-1] == by_trigger["counter > 0"].format(number=10)
    assert said["canonical"][-1] == by_trigger["ledger/payd:rejected"]
    assert len({*said["broken"]}) == len(moments)


def test_no_caption_before_the_run_starts() -> None:
    assert current_caption(RunView(), _demo(), "") == ""


@pytest.mark.parametrize(
    ("number", "broken", "canonical"),
    [
        (HeadlineNumber(title="", dashboard_column="charges"), 2, 0),
        (HeadlineNumber(title="", dashboard_column="charges", aggregate="sum"), 5, 3),
        (HeadlineNumber(title="", dashboard_column="charges", aggregate="max"), 2, 1),
        (HeadlineNumber(title="", dashboard_column="charges", aggregate="distinct"), 2, 1),
        (HeadlineNumber(title="", dashboard_counter="charged"), 5, 2),
        (HeadlineNumber(title="", dashboard_counter="gone since"), None, None),
    ],
)
def test_large_number_matches_the_view(number: HeadlineNumber, broken: int | None, canonical: int | None) -> None:
    assert (headline_number(BROKEN, number), headline_number(CANONICAL, number)) == (broken, canonical)


def test_duration_is_shown_unscaled() -> None:
    assert BROKEN.description is not None
    since = replace(BROKEN.counters[1], value="80.2 s")
    counted = replace(BROKEN, description=replace(BROKEN.description, scale=4.0), counters=(BROKEN.counters[0], since))
    assert headline_number(counted, HeadlineNumber(title="", dashboard_counter="charged", is_seconds=True)) == 20.05


def test_caption_numbers_have_thousands_separators() -> None:
    demo = DemoSpec(
        summary="",
        question="",
        correct_answer="",
        wrong_answers=(),
        headline_number=HeadlineNumber(title="", dashboard_counter="charged"),
        captions=(Caption(trigger="counter > 4", text="{number} and {bad}"),),
    )
    many = replace(BROKEN, workload_start_ns=1, counters=(BROKEN.counters[0], replace(BROKEN.counters[1], value=4_995)))
    assert current_caption(many, demo, "") == "4,995 and 0"
    assert current_caption(CANONICAL, demo, "") == ""
    unpaired = replace(demo, captions=(Caption(trigger="begin", text="} {{{number}}} {"),))
    assert current_caption(many, unpaired, "") == "} {4,995} {"


def test_each_caption_stays_long_enough_to_read() -> None:
    s = 1_000_000_000
    moments = {
        "begin": "calm",
        "fault:pause": "it stands still",
        "after:pause": "it is back",
        "trace:removing": "it is removed",
    }
    demo = DemoSpec(
        summary="",
        question="",
        correct_answer="",
        wrong_answers=(),
        headline_number=HeadlineNumber(title="", dashboard_counter=""),
        captions=(
            *(Caption(trigger=on, text=says) for on, says in moments.items()),
            Caption(trigger="verdict:FAIL", text="gone"),
        ),
    )
    pause = ObservedFault(0, "pause", "db3", "", None, 15 * s, 17 * s)
    run = RunView(workload_start_ns=10 * s, faults=(pause,), first_record_ns={"trace/db1.jsonl:removing": 16 * s})
    told = [current_caption(replace(run, now_ns=now_s * s), demo, "") for now_s in (17, 18, 30)]
    assert told == ["it stands still", "it is removed", "it is removed"], (
        "a later line of the card is not taken back by an earlier one"
    )
    judged = replace(run, now_ns=17 * s, outcome=incidents_at().runs["broken"].outcome)
    assert current_caption(judged, demo, "") == "gone", "the verdict is shown without delay"
