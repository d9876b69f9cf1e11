"""A cluster that never serves its data or accepts a write again fails. One that is slow or has an excuse does not."""

import re
import sys

import pytest
from msgspec.structs import replace

from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.records import StoryRecords
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.search.shrink import shrink
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.cluster.user_systems.sim.servers.verdicts.test_verdicts import ADAPTER
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

# The adapter holds the data, and `restarted()` shows it whether the server has started twice.
PRELUDE = "import os\nrestarted = lambda: os.path.exists(sys.argv[1] + '/again')\n"
FILE = """
workload = "WORKLOAD"
ready_timeout = "2s"
time_to_recover = "60s"
[server.db]
command = ["sh", "-c", "cd {data}; [ -e once ] && touch again; touch once; exec sleep 9999"]
client = ["PYTHON", "-S", "{dir}/adapter.py", "{data}"]
action.erase = { command = ["true"] }
action.drain = { command = ["true"], undo = "refill" }
action.refill = { command = ["true"] }
action.chop = { command = ["true"], effect = "damage" }
action.remove = { command = ["true"], effect = "retire", undo = "refill" }
"""
CRASH = "at 2 crash db for 100ms"
DEAD = "restarted() and dict(code=11)"
READ_ONLY = f"f != 'read' and {DEAD}"
SPARE = "[server.spare]\ncommand = ['sleep', '9999']\n"


def write_file(folder, override, workload="lin-kv", rest=""):
    (folder / "adapter.py").write_text(PRELUDE + ADAPTER.replace("OVERRIDE", override))
    (folder / "db.toml").write_text((FILE + rest).replace("WORKLOAD", workload).replace("PYTHON", sys.executable))
    return folder / "db.toml"


def run(path, *script, **changes):
    with open_sweep(path, *script, for_s=3, rate=30) as (launcher, plan):
        return run_program(launcher, replace(choose_setup(plan, 0), **changes))


@pytest.mark.parametrize(
    ("workload", "override", "script"),
    [
        ("lin-kv", DEAD, ()),
        ("g-set", DEAD, ()),
        ("lin-kv", f"isinstance(key, str) and {DEAD}", ()),
        ("lin-kv", DEAD, ("at 1 action drain db for 200ms",)),
    ],
)
def test_unreachable_data_fails_the_recovery_check(tmp_path, workload, override, script):
    outcome = run(write_file(tmp_path, override, workload), *script, CRASH)
    assert [finding.check for finding in outcome.findings] == ["recovery"]


def test_slow_recovery_passes(tmp_path):
    path = write_file(tmp_path, f"age < 150 and {DEAD}")
    path.write_text(path.read_text().replace('time_to_recover = "60s"', ""))
    assert run(path, CRASH).verdict == "pass"


@pytest.mark.parametrize(
    ("override", "script", "note"),
    [
        (DEAD, ("at 1 crash spare", "at 1.5 wipe spare"), "a wipe"),
        (DEAD, ("at 1 action erase db",), "the action erase"),
        (DEAD, ("at 1 action chop db",), "the action chop"),
        (DEAD, ("at 1 action remove db",), "the action remove"),
        ("age > 2 and dict(code=11)", (), "the adapter reconnects"),
        ("restarted() and sys.exit(1)", (), "the adapter broke"),
    ],
)
def test_outage_with_an_excuse_is_unknown(tmp_path, override, script, note):
    outcome = run(write_file(tmp_path, override, rest=SPARE), *script, CRASH)
    assert outcome.verdict == "unknown"
    assert note in outcome.reason


@pytest.mark.parametrize(
    ("override", "hint"),
    [
        ("f == 'read' and dict(code=10)", "lacks an operation"),
        ("f == 'read' and dict(code=13)", "how the client sends read"),
    ],
)
def test_service_that_never_worked_is_not_dead(tmp_path, override, hint):
    outcome = run(write_file(tmp_path, override), CRASH)
    assert outcome.verdict == "vacuous"
    assert hint in outcome.hint


def test_reads_that_never_work_again_fail_although_no_write_has_worked(tmp_path):
    outcome = run(write_file(tmp_path, "(f != 'read' or restarted()) and dict(code=11)"), CRASH)
    assert [finding.check for finding in outcome.findings] == ["recovery"]


def test_one_server_that_serves_the_data_is_enough(tmp_path):
    rest = SPARE + "client = ['PYTHON', '-S', '{dir}/adapter.py', '{data}']"
    assert run(write_file(tmp_path, "message['dest'] == 'n1' and dict(code=11)", rest=rest), CRASH).verdict == "pass"


