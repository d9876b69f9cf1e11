"""Small Python servers that log what they observe under each fault."""

import os
import socket
import sys
import uuid

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND
from cluster.telemetry.event_types.traffic import StderrLogged
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from tests.cluster.user_systems.sim.servers.rig import fill_unique_name, open_sweep, python_table
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]

WAIT = "time.sleep(1e6)"
LISTEN = "listener = socket.create_server(('127.0.0.1', {peer}))\n" + WAIT


@pytest.fixture
def run(tmp_path):
    def run_file(text, *script, for_s=5):
        """Return the outcome, and the logged lines with the second of each."""
        (tmp_path / "lab.toml").write_text(text)
        events = []
        with open_sweep(tmp_path / "lab.toml", *script, for_s=for_s, faults="none", varies_latency=False) as opened:
            outcome = run_program(opened[0], choose_setup(opened[1], 0), events.append)
        lines = [line for event in events if isinstance(event, StderrLogged) for line in event.lines]
        return outcome, [(round(line.at_us / SECOND), line.text) for line in lines]

    return run_file


def test_init_setup_steps_and_dependencies_run_in_order(run):
    first = "ports = ['peer']\ninit = ['sh', '-c', 'sleep 1; cat {data}/seed']\nfile.seed = 'initialized'"
    step = "socket.create_connection(('localhost', {a.peer})); time.sleep(2); open('{b.data}/x', 'w').write('set up')"
    _, logs = run(
        python_table("server.a", LISTEN, first)
        + python_table("setup.step", step, "depends_on = ['a']")
        + python_table("server.b", "print(open('{data}/x').read());" + WAIT, "depends_on = ['step']"),
        "at 1 crash a for 1s",
    )
    assert logs == [(1, "initialized"), (3, "set up")]


@pytest.mark.parametrize(
    ("code", "keys", "error"),
    [
        ("1/0", "ports = ['p']", "a server failed during startup: a exited with 1: ZeroDivisionError"),
        ("pass", "ports = ['p']", "a server must stay in the foreground"),
        (WAIT, "ports = ['p']", "a not ready after 30 s: connection refused"),
        (WAIT, "init = ['false']", "an init command failed: a exited with 1"),
        (WAIT, "init = ['sleep', '99']", "a did not finish within 30 s .*; it printed no line"),
        (WAIT, "init = ['sh', '-c', 'echo 1; echo 2; echo; sleep 99']", 'within 30 s .*; its last line was "2"'),
        (WAIT, "init = ['sh', '-c', 'printf %0999d 0; sleep 99']", 'its last line was "0{199}…"'),
        ("print('loading');" + WAIT, "ports = ['p']", 'connection refused; its last line was "loading"'),
        (WAIT, "ready.command = ['sh', '-c', 'echo no; exit 3']", "sh exited with status 3"),
        (WAIT, "ready.command = ['sleep', '99']", "no response within 5 s"),
        (WAIT, "client = ['false']", "an adapter failed during startup"),
        (WAIT, "client = ['sleep', '99']", "did not acknowledge init"),
        ("raise SystemExit('bad ' + os.environ['PASSWORD'])", "env.PASSWORD = 'hunter22'", r"bad \*"),
    ],
)
def test_failed_start_names_its_cause(run, code, keys, error):
    with pytest.raises(EnvironmentFailed, match=error):
        run(python_table("server.a", code, keys))


@pytest.mark.parametrize(
    "code",
    [
        "time.sleep(2); 1/0",
        "signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGSEGV));" + WAIT,
        "os.system('cat /proc/self/io'); os.mkdir('{data}/once');" + WAIT,
    ],
)
def test_exit_during_the_run_is_a_crash(run, code):
    outcome, _ = run(python_table("server.a", code), "at 3 stop a for 1s")
    assert [finding.check for finding in outcome.findings] == ["no crashes"]


def test_stop_is_graceful_and_a_pause_delays_timers(run):
    code = """
        signal.signal(signal.SIGINT, lambda *_: (print('stopping'), os._exit(3)))
        time.sleep(1); print('awake'); time.sleep(1e6)
    """
    outcome, logs = run(
        python_table("server.a", code, "stop = 'SIGINT'"), "at 0 pause a 2s", "at 3 stop a for 1s", for_s=6
    )
    assert (outcome.findings, logs) == ((), [(2, "awake"), (3, "stopping"), (5, "awake")])


def test_skew_steps_only_the_wall_clock_and_drift_speeds_up_both(run):
    code = """
        while True:
            wall, steady = time.time(), time.monotonic()
            time.sleep(2)
            print(round(time.time() - wall), round(time.monotonic() - steady))
    """
    _, logs = run(python_table("server.a", code), "at 1 skew a -60s for 2s", "at 4 drift a 2 for 2s", for_s=9)
    assert logs == [(2, "-58 2"), (4, "62 2"), (5, "2 2"), (6, "2 2"), (8, "2 2")]


def test_skew_moves_a_wait_until_a_date(run):
    code = """
        import ctypes
        ctypes.CDLL(None).clock_nanosleep(time.CLOCK_REALTIME, 1, (ctypes.c_long * 2)(int(time.time()) + 63), None)
        print('due'); time.sleep(1e6)
    """
    assert run(python_table("server.a", code), "at 1 skew a +60s")[1] == [(3, "due")]


SYNCED_WRITE = """
    time.sleep(1)
    os.write(os.open('{data}/log', os.O_WRONLY | os.O_CREAT | os.O_DSYNC), b'x')
    print('written'); time.sleep(1e6)
"""


