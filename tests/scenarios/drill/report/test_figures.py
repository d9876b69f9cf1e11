"""The figures in a post-mortem, checked against the raw records of the drill's runs."""

import json
import re
from pathlib import Path
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from scenarios.catalog import load_incident, load_specs
from scenarios.drill.engine.alerting import AlertMonitor
from scenarios.drill.launch.factory import load_drill_spec, plan_drill
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import GroundTruth
from scenarios.drill.model.log import DrillLog
from scenarios.drill.report.history import score_and_save
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.impact_units import ImpactMeter
from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION
from scenarios.drill.scoring.truth_resolver import find_ground_truth
from scenarios.records.outcome import AlertFired
from scenarios.spec.causes import cause_names, spec_for_cause
from scenarios.spec.drill import ImpactUnit
from tests.scenarios.drill.report.test_postmortem import rows, sections
from tests.scenarios.drill.saved_drills import build_drill, with_log
from tests.scenarios.drill.scoring.test_truth_resolver import SPEC, S, charge, fault_line, write_run
from tui.cli.drill.report import format_drill_report
from tui.modes.drill.debrief import build_debrief

PLAN = replace(plan_drill(SPEC, 7, 2), decoys=())
RUN_S = 20
PAGE_S = RUN_S + 9  # in the first run after the baseline
DURATION = re.compile(r"\d ?(?:ms|s|min)\b|/s\b|\b(?:milliseconds?|seconds|minutes?|(?:per|a|one) second(?![ \w]))")


class Run(NamedTuple):
    duplicated: frozenset[str]
    is_overloaded: bool
    scale: int


ORDERS = [f"order-{number}" for number in range(1, 7)]
RUNS = st.builds(
    Run,
    st.just(frozenset()) | st.frozensets(st.sampled_from(ORDERS), min_size=1),
    st.sampled_from([False, False, True]),
    st.sampled_from([1, 2, 3]),
)


def write_scaled_run(root: Path, run: Run):
    ledger = [charge(order, "w2", 5) for order in ORDERS]
    ledger += [charge(order, "w1", at_s) for at_s, order in enumerate(sorted(run.duplicated), 8)]
    outcome = write_run(
        root, ledger, [fault_line(0, "landed", 4, who=["w1"]), fault_line(0, "ended", 4 + 2 * run.scale)]
    )
    params = root / "params.json"
    params.write_text(json.dumps(json.loads(params.read_text()) | {"scale": run.scale}))
    return outcome


def run_drill(root: Path, runs: list[Run], changed_s: int) -> SavedDrill:
    """Score a drill of one baseline batch and `runs`, in which the trainee changes a setting at `changed_s`."""
    broken = SPEC.variant_settings("broken")
    batches = [BatchResult(1, False, 0, RUN_S - 1, "PASS", 0, broken, "", scale=1)]
    for index, run in enumerate(runs, 1):
        outcome = write_scaled_run(root / str(index), run)
        began_s = index * RUN_S
        batches.append(
            BatchResult(
                batches[-1].number + (not batches[-1].invalid),
                True,
                began_s,
                began_s + RUN_S - 1,
                outcome.verdict,
                outcome.violations.count,
                broken | ({"fencing": "on"} if changed_s <= began_s else {}),
                outcome.run_dir,
                host_overloaded=run.is_overloaded,
                truth=find_ground_truth(SPEC, outcome),
                scale=run.scale,
            )
        )
    change = ActionRecord(changed_s, DrillAction(Verb.MITIGATE, "fencing=on"))
    page = AlertFired("DuplicateCharges", PAGE_S, 1, "duplicate charges: 1")
    log = DrillLog(PLAN, tuple(batches), (change,), (page,), 6, rules_version=CURRENT_RULES_VERSION)
    return score_and_save(log, SPEC, None, blind=False)


def read_lines(batch: BatchResult, file: str) -> list[dict]:
    return [json.loads(line) for line in Path(batch.run_dir, file).read_text().splitlines()]


def charged_twice(*batches: BatchResult) -> list[str]:
    charged = ([line["order"] for line in read_lines(batch, "ledger/payd.jsonl")] for batch in batches)
    return [order for orders in charged for order in set(orders) if orders.count(order) > 1]


