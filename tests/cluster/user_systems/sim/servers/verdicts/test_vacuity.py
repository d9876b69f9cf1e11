"""The hint of a vacuous run blames the client only if nothing else explains the failed operations."""

import pytest

from cluster.core.types import SECOND
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep
from tests.cluster.user_systems.sim.servers.verdicts.test_recovery import write_file
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

REDIS = """
[server.redis]
ports = ["client"]
command = ["redis-server", "--port", "{client}", "--bind", "127.0.0.1", "--dir", "{data}", ARGUMENTS]
ready = { tcp = "127.0.0.1:{client}", send = "PING\\r\\n", expect = "PONG" }
client = "redis://127.0.0.1:{client}"
"""
SCRIPT = "at 0.5 pause all for 10ms"


def run(path, *script, verdict="vacuous", **options):
    with open_sweep(path, SCRIPT, *script, **options) as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
    assert outcome.verdict == verdict
    return outcome


def test_store_that_turns_read_only_has_one_outage_and_its_adapter_is_not_blamed(tmp_path):
    override = "f == 'cas' and dict(code=30) or f == 'write' and age > 4 and dict(code=11)"
    # Without a fault that excuses it, the store would fail the recovery check.
    outcome = run(write_file(tmp_path, override), "at 1 skew db +1s for 100ms", verdict="unknown", for_s=15, rate=30)
    (outage,) = outcome.outages
    assert (outage.operation, round(outage.began_us / SECOND), round(outage.ended_us / SECOND)) == ("write", 4, 15)
    assert "no server could accept a write" in outcome.reason


def test_adapter_whose_cas_always_fails_is_blamed(tmp_path):
    outcome = run(write_file(tmp_path, "f == 'cas' and dict(code=11)"), for_s=3, rate=30)
    assert "how the client sends cas" in outcome.hint


def test_adapter_that_declines_cas_is_not_blamed_for_too_few_successes(tmp_path):
    override = "f == 'cas' and dict(code=10) or f != 'cas' and 0.2 < age < 3 and dict(code=11)"
    outcome = run(write_file(tmp_path, override), for_s=3, rate=30)
    assert list(outcome.state_gaps) == ["cas"]
    assert "raise --for" in outcome.hint


@needs("redis-server")
def test_built_in_client_is_not_blamed(tmp_path):
    path = tmp_path / "redis.toml"
    path.write_text(REDIS.replace("ARGUMENTS", '"--rename-command", "EVAL", "", "--rename-command", "EVALSHA", ""'))
    assert "the servers fail every cas" in run(path, for_s=3, rate=30).hint
