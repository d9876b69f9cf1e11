"""The maintenance actions of the shipped files, and the checks of the etcd client, on simulated servers."""

from pathlib import Path

import pytest

import cluster
from cluster.telemetry.event_types.traffic import StderrLogged
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

EXAMPLES = Path(cluster.__file__).parent / "examples"
FORGETFUL_ETCD = """
[server.etcd]
ports = ["client", "peer"]
client = "etcd://127.0.0.1:{client}"
ready = { http = "http://127.0.0.1:{client}/health", expect = '"true"' }
command = ["sh", "-c", '''
rm -rf {data}/member
exec etcd --data-dir={data} --listen-peer-urls=http://127.0.0.1:{peer} \\
  --listen-client-urls=http://127.0.0.1:{client} --advertise-client-urls=http://127.0.0.1:{client}
''']
"""


def run(path, *script, **options):
    events = []
    with open_sweep(path, *script, faults="none", **options) as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0), events.append)
    logs = "\n".join(line.text for event in events if isinstance(event, StderrLogged) for line in event.lines)
    return outcome, logs


@needs("etcd")
def test_etcd_member_that_misses_a_fill_gets_a_snapshot():
    script = ("at 0 crash etcd3 for 7s", "at 2 action fill etcd3", "at 5 action defrag etcd1")
    script += ("at 6 action compact etcd1", "at 6 action compact etcd2")
    outcome, logs = run(EXAMPLES / "etcd.toml", *script, for_s=8, rate=5, params={"snapshot_count": 200})
    assert (outcome.verdict, outcome.actions) == ("pass", {"fill": 1, "defrag": 1, "compact": 2})
    assert '"applied snapshot"' in logs


@needs("etcd")
def test_etcd_watches_survive_a_compaction_and_a_crash(tmp_path):
    text = (EXAMPLES / "etcd.toml").read_text().replace('workload = "lin-kv"', 'workload = "watch"')
    # Compact at a put, because older versions of etcd really lose a delete at that revision.
    (tmp_path / "etcd.toml").write_text(text.replace("ctl get any --write-out", "ctl put any 1 --write-out"))
    script = ("at 1 action compact etcd", "at 2 crash etcd for 100ms")
    outcome, _ = run(tmp_path / "etcd.toml", *script, rate=50, params={"members": 1})
    assert (outcome.verdict, outcome.actions) == ("pass", {"compact": 1})


@needs("etcd")
@pytest.mark.parametrize(("wipe", "witness_rows"), [((), [2]), (("at 1.1 wipe etcd",), [])])
def test_revisions_that_start_again_are_a_violation_except_after_a_wipe(tmp_path, wipe, witness_rows):
    (tmp_path / "lab.toml").write_text(FORGETFUL_ETCD)
    outcome, _ = run(tmp_path / "lab.toml", "at 1 crash etcd for 200ms", *wipe, for_s=2, rate=30)
    assert [len(each.witness) for each in outcome.findings if each.check == "revisions"] == witness_rows


@pytest.mark.parametrize(
    ("file", "server", "actions"),
    [
        pytest.param("redis.toml", "replica", ("rewrite", "save"), marks=needs("redis-server")),
        pytest.param("postgres.toml", "db", ("checkpoint", "vacuum", "rewrite"), marks=needs("postgres")),
    ],
)
def test_maintenance_succeeds_on_a_healthy_server(file, server, actions):
    script = [f"at {second} action {name} {server}" for second, name in enumerate(actions, 1)]
    outcome, _ = run(EXAMPLES / file, *script, for_s=4, rate=10)
    assert (outcome.verdict, outcome.actions) == ("pass", dict.fromkeys(actions, 1))


@needs("redis-server")
@pytest.mark.parametrize(("file", "server"), [("redis.toml", "replica"), ("redis-cluster.toml", "redis1")])
def test_redis_maintenance_fails_on_a_broken_disk(file, server):
    script = (f"at 0 disk {server} fail for 1s", f"at 0.1 action save {server}", f"at 0.5 action rewrite {server}")
    outcome, _ = run(EXAMPLES / file, *script, for_s=1, rate=1)
    _, save, rewrite = (each.overall for each in outcome.script_results)
    assert (save.outcome, rewrite.outcome, outcome.actions) == ("failed", "failed", {})
    assert "exited with 1: the background save failed" in save.detail
    assert "exited with 1: " in rewrite.detail
