"""Server files with a small test server: startup, adapters, process faults, errors and cleanup after `kill -9`."""

import asyncio
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path

import psutil
import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.lab.session.live import LiveSession
from cluster.runtime.platform.processes import is_running
from cluster.telemetry.event_types.traffic import PHASE_FAILED, PHASE_FINISHED, PHASE_RUNNING, PHASE_STARTING
from cluster.telemetry.events import NodeReady, NodeWarning, ProcessChanged
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.server_spec import build_server_spec
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Listener, ProcessWatcher
from tests.cluster.user_systems.router import tiny_server
from tests.e2e import cli_process
from tests.e2e.test_own import VICTIMS, system  # noqa: F401 - fixture
from tests.macos.conftest import emulated, macos_python, scratch  # noqa: F401 - fixtures
from tests.marks import slow_except

pytestmark = pytest.mark.processes
exhaustive = pytest.mark.exhaustive

PROGRAM = (sys.executable, "-I", "-S", tiny_server.__file__)
ROLE = 'role = { tcp = "127.0.0.1:{client}", send = "ROLE\\n", leader = "leader" }\n'


def describe_server(name="db", defect="", adapter=None, program=PROGRAM):
    """Return a server table. `adapter` is the adapter's defect, "" for a correct one, or None for no client."""
    text = f'[server.{name}]\nports = ["client"]\nproxied = ["client"]\n'
    text += f"command = {json.dumps([*program, 'serve', '{client}', defect])}\n"
    return text if adapter is None else f"{text}client = {json.dumps([*PROGRAM, 'adapt', '{client}', adapter])}\n"


async def start(labs, path, *, preloads=(), **options):
    """Start a lab, and wait until it is running or has failed."""
    log_dir = labs.base / "logs"
    log_dir.mkdir(exist_ok=True)
    spec = build_server_spec(
        str(path), options=UserNodeOptions(command=(), log_dir=str(log_dir)), **{"rate": 100, **options}
    )
    lab = await labs.open(replace(spec, preloads=(*spec.preloads, *preloads)), stand=False)
    await lab.until(lambda view: view.traffic.phase != PHASE_STARTING)
    return lab


async def start_text(labs, text, **options):
    path = labs.base / "servers.toml"
    path.write_text(text)
    return await start(labs, path, **options)


async def finish(lab):
    """Wait for enough successful operations if there is a workload, then return the view after the final checks."""
    await lab.until(lambda view: not view.lab.workload or (view.ops and view.ops.ok >= 40))
    await lab.order("finish")
    return await lab.until(lambda view: view.traffic.phase == PHASE_FINISHED)


def list_failed_checks(view):
    return [name for name, check in view.checks.items() if check.state != "ok"]


async def request(address, line):
    reader, writer = await asyncio.open_connection(*address.split(":"))
    with closing(writer):
        writer.write(line)
        return await reader.readline()


def role_of(view, node):
    return next(server.role for server in view.traffic.counts.nodes if server.node == node)


