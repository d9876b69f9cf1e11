"""End-to-end runs of the election-storm incident."""

from pathlib import Path

import pytest

from scenarios.records import Records
from scenarios.watch.client import RunSession
from scenarios.watch.request import RunOptions, RunRequest
from tests.scenarios.real_runs import RealRuns
from tests.scenarios.watch.test_client import watch

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(300)]

SLUG = "election-storm"


def test_broken_terms_rise_for_ten_seconds_and_fixed_has_no_election(real_runs: RealRuns) -> None:
    broken, fixed = (real_runs.outcome(SLUG, variant) for variant in ("broken", "canonical"))
    assert set(broken.violations.by_rule) == {"no_write"}
    assert broken.metrics["terms"] > 50
    assert broken.metrics["answered"] < 20
    assert fixed.metrics["terms"] <= 1
    assert fixed.metrics["answered"] > 50
    for outcome in (broken, fixed):
        started = [line for line in Records(Path(outcome.run_dir)).supervisor_log() if line["event"] == "started"]
        assert len({line["pid"] for line in started if line["process"] in ("kv1", "kv2", "kv3", "kv4", "kv5")}) == 5


@pytest.mark.slow
async def test_fixing_the_timeouts_manually_ends_the_storm(tmp_path: Path) -> None:
    """Apply the drill's fix during the flap. Each node adopts the new timeouts as it receives them."""
    session = await RunSession.open(RunRequest(SLUG, RunOptions("broken", seed=5), str(tmp_path)))
    run = await watch(
        session, lambda run: any(fault.fault_type == "slow" and fault.duration_ms == 10_000 for fault in run.faults)
    )
    for command in ("set election_ms 300", "set spread wide", "set heartbeat T/3"):
        session.submit(command)
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert run.outcome.manual_action_log == ("set election_ms=300", "set spread=wide", "set heartbeat=T/3")
    assert run.outcome.metrics["no_write_s"] < 5
    assert run.outcome.metrics["answered"] > 50
