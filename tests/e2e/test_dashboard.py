"""The dashboard in a real terminal: keys have visible effects, and the terminal is restored on exit."""

import os
import re
import signal
import sys
from collections.abc import Callable, Iterator
from itertools import zip_longest
from pathlib import Path

import pytest

from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of, parent_of
from tests.e2e.terminal import Terminal
from tests.marks import slow_except
from tests.programs import needs

pytestmark = [
    pytest.mark.processes,
    pytest.mark.processes,
    needs("tmux"),
]

OpenTerminal = Callable[[int, int], Terminal]
QUORUM_OF_THREE = "✓ QUORUM +3 of 3 voters"
# The role is below the name, on the second of three cards.
N2_DOWN = r"n1\b.*n2\b.*n3\b.*\n.*[●★▲].*✖ DOWN.*[●★▲]"
HEALTHY = ("✓ QUORUM +5 of 5 voters", "★ LEADER", r"Healthy: n\d is the leader in term \d+")


@pytest.fixture
def terminal(runtime: Path) -> Iterator[OpenTerminal]:
    opened: list[Terminal] = []

    def open_terminal(columns: int, rows: int) -> Terminal:
        place = runtime / f"t{len(opened)}"
        place.mkdir()
        opened.append(Terminal(runtime, columns, rows) if not opened else Terminal(place, columns, rows))
        return opened[-1]

    yield open_terminal
    for each in opened:
        each.close()


@pytest.mark.parametrize(
    ("columns", "rows"),
    [
        pytest.param(80, 24, marks=pytest.mark.smoke),
        pytest.param(120, 36, marks=pytest.mark.slow),
        pytest.param(200, 50, marks=pytest.mark.slow),
    ],
    ids=lambda value: str(value),
)
def test_keys_have_visible_effects(terminal: OpenTerminal, columns: int, rows: int) -> None:
    t = terminal(columns, rows)
    t.start("live", "--seed", "3")
    t.until(*HEALTHY, "no faults")
    t.press("p")
    preview = r"partition (n\d),(n\d) \| rest +enter apply"
    screen = t.until(preview, r"3 of 5 voters: quorum", r"2 of 5 voters: no quorum")
    minority = " ".join(sorted(re.findall(preview, screen)[0]))
    t.press("Enter")
    t.until(r"partition n\d,n\d \| rest", "u to undo")  # for a few seconds only
    t.until("✓ QUORUM +3 of 5", "✗ NO QUORUM +2 of 5", r"1 fault\b", r"Network partition\.")
    t.press("n")
    reached = 2 if "n1" in minority else 3  # the rumor starts at the selected node
    rumor = f"rumor {reached}/5" if columns == 80 else f"rumor 1 reached {reached} of 5"
    screen = t.until(
        rf"★ n\d leads term \d+ +φ {minority} suspected by most +◉ {rumor} +✓ data safe",
        f"(○ no rumor.*){{{5 - reached}}}",
        # Other entries, such as an election after a host stall, can leave room for only one row, or a part of it. The
        # faults screen, below, always has the whole entry.
        r"\d\d partition n\d,n\d \| rest(( →|.*\n(.*├.*\n)*.*[├└]) .*s ★ n\d becomes leader| → .* … +active)",
    )
    assert any("PARTITION" in "".join(column) for column in zip_longest(*screen.splitlines(), fillvalue=" ")), screen
    t.press("H")
    t.until(*HEALTHY, "no faults", r"last heal")
    t.press("g", "8")
    t.until("‖ PAUSED", r"1 fault\b", r"paused, which peers|is paused\. Without", r"pause n\d 8s")
    t.press("u")
    t.until(*HEALTHY[:2], "no faults", r"last undo", gone="PAUSED")
    t.press("6")
    t.until(r"#1 . partition .*[█▒].* (outage|failed|error|slow|harm)", r"▸#2 . pause", "hurt most|Worst: ", "h Heal")
    t.press("Up")
    t.until(r"─ #1 partition .* healed after", r"★ n\d becomes leader")
    t.press("1")
    t.until(*HEALTHY)
    t.press("?")
    t.until("HELP: KEYS", r"▸p +Partition", r"tab legend")
    t.press("Tab")
    t.until("HELP: LEGEND", r"SIGSTOP", r"esc close")
    t.press("Escape")
    t.until(*HEALTHY, gone="HELP:")
    t.press(":")
    t.press(*"isolat")
    t.until(r":isolat", r"isolate")
    t.press(*"e", "Space", *"n2", "Enter")
    t.until(r"last isolate n2", r"1 fault\b", "✗ NO QUORUM", "✓ QUORUM +4 of 5")
    t.press("7")
    t.until("WHY n1 SUSPECTS n2", "SUSPECTED ✓ unreachable")
    if columns == 80:  # a small terminal has the alarms on its third page
        t.press("Tab", "Tab")
    t.until(r"true alarms +[1-9]\d* +[1-9]")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.exhaustive