def duplicate_times_s(*batches: BatchResult) -> list[float]:
    return [
        batch.began_s + (line["mono_ns"] - read_lines(batch, "phases.jsonl")[0]["mono_ns"]) / S
        for batch in batches
        for line in read_lines(batch, "ledger/payd.jsonl")
        if line["caller"] == "w1"
    ]


def numbers(pattern: str, text: str) -> set[float]:
    return set(map(float, re.findall(pattern, text)))


def drill_time_s(text: str) -> int:
    sign, minutes, seconds = re.search(r"T([+−])(\d+):(\d\d)", text).groups()
    return PAGE_S + (60 * int(minutes) + int(seconds)) * (1 if sign == "+" else -1)


@pytest.mark.exhaustive
@settings(max_examples=60, deadline=None)
@given(runs=st.lists(RUNS, min_size=1, max_size=5), changed_s=st.integers(PAGE_S, 6 * RUN_S))
def test_figures_agree_with_the_records(tmp_path_factory, runs: list[Run], changed_s: int) -> None:
    drill = run_drill(tmp_path_factory.mktemp("drill"), runs, changed_s)
    found = sections(drill)
    affected = drill.log.batches[1:]
    scored = [batch for batch in affected if not batch.host_overloaded]
    impacted = [batch for batch in scored if charged_twice(batch)]

    stated_scales = re.findall(r"\d+", "".join(re.findall(r"Time scale:\*\* ([^(]*)", found[""]))) or ["1"]
    assert set(map(int, stated_scales)) == {1, *(run.scale for run in runs)}
    for time, event in rows(found["Timeline"]):
        if event.startswith("Batch") and "charged twice" in event:
            span = [batch for batch in affected if drill_time_s(time) <= batch.began_s < drill_time_s(event)]
            assert numbers(r"(\d+) orders? charged twice", event) == {len(charged_twice(*span))}
        elif event.startswith("Alert"):
            assert ("without a valid result" in event) == runs[0].is_overloaded
    if not scored:
        assert "impact is unknown" in found["Summary"]
        return

    landed, ended = (line["mono_ns"] for line in read_lines(affected[0], "faults.jsonl"))
    assert numbers(r"([\d.]+) s\b", found["Trigger"]) == {(ended - landed) / S}
    totals = numbers(r"(\d+) orders? charged twice", found["Summary"] + found["Impact"] + found["Action items"])
    assert totals == ({len(charged_twice(*impacted))} if impacted else set())
    assert numbers(r"Not counted: (\d+) runs? without", found["Impact"]) == {len(affected) - len(scored)} - {0}
    if impacted:
        began, until = re.search(r"Duration: .* from (\S+) to (\S+)", found["Impact"]).groups()
        times_s = duplicate_times_s(*impacted)
        assert (drill_time_s(began), drill_time_s(until)) == (times_s[0], times_s[-1])
        if affected[0] in impacted:
            assert f"Time to detect: {PAGE_S - times_s[0]:.0f} s after the first record" in found["Detection"]
        assert f"Extent: {len(impacted)} of {len(scored)} scored batch" in found["Impact"]
    is_ongoing = affected[-1] in impacted and changed_s <= affected[-1].began_s
    for claim in ("**Status:** ongoing", "had not recovered", "still ongoing"):
        assert (claim in "".join(found.values())) == is_ongoing

    ((_, _, effect, _),) = rows(found["What was tried"])
    after = [batch for batch in affected if batch.began_s >= changed_s]
    assert ("no complete batch ran" in effect) == (not after)
    has_result = any(batch in scored for batch in after)
    assert numbers(r"(\d+) runs? after the change", effect) == (set() if has_result or not after else {len(after)})
    for count, number in re.findall(r"(\d+) orders? charged twice \(batch (\d+)", effect):
        assert int(count) == len(charged_twice(next(batch for batch in scored if batch.number == int(number))))


