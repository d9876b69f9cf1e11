"""The example server files, against the installed etcd and Redis."""

import asyncio
import os
import sys

import pytest

from cluster.processes.environment import server_environment
from cluster.telemetry.queries.roster import find_running_leader
from tests.e2e import cli_process
from tests.e2e.operated_run import wait_for_successes
from tests.e2e.test_own import KILL_ROUNDS, VICTIMS
from tests.e2e.test_servers import finish, kill_and_check, list_failed_checks, start
from tests.programs import needs

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

ETCD_FILE = cli_process.ROOT / "cluster/examples/etcd.toml"
REDIS_FILE = cli_process.ROOT / "cluster/examples/redis.toml"


async def etcdctl(server, *arguments, within="30s"):
    """Return the exit code and the words that etcdctl prints."""
    process = await asyncio.create_subprocess_exec(
        *("etcdctl", f"--endpoints={server.client_address}", f"--command-timeout={within}", *arguments),
        env=server_environment() | {"ETCDCTL_API": "3"},
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
    )
    output, _ = await process.communicate()
    return process.returncode, output.decode().split()


def copy_without_failover(path, folder):
    """Copy a server file. Sentinel would take a stall of the machine for a failure, and a failover loses writes."""
    copy = folder / path.name
    copy.write_text(path.read_text().replace("down-after-milliseconds main 1000", "down-after-milliseconds main 60000"))
    return copy


@needs("etcd", "etcdctl")
@pytest.mark.parametrize(
    "verb", [pytest.param("partition", marks=pytest.mark.smoke), pytest.param("reject", marks=pytest.mark.slow)]
)
async def test_etcd_majority_serves_etcdctl_during_a_partition(labs, monkeypatch, verb):
    monkeypatch.setenv("ETCD_NAME", "inherited")  # etcd does not start if a variable conflicts with a flag
    lab = await start(labs, ETCD_FILE)
    old = find_running_leader(await lab.until(find_running_leader))
    await lab.order(f"{verb} {lab.view.name_of(old)} | rest")
    await lab.order(f"expect {lab.view.name_of(old)} not leader for 10ms")  # it has not stepped down yet
    view = await lab.until(lambda view: find_running_leader(view) not in (None, old))
    servers = {server.node: server for server in view.servers}
    assert await etcdctl(servers[find_running_leader(view)], "put", "color", "blue") == (0, ["OK"])
    assert (await etcdctl(servers[old], "get", "color", within="1s"))[0] != 0
    assert await etcdctl(servers[old], "get", "color", "--consistency=s") == (0, [])
    await lab.order("heal")
    view = await finish(lab)
    assert (list_failed_checks(view), view.traffic.result.vacuous_reason) == ([], "")
    assert view.checks["acked"].checked_count


@needs("etcd")
async def test_etcd_watches_resume_after_a_crash(labs, tmp_path):
    (tmp_path / "etcd.toml").write_text(ETCD_FILE.read_text().replace('workload = "lin-kv"', 'workload = "watch"'))
    lab = await start(labs, tmp_path / "etcd.toml")
    await wait_for_successes(lab, 50)
    await lab.order("crash etcd2 for 100ms")
    await wait_for_successes(lab, 50)
    view = await finish(lab)
    assert (view.checks["watch"].state, view.checks["revisions"].state) == ("ok", "ok")


@needs("etcd")
@pytest.mark.slow
async def test_overlapping_partitions_both_block_traffic(labs):
    lab = await start(labs, ETCD_FILE)
    await lab.order("isolate etcd1")
    await lab.order("reject etcd1 | rest")  # covers the same links, and takes precedence in the fault plan
    await lab.until(lambda view: view.traffic.counts.drops_by_fault.get(2))
    before = lab.view.traffic.counts.drops_by_fault.get(1, 0)
    await lab.until(lambda view: view.traffic.counts.drops_by_fault.get(1, 0) > before)


@needs("etcd")
@pytest.mark.slow
async def test_etcd_keeps_acknowledged_writes_when_all_members_crash(labs):
    lab = await start(labs, ETCD_FILE)
    await wait_for_successes(lab, 100)
    await lab.order("crash etcd for 500ms")
    await lab.until(lambda view: all((node.process, node.epoch) == ("up", 2) for node in view.nodes.values()))
    await wait_for_successes(lab, 100)
    assert list_failed_checks(await finish(lab)) == []


@needs("redis-server")
async def test_redis_loses_the_old_primarys_writes_after_a_failover(labs):
    lab = await start(labs, REDIS_FILE)
    sentinels = [server.node for server in lab.view.servers if server.group == "sentinel"]
    await lab.until(
        lambda view: (
            sum(link.source in sentinels and link.target in sentinels for link in view.traffic.counts.links) == 6
        )
    )
    await lab.order("partition redis | rest")
    await lab.until(lambda view: view.nodes["n2"].last_warning)
    assert (find_running_leader(lab.view), lab.view.traffic.counts.stale_leaders) == ("n2", {"n1": 0})
    view = await finish(lab)
    assert list_failed_checks(view) == ["linearizable", "acked"]
    assert view.traffic.result.metrics.keys() >= {"lost_writes.n1", "two_leaders_ms"}
    assert "lost_writes.n2" not in view.traffic.result.metrics


@pytest.mark.parametrize(
    "is_embedded",
    [
        pytest.param(False, marks=[needs("redis-server"), pytest.mark.slow]),
        True,
    ],
)
async def test_redis_passes_without_faults(labs, monkeypatch, is_embedded):
    if is_embedded:
        monkeypatch.setenv("PATH", os.fspath(labs.base))
    view = await finish(await start(labs, copy_without_failover(REDIS_FILE, labs.base)))
    assert (list_failed_checks(view), view.traffic.result.vacuous_reason) == ([], "")
    assert not is_embedded or "valkey-server" in view.servers[0].command


@pytest.mark.slow
@pytest.mark.parametrize(
    "path",
    [pytest.param(ETCD_FILE, marks=needs("etcd")), pytest.param(REDIS_FILE, marks=needs("redis-server"))],
    ids=["etcd", "redis"],
)
@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("number", range(KILL_ROUNDS))
async def test_repeated_kills_leave_nothing(runtime, path, victim, number):
    """Set FAULTLINE_KILL_ROUNDS for more rounds, and pass -s to see the cleanup times."""
    took_s = await kill_and_check(runtime, victim, path)
    sys.stdout.write(f"\n{path.name} {victim} #{number}: all processes exited within {took_s:.2f} s\n")
