"""Stacks that were written for Docker Compose, and what the simulated host does to their programs."""

import json
import re
import subprocess
import sys

import pytest
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.runtimes.native.build import find_build
from cluster.user_systems.sim.search import determinism
from cluster.user_systems.sim.search.totals import ProgramTotals
from tests.cluster.user_systems.sim.servers import test_fleet
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.programs import needs
from tui import cli

pytestmark = [needs("native"), pytest.mark.exhaustive]

run = test_fleet.run

WAIT = test_fleet.WAIT
FIXED = 'ready.tcp = "127.0.0.1:7100"\n'
DECLARED = "ports = ['p']\nproxied = ['p']\n"
CHECK = "[check.nothing]\ncommand = ['true']\n"
ASK = """
def ask(host, port, kind=socket.SOCK_STREAM):
    with socket.socket(type=kind) as peer:
        try: peer.connect((host, port)); peer.send(b'?'); return peer.recv(99).decode()
        except OSError as error: return type(error).__name__
"""


def serve(name, port=7100, keys=FIXED, first=""):
    """Return the table of a server that responds with its name, over TCP and UDP."""
    code = f"""
        import select
        {first}
        udp = socket.socket(type=socket.SOCK_DGRAM); udp.bind(('127.0.0.1', {port}))
        tcp = socket.create_server(('127.0.0.1', {port}))
        peers = []
        while True:
            if udp in select.select([tcp, udp], [], [])[0]: udp.sendto(b'{{name}}', udp.recvfrom(9)[1])
            else: peers.append(tcp.accept()[0]); peers[-1].send(b'{{name}}')
    """
    return python_table(f"server.{name}", code, keys)


def ask(*calls):
    """Return the table of a driver that logs the responses to these arguments of `ask`."""
    return python_table("server.user", ASK + "".join(f"print(ask({call}))\n" for call in calls), "driver = true")


def list_texts(logs):
    return [text for _, text in logs]


def test_name_reaches_only_its_own_server(run):
    servers = serve("cache") + serve("queue") + serve("api", "{p}", DECLARED + "count = 2")
    calls = ["'cache', 7100", "'queue', 7100", "'cache', 7100, socket.SOCK_DGRAM", "'api', {api1.p}"]
    outcome, logs = run(servers + ask(*calls, "'cache', {api1.p}", "'other', 7100"))
    assert list_texts(logs) == ["cache", "queue", "cache", "api1", "ConnectionRefusedError", "gaierror"]
    assert outcome.notes["shared port"].startswith("cache and queue share port 7100, which works only in simulation")


def test_fault_applies_to_the_named_server(run):
    driver = python_table(
        "server.user", ASK + "time.sleep(1.5); print(ask('a', 7100)); print(ask('b', 7100))", "driver = true"
    )
    _, logs = run(serve("a") + serve("b") + driver, "at 1 isolate b for 3s")
    assert [(text, at_s >= 4) for at_s, text in logs] == [("a", False), ("b", True)]


def test_ambiguous_call_is_noted_and_explains_a_failed_start(run):
    servers = serve("cache") + serve("queue")
    text = "cache and queue share port 7100, so user reached whichever opened it last; connect by name"
    outcome, _ = run(servers + ask("'127.0.0.1', 7100"))
    assert outcome.notes["shared port"].startswith(text)
    step = python_table("setup.user", ASK + "ask('localhost', 7100); 1/0", "depends_on = ['cache', 'queue']")
    with pytest.raises(EnvironmentFailed, match=text):
        run(servers + step)


PROBE_CODE = "import socket" + ASK + "assert ask('127.0.0.1', 7100) == '{name}'\n"
COMMAND_PROBE = f"ready.command = ['{sys.executable}', '-Sc', '''{PROBE_CODE}''']\n"


@pytest.mark.parametrize("probe", [FIXED, COMMAND_PROBE], ids=["tcp", "command"])
def test_probe_of_a_restarted_server_does_not_reach_the_other(run, probe):
    slow = "os.path.exists('{data}/once') and time.sleep(1e6); os.mkdir('{data}/once')"
    keys = "ready_timeout = '2s'\n"
    outcome, _ = run(keys + serve("a", keys=probe, first=slow) + serve("b", keys=probe), "at 1 crash a for 100ms")
    assert "a not ready after 2 s" in outcome.warnings["ready"]
    assert len(outcome.warnings) == 1


def test_server_that_never_gets_ready_again_does_not_pass(run):
    slow = "os.path.exists('{data}/once') and time.sleep(1e6); os.mkdir('{data}/once')"
    outcome, _ = run("ready_timeout = '2s'\n" + serve("a", first=slow), "at 1 crash a for 100ms")
    assert outcome.verdict is Verdict.UNKNOWN
    assert "a never recovered: 2 s after the run ended, it is still not ready" in outcome.reason


def test_probe_that_reaches_an_earlier_server_is_noted(run):
    outcome, _ = run(serve("a") + serve("b", keys=FIXED + "depends_on = ['a']", first="time.sleep(1)"))
    assert outcome.notes["shared port"].startswith("a probe of b reached a, which had opened port 7100 first")


@pytest.mark.parametrize("port", [16_399, 10_010, 10_020, 55_432])  # the middle two are those of the servers
def test_proxy_port_reaches_its_server(run, port):
    servers = serve("other", "{p}", DECLARED) + serve("cache", "{p}", f"{DECLARED}proxy_port = {port}")
    calls = [f"{host!r}, {port}, socket.SOCK_{kind}" for host in ("127.0.0.1", "cache") for kind in ("STREAM", "DGRAM")]
    _, logs = run(servers + ask(*calls, "'127.0.0.1', {cache.p.proxy}", "'127.0.0.1', {other.p}"))
    assert list_texts(logs) == [*["cache"] * 5, "other"]


