"""UDP through the proxies, private networks, and the fallback where there are no namespaces."""

import asyncio
import json
import os
import signal
import socket
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path

import psutil
import pytest

from cluster.lab.session.live import LiveSession
from cluster.runtime.platform.socket_owners import supports_socket_lookup
from cluster.telemetry.events import FaultPlanApplied, NodeWarning
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Listener, ProcessWatcher
from tests.e2e import cli_process
from tests.e2e.test_servers import finish, request, start_text
from tests.macos.conftest import emulated, macos_python, scratch  # noqa: F401 - fixtures
from tests.marks import exhaustive_except, slow_except
from tests.namespaces import AS_ORDINARY_USER, WITHOUT_NAMESPACES, needs_namespaces

pytestmark = pytest.mark.processes

CALLER = Path(__file__).parents[1] / "cluster/user_systems/servers/caller.py"
PRIVATE = 'network = "private"\n'
PROXIED = 'proxied = ["main"]\n'
SERVERS = (
    f'[server.s]\ncount = 3\nports = ["main"]\ncommand = {json.dumps([sys.executable, "-IS", str(CALLER), "{main}"])}\n'
)
BLOCKED_S = 0.2  # how long a call that must fail waits


async def call(caller, kind, port, timeout_s=DEADLINE_S):
    return (await request(caller.ports[0].address, f"{kind} {port} {timeout_s}\n".encode())).decode().strip()


async def apply(lab, command):
    """Run a command, and wait until the proxy has applied the new faults."""
    applied = len(lab.all_of(FaultPlanApplied))
    await lab.order(command)
    await lab.until(lambda view: len(lab.all_of(FaultPlanApplied)) > applied)


def list_warnings(lab):
    return [warning.message for warning in lab.all_of(NodeWarning)]


@pytest.fixture(params=exhaustive_except(["native", "macos"], ["native"]))
def system(request):
    if request.param == "macos":
        request.getfixturevalue("emulated")


@pytest.mark.usefixtures("system")
async def test_udp_passes_through_the_proxies_and_their_faults(labs):
    lab = await start_text(labs, SERVERS + PROXIED)
    first, second, third = lab.view.servers
    proxies = [server.ports[0].proxy_port for server in lab.view.servers]
    assert await call(first, "udp", proxies[1]) == f"{proxies[1]} {proxies[0]}"
    assert (await call(first, "fresh", proxies[1])).startswith(f"{proxies[1]} ")
    for fault in ("partition s1 | s2", "partition s2 > s1", "loss s1>s2 100%"):
        await apply(lab, fault)
        assert [await call(first, kind, proxies[1], BLOCKED_S) for kind in ("udp", "fresh")] == ["no echo"] * 2
        assert await call(third, "udp", proxies[1]) == f"{proxies[1]} {proxies[2]}"
        assert (await call(third, "fresh", proxies[1])).startswith(f"{proxies[1]} ")
        if fault.startswith("loss"):
            assert await call(first, "tcp", proxies[1]) == "echoed"
        await lab.until(lambda view: view.traffic.counts.dropped)
        await apply(lab, "heal")
    await apply(lab, "latency s2>s1 300ms")
    began_s = time.monotonic()
    assert await call(second, "udp", proxies[0]) == f"{proxies[0]} {proxies[1]}"
    assert time.monotonic() - began_s >= 0.29
    result = (await finish(lab)).traffic.result
    assert (result.vacuous_reason, list_warnings(lab)) == ("", [])


@pytest.mark.exhaustive
async def test_faults_on_clients_apply_to_their_datagrams(labs):
    lab = await start_text(labs, SERVERS + PROXIED)
    port = lab.view.servers[0].ports[0]
    loop = asyncio.get_running_loop()
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.setblocking(False)
        client.connect(("127.0.0.1", port.proxy_port))
        await apply(lab, "partition client | s1")
        client.send(b"ping dropped")
        await lab.until(lambda view: view.traffic.counts.dropped == 1)
        await apply(lab, "heal")
        client.send(b"ping relayed")
        assert (await asyncio.wait_for(loop.sock_recv(client, 100), DEADLINE_S)).startswith(b"pong relayed")