@pytest.mark.parametrize("slug", [spec.slug for spec in load_specs()])
def test_prose_states_no_duration_that_the_time_scale_would_change(slug: str) -> None:
    spec = load_incident(slug).spec
    for drill in (spec.drill, *(spec_for_cause(spec, name).drill for name in cause_names(spec))):
        texts = [drill.trigger, drill.key_evidence, *(rule.shows for rule in drill.evidence_rules)]
        texts += [text for diagnosis in drill.diagnoses for text in (diagnosis.text, diagnosis.why_not)]
        assert [text for text in texts if DURATION.search(text.replace("many seconds", ""))] == []


def test_impact_in_seconds_is_real_time(tmp_path: Path) -> None:
    outcome = replace(write_scaled_run(tmp_path, Run(frozenset(ORDERS), False, 3)), metrics={"outage_s": 10})
    spec = replace(SPEC, drill=replace(SPEC.drill, impact=load_incident("seed-bootstrap").spec.drill.impact))
    assert find_ground_truth(spec, outcome).impact == 30


@pytest.mark.parametrize(
    ("fields", "span_s"),
    [
        ({}, (7.5, 9.5)),
        ({"dated_by": "first_record"}, (4.5, 5.5)),
        ({"dated_by": "batch"}, None),
        ({"expression": "count trace:lock.lost"}, (7.5, 8.5)),
    ],
)
def test_impact_is_dated_from_the_start_of_the_batch(tmp_path: Path, fields: dict, span_s: tuple | None) -> None:
    spec = replace(SPEC, drill=replace(SPEC.drill, impact=ImpactUnit(one="", many="", **fields)))
    assert find_ground_truth(spec, write_run(tmp_path), began_ns=S // 2).impact_span_s == span_s


def test_item_can_be_the_first_word_of_a_violation(tmp_path: Path) -> None:
    outcome = write_scaled_run(tmp_path, Run(frozenset(ORDERS[:2]), False, 1))
    spec = replace(SPEC, drill=replace(SPEC.drill, impact=ImpactUnit(one="", many="", distinct="text")))
    assert find_ground_truth(spec, outcome).impact_items == ("order-1", "order-2")


def test_alert_states_a_duration_in_real_time() -> None:
    pages: list[AlertFired] = []
    monitor = AlertMonitor(load_incident("election-storm").spec, 4.0, pages.append)
    monitor.start_workload(S)
    monitor.check(7 * S)
    assert pages[0].message == monitor.states[0].message == "time since the last acknowledged write: 6 s"


def test_metric_of_distinct_items_is_not_added_up() -> None:
    spec = load_incident("bloom-skips-urls").spec
    batches = [BatchResult(4, True, 0, 1, "FAIL", 1, {}, "", truth=GroundTruth(impact=pages)) for pages in (30, 40)]
    meter = ImpactMeter.for_batches(batches, spec.slug, spec.drill)
    assert meter.describe(batches) == "at least 40 new pages not crawled"


@pytest.mark.parametrize(("impact", "total"), [(2, "3 keys"), (5, "at least 5 keys")], ids=["complete", "cut off"])
def test_key_that_differs_in_several_batches_counts_once(impact: int, total: str) -> None:
    spec = load_incident("local-quorum-divergence").spec
    truths = (GroundTruth(impact=2, impact_items=("a", "b")), GroundTruth(impact=impact, impact_items=("b", "c")))
    batches = [BatchResult(4, True, 0, 1, "FAIL", 1, {}, "", truth=truth) for truth in truths]
    assert ImpactMeter.for_batches(batches, spec.slug, spec.drill).describe(batches).startswith(f"{total} that")


def test_reports_describe_the_cause_that_was_drawn() -> None:
    names = cause_names(load_incident("double-refund").spec)
    for name in names:
        spec = load_drill_spec("double-refund", 7, name)
        log = with_log(build_drill("..✖✖", slug=spec.slug), plan=plan_drill(spec, 7, 2)).log
        drill = score_and_save(log, spec, None, blind=True)
        fix = spec.drill.active_cause.fix
        found = sections(drill)
        report = " ".join(format_drill_report(drill).split())
        assert f"cause {name}" in found[""].replace("\\", "")
        assert f"cause {name}" in report
        assert spec.drill.root_cause.text in report
        assert all(change in found["Action items"].replace("\\", "") for change in fix)
        assert build_debrief(drill, spec, None).effects.minimal_fix == fix