@pytest.mark.smoke
async def test_servers_start_in_order_with_a_clean_environment_and_serve_other_clients(labs, monkeypatch):
    monkeypatch.setenv("ETCD_NAME", "inherited")
    text = describe_server("app") + 'depends_on = ["db"]\nenv.DB = "{db.client.proxy}"\n' + describe_server("db")
    lab = await start_text(labs, text)
    app, db = lab.view.servers
    ready = {event.node: event.at_us for event in lab.all_of(NodeReady)}
    started = next(event for event in lab.all_of(ProcessChanged) if event.node == app.node)
    assert started.at_us > ready[db.node]
    await lab.order("isolate app")
    environment = json.loads(await request(app.ports[0].proxy_address, b"ENV\n"))
    assert (environment["DB"], environment.get("ETCD_NAME")) == (str(db.ports[0].proxy_port), None)
    assert not (await lab.ask("put a b")).ok
    assert not (await lab.ask("workload 10")).ok
    view = await finish(lab)
    assert view.traffic.result.vacuous_reason  # the servers never connected to each other
    counts = {server.node: (bool(server.sent), bool(server.received)) for server in view.traffic.counts.nodes}
    assert counts == {app.node: (True, True), db.node: (False, False)}
    assert (labs.base / "logs/app.log").read_text() == "serving\n"
    assert [line.text for line in view.traffic.stderr[app.node]] == ["serving"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("defect", "adapter", "failed"),
    [
        ("", "", []),
        ("forgetful", "", ["acked"]),
        pytest.param("", "garbage", ["protocol"], marks=pytest.mark.slow),
    ],
)
async def test_workload_runs_through_an_adapter(labs, defect, adapter, failed):
    lab = await start_text(labs, describe_server(defect=defect, adapter=adapter), seed=1)
    await request(lab.view.servers[0].client_address, b'{"type": "write", "key": "color", "value": "blue"}\n')
    assert (await lab.order("get color")).value == "blue"  # written by another client, which is not a violation
    await lab.until(lambda view: view.ops and view.ops.ok >= 100)
    view = await finish(lab)
    assert (list_failed_checks(view), view.traffic.result.vacuous_reason) == (failed, "")


@pytest.mark.slow
async def test_adapter_runs_another_workload(labs):
    adapter = json.dumps([sys.executable, str(cli_process.ROOT / "cluster/examples/echo.py")])
    view = await finish(await start_text(labs, f'workload = "echo"\n{describe_server()}client = {adapter}'))
    assert (view.checks["echo"].state, list_failed_checks(view), view.traffic.result.vacuous_reason) == ("ok", [], "")


@exhaustive
async def test_pause_and_freeze_stop_the_whole_process_group(labs):
    wrapper = ("sh", "-c", '"$@"; exit 1', "sh", *PROGRAM)
    lab = await start_text(labs, describe_server(program=wrapper) + ROLE)
    (server,) = psutil.Process(lab.view.nodes["n1"].pid).children()
    for stop, resume in (("pause leader", "resume db"), ("freeze", "resume")):
        await lab.order(stop)
        await lab.until(lambda _: server.status() == psutil.STATUS_STOPPED)
        if stop != "freeze":
            await lab.until(lambda view: role_of(view, "n1") == "unresponsive")
        await lab.order(resume)
        await lab.until(lambda view: role_of(view, "n1") == "leader" and server.status() != psutil.STATUS_STOPPED)
    with closing(ProcessWatcher([server.pid])) as watcher:
        await lab.order("crash db")
        await watcher.all_gone(DEADLINE_S)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("port", "fault", "is_bypassed"),
    [
        ("db.client", "partition db > app", True),
        pytest.param("db.client", "reject app | other", False, marks=pytest.mark.slow),
        ("db.client.proxy", "partition db | app", False),
    ],
)
async def test_direct_connection_across_a_partition_is_reported(labs, port, fault, is_bypassed):
    app = describe_server("app", "peer") + f'depends_on = ["db"]\nenv.PEER = "{{{port}}}"\n'
    lab = await start_text(labs, describe_server("db") + app + describe_server("other"))
    await lab.order(fault)
    view = await finish(lab)
    warnings = [warning for warning in lab.all_of(NodeWarning) if str(view.servers[0].ports[0].port) in warning.message]
    assert [(each.node, each.message) for each in warnings] == [
        ("n2", view.traffic.result.vacuous_reason)
    ] * is_bypassed
    assert ("that port has a proxy, so give app {db.client.proxy}" in view.traffic.result.vacuous_reason) == is_bypassed


@exhaustive
async def test_missing_leader_warning_quotes_the_role_response(labs):
    role = ROLE.replace('"leader"', '"primary"')
    lab = await start_text(labs, describe_server() + role, ready_timeout_us=5 * SECOND)
    (warning,) = lab.all_of(NodeWarning)
    assert warning.message.endswith("""'primary': "leader\"""")