@pytest.mark.exhaustive
async def test_loss_without_udp_is_reported(labs):
    lab = await start_text(labs, SERVERS + PROXIED)
    first, second, _ = lab.view.servers
    await apply(lab, "loss all 100%")
    assert await call(first, "tcp", second.ports[0].proxy_port) == "echoed"
    await finish(lab)
    assert any("dropped nothing; in real time it applies only to UDP" in warning for warning in list_warnings(lab))


@pytest.mark.exhaustive
@pytest.mark.skipif(not supports_socket_lookup(), reason="needs Linux's table of closed connections")
@pytest.mark.parametrize("calls_directly", [False, True])
async def test_short_direct_connection_across_a_partition_is_reported(labs, calls_directly):
    keys = 'each.port = "{main}"\nenv.PEERS = "{each.port}"\n'
    probe = 'members = { tcp = "127.0.0.1:{main}", send = "x\\n", peer = "(x)", failed = "x", missing = "alive" }\n'
    lab = await start_text(labs, SERVERS + PROXIED + keys + probe)
    first, second = (server.ports[0] for server in lab.view.servers[:2])

    async def call_from_first(kind, port, timeout_s=DEADLINE_S):
        """Use the proxy. Its connections to the server's own port, like the probe's, are no bypass."""
        return await request(f"127.0.0.1:{first.proxy_port}", f"{kind} {port} {timeout_s}\n".encode())

    await call_from_first("udp", second.proxy_port)  # an unused proxy would suggest a bypass over UDP
    await apply(lab, "partition s1 | s2")
    assert await call_from_first("tcp", second.proxy_port, BLOCKED_S) == b"no echo\n"
    if calls_directly:
        assert await call_from_first("tcp", second.port) == b"echoed\n"
    reason = (await finish(lab)).traffic.result.vacuous_reason
    if calls_directly:
        assert reason.startswith(("s1 may bypass the partition", "s1 bypasses the partition"))  # a sample can see it
    else:
        assert (reason, list_warnings(lab)) == ("", [])


