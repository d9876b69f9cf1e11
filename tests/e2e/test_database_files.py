"""The example server files for PostgreSQL, Patroni and Redis Cluster, against the installed programs."""

import asyncio
import os
import pwd
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path

import psycopg
import pytest

from cluster.examples.postgres_adapter import Adapter
from cluster.runtime.platform import namespaces
from cluster.telemetry.event_types.traffic import PHASE_RUNNING, PHASE_STARTING
from cluster.telemetry.events import RoleReported
from cluster.telemetry.queries.roster import find_running_leader
from cluster.user_systems.protocol.errors import is_definite
from cluster.user_systems.server_spec import build_server_spec
from tests.cluster.processes.test_leaked_segments import has_segment
from tests.cluster.user_systems.servers.test_kv_clients import describe_servers, write_through_gateway
from tests.e2e import cli_process
from tests.e2e.example_uses import find_examples_run_in_ci
from tests.e2e.operated_run import wait_for_successes
from tests.e2e.test_servers import finish, list_failed_checks, start, start_text
from tests.marks import slow_except
from tests.namespaces import needs_namespaces
from tests.programs import needs, require

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

EXAMPLES = cli_process.ROOT / "cluster/examples"
FAILOVER_DEADLINE_S = 300
needs_patroni = needs("patroni", "postgres", "etcd")


@needs("postgres")
async def test_postgres_keeps_acknowledged_writes_through_a_stop_and_a_crash(labs):
    lab = await start(labs, EXAMPLES / "postgres.toml", seed=1, ready_timeout_us=60_000_000)
    for epoch, verb in enumerate(("stop", "crash"), 2):
        await wait_for_successes(lab, 50)
        await lab.order(f"{verb} db for 1ms")
        await lab.until(lambda view, epoch=epoch: (view.nodes["n1"].process, view.nodes["n1"].epoch) == ("up", epoch))
    view = await finish(lab)
    assert (list_failed_checks(view), view.traffic.result.vacuous_reason) == ([], "")
    assert (labs.base / "logs/db.log").read_text().count("automatic recovery in progress") == 1


PRESET = """
[server.db]
preset = "postgres"
[server.app]
depends_on = ["db"]
on_exit = "restart"
command = ["sh", "-c", "while :; do psql -h 127.0.0.1 -p {db.client} -U postgres -tc 'SELECT 1'; sleep 0.1; done"]
"""


@needs("postgres", "setpriv")
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can switch users")
@pytest.mark.parametrize("shield", [pytest.param("network", marks=needs_namespaces), "socket file"])
@pytest.mark.parametrize("example", slow_except(["", "postgres.toml"], [""]))
async def test_another_user_cannot_log_in_to_a_shipped_postgres(labs, example, shield, monkeypatch):
    if shield == "socket file":
        monkeypatch.setattr(namespaces, "explain_unavailable", lambda: "there are none")
    lab = await (start(labs, EXAMPLES / example) if example else start_text(labs, PRESET))
    port = lab.view.servers[0].ports[0]

    async def log_in(user, host, number):
        psql = ["psql", "-h", host, "-p", str(number), "-U", "postgres", "-Atc", "SHOW unix_socket_directories"]
        command = ["setpriv", f"--reuid={user}", *psql]
        return await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True)

    directory = (await log_in(0, "127.0.0.1", port.port)).stdout.strip()
    assert bool(directory) == (shield == "socket file")
    addresses = [("127.0.0.1", port.port), ("127.0.0.1", port.proxy_port)]
    for address in [*addresses, (directory, port.port)] if directory else addresses:
        assert [(await log_in(user, *address)).returncode for user in (0, 12_345)] == [0, 2]
    if not example:  # the application uses the server's own port, and still meets its faults
        await lab.order("partition app | db")
        await lab.until(lambda view: view.traffic.counts.drops_by_fault)