@pytest.mark.parametrize(("at_start", "check"), [("pass", "g-set"), ("assert not restarted()", "recovery")])
def test_new_adapter_cannot_hide_a_table_that_the_server_has_lost(tmp_path, at_start, check):
    server = """
        open("{data}/again" if os.path.exists("{data}/once") else "{data}/once", "w")
        listener = socket.create_server(("127.0.0.1", {client}))
        while True:
            with listener.accept()[0] as caller:
                caller.send(b"no such table")
    """
    error = "dict(code=11, text=socket.create_connection(('127.0.0.1', sys.argv[2])).recv(99).decode())"
    adapter = ADAPTER.replace("OVERRIDE", f"is_first and restarted() and {error}")
    (tmp_path / "a.py").write_text(f"import socket, sys\n{PRELUDE}is_first = not restarted()\n{at_start}{adapter}")
    keys = "ports = ['client']\nclient = ['{python}', '-S', '{dir}/a.py', '{data}', '{client}']"
    (tmp_path / "db.toml").write_text(
        "workload = 'g-set'\nready_timeout = '2s'\ntime_to_recover = '60s'\n" + python_table("server.db", server, keys)
    )
    assert [finding.check for finding in run(tmp_path / "db.toml", CRASH).findings] == [check]


def test_shrinking_keeps_the_fault_although_reads_of_missing_keys_always_fail(tmp_path):
    path = write_file(tmp_path, "(restarted() or f == 'read' and key not in data) and dict(code=11)")
    with open_sweep(path, for_s=3, rate=10, faults="none") as (launcher, plan):
        failing = run_program(launcher, replace(choose_setup(plan, 0), faults=("at 1 pause db for 10ms", CRASH)))
        best = shrink(launcher, failing, ("recovery", ""), lambda _: None).best
    assert best.setup.faults == ("at 2 crash n1 for 100ms",)
    assert len(best.started) < 5 < len(failing.started)


@pytest.mark.parametrize(
    ("workload", "script"),
    [("lin-kv", ()), ("g-set", ()), ("lin-kv", ("at 1 pause db for 100ms", "at 1 isolate spare for 100ms"))],
)
def test_cluster_that_never_accepts_a_write_again_fails(tmp_path, workload, script):
    events = []
    with open_sweep(write_file(tmp_path, READ_ONLY, workload, SPARE), *script, CRASH, for_s=3, rate=30) as opened:
        outcome = run_program(opened[0], choose_setup(opened[1], 0), events.append)
    [finding] = outcome.findings
    assert finding.check == "recovery"
    assert int(re.search(r"no server could accept a write (\d+) s after all faults", finding.evidence)[1]) >= 60
    assert build_failure_story(StoryRecords(events)).headline == "The service never accepted a write again."


@pytest.mark.parametrize(
    "override",
    [
        f"age < 55 and {READ_ONLY}",
        "f == 'add' and body['element'] in data.get(key, []) and dict(code=21)",
        "f == 'add' and age > 3 and time.sleep(5.5)",  # acknowledged after its timeout
    ],
)
def test_late_or_unique_writes_pass(tmp_path, override):
    outcome = run(write_file(tmp_path, override, "g-set"), CRASH)
    assert (outcome.verdict, outcome.findings) == ("pass", ())
    assert "recovery" not in outcome.notes


@pytest.mark.parametrize(
    ("line", "excuse"),
    [
        ("at 1 action drain db for 200ms", "the action drain"),
        ("at 1 disk db full for 100ms", "a disk fault"),
        ("at 1 skew db +1s for 100ms", "a skew fault"),
    ],
)
def test_refused_writes_with_an_excuse_are_unknown(tmp_path, line, excuse):
    path = write_file(tmp_path, READ_ONLY)
    outcome = run(path, line, CRASH)
    assert outcome.verdict == "unknown"
    assert f"may need an operator after {excuse}" in outcome.reason


def test_one_type_of_operation_that_never_works_again_fails(tmp_path):
    with open_sweep(write_file(tmp_path, f"f == 'cas' and {DEAD}"), CRASH, for_s=8, rate=30) as (launcher, plan):
        [finding] = run_program(launcher, choose_setup(plan, 0)).findings
    assert finding.evidence.startswith("no server could complete a cas")


def test_writes_are_not_required_of_a_standby_whose_leader_has_no_client(tmp_path):
    leader = SPARE + "role = { command = ['echo', 'primary'], leader = 'primary' }"
    outcome = run(write_file(tmp_path, READ_ONLY, rest=leader), CRASH)
    assert outcome.verdict == "unknown"
    assert "the leader, spare, has no `client`" in outcome.reason


def test_older_repro_does_not_probe_writes(tmp_path):
    assert run(write_file(tmp_path, READ_ONLY), CRASH, extends_final_checks=False).verdict == "pass"
