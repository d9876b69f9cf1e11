"""Runs without a given length: the schedule against a model cluster, and then real servers."""

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.server_file.model import Probe, Server, ServerFile
from cluster.user_systems.application.evidence import SUCCESSES_MIN
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import build_plan, choose_setup
from cluster.user_systems.sim.repros.repro import ProgramIdentity
from cluster.user_systems.sim.search.report import build_program_report
from cluster.user_systems.sim.search.totals import ProgramTotals
from cluster.user_systems.sim.servers.aiming.strikes import ServerStriker
from cluster.user_systems.sim.servers.files import add_servers
from cluster.user_systems.sim.setup import parse_lines
from tests.cluster.user_systems.sim.servers.rig import OPTIONS, open_sweep, python_table
from tests.cluster.user_systems.sim.servers.verdicts.test_recovery import SPARE, write_file
from tests.programs import needs
from tui.cli import run
from tui.cli.debug.sim_program_report import format_program_report

NEVER = 9_999
# The leader sends heartbeats. After a silence, a server leads the next of the terms that are reserved for it.
ELECTOR = """
import json, sys
ports = [{s1.peer}, {s2.peer}, {s3.peer}]
rank, role, term = ports.index({peer}), "follower", 0
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("127.0.0.1", {peer}))
while True:
    print("faultline-state", json.dumps(dict(role=role, term=term)), file=sys.stderr)
    udp.settimeout(1 if role == "leader" else 22 + 2 * rank)
    try:
        if (theirs := int(udp.recv(9))) > term:
            role, term = "follower", theirs
    except socket.timeout:
        if role != "leader":
            role, term = "leader", (term // 3 + 1) * 3 + rank
        for port in set(ports) - set([{peer}]):
            udp.sendto(b"%d" % term, ("127.0.0.1", port))
"""


def run_model(start_s, failover_s, *, seed=0, count=3, has_probe=True, has_client=True):
    """Return the pacer and the strikes. Only a long fault on the leader stops the model's writes."""
    nodes = ("n1", "n2", "n3")[:count]
    role = Probe() if has_probe else None
    servers = tuple(Server(node=node, name=f"s{node}", group="s", command=(), role=role) for node in nodes)
    options = add_servers(OPTIONS, ServerFile(path="", servers=servers, workload="g-set" if has_client else ""))
    setup = choose_setup(build_plan(options, nodes, 2, rate=1, faults="pause"), seed)
    leader, elected_us, now_us, strikes = "n1", start_s * SECOND, 0, []

    def inject(line):
        nonlocal leader, elected_us
        strikes.append(line)
        if {"leader", leader} & set(line.text.split()) and line.command.for_us > 10 * SECOND:
            leader, elected_us = nodes[nodes.index(leader) - 1], line.at_us + failover_s * SECOND
        return 1

    striker = ServerStriker(setup, inject, lambda _: None)
    striker.find_leader = lambda: leader if has_probe and now_us >= elected_us else None
    while now_us < striker.pacer.end_us or striker.extend_run(now_us):
        now_us += 100 * MS
        striker.advance(now_us)
        if striker.find_leader():
            striker.record_leader(leader, now_us)
        if has_client and now_us >= elected_us:
            striker.record_write(nodes[now_us // (100 * MS) % count], now_us)
    return striker.pacer, strikes


@pytest.mark.parametrize("way", [{}, {"has_probe": False}, {"has_client": False}])
@pytest.mark.parametrize("election_s", [5, 30])
def test_slow_system_starts_undisturbed_and_fails_over_several_times(way, election_s):
    pacer, strikes = run_model(election_s, election_s, seed=1, **way)
    assert strikes[0].at_us >= election_s * SECOND
    assert len(pacer.failovers_us) >= 3
    assert pacer.list_extensions() == ("slow_start", "slow_failover")


@pytest.mark.parametrize("way", [{}, {"has_probe": False}, {"has_client": False}, {"count": 1}])
def test_quick_system_keeps_the_usual_length(way):
    assert {run_model(1, 1, seed=seed, **way)[0].end_us for seed in range(4)} == {20 * SECOND}


@pytest.mark.parametrize("way", [{}, {"has_probe": False}, {"has_probe": False, "has_client": False}])
def test_one_seed_in_four_waits_for_a_failover_that_never_comes(way):
    first, *others = (run_model(0, NEVER, seed=seed, **way)[0] for seed in range(4))
    assert first.list_extensions() == ("no_failover",)
    assert 45 * SECOND < first.end_us < 70 * SECOND
    assert {pacer.end_us for pacer in others} == {20 * SECOND}


def test_early_wait_for_a_failover_that_never_comes_leaves_time_for_enough_writes():
    servers = tuple(Server(node=node, name=f"s{node}", group="s", command=()) for node in ("n1", "n2"))
    options = add_servers(OPTIONS, ServerFile(path="", servers=servers, workload="g-set"))
    setup = choose_setup(build_plan(options, ("n1", "n2"), 2, rate=1, faults="pause"), 0)
    strikes, now_us, writes = [], 0, 0
    striker = ServerStriker(setup, strikes.append, lambda _: None)
    while now_us < striker.pacer.end_us or striker.extend_run(now_us):
        now_us += SECOND
        striker.advance(now_us)
        if all(line.at_us + line.command.for_us < now_us for line in strikes):
            striker.record_write("n1", now_us)
            writes += 1
    assert strikes[0].command.for_us == 45 * SECOND
    assert writes >= SUCCESSES_MIN


def test_long_ready_timeout_gives_valid_setups():
    nodes = ("n1", "n2", "n3")
    servers = tuple(Server(node=node, name=f"s{node}", group="s", command=()) for node in nodes)
    options = add_servers(OPTIONS, ServerFile(path="", servers=servers, workload=""), 3_600 * SECOND)
    setup = choose_setup(build_plan(options, nodes, 2, faults="all"), 1)
    assert setup.service_timeout_us == 600 * SECOND
    assert len(parse_lines(setup, setup.faults)) == len(setup.faults)


def test_faults_strike_a_service_that_never_starts():
    pacer, strikes = run_model(NEVER, NEVER)
    assert (pacer.end_us, pacer.list_extensions()) == (80 * SECOND, ("no_service",))
    assert strikes[0].at_us >= 60 * SECOND


@needs("native")
@pytest.mark.exhaustive
def test_state_lines_alone_lead_to_several_slow_elections_that_replay(tmp_path):
    keys = "count = 3\nports = ['peer']\nready = { command = ['true'] }"
    (tmp_path / "s.toml").write_text(python_table("server.s", ELECTOR, keys))
    with open_sweep(tmp_path / "s.toml", for_s=0, faults="pause") as (launcher, plan):
        faults = ("at 1 latency all 5ms for 1s", "at 30 latency all 5ms for 1s")
        outcome = run_program(launcher, replace(choose_setup(plan, 1), faults=faults))
        assert (outcome.verdict, outcome.failovers, outcome.has_changed_leader) == ("pass", 3, True)
        assert [line.at_us for line in outcome.injected if "5ms for" in line.text] == [30 * SECOND]
        replay = run_program(launcher, outcome.setup)
        assert (replay.trace_hash, replay.injected) == (outcome.trace_hash, outcome.injected)


@needs("native")
@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("start_s", "rest", "expected"),
    [
        (25, SPARE, ["1 seed waited for a slow start", "note       no failover was observed", "verdict    PASS"]),
        (NEVER, "", ["80 s per seed", "hint     every write failed even before the first fault", " pause\n"]),
    ],
)
def test_report_explains_the_wait_for_the_first_write(tmp_path, start_s, rest, expected):
    path = write_file(tmp_path, f"age < {start_s} and dict(code=11)", rest=rest)
    totals = ProgramTotals()
    with open_sweep(path, for_s=0, faults="pause", rate=10) as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 1))
        assert run_program(launcher, outcome.setup).trace_hash == outcome.trace_hash
    totals.add(outcome)
    text = format_program_report(build_program_report(ProgramIdentity("db", "", "", "", 0), plan, totals, 1), [], None)
    assert [each for each in expected if each not in text] == []


