"""Small Python servers with mistakes that are common in a first attempt, and what their peers and reports show."""

import socket
import subprocess
import sys

import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from tests.cluster.user_systems.sim.servers import test_fleet
from tests.cluster.user_systems.sim.servers.rig import fill_unique_name, python_table
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

run = test_fleet.run

WAIT = test_fleet.WAIT
LISTEN = "listener = socket.create_server(('127.0.0.1', 7100))\n"
READY = 'ready.tcp = "127.0.0.1:7100"'
CONNECT = "peer = socket.create_connection(('127.0.0.1', 7100))\n"


def pair(listening, calling):
    return python_table("server.a", LISTEN + listening, READY) + python_table(
        "server.b", CONNECT + calling, "depends_on = ['a']"
    )


def test_failed_start_names_the_port_that_the_server_opened(run):
    code = LISTEN + "local = socket.socket(socket.AF_UNIX); local.bind('/tmp/UNIQUE'); local.listen()\n" + WAIT
    code = fill_unique_name(code)
    with pytest.raises(EnvironmentFailed, match=f"listens on port 7100 instead of 10010.*{{http}}.*{READY}"):
        run(python_table("server.a", code, "ports = ['http']"))


def test_partition_holds_the_traffic_of_a_fixed_port(run):
    receive = "while True: (data := listener.accept()[0].recv(9)) and print(data.decode())"
    _, logs = run(pair(receive, "time.sleep(2); peer.send(b'held');" + WAIT), "at 1 partition a | b for 3s")
    assert logs == [(4, "held")]


def test_exception_is_quoted_once_with_the_users_line(run):
    code = "import json, threading\ndef work(): time.sleep(1); json.loads('')\n"
    in_thread = code + "threading.Thread(target=work).start();" + WAIT
    error = "json.decoder.JSONDecodeError: Expecting value: line 1 column 1 (char 0) (<string>, line 3)"
    outcome, _ = run(python_table("server.a", in_thread))
    assert (outcome.notes["exception"], outcome.fails_if_strict) == (f"a logged {error}", False)
    outcome, _ = run(python_table("server.a", code + "work()"))
    assert outcome.findings[0].evidence.endswith(error)
    assert "exception" not in outcome.notes
    with pytest.raises(EnvironmentFailed) as raised:
        run(python_table("server.a", in_thread, "ports = ['http']"))
    assert f"connection refused; a logged {error}" in str(raised.value)


@pytest.mark.parametrize(("flags", "failures"), [("0", 1), ("socket.MSG_WAITALL", 0)])
def test_receiver_must_expect_short_reads(run, flags, failures):
    receive = f"""while True:
        peer = listener.accept()[0]
        while data := peer.recv(5000, {flags}): assert len(data) == 5000"""
    outcome, _ = run(pair(receive, "time.sleep(1)\nwhile True: peer.send(bytes(5000)); time.sleep(0.1)"))
    assert len(outcome.findings) == failures
    assert all("TCP had just split a peer's 5,000-byte write" in each.evidence for each in outcome.findings)


@pytest.mark.parametrize(("unread", "result"), [(b"", "end"), (b"x", "reset")])
def test_crash_resets_a_connection_with_unread_input_as_the_kernel_does(run, unread, result):
    observe = "try: peer.recv(1); print('end')\nexcept ConnectionResetError: print('reset')\n"
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as peer:
        with listener.accept()[0] as accepted:
            peer.send(unread)
            assert accepted.recv(len(unread), socket.MSG_PEEK) == unread
            holder = subprocess.Popen(["sleep", "60"], stdin=accepted)
        holder.kill()
        holder.wait()
        code = f"import socket; peer = socket.socket(fileno=0)\n{observe}"
        assert subprocess.check_output([sys.executable, "-Sc", code], stdin=peer, text=True).strip() == result
    hold = "peers = [listener.accept() for _ in range(99)]"
    _, logs = run(pair(hold, f"time.sleep(2); peer.send({unread})\n{observe}{WAIT}"), "at 1 pause a 3s", "at 3 crash a")
    assert logs == [(3, result)]


@pytest.mark.parametrize(
    "code",
    [
        "open('{data}'.ljust(4091, '/') + 'file', 'w')",
        "os.chdir('{data}')\nfor _ in range(21): os.mkdir('d' * 200); os.chdir('d' * 200)\nopen('file', 'w')",
    ],
)
def test_path_that_the_runtime_cannot_hold_is_refused(run, code):
    with pytest.raises(UsageError, match="a path that has 4096 or more bytes"):
        run(python_table("server.a", code))
