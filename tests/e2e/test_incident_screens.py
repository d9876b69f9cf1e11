"""The incident screens in a real terminal: watching, changing, inspecting and quitting runs, with or without a lab."""

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of, parent_of
from tests.e2e.terminal import Terminal
from tests.linux import needs_linux
from tests.marks import slow_except
from tests.programs import needs

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.processes,
    pytest.mark.processes,
    needs("tmux"),
]

OpenTerminal = Callable[[int, int], Terminal]
WATCH = ("run", "stale-lock-holder", "--watch", "--scale", "2", "--seed", "7")


@pytest.fixture
def terminal(runtime: Path) -> Iterator[OpenTerminal]:
    opened: list[Terminal] = []

    def open_terminal(columns: int, rows: int) -> Terminal:
        opened.append(Terminal(runtime, columns, rows))
        return opened[-1]

    yield open_terminal
    for each in opened:
        each.close()


@pytest.mark.parametrize("size", slow_except([(80, 24), (120, 36), (200, 50)], [(120, 36)]), ids=str)
def test_watched_run_shows_verdict_and_sets_exit_code(
    terminal: OpenTerminal, runtime: Path, size: tuple[int, int]
) -> None:
    t = terminal(*size)
    t.start(*WATCH, XDG_STATE_HOME=str(runtime / "state"))
    t.until(r"02 stale-lock-holder", r"✖ 10 customers charged twice")
    t.press("e")
    t.until(r"FAIL +10 violations", r"2 ✖", r"w1 +○")
    t.press("Enter")
    t.until("RAW RECORDS", r"ledger/payd\.jsonl:\d+", r'"kind":"charged"')
    t.press("Escape")
    t.until("FAIL", gone="RAW RECORDS")
    t.press("q")
    screen = t.wait_for_exit()
    assert "over 1" in screen
    assert "stale-lock-holder · broken · FAIL · 10 violations" in screen


def test_picture_opens_the_screen_and_follows_a_changed_setting(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(80, 24)
    t.start(*WATCH, XDG_STATE_HOME=str(runtime / "state"))
    t.until(r"‖▸w1", r"PAUSED")
    t.until(r"BROKEN +✖ 10 customers charged twice", r"━ ✖ ", r"e Evidence +S Settings", gone="TIMELINE")
    t.press("S")
    t.until(r"SETTINGS", r"▸ fencing", r"e Picture")
    t.press("t", "b")
    t.until(r"BROKEN +✓ 0 customers charged twice +fencing=on", r" ✓ .*╳", gone="━ ✖ ")
    t.press("e")
    t.until(r"TIMELINE", r"rejected as stale 10 ✓")
    t.press("q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.slow
def test_enabling_fencing_during_the_pause_fixes_the_run(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(120, 36)
    t.start(*WATCH, XDG_STATE_HOME=str(runtime / "state"))
    t.until(r"e Evidence")
    t.press("e")
    t.until(r"‖Z")
    t.press("t")
    t.until(r"set fencing=on", r"fencing set to on", r"modified manually")
    t.until(
        r"PASS +0 violations", r"rejected as stale 10 ✓", r"PASS with 0 violations after manual actions: set fencing=on"
    )
    t.press("q")
    assert "over 0" in t.wait_for_exit()
    (run_dir,) = (runtime / "state" / "faultline" / "runs").iterdir()
    assert run_dir.name.endswith("-broken-changed")


@pytest.mark.slow
def test_broken_and_fixed_run_side_by_side_and_appear_in_the_list(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(120, 36)
    t.start("run", "stale-lock-holder", "--watch", "--without", "faults", XDG_STATE_HOME=str(runtime / "state"))
    t.until(r"VACUOUS", r"is inconclusive")
    t.press("v")
    t.until(r"BROKEN \[[^\]]*‖", r"(?s)PAUSED.*PAUSED")
    t.until(r"FAIL 10 │ (fixed )?PASS", r"the fixed run passed")
    t.press("Escape")
    t.until(r"▸02 Stale lock holder writes after TTL expiry +FAIL +PASS", r"24 available")
    t.press("1")
    t.until(r"no lab is running")
    t.press("q")
    t.wait_for_exit()


@pytest.mark.slow
@needs_linux
def test_quitting_mid_run_leaves_no_processes(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(80, 24)
    t.start(*WATCH, XDG_STATE_HOME=str(runtime / "state"))
    t.until(r"running +\d", r"‖▸w1", r"PAUSED")
    forked = [pid for pid in _descendants(t) if _belongs_to_run(pid)]
    (runner,) = [pid for pid in forked if parent_of(pid) not in forked]
    assert len(forked) > 5
    with closing(ProcessWatcher([runner, *forked])) as family:
        t.press("q", "q")
        assert "Traceback" not in t.wait_for_exit()
        assert family.still_there() == []


def test_finished_run_can_be_replayed(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(120, 36)
    t.start("run", "stale-lock-holder", "--variant", "canonical", "--runs", str(runtime / "runs"))
    t.until(r"fixed · PASS", r"over 0")
    (run_dir,) = (runtime / "runs").iterdir()
    t.start("replay", str(run_dir))
    t.until(r"FIXED +✓ 0 customers charged twice", r" ✓ .*╳")
    t.press("e")
    t.until(r"FIXED \[○+\]", r"PASS +0 violations", r"rejected as stale 10 ✓", r"not run yet")
    t.press("q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.slow
def test_incidents_tab_opens_from_a_live_lab(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(120, 36)
    t.start("live", "-n", "3", XDG_STATE_HOME=str(runtime / "state"))
    t.until(r"Healthy: n\d is the leader")
    t.press("5")
    t.until(r"INCIDENTS │ 24 available", r"02 Stale lock holder")
    t.press("Escape")
    t.until(r"Healthy: n\d is the leader")
    t.press("5", "v")
    t.until(r"\d\d [a-z0-9-]+ │", r"BROKEN \[")
    t.press("q", "q")
    screen = t.wait_for_exit()
    assert "over 0" in screen
    assert "Traceback" not in screen


@pytest.mark.slow
def test_ascii_option_draws_only_ascii(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(120, 36)
    t.start(*WATCH, "--ascii", XDG_STATE_HOME=str(runtime / "state"))
    assert t.until(r"PAUSED").isascii()
    t.press("e")
    text = t.until(r"=Z", r"pause w1 +%")
    assert text.isascii()
    t.until(r"FAIL +10 violations", r"2 x")
    t.press("q")
    t.wait_for_exit()


def _descendants(t: Terminal) -> list[int]:
    """Return the pids of the terminal's shell and all its descendants."""
    found, pending = list[int](), [t.shell]
    while pending:
        pid = pending.pop()
        found.append(pid)
        pending += children_of(pid)
    return found


def _belongs_to_run(pid: int) -> bool:
    """Return whether the process is the incident runner, or a fork that still has the runner's command line."""
    try:
        words = Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
    except OSError:
        return False
    return b"scenarios" in words