def read_logged_pids(log):
    return [int(word) for word in log.read_text().split() if word.isdigit()]


@exhaustive
@pytest.mark.usefixtures("system")
@pytest.mark.parametrize("system", ["linux", "macos"], indirect=True)
async def test_faults_reach_descendants_in_other_sessions(labs):
    lab = await start_text(labs, describe_server(defect="workers") + describe_server("other", "workers"))
    await lab.until(lambda view: all(len(view.traffic.stderr.get(node, ())) == 2 for node in view.nodes))
    workers, others = (
        [psutil.Process(pid) for pid in read_logged_pids(labs.base / f"logs/{name}.log")] for name in ("db", "other")
    )
    assert len(workers) == len(others) == 2
    await lab.order("pause db")
    await lab.until(lambda _: all(worker.status() == psutil.STATUS_STOPPED for worker in workers))
    assert all(other.status() != psutil.STATUS_STOPPED for other in others)
    await lab.order("resume db")
    await lab.until(lambda _: all(worker.status() != psutil.STATUS_STOPPED for worker in workers))
    with closing(ProcessWatcher([worker.pid for worker in workers])) as watcher:
        await lab.order("crash db")
        await watcher.all_gone(DEADLINE_S)
    assert all(is_running(other.pid) for other in others)


async def test_daemon_fails_the_run_and_is_killed(labs):
    lab = await start_text(labs, describe_server(defect="daemon"))
    await lab.over()
    assert "run in the foreground" in lab.view.traffic.failure
    (daemon,) = read_logged_pids(labs.base / "logs/db.log")
    with suppress(ProcessLookupError), closing(ProcessWatcher([daemon])) as watcher:
        await watcher.all_gone(DEADLINE_S)


@exhaustive
async def test_launcher_that_exits_after_startup_is_not_a_crash(labs):
    lab = await start_text(labs, describe_server(defect="slow-daemon"), ready_timeout_us=600 * SECOND)
    await request(lab.view.servers[0].client_address, b"EXIT\n")
    await lab.over()
    assert lab.view.traffic.phase == PHASE_FAILED
    assert all(check.state != "violated" for check in lab.view.checks.values())


@exhaustive
async def test_restart_keeps_an_edited_file_and_wipe_recreates_it(labs):
    lab = await start_text(labs, describe_server(adapter="") + 'file."conf/db.conf" = "name {name}"\n')
    config = lab.session.run_dir / "nodes/n1/conf/db.conf"
    config.write_text("edited")
    for epoch, (wipes, expected) in enumerate(((False, "edited"), (True, "name db")), 2):
        await lab.order("crash db")
        await lab.until(lambda view: view.nodes["n1"].process == "down")
        if wipes:
            await lab.order("wipe db")
        await lab.order("restart db")
        view = await lab.until(
            lambda view, epoch=epoch: (view.nodes["n1"].process, view.nodes["n1"].epoch) == ("up", epoch)
        )
        assert config.read_text() == expected
    # The adapter exits when its connection breaks, and is restarted.
    succeeded = view.ops.ok if view.ops else 0
    await lab.until(lambda view: view.ops and view.ops.ok > succeeded + 100)
    assert any("db-adapter exited" in warning.message for warning in lab.all_of(NodeWarning))


