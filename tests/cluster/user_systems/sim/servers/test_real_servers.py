"""Real servers in simulation: the same run for each seed, no invented losses, and the documented ones."""

from pathlib import Path

import pytest

import cluster
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]

EXAMPLES = Path(cluster.__file__).parent / "examples"
ONE_REDIS = """
[server.redis]
ports = ["client"]
command = ["redis-server", "--port", "{client}", "--dir", "{data}", "--appendonly", "yes", "--appendfsync", "%s"]
client = "redis://127.0.0.1:{client}"
"""


@pytest.mark.parametrize(
    ("name", "faults", "has_changed_leader"),
    [
        pytest.param("etcd", "power", True, marks=needs("etcd")),
        pytest.param("consul", "partition", True, marks=[needs("consul"), pytest.mark.slow]),
        pytest.param("postgres", "power", None, marks=needs("postgres")),
    ],
)
def test_safe_server_passes_and_its_strikes_replay_as_timed_faults(name, faults, has_changed_leader):
    with open_sweep(EXAMPLES / f"{name}.toml", for_s=8, rate=10, faults=faults) as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 1))
        assert (outcome.verdict, outcome.has_changed_leader) == ("pass", has_changed_leader)
        assert outcome.setup.faults
        assert not outcome.setup.strike_kinds
        assert run_program(launcher, outcome.setup).trace_hash == outcome.trace_hash


@needs("redis-server")
@pytest.mark.parametrize(
    ("policy", "fault", "loses_writes"),
    # With everysec, even a crash can lose a write: Redis postpones its write call while a sync is running.
    [
        ("everysec", "power", True),
        pytest.param("no", "crash", False, marks=pytest.mark.slow),
        ("always", "power", False),
    ],
)
def test_redis_loses_only_unsynced_writes_and_only_to_power(tmp_path, policy, fault, loses_writes):
    (tmp_path / "redis.toml").write_text(ONE_REDIS % policy)
    with open_sweep(tmp_path / "redis.toml", for_s=10, rate=20, faults=fault) as (launcher, plan):
        outcomes = [run_program(launcher, choose_setup(plan, seed)) for seed in range(3)]
    assert all(outcome.injected for outcome in outcomes)
    if loses_writes:
        assert any(outcome.find(("acked", "")) for outcome in outcomes)
    else:
        assert {outcome.verdict for outcome in outcomes} == {"pass"}