# In a directory, it listens on one Unix socket, and connects to another or to the same one.
UNIX_SERVER = """
[server.%s]
ports = ["main"]
depends_on = %s
command = ["{python}", "-ISc", '''
import os, socket, sys
os.chdir(sys.argv[1])
listener, client = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)
listener.bind(sys.argv[2])
listener.listen()
client.connect(sys.argv[3])
ready = socket.create_server(("127.0.0.1", int(sys.argv[4])))
accepted = []
while True: accepted.append(listener.accept())
''', "%s", "%s", "%s", "{main}"]
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize("network", ["", pytest.param(PRIVATE, marks=needs_namespaces)], ids=["proxies", "private"])
async def test_unix_socket_across_a_partition_is_reported(labs, network, runtime):
    servers = [
        ("db", "[]", runtime, "db.sock", "db.sock"),
        ("app", '["db"]', runtime, "app.sock", "db.sock"),
        ("other", '["app"]', "{data}", "db.sock", "db.sock"),
    ]
    lab = await start_text(labs, network + "".join(UNIX_SERVER % server for server in servers))
    await apply(lab, "partition db | app | other")
    reason = (await finish(lab)).traffic.result.vacuous_reason
    assert reason.startswith("app bypasses the partition: it is connected to db by the Unix socket db.sock;")
    assert [warning for warning in list_warnings(lab) if "Unix" in warning] == [reason]


@needs_namespaces
async def test_nothing_bypasses_a_fault_on_a_private_network(labs):
    lab = await start_text(labs, PRIVATE + SERVERS)
    first, second, third = lab.view.servers
    ports = [server.ports[0].port for server in lab.view.servers]
    assert await call(first, "tcp", ports[1]) == "echoed"
    assert await call(first, "udp", ports[1]) == f"{ports[1]} {ports[0]}"
    with socket.create_server(("127.0.0.1", 0)) as on_host:
        assert await call(first, "tcp", on_host.getsockname()[1]) == "refused"
    for fault, outcome in (("partition", "no echo"), ("blackhole", "no handshake")):
        await apply(lab, f"{fault} s1 | s2")
        for port in (ports[1], second.ports[0].proxy_port):
            assert await call(first, "tcp", port, BLOCKED_S) == outcome
            assert [await call(first, kind, port, BLOCKED_S) for kind in ("udp", "fresh")] == ["no echo"] * 2
        assert await call(third, "tcp", ports[1]) == await call(second, "tcp", ports[2]) == "echoed"
        await apply(lab, "heal")
        assert await call(first, "tcp", ports[1]) == "echoed"
    await apply(lab, "partition client | s2")
    assert await request(second.ports[0].address, b"echo\n") == b"echoed\n"
    held = asyncio.create_task(request(second.ports[0].proxy_address, b"echo\n"))
    await lab.until(lambda view: len(view.traffic.counts.drops_by_fault) == 3)
    assert not held.done()
    result = (await finish(lab)).traffic.result
    assert (await held, result.vacuous_reason, list_warnings(lab)) == (b"echoed\n", "", [])


@needs_namespaces
@pytest.mark.exhaustive
async def test_private_port_is_closed_while_its_server_is_down(labs):
    lab = await start_text(labs, PRIVATE + SERVERS)
    first, second, _ = lab.view.servers
    await lab.order("crash s2")
    await lab.until(lambda view: view.nodes[second.node].process == "down")
    assert await call(first, "tcp", second.ports[0].port) == "refused"
    await lab.order("restart s2")
    await lab.until(lambda view: view.nodes[second.node].process == "up")
    assert await call(first, "tcp", second.ports[0].port) == "echoed"
    await apply(lab, "refuse s2")
    assert await call(first, "tcp", second.ports[0].port) == "refused"
    assert await call(second, "tcp", first.ports[0].port) == "echoed"


@needs_namespaces
@pytest.mark.exhaustive
async def test_server_that_is_not_ready_names_its_undeclared_port(labs):
    text = f'ready_timeout = "5s"\n{PRIVATE}{SERVERS}'.replace("{main}", "8301").replace("count = 3", "count = 1")
    lab = await start_text(labs, text)
    assert "s also listens on 8301, but on a private network only the ports named" in lab.view.traffic.failure


@needs_namespaces
@pytest.mark.exhaustive
async def test_cluster_that_never_formed_on_its_undeclared_ports_is_reported(labs):
    lab = await start_text(labs, PRIVATE + SERVERS.replace('ports = ["main"]', "").replace("{main}", "830{index}"))
    await lab.until(lambda view: all(view.traffic.stderr.get(node) for node in view.nodes))
    assert "'leader' needs a `role` probe" in (await lab.ask("isolate leader")).answer
    await apply(lab, "isolate s1")
    assert "on a private network, they can reach only" in (await finish(lab)).traffic.result.vacuous_reason
    (warning,) = list_warnings(lab)
    assert warning.startswith("a server had no traffic with any other; s1 also listens on 8301,")


@needs_namespaces
@pytest.mark.exhaustive
async def test_private_server_reaches_one_that_was_already_running(labs):
    with socket.create_server(("127.0.0.1", 0)) as running:
        port = running.getsockname()[1]
        lab = await start_text(labs, f'{PRIVATE}{SERVERS}[server.db]\naddress = "127.0.0.1:{port}"\n')
        await apply(lab, "blackhole s1 | db")
        assert await call(lab.view.servers[0], "tcp", port, BLOCKED_S) == "no handshake"
        async with await asyncio.start_server(respond_once, sock=running):
            assert await call(lab.view.servers[1], "tcp", port) == "from the host"


async def respond_once(reader, writer):
    with closing(writer), suppress(ConnectionError):
        await reader.readline()
        writer.write(b"from the host\n")


def list_held_ports(runtime):
    """Return the ports of this test's processes. A released port is not free for long: the next lab takes its block."""
    ports = set()
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if process.environ().get("XDG_RUNTIME_DIR") == str(runtime):
                ports.update(each.laddr.port for each in process.net_connections())
    return ports