@pytest.mark.smoke
async def test_server_that_exits_by_itself_violates_a_check(labs):
    lab = await start_text(labs, describe_server())
    await request(lab.view.servers[0].client_address, b"EXIT\n")
    view = await lab.until(lambda view: list_failed_checks(view) == ["no crashes"])
    assert "db exited with status 3: panic: out of cheese" in view.checks["no crashes"].evidence


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("defect", "adapter", "timeout_s", "cause", "log"),
    [
        ("config", None, 60, "db exited with status 1 during startup: FatalError: bad option", "db.log"),
        pytest.param("deaf", None, 1, "db not ready after 1 s: connection refused", "db.log", marks=pytest.mark.slow),
        pytest.param("quits", None, 60, "must stay in the foreground", "db.log", marks=pytest.mark.slow),
        pytest.param(
            "", "mute", 4, "adapter of db: did not acknowledge init", "db-adapter.log", marks=pytest.mark.slow
        ),
    ],
)
async def test_startup_error_names_the_server_the_cause_and_the_log(labs, defect, adapter, timeout_s, cause, log):
    lab = await start_text(labs, describe_server("db", defect, adapter), ready_timeout_us=timeout_s * SECOND)
    await lab.over()
    traffic = lab.view.traffic
    assert (traffic.phase, traffic.is_usage_error, lab.view.clean) == (PHASE_FAILED, False, True)
    assert cause in traffic.failure
    assert str(Path(lab.view.lab.log_dir, log)) in traffic.failure


@pytest.mark.exhaustive
async def test_startup_error_explains_that_a_name_needs_simulation(labs):
    code = "import socket; socket.getaddrinfo('db', 80, flags=socket.AI_NUMERICHOST)"  # so that no DNS server is asked
    lab = await start_text(labs, describe_server(program=[sys.executable, "-Sc", code]))
    await lab.over()
    assert "a server's name, that resolves only in simulation" in lab.view.traffic.failure


@pytest.mark.exhaustive
async def test_startup_error_names_the_opened_port_and_the_logged_exception(labs):
    code = (
        "import socket, threading; listener = socket.create_server(('127.0.0.1', 0)); "
        "threading.Thread(target=lambda: dict()[listener.getsockname()[1]]).start(); listener.accept()"
    )
    text = describe_server(program=[sys.executable, "-Sc", code])
    lab = await start_text(labs, text, ready_timeout_us=4 * SECOND)
    await lab.over()
    assert re.search(r"listens on port (\d+) instead.*db logged KeyError: \1 ", lab.view.traffic.failure)


@pytest.mark.parametrize("is_allowed", [False, pytest.param(True, marks=exhaustive)])
async def test_external_listener_is_a_usage_error_unless_allowed(labs, monkeypatch, is_allowed):
    monkeypatch.setenv("PYTHONPATH", str(cli_process.ROOT))
    preloads = ("tests.cluster.user_systems.router.no_loopback",)
    view = (await start_text(labs, describe_server(), preloads=preloads, allow_external=is_allowed)).view
    assert (view.traffic.phase, view.traffic.is_usage_error) == (
        (PHASE_RUNNING, False) if is_allowed else (PHASE_FAILED, True)
    )
    assert is_allowed or view.servers[0].client_address in view.traffic.failure


@pytest.mark.exhaustive
def test_recording_is_checked_and_exported_without_starting_a_program(runtime):
    marker = runtime / "started"
    wrapper = ("sh", "-c", f'touch {shlex.quote(str(marker))}; exec "$@"', "sh", *PROGRAM)
    (runtime / "db.toml").write_text(describe_server(defect="forgetful", adapter="", program=wrapper))
    recording = str(runtime / "run.flt")
    arguments = ("own", str(runtime / "db.toml"), "--json", "--rate", "100", "--for", "2s", "--record", recording)
    done = cli_process.faultline(runtime, *arguments, XDG_STATE_HOME=str(runtime / "state"))
    assert (done.returncode, json.loads(done.stdout)["checks"]["acked"]["state"]) == (1, "violated")
    marker.unlink()
    assert cli_process.faultline(runtime, "check", recording).returncode == 1
    opened = json.loads(cli_process.faultline(runtime, "export", recording).stdout.splitlines()[0])
    assert [server["name"] for server in opened["servers"]] == ["db"]
    assert cli_process.faultline(runtime, "debug", recording).returncode == 2
    assert not marker.exists()


