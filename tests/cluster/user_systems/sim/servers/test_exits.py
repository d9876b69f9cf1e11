"""What `on_exit` allows, and the stories of a process that exits or starts slowly."""

import pytest
from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.records import StoryRecords
from cluster.telemetry.events import ProcessChanged, UnexpectedExit
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.servers.verdicts.recovery import RecoveryProbe
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.e2e.fencing_server import describe_store
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]

IMPATIENT = "time_to_recover = '90s'\n"  # the slow store needs 150 s

# Only the first process reaches the code that follows.
ONCE = "os.path.exists('{data}/once') and time.sleep(1e6); os.mkdir('{data}/once'); time.sleep(2)\n"
SURVIVED = "import traceback\ntry: 1/0\nexcept Exception: traceback.print_exc()\n"
RESTART = "on_exit = 'restart'"
FINISH = "on_exit = 'finish'"
CRASH = "at 1 crash store for 100ms"


@pytest.fixture
def run(tmp_path):
    def run_file(text, *script, for_s=5, is_strict=True):
        """Return the outcome, and the records from which its story is built."""
        (tmp_path / "lab.toml").write_text(text)
        records = StoryRecords()
        with open_sweep(tmp_path / "lab.toml", *script, for_s=for_s, faults="none", rate=30) as (launcher, plan):
            setup = choose_setup(plan, 0)
            setup = replace(setup, options=replace(setup.options, is_strict=is_strict))
            return run_program(launcher, setup, records.add), records

    return run_file


def list_starts(records):
    changes = (each for each in records.context if isinstance(each, ProcessChanged))
    return [round(each.at_us / SECOND) for each in changes if each.state == "starting"]


@pytest.mark.parametrize(
    ("code", "headline", "line"),
    [
        (SURVIVED + "print('lease expired')", "a exited on its own.", "a exited with 0 after logging: lease expired"),
        (
            "print('bye hunter22'); print(STATE); os._exit(3)".replace("STATE", repr('faultline-state {"term": 1}')),
            "a crashed.",
            "a exited with 3 after logging: bye ***",
        ),
        ("print('step 7'); os.kill(os.getpid(), 15)", "a crashed.", "a was killed by SIGTERM after logging: step 7"),
        ("1/0", "a crashed.", "a exited with 1 after logging: ZeroDivisionError: division by zero (<string>, line 3)"),
    ],
)
def test_story_has_the_status_and_the_last_words(run, code, headline, line):
    _, records = run(python_table("server.a", ONCE + code, "env.PASSWORD = 'hunter22'"))
    story = build_failure_story(records, check="no crashes")
    assert (story.headline, story.lines[-1].text) == (headline, line)


def test_story_does_not_quote_an_earlier_process(run):
    code = "os.path.exists('{data}/once') or (os.mkdir('{data}/once'), print('first'), time.sleep(9)); time.sleep(1)"
    _, records = run(python_table("server.a", code), "at 1 power a for 1s")
    story = build_failure_story(records)
    assert story.lines[-1].text == "a exited with 0"
    assert story.remark.splitlines()[0] == 'Hint: if it may exit, set on_exit = "restart" or "finish" in [server.a].'


@pytest.mark.parametrize(
    ("code", "keys", "script", "starts"),
    [
        ("pass", RESTART, (), [0, 3]),
        ("raise SystemExit('lease expired')", RESTART, (), [0, 3]),
        (SURVIVED + "print('working\\n' * 20); os._exit(1)", RESTART, (), [0, 3]),
        ("pass", FINISH, (), [0]),
        ("pass", FINISH, ("at 4 restart a",), [0, 4]),
    ],
)
def test_allowed_exit_is_counted_and_passes_strict(run, code, keys, script, starts):
    outcome, records = run(python_table("server.a", ONCE + code, keys), *script)
    assert (outcome.findings, list_starts(records)) == ((), starts)
    assert [each.process for each in records.context if isinstance(each, UnexpectedExit)] == ["n1"]
    assert any(note.startswith("a exited on its own 1 time,") for note in outcome.notes.values())


@pytest.mark.parametrize(
    ("code", "keys"),
    [
        (ONCE + "os.kill(os.getpid(), 11)", RESTART),
        (ONCE + "os._exit(139)", RESTART),
        (ONCE + "1/0", RESTART),
        (ONCE + "os._exit(1)", FINISH),
        ("time.sleep(0.5)", RESTART),
    ],
)
def test_broken_server_fails_despite_on_exit(run, code, keys):
    outcome, _ = run(python_table("server.a", code, keys), for_s=10)
    assert "no crashes" in [finding.check for finding in outcome.findings]


def test_exits_during_a_fault_are_no_crash_loop(run):
    text = python_table("server.a", "time.sleep(0.5)", RESTART) + python_table("server.b", "time.sleep(1e6)")
    outcome, records = run(text, "at 0 pause b for 10s", for_s=11)
    assert outcome.findings == ()
    assert len(list_starts(records)) > 7


def test_exit_during_startup_stays_an_error(run):
    with pytest.raises(EnvironmentFailed, match="failed during startup"):
        run(python_table("server.a", "pass", f"ports = ['p']\n{RESTART}"))


def test_unknown_value_is_rejected(run):
    with pytest.raises(UsageError, match=r"server\.a\.on_exit: unknown value 'always' \(choose from fail, restart"):
        run(python_table("server.a", "pass", "on_exit = 'always'"))


@pytest.mark.parametrize(
    "rest", ["", python_table("server.job", "time.sleep(2)", FINISH)], ids=["alone", "finished job"]
)
def test_slow_recovery_names_the_time_to_recover(run, rest):
    outcome, records = run(IMPATIENT + describe_store("slow") + rest, CRASH)
    story = build_failure_story(records, check="recovery")
    assert story.headline == "store was still starting when faultline stopped waiting."
    assert story.lines[-2].text == "store is not ready yet, and logs: replayed 120 of 150 segments"
    assert round(story.lines[-2].at_us / SECOND) == 121
    assert "raise time_to_recover" in story.remark
    assert "longer ready_timeout" in outcome.warnings["ready"]


def test_slow_recovery_names_the_time_to_recover_if_only_writes_are_probed(run, monkeypatch):
    monkeypatch.setattr(RecoveryProbe, "choose_read", lambda _: None)  # as after shrinking has removed every read
    # An earlier violation would skip that probe.
    _, records = run(IMPATIENT + describe_store("slow"), CRASH, is_strict=False)
    story = build_failure_story(records, check="recovery")
    assert story.headline == "store was still starting when faultline stopped waiting."
    assert story.lines[-1].text.startswith("no server could accept a write")
    assert "raise time_to_recover" in story.remark


def test_slow_recovery_passes_strict_with_a_longer_timeout(run):
    outcome, _ = run("ready_timeout = '160s'\n" + describe_store("slow"), CRASH, for_s=15)
    assert (outcome.verdict.value, outcome.warnings) == ("pass", {})


@pytest.mark.parametrize("defect", ["hangs", "loops"])
def test_stuck_start_is_not_called_slow(run, defect):
    _, records = run(describe_store(defect), CRASH)
    assert build_failure_story(records, check="recovery").headline == "The service did not recover."
