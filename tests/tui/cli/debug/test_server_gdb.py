"""`gdb` and `pdb` in a simulated server."""

import io
import re
import subprocess
from pathlib import Path

import pytest

from tests.cluster.user_systems.sim.servers.test_state_functions import RUST
from tests.programs import needs
from tui.cli import run
from tui.cli.own.examples import copy_examples

pytestmark = pytest.mark.exhaustive

SOURCE = r"""
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void announce(int round) { fputs("recovering\n", stderr); }
void faultline_state(int term) { fprintf(stderr, "faultline-state {\"term\": %d}\n", term); }
void report(int term) { faultline_state(term); }
void give_up(int reason) { fputs("out of luck\n", stderr); abort(); }

int main(void) {
    announce(1);
    announce(2);
    report(5);
    sleep(1);
    report(5);
    report(4);
    sleep(1);
    give_up(7);
}
"""
PYTHON_SOURCE = """
import logging, socket, sys, threading, time

listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))

def count():
    for term in (5, 4, 6):
        logging.warning('faultline-state {"term": %d}', term)
        time.sleep(0.01)

START
time.sleep(1_000)
"""
EXCHANGE = """
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("127.0.0.1", int(sys.argv[1])))
(peer,) = set(sys.argv[2].split(",")) - {sys.argv[1]}
time.sleep(0.1)
udp.sendto(b"ping", ("127.0.0.1", int(peer)))
received = udp.recv(9)
count()
"""
FORGOTTEN_VOTE = """
from faultline_state import faultline_state
first, second = sys.argv[2].split(",")
def report(vote, pause_s):
    faultline_state(sys.argv[1], "follower", 1, vote); time.sleep(pause_s)
report(first, 0.5)
faultline_state(sys.argv[1], "follower", 1, first)
report(-1, 0.5)
report(second, 0)
"""
PYTHON_SERVERS = """
[server.db]
count = 2
ports = ["peer"]
command = ["{python}", "{dir}/db.py", "{peer}", "{each.port}"]
each.port = "{peer}"
"""


@needs("native", "gdb")
def test_gdb_stops_at_a_state_line_a_crash_and_a_repeated_line_of_the_first_turn(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("db.c").write_text(SOURCE)
    subprocess.run(["cc", "-g", "db.c", "-o", "db"], check=True)
    Path("db.toml").write_text('[server.db]\ncommand = ["sh", "-c", "{dir}/db; exit 1"]\n')
    assert run(["sim", "db.toml", "--workload", "none", "--faults", "none", "--for", "3s", "--out", "."]) == 1
    (repro,) = Path().glob("repro-*crash*.json")
    capsys.readouterr()
    script = "to violation;gdb;quit;to violation;why;gdb;quit;to 0;to recovering;to recovering;gdb;quit"
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(script.replace(";", "\n").encode())))
    assert run(["debug", str(repro), "db.toml", "--do", "-"]) == 1
    out = capsys.readouterr().out
    assert re.findall(r"in (\w+ \(\w+=\d\))", out) == ["report (term=4)", "give_up (reason=7)", "announce (round=2)"]
    assert "db logs “out of luck”" in out


@needs("native", "gdb")
def test_gdb_stops_at_an_exit_during_recovery(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("db.c").write_text(
        SOURCE.partition("int main")[0] + 'int main(void) { if (!fopen("lock", "wx")) give_up(3); pause(); }'
    )
    subprocess.run(["cc", "-g", "db.c", "-o", "db"], check=True)
    Path("db.toml").write_text('[server.db]\ncommand = ["{dir}/db"]\ncwd = "{data}"\nready.command = ["sleep", "0.1"]')
    assert run(["sim", "db.toml", "--faults", "crash", "--for", "3s", "--out", "."]) == 1
    (repro,) = Path().glob("repro-*crash*.json")
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"gdb\nquit")))
    assert run(["debug", str(repro), "db.toml", "--do", "-"]) == 1
    assert "give_up (reason=3)" in capsys.readouterr().out


@needs("native", "gdb", "rustc")
def test_gdb_stops_in_the_caller_of_the_rust_function(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    copy_examples(tmp_path)
    Path("db.rs").write_text(RUST)
    subprocess.run(["rustc", "--edition=2024", "-g", "db.rs"], check=True)
    Path("db.toml").write_text('[server.db]\ncommand = ["./db"]\n')
    assert run(["sim", "db.toml", "--faults", "none", "--for", "3s", "--seeds", "0..0", "--out", "."]) == 1
    (repro,) = Path().glob("repro-*.json")
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"gdb\nquit")))
    assert run(["debug", str(repro), "db.toml", "--do", "-"]) == 1
    assert re.search(r"(?m)^\d+\s+let report = ", capsys.readouterr().out)


@pytest.fixture
def debug_python(tmp_path, monkeypatch, capsys):
    def debug(source: str, script: str) -> str:
        monkeypatch.chdir(tmp_path)
        Path("db.py").write_text(source)
        Path("db.toml").write_text(PYTHON_SERVERS)
        assert run(["sim", "db.toml", "--workload", "none", "--faults", "none", "--for", "3s", "--no-shrink"]) == 1
        (repro,) = Path().glob("repro-*.json")
        capsys.readouterr()
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(script.replace(";", "\n").encode())))
        assert run(["debug", str(repro), "db.toml", "--do", "-"]) == 1
        return capsys.readouterr().out

    return debug


@needs("native", "gdb")
@pytest.mark.parametrize(
    "start",
    [pytest.param("count()", marks=pytest.mark.slow), "threading.Thread(target=count).start()"],
    ids=["main", "thread"],
)
def test_pdb_steps_through_a_python_server(debug_python, start):
    out = debug_python(
        PYTHON_SOURCE.replace("START", start), "pdb;p term * 11;run;next;next;next;print(term * 11);continue"
    )
    assert re.findall(r"(?m)^\d\d$", out) == ["44", "66"]
    assert "already running" in out
    assert "the rerun ended without reaching another breakpoint" in out


@needs("native", "gdb")
def test_gdb_opens_if_pdb_cannot_start(debug_python):
    out = debug_python(PYTHON_SOURCE.replace("START", "sys.modules['pdb'] = None; count()"), "pdb;quit")
    assert "so this is gdb" in out
    assert "(gdb) quit" in out


@needs("native", "gdb")
def test_pdb_stops_after_a_blocking_receive(debug_python):
    out = debug_python(PYTHON_SOURCE.replace("START", EXCHANGE), "to 0;to udp;pdb;p received.upper();quit")
    assert "b'PING'" in out


@needs("native", "gdb")
def test_pdb_stops_in_the_caller_that_cleared_a_vote(debug_python, tmp_path):
    copy_examples(tmp_path)
    out = debug_python(PYTHON_SOURCE.replace("START", FORGOTTEN_VOTE), "why;pdb;p vote * 77;quit")
    steps = [int(step) for step in re.findall(r"(?m)^ *(\d+) +db\d +(?:votes for|clears its vote)", out)]
    assert steps[0] < steps[1] < steps[2]
    assert "-> report(-1, 0.5)" in out
    assert "\n-77\n" in out