@exhaustive
@pytest.mark.usefixtures("system")
@pytest.mark.parametrize("system", ["linux", pytest.param("macos", marks=pytest.mark.slow)], indirect=True)
@pytest.mark.parametrize("victim", slow_except(VICTIMS, ["ui", "zygote"]))
async def test_kill_leaves_no_process_or_run_directory(runtime, victim):
    wrapper = ("sh", "-c", 'trap "" TERM; "$@"; exit 1', "sh", *PROGRAM)
    path = runtime / "db.toml"
    path.write_text(describe_server(adapter="", program=wrapper) + describe_server("other", "workers", program=wrapper))
    await kill_and_check(runtime, victim, path)


async def kill_and_check(runtime, victim, path):
    """SIGKILL one of faultline's processes while a server is paused. Return the seconds until all have exited."""
    ui = await asyncio.create_subprocess_exec(
        *(sys.executable, "-P", "-m", "tui", "own", str(path), "--headless", "--for", "1h"),
        env={**os.environ, "XDG_RUNTIME_DIR": str(runtime), "XDG_STATE_HOME": str(runtime / "state")},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    family = []
    try:
        run_dir = await cli_process.wait_for_run_dir(runtime / "faultline")
        operator = Listener(await LiveSession.attach(run_dir, "operator"))
        await operator.until(lambda view: view.traffic.started_us)
        await operator.order("pause n2 for 10min")
        await operator.until(lambda view: view.nodes["n2"].process == "paused")
        await operator.session.close()
        (supervisor,) = psutil.Process(ui.pid).children()
        (zygote,) = supervisor.children()
        (router,) = (child for child in zygote.children() if child.cmdline() == zygote.cmdline())
        family = [supervisor, *supervisor.children(recursive=True)]
        for log in (runtime / "state").rglob("other.log"):
            family += map(psutil.Process, read_logged_pids(log))  # includes an orphan
        pids = {"ui": ui.pid, "supervisor": supervisor.pid, "zygote": zygote.pid, "router": router.pid}
        with closing(ProcessWatcher(list({process.pid for process in family}))) as watcher:
            began_s = time.monotonic()
            os.kill(pids[victim], signal.SIGKILL)
            await watcher.all_gone(DEADLINE_S)
            took_s = time.monotonic() - began_s
        assert await asyncio.wait_for(ui.wait(), DEADLINE_S) == (-signal.SIGKILL if victim == "ui" else 4)
        assert not os.listdir(runtime / "faultline")
        assert not cli_process.sockets_of(run_dir)
        return took_s
    finally:
        for process in family:
            with suppress(psutil.NoSuchProcess):
                process.kill()
        with suppress(ProcessLookupError):
            ui.kill()
        await ui.wait()


@pytest.mark.slow
async def test_server_that_hangs_but_still_accepts_connections_never_recovered(labs):
    lab = await start_text(labs, 'ready_timeout = "5s"\n' + describe_server(adapter="") + describe_server("other"))
    await lab.until(lambda view: view.ops and view.ops.ok >= 40)
    _, writer = await asyncio.open_connection(*lab.view.servers[0].client_address.split(":"))
    with closing(writer):
        writer.write(b'{"type": "hang"}\n')
        await lab.until(lambda view: view.traffic.counts.timeouts)
        view = await finish(lab)
    recovery = view.checks["recovery"]
    assert recovery.state == "unknown"
    assert recovery.evidence.startswith("db never recovered: 5 s after the run ended, its reads still time out")


@pytest.mark.parametrize(("term", "failed"), [("1", ["election safety"]), ("{index}", [])])
async def test_state_lines_are_checked(labs, term, failed):
    state = f'faultline-state {{"role": "leader", "term": {term}, "voted_for": "{{name}}"}}'
    command = ["sh", "-c", 'echo "$0"; exec sleep 600', state]
    lab = await start_text(labs, f"[server.db]\ncount = 2\ncommand = {json.dumps(command)}")
    await lab.until(
        lambda view: view.traffic.state_violations or view.traffic.counts.state_checks.get("term never falls") == 2
    )
    view = await finish(lab)
    assert list_failed_checks(view) == failed
    assert view.traffic.states["n2"].value("voted_for") == "n2"