def test_older_repro_sees_the_old_hosts_file(tmp_path):
    code = "assert open('/etc/hosts').read() == '127.0.0.1 localhost faultline\\n::1 localhost ip6-localhost\\n';"
    (tmp_path / "lab.toml").write_text(python_table("server.a", code + WAIT))
    with open_sweep(tmp_path / "lab.toml", for_s=1, faults="none") as (launcher, plan):
        assert run_program(launcher, replace(choose_setup(plan, 0), resolves_names=False)).verdict is Verdict.PASS


@needs("nginx")
def test_stock_nginx_serves_requests_and_restarts(run):
    temporary = " ".join(f"{kind}_temp_path t;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    nginx = f"""
        [server.nginx]
        {DECLARED}
        path = ["/usr/sbin"]
        command = ["nginx", "-p", "{{data}}", "-e", "stderr", "-c", "{{data}}/n.conf"]
        file."n.conf" = '''daemon off; pid n.pid; worker_processes 2; events {{ }}
        http {{ access_log off; {temporary} server {{ listen 127.0.0.1:{{p}}; return 200 ok; }} }}'''
    """
    code = """
        import urllib.request
        while not time.sleep(0.1):
            try: print(urllib.request.urlopen('http://nginx:{nginx.p}/', timeout=1).read().decode())
            except OSError: pass
    """
    outcome, logs = run(nginx + python_table("server.user", code, "driver = true") + CHECK, "at 1 stop nginx for 1s")
    assert outcome.verdict is Verdict.PASS
    assert (5, "ok") in logs
    assert not any("FIOASYNC" in note for note in outcome.notes.values())


@pytest.mark.parametrize("report", ["print(error)", "pass"])
def test_hint_names_an_unsupported_call(run, report):
    code = f"""
        import fcntl, termios
        listener = socket.create_server(('127.0.0.1', {{p}}))
        try: fcntl.ioctl(listener, termios.FIOASYNC, bytes(4))
        except OSError as error: {report}
        {WAIT}
    """
    outcome, _ = run(
        python_table("server.a", code, DECLARED) + python_table("server.user", WAIT, "driver = true") + CHECK
    )
    text = "a tried the system call ioctl(FIOASYNC), which cannot be simulated"
    assert outcome.verdict is Verdict.VACUOUS
    assert outcome.hint.endswith(text) if report == "pass" else outcome.hint.startswith(text)


@pytest.mark.parametrize(("pause", "is_noted"), [("pass", True), ("time.sleep(0.01)", False)])
def test_reconnecting_without_a_pause_is_named_during_the_seed(tmp_path, pause, is_noted):
    code = ASK + f"time.sleep(1.2)\nfor _ in range(250): ask('127.0.0.1', 7100); {pause}\n{WAIT}"
    (tmp_path / "lab.toml").write_text(serve("cache") + python_table("server.worker", code))
    totals = ProgramTotals()
    with open_sweep(tmp_path / "lab.toml", "at 1 crash cache for 4s", for_s=6, faults="none") as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0), watch=totals.follow_turn)
    assert totals.describe_slowdown(launcher.kind.names) == ("worker reconnects without a pause" if is_noted else "")
    assert outcome.notes.get("reconnects", "").startswith("worker reconnects to cache without a pause") == is_noted


@pytest.mark.parametrize("runs_before", [0, 1])
@pytest.mark.parametrize("is_random", [False, True])
def test_file_that_is_added_during_a_sweep_is_named(tmp_path, monkeypatch, capsys, runs_before, is_random):
    plugins = tmp_path / "stack" / "plugins"
    plugins.mkdir(parents=True)
    counter = tmp_path / "counter"
    counter.write_text("")
    data = f"repr([os.listdir('{plugins}'), os.path.getsize('{counter}')]).encode()"
    code = f"socket.socket(type=socket.SOCK_DGRAM).sendto({data}, ('127.0.0.1', 9));{WAIT}"
    (tmp_path / "stack" / "lab.toml").write_text(python_table("server.a", code))
    runs = []

    def run_and_add(*arguments, **options):
        if len(runs) == runs_before:
            (plugins / "new.py").touch()
        if is_random or len(runs) == 0 < runs_before:  # only a first repetition that differs is followed by a second
            counter.write_text("x" * (len(runs) + 1))
        runs.append(arguments)
        return run_program(*arguments, **options)

    monkeypatch.setattr(determinism, "run_program", run_and_add)
    status = cli.run(
        ["sim", str(tmp_path / "stack" / "lab.toml"), "--faults", "none", "--for", "1s", "--seeds", "0", "--json"]
    )
    report = json.loads(capsys.readouterr().out)
    cause = "the program is not deterministic:" if is_random else f"{plugins}/new.py changed during the sweep, and"
    assert (status, report["reason"]) == (3, f"{cause} two runs of seed 0 differ")


def test_limit_on_the_address_space_is_named():
    find_build()  # the compiler should not run under the limit
    code = (
        "from cluster.user_systems.sim.runtimes.native.build import explain_unavailable; print(explain_unavailable())"
    )
    output = subprocess.check_output(
        ["sh", "-c", 'ulimit -v 4194304; exec "$0" -c "$1"', sys.executable, code], text=True
    )
    assert re.match(r"`ulimit -v` is 4\.0 GiB, but the simulator reserves", output)