@needs("native")
@pytest.mark.exhaustive
@pytest.mark.parametrize(("winner", "code"), [("candidate", 3), ("chief", 0), ("replica", 0)])
def test_state_lines_without_a_leader_prove_nothing(tmp_path, capsys, winner, code):
    path = tmp_path / "s.toml"
    path.write_text(python_table("server.s", ELECTOR.replace("leader", winner), "count = 3\nports = ['peer']"))
    assert run(["sim", str(path), "--faults", "pause", "--seeds", "0..1", "--out", str(tmp_path)]) == code
    out, err = capsys.readouterr()
    assert ("no state line named a leader in 80 s" in out) == bool(code)
    assert ("seed 0 proved nothing: check that the winner prints" in err) == bool(code)


@needs("native")
@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("fields", "script", "code", "expected"),
    [
        ("role=role", "at 25 pause leader for 30s", 0, "changed in 1 of 1 seed"),
        ("role=role", "at 25 crash all for 50s", 0, "no running server was the leader in the last 4"),
        ("rank=rank", "at 25 pause leader for 30s", 2, "no state line has a role"),
        ("role=len(role), faultline_id=rank, voted_for=None", "at 1 pause s1 for 1s", 3, "not as a number"),
        ("role=str(len(role)), faultline_id=rank, voted_for=None", "at 1 pause s1 for 1s", 3, "not as a number"),
        ("self=rank, voted_for=None", "at 1 pause s1 for 1s", 0, "verdict    PASS"),
    ],
)
def test_script_with_state_lines_alone(tmp_path, monkeypatch, capsys, fields, script, code, expected):
    monkeypatch.chdir(tmp_path)
    source = ELECTOR.replace("role=role", fields)
    (tmp_path / "s.toml").write_text(python_table("server.s", source, "count = 3\nports = ['peer']"))
    (tmp_path / "s.txt").write_text(script)
    assert run(["sim", "s.toml", "--script", "s.txt", "--for", "70s", "--seeds", "0..0"]) == code
    assert expected in "".join(capsys.readouterr())