# A write of a SQLSTATE raises that error.
RAISING_TABLE = """
CREATE TABLE kv (key text PRIMARY KEY, value text NOT NULL);
CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN RAISE 'planted' USING ERRCODE = btrim(NEW.value, '"'); END $$;
CREATE TRIGGER fail BEFORE INSERT ON kv FOR EACH ROW WHEN (NEW.value <> '0') EXECUTE FUNCTION fail();
"""
CANCEL_REPLICATION_WAIT = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


@needs("postgres")
async def test_postgres_outcomes_are_definite_only_if_promised_and_a_wipe_frees_its_segment(labs):
    settings = '"-c", "synchronous_standby_names=absent", "-c", "client_min_messages=error", "-c",'
    text = (EXAMPLES / "postgres.toml").read_text().replace('"-c",', settings, 1)
    lab = await start_text(labs, text, workload="none", ready_timeout_us=60_000_000)
    (server,) = lab.view.servers
    conninfo = f"host=127.0.0.1 port={server.ports[0].port} user=postgres"
    adapter = Adapter(conninfo, "kv")

    def write(value):
        return adapter._execute({"type": "write", "key": 0, "value": value})

    with psycopg.connect(conninfo, autocommit=True, options="-c synchronous_commit=local") as admin:
        admin.execute(RAISING_TABLE)
        for state, definite in {"40001": True, "40P01": True, "42501": True, "40003": False, "57P01": False}.items():
            response = write(state)
            assert (is_definite(response["code"]), response["text"]) == (definite, "planted"), state
        admin.execute("CHECKPOINT")  # commits wait for a standby only once the checkpointer has started
        waiting = asyncio.create_task(asyncio.to_thread(write, 0))
        while not waiting.done() and not admin.execute(CANCEL_REPLICATION_WAIT).rowcount:  # noqa: ASYNC110
            await asyncio.sleep(0.05)  # allow(sleep): PostgreSQL does not signal that a commit waits for a standby
        response = await waiting
    adapter._take_connection().close()
    assert not is_definite(response["code"])
    assert "synchronous replication" in response["text"]

    lock_file = await asyncio.to_thread(Path(server.data_dir, "pg/postmaster.pid").read_text)
    key, segment = map(int, lock_file.splitlines()[6].split())
    await lab.order("crash db")
    await lab.until(lambda view: view.nodes["n1"].process == "down")
    assert has_segment(key, segment)
    await lab.order("wipe db")
    assert not has_segment(key, segment)


@needs("redis-server")
async def test_redis_client_authenticates_and_the_report_names_the_commonest_error(labs):
    lab = await start_text(
        labs,
        """
        [server.db]
        ports = ["client"]
        command = [
          "redis-server", "--port", "{client}", "--bind", "127.0.0.1", "--dir", "{data}",
          "--requirepass", "hunter2", "--min-replicas-to-write", "1",
        ]
        client = "redis://:hunter2@127.0.0.1:{client}"
        """,
    )
    await lab.until(lambda view: view.ops and view.ops.failed)
    view = await finish(lab)  # after reads have succeeded
    assert any(note.startswith("most common error") and "NOREPLICAS" in note for note in view.traffic.result.notes)
    assert "hunter2" not in repr((view, lab.heard))


@needs("redis-server")
async def test_write_that_redis_rejects_fails_definitely_with_its_message(labs):
    lab = await start_text(
        labs,
        """
        [server.db]
        ports = ["client"]
        command = ["redis-server", "--port", "{client}", "--bind", "127.0.0.1", "--dir", "{data}", "--maxmemory", "1"]
        client = "redis://127.0.0.1:{client}"
        """,
        rate=0,
    )
    line = await write_through_gateway(describe_servers(lab.view.servers[0].ports[0].port))
    assert line.kind == "fail"
    assert "OOM command not allowed" in line.error


async def start_redis_cluster(labs, **params):
    require("redis-cli")
    lab = await start(labs, EXAMPLES / "redis-cluster.toml", params=params, ready_timeout_us=60_000_000)
    assert lab.view.traffic.phase == PHASE_RUNNING, lab.view.traffic.failure
    return lab