@pytest.mark.parametrize(("mode", "second"), [("slow 1s", 2), ("hang", 3), ("fail", 4), ("full", 4)])
def test_disk_faults_reach_synchronous_writes_and_excuse_an_exit(run, mode, second):
    outcome, logs = run(python_table("server.a", SYNCED_WRITE), f"at 0 disk a {mode} for 3s")
    assert (outcome.verdict, outcome.warnings, logs[-1]) == ("pass", {}, (second, "written"))
    assert ("disk exit" in outcome.notes) == (mode in ("fail", "full"))


def test_notes_name_the_data_that_power_cannot_lose(run):
    mapped = "import mmap; file = open('{data}/db-shm', 'w+b'); file.truncate(9); view = mmap.mmap(file.fileno(), 9);"
    outcome, _ = run(python_table("server.a", mapped + WAIT) + python_table("server.b", WAIT), "at 1 power all for 1s")
    assert outcome.notes["pinned"].endswith(": db-shm")
    assert outcome.notes["unwritten"].startswith("b wrote nothing")


@pytest.mark.parametrize(
    ("fault", "result"),
    [
        ("pause a", (1, "connected")),  # its kernel still accepts
        ("crash a", (1, "ConnectionRefusedError")),
        ("power a", (3, "TimeoutError")),
        ("partition a | b", (3, "TimeoutError")),
        ("partition a > b", (3, "TimeoutError")),
    ],
)
def test_faults_reach_a_port_that_the_file_does_not_declare(run, fault, result):
    caller = """
        time.sleep(1)
        try:
            socket.create_connection(('127.0.0.1', 7000), 2); print('connected')
        except OSError as error:
            print(type(error).__name__)
        time.sleep(1e6)
    """
    text = python_table("server.a", LISTEN.replace("{peer}", "7000")) + python_table("server.b", caller)
    assert run(text, f"at 0 {fault}")[1] == [result]


def test_unix_socket_and_file_lock_in_a_wrapped_server_survive_power_loss(run, tmp_path):
    (tmp_path / "server.py").write_text(
        "import fcntl, socket, time\n"
        "lock = open('lock', 'w'); fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB); ballast = b'x' * 10**8\n"
        "listener = socket.socket(socket.AF_UNIX); listener.bind('./socket'); listener.listen()\n"
        "listener.accept(); print('probed'); time.sleep(1e6)"
    )
    (tmp_path / "start").write_text(f"cd $1; rm -f socket; {sys.executable} -Su {tmp_path}/server.py; exit 1")
    (tmp_path / "start").chmod(0o755)
    text = """
        [server.a]
        command = ["{dir}/start", "{data}"]
        ready.command = ["{python}", "-Sc", "from socket import *; socket(AF_UNIX).connect('{data}/socket')"]
    """
    _, logs = run(text, "at 1 power a for 1ms")
    assert [second for second, line in logs if line == "probed"] == [0, 1]


def test_keepalive_options_reach_the_network(run):
    caller = """
        connection = socket.create_connection(('localhost', {a.peer}))
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in (socket.TCP_KEEPIDLE, 3), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 2):
            connection.setsockopt(socket.IPPROTO_TCP, option, value)
        try:
            connection.recv(1)
        except TimeoutError:
            print('gave up'); time.sleep(1e6)
    """
    text = python_table("server.a", LISTEN, "ports = ['peer']") + python_table("server.b", caller, "depends_on = ['a']")
    assert run(text, "at 1 isolate a", for_s=8)[1] == [(5, "gave up")]


def test_host_sockets_and_temporary_files_are_out_of_reach(run):
    scratch = f"/tmp/{uuid.uuid4().hex}"
    with socket.create_server(("127.0.0.1", 0)) as real:
        address = real.getsockname()
        code = f"""
            open('{scratch}', 'w')
            print(os.strerror(socket.socket().connect_ex({address})))
            socket.create_server({address}); print('bound'); time.sleep(1e6)
        """
        assert run(python_table("server.a", code))[1] == [(0, "Connection refused"), (0, "bound")]
    assert not os.path.exists(scratch)


def test_only_a_write_to_the_hosts_files_is_a_warning(run, tmp_path):
    code = "[open(path, 'w') for path in ('{dir}/state', '{data}/a', '/tmp/UNIQUE', '/dev/null', '/dev/stderr')];"
    [warning] = run(python_table("server.a", fill_unique_name(code) + WAIT))[0].warnings.values()
    assert str(tmp_path) in warning


def test_server_sees_a_fixed_account_and_its_own_children(run):
    code = """
        import site; site.main()
        import psutil, pwd, subprocess
        time.sleep(2)
        subprocess.Popen(['sleep', '99'])
        [child] = psutil.Process().children()
        print(pwd.getpwuid(os.getuid()).pw_name, *child.cmdline(), int(time.time() - child.create_time()))
        time.sleep(1e6)
    """
    assert run(python_table("server.a", code))[1] == [(2, "nobody sleep 99 0")]


def test_server_finds_a_mount_table(run):
    code = "print(*(open('/proc/' + name).read().split()[-1] for name in ('mounts', 'self/mountinfo')));"
    code += "import psutil; print([each[:3] for each in psutil.disk_partitions(all=True)]);"
    _, logs = run(python_table("server.a", code + WAIT).replace("-Suc", "-uc"))
    assert [text for _, text in logs] == ["0 rw", "[('/dev/root', '/', 'ext4')]"]


@pytest.mark.parametrize("needed", ["/proc/filesystems", "/proc/diskstats"])
def test_failed_start_names_the_missing_file_that_the_server_needed(run, needed):
    code = f"try: open('/proc/self/cpuset')\nexcept OSError: pass\nopen('{needed}')"
    with pytest.raises(EnvironmentFailed, match=rf"the simulated host lacks {needed} \("):
        run(python_table("server.a", code))
