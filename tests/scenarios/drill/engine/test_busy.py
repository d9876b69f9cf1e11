"""A batch that ran on an overloaded host is retried and not scored."""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.engine import host_load
from scenarios.drill.engine.batch_result import BatchResult
from scenarios.drill.engine.factory import create_session, plan_drill
from scenarios.drill.engine.plan import Batch
from scenarios.drill.trainee.actions import DrillAction, Verb
from tests.scenarios.drill.fakes import LoadSampledSession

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
    assert {batch.host_overloaded for batch in drill.batches} == {busy}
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