def test_zone_is_targeted_with_keys_and_its_loss_is_explained(terminal: OpenTerminal) -> None:
    t = terminal(80, 24)
    t.start("live", "--zones", "three-regions")
    t.until(r"Healthy: n\d leads from", "Z Zone")
    t.press("Z", "t")
    latencies = [rf"^ {zone} .* write +[\d.]+ m?s .* read +[\d.]+ m?s" for zone in ("us", "eu", "ap")]
    t.until("commits in ≥80 ms through eu", "eu  80 ms from us", "n3 or n4", *(f"(?m){each}" for each in latencies))
    t.press("Z", "i")
    t.until(
        r"target eu \(n3 n4\)",
        "commits in ≥150 ms through ap",
        r"eu .*✗ no service for [\d.]+ s: cut off from leader n[12]",
        "eu is cut off, and its clients get no service",
    )
    t.press("u")
    t.until("no faults", "commits in ≥80 ms through eu", gone="no service for")
    t.press("6")
    t.until(r"#1 partition eu \| us,ap", "no request from eu succeeded")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.exhaustive
def test_gossip_screen_shows_a_restarted_node_receiving_the_rumor(terminal: OpenTerminal) -> None:
    t = terminal(80, 24)
    t.start("live", "--nodes", "3")
    t.until(QUORUM_OF_THREE, "rumor (at|reached) 3 of 3")
    t.press("3", ":", *"crash", "Space", *"n3", "Enter")
    t.until("✖ n3 down", "lost it")
    t.press("n")
    t.until("RUMOR 1 ", r"◉ n1 .*▶│◉ n2", "2 of 3 nodes have the rumor: n3 is down")
    t.press("r")
    t.until("RUMOR 1 ", "▶│◉ n3", "rumor.* 3 of 3", "All 3 nodes have the rumor", gone="✖ n3")
    t.press("Tab")
    t.until("LAG +heartbeats behind", gone="who told whom")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.exhaustive
def test_timeline_tab_shows_an_election_live_and_in_the_replay(terminal: OpenTerminal, runtime: Path) -> None:
    recording = str(runtime / "traced.flt")
    t = terminal(120, 36)
    t.start("live", "--record", recording)
    t.until(*HEALTHY)
    t.press("4")
    t.until("TIMELINE lab running", r"n\d ★ term \d", r"for [\d,]{3,} messages")
    t.press("p", "Enter")
    t.until(r"PreVote", r"✗")
    t.press("1")
    t.until(r"LIVE t\+", r"1 fault\b")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()
    t = terminal(120, 36)
    t.start("replay", recording)
    t.until("REPLAY")
    t.press("4")
    t.until("TIMELINE replay", r"for [\d,]{3,} messages")
    t.press("1")
    t.until("REPLAY")