def read_namespace(pid, kind):
    return os.readlink(f"/proc/{pid}/ns/{kind}")


@needs_namespaces
@pytest.mark.parametrize("victim", slow_except(["ui", "router", "keeper"], ["ui", "keeper"]))
async def test_ordinary_user_gets_private_networks_and_kill_leaves_nothing(runtime, victim):
    path = runtime / "servers.toml"
    path.write_text(PRIVATE + SERVERS + 'disk_size = "2MB"\n')
    ui = await asyncio.create_subprocess_exec(
        *(*AS_ORDINARY_USER, sys.executable, "-P", "-m", "tui", "own", str(path), "--headless", "--for", "1h"),
        env=cli_process.environment(runtime, XDG_STATE_HOME=str(runtime / "state")),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:
        operator = Listener(await LiveSession.attach(await cli_process.wait_for_run_dir(runtime / "faultline"), "me"))
        view = await operator.until(lambda view: view.traffic.started_us)
        await operator.session.close()
        assert await call(view.servers[0], "tcp", view.servers[1].ports[0].port) == "echoed"
        servers = [node.pid for node in view.nodes.values()]
        assert len({read_namespace(pid, "net") for pid in (*servers, ui.pid)}) == 4
        assert all(psutil.Process(pid).uids().effective == os.geteuid() for pid in servers)
        ports = {port.port for server in view.servers for port in server.ports}
        assert ports <= list_held_ports(runtime)
        family = psutil.Process(ui.pid).children(recursive=True)
        mounts = read_namespace(servers[0], "mnt")
        (keeper,) = (each for each in family if each.pid not in servers and read_namespace(each.pid, "mnt") == mounts)
        with closing(ProcessWatcher([process.pid for process in family])) as watcher:
            os.kill({"ui": ui.pid, "router": keeper.ppid(), "keeper": keeper.pid}[victim], signal.SIGKILL)
            await watcher.all_gone(DEADLINE_S)
        assert await asyncio.wait_for(ui.wait(), DEADLINE_S) == (-signal.SIGKILL if victim == "ui" else 4)
    finally:
        if ui.returncode is None:
            ui.kill()
        await ui.wait()
    assert not os.listdir(runtime / "faultline")
    assert not [mount for mount in psutil.disk_partitions(all=True) if str(runtime) in mount.mountpoint]
    assert not list_held_ports(runtime) & ports


def run_without_namespaces(runtime, *arguments, script=""):
    return subprocess.run(
        [*WITHOUT_NAMESPACES, sys.executable, "-P", "-m", "tui", *arguments],
        input=script,
        env=cli_process.environment(runtime, XDG_STATE_HOME=str(runtime / "state")),
        capture_output=True,
        text=True,
        timeout=DEADLINE_S,
        check=False,
    )


def test_without_namespaces_a_file_falls_back_to_its_proxies_or_names_the_reason(runtime):
    findings = json.loads(run_without_namespaces(runtime, "doctor", "--json").stdout)
    (finding,) = (finding for finding in findings if finding["what"] == "namespaces")
    reason = finding["detail"]
    assert (finding["state"], "namespace" in reason, "\n" in reason) == ("note", True, False)
    path = runtime / "servers.toml"
    outputs = {}
    for proxied in ("", PROXIED):
        path.write_text(PRIVATE + SERVERS + proxied)
        arguments = ("own", str(path), "--headless", "--for", "500ms", "--script", "-")
        outputs[proxied] = run_without_namespaces(runtime, *arguments, script="at 0 isolate s1").stdout
        assert f"the servers share the host's network and disk, because {reason}" in " ".join(outputs[proxied].split())
    assert f"needs a private network, but {reason}" in " ".join(outputs[""].split())
    assert "fault #1" in outputs[PROXIED]
    assert "needs a private network" not in outputs[PROXIED]
