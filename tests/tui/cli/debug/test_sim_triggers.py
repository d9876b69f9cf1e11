"""`faultline sim --explore`, with a server that is vulnerable for only a millisecond after one of its log lines."""

import json
from pathlib import Path

import pytest

from tests.programs import needs
from tui.cli import run

pytestmark = [needs("native"), pytest.mark.exhaustive]

# No file operation marks the vulnerable moment, because only the peer knows that a handover is under way.
SERVER = """
import socket, sys, time

name, port = sys.argv[1], int(sys.argv[2])
if name == "keeper":
    with socket.create_server(("127.0.0.1", port)) as listener:
        while True:
            with listener.accept()[0] as peer:
                if peer.recv(1) == b"b" and peer.recv(1) == b"":
                    sys.exit("fatal: half a handover")
for step in range(1, 1000):
    time.sleep(0.1)
    if step % 6:
        print("tick", flush=True)
    else:
        try:
            with socket.create_connection(("127.0.0.1", port)) as keeper:
                keeper.sendall(b"b")
                print("handing over", flush=True)
                time.sleep(0.001)
                keeper.sendall(b"e")
        except OSError:
            pass
"""
FILE = """
workload = "none"

[explore]
milestone = { tick = "^tick", handover = "^handing over", repair = "^repaired" }

[server.keeper]
ports = ["peer"]
command = ["{python}", "-IS", "{dir}/server.py", "keeper", "{peer}"]

[server.giver]
depends_on = ["keeper"]
command = ["{python}", "-IS", "{dir}/server.py", "giver", "{keeper.peer}"]
action.tidy = { effect = "maintain", command = ["true"] }
"""
EXPLORE = ("pair.toml", "--explore", "1h", "--for", "5s", "--jobs", "1")


@pytest.fixture
def sim(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("server.py").write_text(SERVER)
    Path("pair.toml").write_text(FILE)

    def sim(*arguments):
        run(["sim", *arguments])
        output = capsys.readouterr().out
        return json.loads(output) if "--json" in arguments else " ".join(output.split())

    return sim


def test_a_crash_at_a_milestone_is_found_repeated_and_told(sim):
    [failure] = sim(*EXPLORE, "--faults", "crash", "--seeds", "44..199", "--stop", "1", "--json")["violations"]
    assert failure["code"] == "crash fatal half a handover"
    [trigger] = json.loads(Path(failure["repro"]).read_text())["setup"]["triggers"]
    assert (trigger["milestone"], len(failure["faults"])) == ("handover", 1)

    replay = ("--repro", failure["repro"], "pair.toml")
    assert sim(*replay, "--json")["replay"]["same"]
    assert "giver is killed right after 'handover' ← without this, the check passes" in sim(*replay)

    # The unshrunk repro has the seed's strikes as lines, and must give the run in which they were chosen.
    again = sim(*EXPLORE, "--faults", "crash", "--seeds", str(failure["seed"]), "--no-shrink", "--out", "b", "--json")
    assert sim("--repro", again["violations"][0]["repro"], "pair.toml", "--json")["replay"]["same"]

    Path("server.py").write_text(SERVER.replace("handing over", "transferring"))
    assert "never began: it waits for the milestone 'handover' on giver" in sim(*replay, "--seeds", "0")


def test_coverage_counts_the_pairs_and_names_the_missing_ones(sim):
    options = (*EXPLORE, "--faults", "pause,tidy", "--seeds")
    triggers = sim(*options, "2", "--json")["coverage"]["triggers"]
    assert triggers.pop("repair") == {"pause": 0, "tidy": 0}
    assert {name: kinds["pause"] > 0 < kinds["tidy"] for name, kinds in triggers.items()} == {
        "tick": True,
        "handover": True,
    }
    row = "triggers 1 of 6 pairs of a milestone and a fault or action; not yet: tick: pause handover: any note"
    assert f"repair {row}" in sim(*options, "11")