@pytest.mark.exhaustive
def test_layout_follows_terminal_resizes(terminal: OpenTerminal) -> None:
    t = terminal(120, 36)
    t.start("live", COLUMNS="80", LINES="24")  # stale values, as exported by a shell
    t.until(*HEALTHY, "METRICS")
    t.resize(50, 12)
    t.until("terminal too small: 50x12", "minimum size: 60x18", "still running; q to quit")
    t.resize(80, 24)
    t.until(*HEALTHY, gone="METRICS")
    t.resize(120, 36)
    t.until(*HEALTHY, "METRICS")
    t.resize(40, 10)
    t.until("terminal too small: 40x10")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.slow
def test_too_small_terminal_shows_a_notice_and_can_quit(terminal: OpenTerminal) -> None:
    t = terminal(40, 10)
    t.start("live", "-n", "1")
    t.until("terminal too small: 40x10")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.exhaustive
def test_killed_supervisor_is_reported_once_and_terminal_is_restored(terminal: OpenTerminal) -> None:
    t = terminal(80, 24)
    t.start("live")
    t.until(*HEALTHY)
    supervisor = t.supervisor()
    (zygote,) = children_of(supervisor)
    family = ProcessWatcher([supervisor, zygote, *children_of(zygote)])
    os.kill(supervisor, signal.SIGKILL)
    t.until("STOPPED", "the supervisor terminated")
    t.press("q")
    left = t.wait_for_exit()
    assert left.count("the supervisor terminated") == 1
    assert "Traceback" not in left
    assert "over 4" in left
    assert family.still_there() == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("signum", slow_except([signal.SIGTERM, signal.SIGINT, signal.SIGHUP], [signal.SIGTERM]))
def test_signal_restores_the_terminal(terminal: OpenTerminal, signum: signal.Signals) -> None:
    t = terminal(80, 24)
    t.start("live", "-n", "3")
    t.until(QUORUM_OF_THREE, "Healthy: ")
    os.kill(parent_of(t.supervisor()), signum)
    assert "over 130" in t.wait_for_exit()


@pytest.mark.exhaustive
@pytest.mark.parametrize("how", [pytest.param("", marks=pytest.mark.slow), "SIGHUP ignored", "without a shell"])
def test_closed_terminal_stops_the_lab(terminal: OpenTerminal, how: str) -> None:
    t = terminal(80, 24)
    if how == "SIGHUP ignored":  # as under nohup: only the terminal itself shows the hangup
        t.type_line("trap '' HUP")
    t.start("live", "-n", "3", alone=how == "without a shell")  # the session leader also receives SIGCONT
    t.until(QUORUM_OF_THREE)
    supervisor = t.supervisor()
    (zygote,) = children_of(supervisor)
    family = ProcessWatcher([parent_of(supervisor), supervisor, zygote, *children_of(zygote)])
    t.hang_up()
    assert family.still_there() == []


@pytest.mark.exhaustive
@pytest.mark.skipif(sys.platform != "linux", reason="threads are counted in /proc")
def test_spurious_sigcont_leaves_one_input_thread(terminal: OpenTerminal) -> None:
    """The kernel sends SIGCONT to a process that loses its terminal. A second reader would outlive the dashboard."""
    t = terminal(80, 24)
    t.start("live", "-n", "1")
    t.until("Healthy: ")
    ui_pid = parent_of(t.supervisor())
    threads = os.listdir(f"/proc/{ui_pid}/task")
    os.kill(ui_pid, signal.SIGCONT)
    # Keys typed before the new reader thread starts are discarded.
    t.wait_for(lambda: os.listdir(f"/proc/{ui_pid}/task") != threads)
    t.press("?")
    t.until("HELP: KEYS")
    assert len(os.listdir(f"/proc/{ui_pid}/task")) == len(threads)
    t.press("Escape")
    t.until("Healthy: ", gone="HELP:")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.exhaustive
