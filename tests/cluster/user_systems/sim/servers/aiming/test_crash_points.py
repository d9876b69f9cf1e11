"""Servers whose bugs lie between two file calls, each with a correct twin."""

import sys

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.user_systems.sim.disk.model import FileOperation
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.search.changes import RunChanges
from cluster.user_systems.sim.search.shrink import shrink
from cluster.user_systems.sim.servers.aiming.crash_points import describe_point, generalize_names
from cluster.user_systems.sim.setup import CrashPoint, check_setup
from tests.cluster.user_systems.sim.servers.rig import open_sweep, run_alone
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

ATOMIC = "echo 1 > new; mv new state"
POINT = CrashPoint(at_us=SECOND, for_us=50 * MS, node="n1", after="truncate state", before="write state")


def open_store(folder, *script, recover=":", save=":", keys="", faults="crash"):
    """Open a server that cannot start without its state, and appends to a log far more often than it saves."""
    (folder / "store.toml").write_text(f"""
        workload = "none"
        [server.store]
        file.state = "1"
        {keys}
        command = ["sh", "-c", '''
            cd {{data}}; test -s state || exit 1; {recover}
            while sleep 0.7; do for i in 1 2 3 4 5 6 7 8; do echo $i >> log; done; {save}; done
        ''']
    """)
    return open_sweep(folder / "store.toml", *script, for_s=8, faults=faults)


def aim_at(plan, point):
    return replace(choose_setup(plan, 0), strike_kinds=(), faults=("at 1 crash n1 for 50ms",), crash_points=(point,))


@pytest.mark.parametrize(
    ("phase", "code", "words"),
    [
        ("save", "echo 1 > state", "stopped between truncating `state` and writing it"),
        pytest.param(
            "save",
            "echo 1 > new; rm state; mv new state",
            "between removing `state` and renaming `new` to `state`",
            marks=pytest.mark.slow,
        ),
        ("recover", "echo 1 > state", "stopped during recovery, between truncating `state` and writing it"),
    ],
)
def test_sweep_finds_the_point_and_shrinking_keeps_it(tmp_path, phase, code, words):
    with open_store(tmp_path, **{phase: code}) as (launcher, plan):
        outcomes = (run_program(launcher, choose_setup(plan, seed)) for seed in range(20))
        failing = next(each for each in outcomes if each.findings)
        best = shrink(launcher, failing, failing.findings[0].kind, lambda _: None).best
    [detail] = best.crash_details
    assert detail.endswith(words)
    assert len(best.injected) == (2 if phase == "recover" else 1)


def test_correct_server_passes_and_each_outcome_replays(tmp_path):
    points = []
    with open_store(tmp_path, recover=ATOMIC, save=ATOMIC) as (launcher, plan):
        for seed in range(8):
            outcome = run_program(launcher, choose_setup(plan, seed))
            assert (outcome.verdict, outcome.warnings) == ("pass", {})
            assert run_program(launcher, outcome.setup) == outcome
            points += outcome.setup.crash_points
    assert len(points) > 3


def test_cause_names_the_point_and_its_experiment_removes_the_fault(tmp_path):
    recorded = []
    with open_store(tmp_path, save="echo 1 > state") as (launcher, plan):
        changes = RunChanges(run_program(launcher, aim_at(plan, POINT), recorded.append), recorded)
        fault = changes.find_fault(1)
        assert run_program(launcher, changes.setup).verdict == "violation"
        assert run_program(launcher, fault.undo(changes.setup)).verdict == "pass"
    assert "struck between truncating `state` and writing it" in fault.cause.text


def test_no_strike_leaves_an_empty_pid_file(tmp_path):
    recover = "test ! -e a.pid || test -s a.pid || exit 1; rm -f a.pid; echo 1 > a.pid"
    with open_store(tmp_path, recover=recover, save=recover) as (launcher, plan):
        outcomes = [run_program(launcher, choose_setup(plan, seed)) for seed in range(12)]
    assert {each.verdict for each in outcomes} == {"pass"}
    assert "create a.pid" in {point.before for each in outcomes for point in each.setup.crash_points}


@pytest.mark.parametrize("faults", ["crash", "power"])
@pytest.mark.parametrize(("name", "verdicts"), [("a.pid", {"pass"}), ("a.data", {"pass", "violation"})])
def test_no_strike_empties_a_pid_file_that_is_rewritten(tmp_path, faults, name, verdicts):
    save = f"echo 1 > {name}; {{ echo 1 >> log; echo 1; }} > {name}"  # the log's write stands for another thread
    recover = f"test ! -e {name} || test -s {name} || exit 1"
    with open_store(tmp_path, recover=recover, save=save, faults=faults) as (launcher, plan):
        assert {run_program(launcher, choose_setup(plan, seed)).verdict for seed in range(12)} == verdicts