@pytest.mark.slow
async def test_healthy_redis_cluster_has_one_leader_per_shard_and_no_errors(labs):
    lab = await start_redis_cluster(labs, node_timeout_ms=60_000)
    await wait_for_successes(lab, 400)
    view = await finish(lab)
    leaders = {node.shard for node in view.traffic.counts.nodes if node.role == "leader"}
    assert (leaders, list_failed_checks(view)) == ({"0", "5461", "10923"}, [])
    assert (view.traffic.result.warnings, view.traffic.result.notes) == ((), ())


async def test_redis_cluster_loses_the_writes_of_an_isolated_primary(labs):
    lab = await start_redis_cluster(labs, node_timeout_ms=5_000)
    await lab.order("isolate redis1")
    await lab.until(lambda view: "n1" in view.traffic.counts.stale_leaders)
    view = await finish(lab)
    assert [name for name in view.traffic.result.metrics if name.startswith("lost_writes")] == ["lost_writes.n1"]


@needs_patroni
@pytest.mark.timeout(900)
@pytest.mark.parametrize("mode", slow_except(["asynchronous", "synchronous"], ["asynchronous"]))
async def test_patroni_loses_writes_only_with_asynchronous_replication(labs, mode):
    spec = build_server_spec(str(EXAMPLES / "patroni.toml"), rate=100, params={"synchronous": mode == "synchronous"})
    lab = await labs.open(spec, stand=False)
    await lab.until(lambda view: view.traffic.phase != PHASE_STARTING, FAILOVER_DEADLINE_S)
    assert lab.view.traffic.phase == PHASE_RUNNING, lab.view.traffic.failure
    await wait_for_successes(lab, 100)
    old = find_running_leader(lab.view)
    await lab.order("isolate leader")
    await lab.until(lambda view: find_running_leader(view) not in (None, old), FAILOVER_DEADLINE_S)
    await wait_for_successes(lab, 100)
    view = await finish(lab)
    assert [event.term for event in lab.all_of(RoleReported) if event.role == "leader"][-1] == 2
    assert (view.traffic.result.vacuous_reason, bool(view.checks["acked"].checked_count)) == ("", True)
    if mode == "synchronous":
        assert list_failed_checks(view) == []
    else:
        assert view.traffic.result.metrics[f"lost_writes.{old}"] > 0


@needs_patroni
@pytest.mark.slow
@pytest.mark.timeout(1_800)
@pytest.mark.skipif(os.geteuid() != 0, reason="the test above already runs as an ordinary user")
def test_patroni_behaves_the_same_for_an_ordinary_user():
    # This interpreter may be in root's home directory.
    python = shutil.which(f"python3.{sys.version_info.minor}", path="/usr/bin:/usr/local/bin") or sys.executable
    with tempfile.TemporaryDirectory(dir="/tmp") as home:
        shutil.chown(home, "nobody")
        subprocess.run([python, "-m", "venv", "--without-pip", home], check=True)
        (packages,) = Path(home).glob("lib/*/site-packages")
        (packages / "checkout.pth").write_text(f"{cli_process.ROOT}\n{sysconfig.get_path('purelib')}\n")
        python = f"{home}/bin/python"
        options = {
            "user": "nobody",
            "group": pwd.getpwnam("nobody").pw_gid,
            "extra_groups": [],
            "env": {
                "PATH": os.environ["PATH"],
                "HOME": home,
            },
            "capture_output": True,
            "text": True,
        }
        if subprocess.run([python, "-c", "import cluster, psycopg"], check=False, **options).returncode:
            pytest.skip("the user nobody cannot read this checkout")
        test = f"{__file__}::test_patroni_loses_writes_only_with_asynchronous_replication"
        command = [python, "-m", "pytest", "-q", "-n0", "--all", "-pno:cacheprovider", test]
        result = subprocess.run(command, cwd=cli_process.ROOT, check=False, **options)
    assert "2 passed" in result.stdout, result.stdout + result.stderr


@pytest.mark.preflight
def test_every_example_server_file_runs_in_ci():
    shipped = {path.name for path in EXAMPLES.glob("*.toml")}
    assert find_examples_run_in_ci() == shipped
