"""A batch that ran on an overloaded host is not scored, and the drill adapts its time scale."""

from collections.abc import Callable
from itertools import count
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.engine import host_load
from scenarios.drill.engine.alerting import AlertMonitor
from scenarios.drill.launch.factory import create_session, plan_drill
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction, Verb
from scenarios.drill.model.batch_result import CANNOT_SLOW_DOWN, BatchResult
from scenarios.drill.model.log import DrillLog, unscored_reason
from scenarios.drill.model.plan import Batch
from scenarios.drill.trainee.observations import TRAFFIC, BatchObservation, Signal
from scenarios.drill.trainee.trends import BatchState, ObservedBatch, signal_trends
from scenarios.records.outcome import AlertFired
from scenarios.watch.messages import RecordLines
from tests.scenarios.drill.fakes import FakeSession, LoadSampledSession

CARD = load_incident("stale-lock-holder").spec


@pytest.mark.parametrize(
    ("pace", "scale", "busy"),
    [
        (lambda look: 1.0, 1.0, False),
        (lambda look: 2.0, 1.0, True),
        (lambda look: 2.0, 2.0, False),
        (lambda look: 4.0 if look % 3 == 0 else 1.0, 1.0, False),
    ],
    ids=["idle", "busy", "stretched for it", "a moment"],
)
async def test_batch_is_busy_if_most_samples_exceed_the_time_scale(
    pace: Callable[[int], float], scale: float, busy: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(host_load, "LOAD_SAMPLE_INTERVAL_S", 0.0)
    drill = LoadSampledSession(CARD, plan_drill(CARD, 7, 2, 3), scale=scale)
    samples = count(1)
    drill.load_probes.measure_required_scale = lambda: pace(next(samples))
    await drill.run()
    assert [batch.host_overloaded for batch in drill.batches] == [busy] + [False] * (len(drill.batches) - 1)
    assert [batch.number for batch in drill.batches][:2] == ([1, 1] if busy else [1, 2])


@pytest.mark.parametrize(
    ("has_fix", "core_share", "served", "is_injected", "is_overloaded"),
    [
        (True, 0.2, 0.1, False, True),
        (True, 1.0, 0.1, False, False),
        (True, 0.2, 1.0, False, False),
        (False, 0.2, 0.1, False, False),
        (True, 0.2, 0.1, True, False),
    ],
    ids=["starved", "quiet host", "clean", "no fix", "injected fault"],
)
async def test_failure_of_a_measured_fix_on_a_busy_host_is_not_scored(
    has_fix: bool,
    core_share: float,
    served: float,
    is_injected: bool,
    is_overloaded: bool,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(host_load, "LOAD_SAMPLE_INTERVAL_S", 0.0)
    drill = LoadSampledSession(CARD, plan_drill(CARD, 7, 2, 3))
    drill.load_probes.measure_core_share = lambda: core_share
    drill.are_settings_a_fix = lambda settings: has_fix
    drill.perform(DrillAction(Verb.MITIGATE, "fencing=on"))
    default_result = drill.driver.result

    def result(batch: Batch) -> BatchResult:
        if is_injected:
            drill.add_remark("inject", "pause w1 3s")
        return replace(default_result(batch), served=served if batch.affected else 1.0)

    drill.driver.result = result
    await drill.run()
    assert {batch.host_overloaded for batch in drill.batches if batch.affected} == {is_overloaded}


async def run_under_load(needs: list[float], monkeypatch: pytest.MonkeyPatch) -> tuple[DrillLog, list[str]]:
    """Run six batches on a host that needs the scale `needs[n]` during run n, and the last one after that."""
    monkeypatch.setattr(host_load, "LOAD_SAMPLE_INTERVAL_S", 0.0)
    said: list[str] = []
    drill = LoadSampledSession(CARD, plan_drill(CARD, 7, 2, 6), listener=said.append)
    drill.load_probes.measure_required_scale = lambda: needs[min(len(drill.batches), len(needs) - 1)]
    return await drill.run(), [text for text in said if "the host" in text]


async def test_drill_slows_down_on_a_busy_host_and_stays_scored(monkeypatch: pytest.MonkeyPatch) -> None:
    log, notices = await run_under_load([1, 4], monkeypatch)
    assert [(run.number, run.scale, run.invalid) for run in log.batches[:4]] == [
        (1, 1, False),
        (2, 1, True),
        (2, 4, False),
        (3, 4, False),
    ]
    assert notices == ["the drill slowed down from time scale 1 to 4, because of the load on the host"]
    assert log.target_multiplier == 4
    assert unscored_reason(replace(log, batches=(log.batches[1], log.batches[-1])), log.valid_affected_batches) == ""


async def test_drill_speeds_up_again_but_keeps_the_longer_targets(monkeypatch: pytest.MonkeyPatch) -> None:
    log, notices = await run_under_load([4, 1], monkeypatch)
    assert [run.scale for run in log.batches] == [1, 4, 2, 1, 1, 1, 1]
    assert notices[-1] == "the drill sped up from time scale 2 to 1, because the load on the host fell"
    assert log.target_multiplier == 4


async def test_drill_says_when_it_cannot_slow_down_any_further(monkeypatch: pytest.MonkeyPatch) -> None:
    log, notices = await run_under_load([16], monkeypatch)
    assert {run.scale for run in log.batches[1:]} == {8}
    assert set(notices[1:]) == {CANNOT_SLOW_DOWN}
    assert unscored_reason(log, []) == "the host was overloaded (12 of 12 runs had no valid result)"


async def test_clean_batch_with_a_fix_counts_on_a_busy_host(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(host_load, "LOAD_SAMPLE_INTERVAL_S", 0.0)
    drill = LoadSampledSession(CARD, plan_drill(CARD, 7, 2, 8))
    drill.load_probes.measure_required_scale = lambda: 16
    drill.are_settings_a_fix = lambda settings: True
    drill.perform(DrillAction(Verb.MITIGATE, "fencing=on"))
    await drill.run()
    assert drill.journal.recovered


@pytest.mark.parametrize(
    ("required_scale", "core_share", "served", "unscored"),
    [
        pytest.param(4, 0.1, 1.0, "", id="clean batches count"),
        pytest.param(1, 0.3, 0.8, "the host was overloaded", id="starved"),
        pytest.param(4, 0.1, 0.8, "the host was overloaded", id="late timers"),
    ],
)
async def test_lab_drill_on_a_busy_host_is_resolved_or_ends_unscored(
    required_scale: int, core_share: float, served: float, unscored: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The host gets busy in batch 12, when the trainee restarts the node. The trainee then keeps trying to resolve."""
    monkeypatch.setattr(host_load, "LOAD_SAMPLE_INTERVAL_S", 0.0)
    drill = LoadSampledSession(CARD, replace(plan_drill(CARD, 7, 2), slug="lab"))
    drill.interactive = True
    drill.driver.rescale = lambda scale: False
    drill.load_probes.measure_required_scale = lambda: required_scale if len(drill.batches) >= 11 else 1
    drill.load_probes.measure_core_share = lambda: core_share if len(drill.batches) >= 11 else 1
    default_result = drill.driver.result

    def result(batch: Batch) -> BatchResult:
        if batch.number == 11:
            drill.journal.page(AlertFired("MemberSuspected", 0.0, 4, ""))
            drill.journal.add_action(ActionRecord(drill.now_s, DrillAction(Verb.RESTART, "n3")))
        if batch.number <= 11:
            return default_result(batch)
        drill.perform(DrillAction(Verb.RESOLVE))
        return replace(default_result(batch), verdict="PASS", violations=0, served=served)

    drill.driver.result = result
    log = await drill.run()
    assert len(log.batches) == 13
    assert unscored_reason(log, log.valid_affected_batches).partition(" at the end")[0] == unscored
    assert drill.journal.recovered == (not unscored)


def test_resolve_after_an_unscored_batch_does_not_claim_that_the_incident_continues() -> None:
    drill = FakeSession(CARD, plan_drill(CARD, 7, 2))
    drill.journal.page(AlertFired("DuplicateCharges", 0.0, 10, ""))
    drill.journal.add_batch(BatchResult(4, True, 0, 1, "PASS", 0, {}, "", host_overloaded=True), BatchObservation())
    assert drill.perform(DrillAction(Verb.RESOLVE)).startswith("rejected: recovery is unknown")


@pytest.mark.parametrize("discard", [False, True])
def test_held_alert_pages_only_if_the_run_confirms_it(discard: bool) -> None:
    pages: list[AlertFired] = []
    monitor = AlertMonitor(CARD, 1.0, pages.append)
    monitor.start_workload(1)
    charge = {"kind": "charged", "order": "order-1", "mono_ns": 2}
    monitor.add_records(RecordLines(file="ledger/payd.jsonl", first=1, lines=(charge, charge)))
    monitor.check(3, hold=True)
    assert (pages, monitor.states) == ([], ())
    monitor.end_workload(4)
    monitor.finish_affected_batch(discard=discard)
    assert [page.message for page in pages] == ([] if discard else ["duplicate charges: 1"])


def test_traffic_is_not_compared_with_a_baseline_at_another_scale() -> None:
    batches = [
        ObservedBatch(1, state, BatchObservation(signals=(Signal(TRAFFIC, "/s", rate, ()),), scale=scale))
        for state, rate, scale in [(BatchState.CLEAN, 40, 1)] * 2
        + [(BatchState.IMPACTED, 10, scale) for scale in (1, 4)]
    ]
    assert signal_trends(batches)[0].directions == (0, 0, -1, 0)


@pytest.mark.parametrize(
    ("changes", "is_fix"),
    [
        ({}, False),
        ({"coord_log": "replicated"}, False),
        ({"coordinator": "raft", "coord_log": "replicated"}, True),
        ({"coordinator": "raft", "coord_log": "replicated", "lock_scope": "table"}, False),
    ],
)
def test_measured_fix_excludes_partial_fixes_and_unmeasured_changes(changes: dict[str, str], is_fix: bool) -> None:
    spec = load_incident("2pc-in-doubt").spec
    drill = create_session(spec, plan_drill(spec, 21, 1), (), Path("/nowhere"), 1.0, {}, lambda text: None)
    assert drill.are_settings_a_fix(spec.variant_settings("broken") | changes) == is_fix