def test_point_can_be_the_third_of_its_kind_in_one_turn(tmp_path):
    with open_store(tmp_path, recover="test ! -e log || exit $(tail -n 1 log)") as (launcher, plan):
        outcome = run_program(launcher, aim_at(plan, replace(POINT, after="write log", before="write log", skips=3)))
    assert "exited with 3" in outcome.findings[0].evidence


@pytest.mark.parametrize("recover", ["test ! -e log || exit 1", "test ! -e log || test $(wc -l < log) = 8 || exit 1"])
def test_shrinking_drops_a_point_if_a_crash_before_or_after_it_also_fails(tmp_path, recover):
    with open_store(tmp_path, recover=recover, save="echo 1 > state") as (launcher, plan):
        failing = run_program(launcher, aim_at(plan, POINT))
        best = shrink(launcher, failing, failing.findings[0].kind, lambda _: None).best
    assert failing.crash_details
    assert (best.setup.crash_points, best.crash_details, len(best.injected)) == ((), (), 1)


def test_point_in_init_and_the_first_start_never_comes_so_its_fault_begins_at_the_end(tmp_path):
    script = ("at 2 crash store for 1s", "at 2.5 wipe store")
    init = "init = ['sh', '-c', 'echo 1 > {data}/state']"
    with open_store(tmp_path, *script, recover="echo 1 > state", keys=init) as (launcher, plan):
        outcome = run_program(launcher, aim_at(plan, POINT))
    assert outcome.verdict == "pass"
    assert outcome.injected[-1].text == "at 8 crash n1 for 50ms"
    assert "before 'write state', never came" in outcome.notes["missed point"]


def test_edited_point_must_name_the_target_of_its_fault(tmp_path):
    with open_store(tmp_path) as (_, plan):
        check_setup(aim_at(plan, POINT))
        with pytest.raises(UsageError, match="a crash point names 'n2'"):
            check_setup(aim_at(plan, replace(POINT, node="n2")))


def test_files_of_one_kind_share_a_name():
    names = "snap/0002-00af.snap pg_wal/00010A tmpab_xyz state.qXbTrk MANIFEST-7 db.tmp"
    assert generalize_names(names) == "snap/*-*.snap pg_wal/* tmp* state.* MANIFEST-* db.tmp"


def test_point_is_described_in_words():
    write = FileOperation("write", ("a",))
    assert describe_point(None, FileOperation("fsync", (".",))) == "before syncing the data directory"
    assert describe_point(write, write) == "between writing `a` and writing it again"
    assert describe_point(write, FileOperation("rename", ("a", "b"))) == "between writing `a` and renaming it to `b`"


RACE = """
import fcntl, os, time
for _ in range(10):
    time.sleep(0.1)
    child = os.fork()
    fd = os.open("counter", os.O_RDWR | os.O_CREAT)
    {guard}
    for _ in range(50):
        {increment}
    os.close(fd)
    os.waitpid(child, 0) if child else os._exit(0)
print(os.path.getsize("counter"))
"""


@pytest.mark.parametrize(
    "increment",
    ["os.pwrite(fd, b'x', len(os.pread(fd, 1000, 0)))", "os.truncate('counter', os.path.getsize('counter') + 1)"],
)
@pytest.mark.parametrize("guard", ["", "fcntl.flock(fd, fcntl.LOCK_EX)", "os.write(2, b'faultline-state a=1\\n')"])
def test_stall_at_a_file_call_loses_updates_unless_a_lock_or_a_state_line_precedes_it(tmp_path, increment, guard):
    status, log = run_alone(tmp_path, [sys.executable, "-Sc", RACE.format(guard=guard, increment=increment)], seed=1)
    assert status == 0
    assert (log[-1] == "1000") == bool(guard)


@pytest.mark.parametrize(("name", "verdicts"), [("a.pid", {"pass"}), ("a.data", {"pass", "violation"})])
def test_explored_power_loss_leaves_no_empty_pid_file(tmp_path, name, verdicts):
    recover = f"test ! -e {name} || test -s {name} || exit 1"
    with open_store(tmp_path, recover=recover, save=f"echo 1 >> {name}") as (launcher, plan):
        setup = replace(choose_setup(plan, 0), is_explored=True, strike_kinds=(), faults=("at 1 power n1 for 50ms",))
        assert {run_program(launcher, replace(setup, seed=seed)).verdict for seed in range(12)} == verdicts
