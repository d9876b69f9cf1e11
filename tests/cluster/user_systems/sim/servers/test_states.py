"""State lines from a small replicated log over UDP, whose first server always leads."""

import json

import pytest

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.run.state_options import parse_state_options
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.programs import needs
from tui.cli.own.examples import copy_examples

pytestmark = [pytest.mark.exhaustive, needs("native")]

REPLICA = """
    import json, threading
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(('127.0.0.1', 7000 + {index}))
    disk = os.open('{data}/log', os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DSYNC)
    state = dict(role='follower', term=1, voted_for='kv1', commit=0, log=[1] * os.fstat(disk).st_size)
    def report():
        print('faultline-state ' + json.dumps(state))
    def change(**fields):
        state.update(fields)
        if STYLE != 'timer':
            report()
    def report_periodically():
        while STYLE == 'timer':
            time.sleep(0.013 if {index} == 1 else 0.17); report()
    threading.Thread(target=report_periodically).start()
    report()
    while {index} == 1:
        time.sleep(0.1)
        change(role='leader', log=state['log'] + [1])
        for port in 7002, 7003:
            udp.sendto(bytes(state['log']), ('127.0.0.1', port))
        udp.settimeout(0.05)
        try:
            while udp.recv(999) != bytes(state['log']):
                pass
        except TimeoutError:
            if not HAS_BUG:
                continue
        change(commit=len(state['log']))
    while True:
        log, leader = udp.recvfrom(999)
        if STYLE == 'responds first':
            udp.sendto(log, leader)
        os.write(disk, log[len(state['log']):])
        change(log=list(log))
        udp.sendto(log, leader)
"""


def run(tmp_path, style, *, has_bug=False, invariants=()):
    code = REPLICA.replace("STYLE", json.dumps(style)).replace("HAS_BUG", str(has_bug))
    bystanders = "[server.proxy]\ncount = 2\ncommand = ['sleep', '99']"
    (tmp_path / "lab.toml").write_text(python_table("server.kv", code, "count = 3") + bystanders)
    script = ("at 0.5 crash kv3 for 200ms", "at 2 isolate kv1")
    with open_sweep(tmp_path / "lab.toml", *script, for_s=3, varies_latency=False) as (launcher, plan):
        return run_program(launcher._replace(state_options=parse_state_options((), invariants)), choose_setup(plan, 0))


def test_commit_without_a_majority_fails_at_its_step(tmp_path):
    outcome = run(tmp_path, "prompt", has_bug=True)
    [finding] = outcome.findings
    assert finding.check == "commit quorum"
    assert finding.evidence.endswith("on only 1 of 3 nodes")
    assert 2.0e6 < outcome.violated_us[finding.check] < 2.2e6


@pytest.mark.parametrize(("style", "is_checked"), [("prompt", True), ("responds first", True), ("timer", False)])
def test_correct_log_passes_however_it_reports(tmp_path, style, is_checked):
    outcome = run(tmp_path, style)
    assert (outcome.verdict, outcome.warnings) == ("pass", {})
    assert ("commit quorum" in outcome.state_checks) == is_checked


def test_invariant_sees_the_servers_states(tmp_path):
    (tmp_path / "rules.py").write_text(
        "def short_lag(states):\n    return len(states['n1']['log']) < states['n1']['commit'] + 4"
    )
    [finding] = run(tmp_path, "prompt", invariants=[str(tmp_path / "rules.py")]).findings
    assert "short" in finding.check


def test_correct_election_over_udp_passes_with_only_state_lines(tmp_path):
    copy_examples(tmp_path)
    program = tmp_path / "election.py"
    fixed = program.read_text().replace("self.term, None)", "self.term, self.voted_for)")
    program.write_text(fixed.replace('"leader"', '"PRIMARY"'))
    script = ("at 2 power peer1 for 2s", "at 5 isolate peer2 for 2s", "at 8 crash peer3 for 2s")
    with open_sweep(tmp_path / "election.toml", *script, for_s=11, varies_latency=False) as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
    assert (outcome.verdict, outcome.warnings, outcome.has_changed_leader) == ("pass", {}, True)
    assert {"election safety", "one vote per term"} <= set(outcome.state_checks)
    assert outcome.state_gaps["log matching"] == "no log field"


@pytest.mark.parametrize("flushes", [True, False])
def test_state_line_on_stdout_is_read_or_its_absence_is_noted(tmp_path, flushes):
    code = f"""out = open(1, 'w'); print('INFO faultline-state {{"term": 1}}', file=out, flush={flushes})"""
    (tmp_path / "lab.toml").write_text(python_table("server.kv", f"{code}; time.sleep(99)"))
    with open_sweep(tmp_path / "lab.toml", for_s=1, faults="none") as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
    assert bool(outcome.state_checks) == flushes
    assert ("no state" in outcome.notes) != flushes


def run_reports(tmp_path, reports, invariants=()):
    """Run one server that reports each ID, role, term and vote in turn."""
    names = ("faultline_id", "role", "term", "voted_for")
    lines = (f"faultline-state {json.dumps(dict(zip(names, report, strict=True)))}\n" for report in reports)
    (tmp_path / "out.log").write_text("".join(lines))
    script = 'while read -r line; do echo "$line"; sleep 0.01; done < {dir}/out.log; sleep 99'
    (tmp_path / "lab.toml").write_text(f"[server.test]\ncommand = ['sh', '-c', '{script}']")
    with open_sweep(tmp_path / "lab.toml", for_s=1, faults="none") as (launcher, plan):
        return run_program(launcher._replace(state_options=parse_state_options((), invariants)), choose_setup(plan, 0))


STARTS = [(node, "follower", 0, None) for node in "abc"]


def test_ids_of_one_process_are_separate_nodes(tmp_path):
    correct = [*STARTS, ("a", "leader", 1, "a"), ("b", "candidate", 2, "b"), ("c", "follower", 1, "a")]
    outcome = run_reports(tmp_path, correct)
    assert (outcome.verdict, outcome.warnings) == ("pass", {})
    assert "election safety" in outcome.state_checks
    outcome = run_reports(tmp_path, [("a", "leader", 1, "a"), ("b", "leader", 1, "b")])
    assert [each.evidence for each in outcome.findings] == ["a and b are both leader in term 1"]


def test_invalid_line_of_a_hosted_node_is_unknown(tmp_path):
    outcome = run_reports(tmp_path, [*STARTS, ("a", "leader", 1, "a"), ("b", "leader", "one", "b")])
    assert (outcome.verdict, "has an invalid 'term'" in outcome.reason) == ("unknown", True)


def test_provisional_id_is_the_same_node(tmp_path):
    outcome = run_reports(tmp_path, [*STARTS[:2], ("b", "leader", 2, "b"), ("b", "follower", 1, None)])
    assert [each.evidence for each in outcome.findings] == ["the term of n1 decreased from 2 to 1"]


def test_invariant_sees_the_nodes_of_one_process(tmp_path):
    (tmp_path / "rules.py").write_text("def b_follows(states):\n    return states['b']['role'] == 'follower'")
    outcome = run_reports(tmp_path, [*STARTS, ("b", "leader", 1, "b")], [str(tmp_path / "rules.py")])
    assert ["follows" in each.check for each in outcome.findings] == [True]
