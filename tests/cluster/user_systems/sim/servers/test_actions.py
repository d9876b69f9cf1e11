"""Named actions on small simulated servers, and a membership change of etcd."""

import os
import re
from pathlib import Path

import pytest

import cluster
from cluster.telemetry.event_types.traffic import StderrLogged
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.search.shrink import shrink
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]

SERVER = """
[server.a]
count = 2
password = "hunter22"
init = ["touch", "{data}/init"]
command = ["sh", "-c", 'echo {name} $(ls {data}) $1; until [ -e {data}/quit ]; do sleep 0.5; done; exit 1', "sh"]
action.add = { effect = "rejoin", command = ["echo", "again"], extra_args = ["{output}"] }
"""


def action(code, keys=""):
    return f"[server.a.action.act]\ncommand = ['sh', '-c', '{code}']\n{keys}\n"


@pytest.fixture
def run(tmp_path):
    def run_file(text, *script, faults="none", for_s=4, seed=0, **options):
        (tmp_path / "lab.toml").write_text(text)
        events = []
        with open_sweep(tmp_path / "lab.toml", *script, faults=faults, for_s=for_s, **options) as (launcher, plan):
            outcome = run_program(launcher, choose_setup(plan, seed), events.append)
        return outcome, [line.text for event in events if isinstance(event, StderrLogged) for line in event.lines]

    return run_file


@pytest.mark.parametrize(
    ("effect", "verdict", "warnings"),
    [("", "violation", []), ("retire", "pass", []), ("damage", "pass", ["action damaged"])],
)
def test_effect_decides_whether_an_exit_is_a_crash(run, effect, verdict, warnings):
    outcome, _ = run(SERVER + action("touch {data}/quit", f"effect = '{effect}'"), "at 1 action act a1")
    assert (outcome.verdict, list(outcome.warnings)) == (verdict, warnings)


def test_removal_that_timed_out_is_undone_but_proves_nothing(run):
    keys = "effect = 'retire'\nundo = 'add'\ntimeout = '3s'"
    outcome, logs = run(SERVER + action("touch {data}/quit; echo {password}; sleep 99", keys), faults="act")
    assert re.fullmatch("a. init again", logs[2])
    assert outcome.verdict == "vacuous"
    assert re.fullmatch(r"no random action succeeded: act on a. timed out after 3 s: \*\*\*", outcome.reason)


def test_exit_after_a_rejoin_is_a_crash_again(run):
    outcome, _ = run(SERVER + action("touch {data}/quit"), "at 1 action add a1", "at 2 action act a1")
    assert [finding.check for finding in outcome.findings] == ["no crashes"]


def test_failing_rejoin_never_restarts_the_server(run):
    file = "ready_timeout = '1s'" + SERVER.replace('"echo", "again"', '"false"')
    outcome, logs = run(file + action("true", "effect = 'retire'\nundo = 'add'"), "at 1 action act a1 for 1s")
    assert len(logs) == 2
    assert outcome.warnings["action unrestored"] == "a1 was never restored: add on a1 exited with 1"


def test_wipe_erases_the_data_and_repeats_init(run):
    _, logs = run(SERVER + action("touch {data}/x"), "at 1 action act a1", "at 2 power a1 for 1s", "at 2.5 wipe a1")
    assert logs[2:] == ["a1 init"]


@pytest.mark.parametrize("effect", ["", "damage"])
@pytest.mark.parametrize("edit", ["printf new 1<>{data}/f", "sed -i s/old/new/ {data}/f"])
def test_power_loss_does_not_revert_an_actions_edit(run, effect, edit):
    code = "f = open('{data}/f', 'a+'); f.seek(0); print(f.read() or f.write('old')); f.close(); time.sleep(99)"
    file = python_table("server.a", code) + action(edit, f"effect = '{effect}'")
    _, logs = run(file, "at 1 action act a", "at 2 power a for 1s")
    assert set(logs[1:]) == {"new"}


PARENT_AND_CHILD = """
[server.a]
command = ["sh", "-c", '''
sh -c 'while sleep 1; do echo child; done' worker & echo $! > {data}/child
sleep 0.5; while sleep 1; do echo parent; done''']
action.wake = { command = ["pkill", "-CONT", "-P", "{pid}"] }
"""


@pytest.mark.parametrize("stop", ["pkill -STOP -P {pid} -f worker", "kill -STOP $(cat {data}/child)"])
def test_action_stops_one_child_process(run, stop):
    outcome, logs = run(PARENT_AND_CHILD + action(stop, "undo = 'wake'"), "at 2.2 action act a for 4s", for_s=9)
    assert (outcome.verdict, outcome.warnings) == ("pass", {})
    assert re.fullmatch("(cp)+ppp(cp)+c?", "".join(line[0] for line in logs))


def test_action_signals_only_its_servers_processes(run):
    outcome, _ = run(SERVER + action(f"! kill -0 {os.getpid()} && kill -SEGV {{pid}}"), "at 1 action act a2")
    [finding] = outcome.findings
    assert re.search("a2.*SIGSEGV", finding.evidence)


def test_random_actions_are_shrunk_and_stored_by_name(tmp_path):
    (tmp_path / "lab.toml").write_text(SERVER + action("touch {data}/quit"))
    with open_sweep(tmp_path / "lab.toml", for_s=15, faults="act") as (launcher, plan):
        outcome = run_program(launcher, choose_setup(plan, 0))
        smallest = shrink(launcher, outcome, outcome.findings[0].kind, lambda _: None).best
    assert len(outcome.setup.faults) > len(smallest.setup.faults) == 1
    assert "touch" not in repr(smallest.setup)


@needs("etcd")
def test_etcd_shrinks_to_one_member_that_leads_and_grows_again(run):
    script = (
        "at 5 action remove etcd3",
        "at 8 action remove etcd2",
        "at 12 expect leader within 1s",
        "at 13 action add etcd3",
    )
    outcome, logs = run((Path(cluster.__file__).parent / "examples/etcd.toml").read_text(), *script, for_s=14, rate=5)
    assert (outcome.verdict, outcome.actions) == ("pass", {"remove": 2, "add": 1})
    assert outcome.warnings.keys() <= {"action exit"}  # etcd 3.4 panics if a status request follows its removal
    assert len(set(re.findall(r'"added-peer-id":"(\w+)', "".join(logs)))) == 4


@pytest.mark.parametrize(("script", "verdict"), [(["at 0 disk all full"], "pass"), ([], "vacuous")])
def test_disk_fault_excuses_random_maintenance(run, script, verdict):
    outcome, _ = run(SERVER + action("exit 1", "effect = 'maintain'"), *script, faults="act")
    assert (outcome.verdict, list(outcome.action_failures)) == (verdict, ["act"])
    assert ("action act" in outcome.warnings) == (verdict == "vacuous")