def test_observer_sees_faults_but_cannot_send_commands(terminal: OpenTerminal, runtime: Path) -> None:
    operator, observer = terminal(80, 24), terminal(120, 36)
    operator.start("live", "-n", "3")
    operator.until(QUORUM_OF_THREE, "Healthy: ")
    # Attach by name, because other labs may be running on this machine.
    (lab,) = (socket.parent.name for socket in runtime.rglob("control.sock"))
    observer.start("attach", lab, "--observe", XDG_RUNTIME_DIR=str(runtime))
    observer.until(QUORUM_OF_THREE, "OBSERVE")
    operator.press(":", *"crash", "Space", *"n2", "Enter")
    observer.until(N2_DOWN, "1 fault")
    observer.press("H")
    observer.press("u")
    operator.press(":", *"put", "Space", "a", "Space", "b", "Enter")  # ordered after the observer's keys
    operator.until("last put a b", N2_DOWN)
    observer.press("q")
    assert "over 0" in observer.wait_for_exit()
    operator.until(N2_DOWN)  # the lab keeps running without the observer
    operator.press("q", "q")
    assert "over 0" in operator.wait_for_exit()


def test_stderr_can_be_redirected(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(80, 24)
    t.start("live", "-n", "3", redirected=f"2>{runtime}/errors")
    t.until(QUORUM_OF_THREE, "Healthy: ")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()
    # A run that ends before its first operation succeeds has warnings above the summary.
    assert (runtime / "errors").read_text().splitlines()[-1].startswith("faultline: ran ")


@pytest.mark.parametrize("name", ["dumb", pytest.param("unknown", marks=pytest.mark.slow)])
def test_dumb_terminal_falls_back_to_line_mode(terminal: OpenTerminal, name: str) -> None:
    t = terminal(120, 24)
    t.start("live", "-n", "3", TERM=name)
    t.until(r"Healthy: n\d is the leader in term \d")
    t.type_line("crash leader")
    t.until(r"Fault 1: crash n\d\.", r"n\d is down\. 2 of 3 voters are running")
    t.press("C-d")
    t.until(r"The lab will stop: 3 nodes")
    t.press("C-d")
    assert "over 0" in t.wait_for_exit()


@pytest.mark.exhaustive
def test_line_mode_catches_up_after_suspend_and_resume(terminal: OpenTerminal) -> None:
    t = terminal(120, 24)
    t.type_line("set -m")
    t.start("live", "-n", "3", "--lines")
    t.until(r"Healthy: n\d is the leader in term \d")
    t.type_line("pause leader for 1s")
    t.until(r"Fault 1: pause n\d for 1 second")
    t.press("C-z")
    t.until("Stopped")
    t.type_line("clear; sleep 2; fg")
    t.until(r"Fault 1 ended: expired\.", r"n\d was suspected in a [\d.]+ (milli)?seconds pause")
    t.press("C-d", "C-d")
    t.until(r"The lab ran 0 minutes \d+ seconds")


def test_demo_rejects_dumb_terminal(terminal: OpenTerminal) -> None:
    t = terminal(120, 24)
    t.start("demo", TERM="dumb")
    t.until(r"does not support TERM=dumb")
    assert "over 4" in t.wait_for_exit()


@pytest.mark.exhaustive
def test_kept_lab_can_be_reattached(terminal: OpenTerminal, runtime: Path) -> None:
    t = terminal(80, 24)
    t.start("live", "-n", "3")
    t.until(QUORUM_OF_THREE, "Healthy: ")
    t.press(":", *"isolate", "Space", *"n2", "Enter")
    t.until("1 fault")
    t.press("q")
    t.until(r"The lab will stop: 3 nodes, uptime 0:\d\d, 1 fault, not recorded\.", "k +Keep running", "esc +Cancel")
    t.press("k")
    found = re.search(r"to reattach: \S*faultline attach (\S+)", t.wait_for_exit())
    assert found is not None
    t.start("attach", found[1], XDG_RUNTIME_DIR=str(runtime))
    t.until("1 fault", "isolate n2")
    t.press("q")
    t.wait_for_exit()
    t.start("attach", "--end", found[1], XDG_RUNTIME_DIR=str(runtime))
    t.until(r"lab \S+ stopped")


@pytest.mark.exhaustive
def test_dashboard_catches_up_after_suspend_and_resume(terminal: OpenTerminal) -> None:
    t = terminal(80, 24)
    t.type_line("set -m")
    t.start("live", "-n", "3")
    t.until(QUORUM_OF_THREE, "Healthy: ")
    t.press(":", *"isolate", "Space", *"n2", "Space", *"for", "Space", *"1s", "Enter")
    t.until("last isolate n2")  # the fault may end before a frame shows it
    t.press("C-z")
    t.until("Stopped")
    t.type_line("sleep 2; echo by  then")
    t.until(r"by then")
    t.type_line("fg")
    t.until(QUORUM_OF_THREE, "no faults")
    t.press("e")
    t.until("HEAL +isolate n2")
    t.press("q", "q")
    t.wait_for_exit()


@pytest.mark.exhaustive
def test_why_explains_a_pause_that_has_ended(terminal: OpenTerminal) -> None:
    t = terminal(80, 24)
    t.start("live", "--seed", "3")
    t.until(*HEALTHY, "W Why")
    t.press("e", "g", "3")
    t.until(r"SUSPECT +n1")
    t.until(r"CLEAR +n1")
    t.press("e")
    t.until("SUSPECTED BY")
    t.press("W")
    t.until(r"n\d suspected n1 because", "This happened at")
    t.press("Escape")
    t.until("SUSPECTED BY", "EVENTS")


@pytest.mark.exhaustive
def test_run_is_reenacted_and_saved_and_a_killed_dashboard_leaves_no_worker(
    terminal: OpenTerminal, runtime: Path
) -> None:
    t = terminal(80, 24)
    t.start("live", "-n", "3", "--profile", "lan")
    t.until(QUORUM_OF_THREE, "Healthy: ")
    t.type_line(":pause leader for 2s")
    t.until("I What if", "no faults")
    t.press("I")
    # The worker has a low priority. A busy machine can also stall a node, and then the simulation says that it differs.
    t.until("WHAT IF", "with a pause of", within_s=180)
    t.press("Escape")
    t.until("SIMULATION", r"▸.*#1 pause n\d", "This simulation (matches|differs)", "Press I")
    t.press("x", "Escape")  # x would crash a node of the lab
    t.until("LIVE", QUORUM_OF_THREE)

    script = runtime / "saved.txt"
    t.press("S")
    t.type_line(str(script))
    t.wait_for(lambda: script.exists() and "pause leader for" in script.read_text())
    assert "crash" not in script.read_text()

    supervisor = t.supervisor()
    dashboard = parent_of(supervisor)
    known = set(children_of(dashboard))
    t.press("I")
    t.until("Re-enacting|WHAT IF")
    t.wait_for(lambda: bool(set(children_of(dashboard)) - known) or "WHAT IF" in t.text)
    family = ProcessWatcher(children_of(dashboard))
    os.kill(dashboard, signal.SIGKILL)
    assert family.still_there() == []


@pytest.mark.exhaustive
def test_write_is_replayed_and_a_stopped_supervisor_is_reported(terminal: OpenTerminal) -> None:
    t = terminal(80, 24)
    t.start("live", "-n", "3", "--profile", "lan")
    t.until(QUORUM_OF_THREE)
    t.type_line(":put city Oslo")
    t.until("last put city Oslo: written")
    t.press("m")
    t.until("Replaying the write of 'city'")
    t.press("Space", "End")
    t.until(r"n\d commits entry", "put city=Oslo")
    t.press("Escape")
    t.until(QUORUM_OF_THREE)
    supervisor = t.supervisor()
    os.kill(supervisor, signal.SIGSTOP)
    try:
        t.until("NO DATA", r"No data for \d+ s", gone="LIVE|Healthy|data safe")
        t.press("x")
        t.until("pending crash n1")
    finally:
        os.kill(supervisor, signal.SIGCONT)
    t.until("LIVE", "✖ DOWN", gone="pending|No data")
    t.press("q", "q")
    assert "over 0" in t.wait_for_exit()
