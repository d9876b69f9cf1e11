"""The menu, in a real terminal."""

from contextlib import closing
from pathlib import Path

import psutil
import pytest

from tests.e2e.terminal import Terminal
from tests.released.samples import SEVENTH, copied

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]


def has_ended(process: psutil.Process) -> bool:
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def test_entries_start_return_to_the_menu_and_end_with_sigkill(runtime: Path) -> None:
    (runtime / "damaged.flt").write_text("not a recording")
    with closing(Terminal(runtime, 80, 24)) as terminal:
        terminal.type_line(f"cd {runtime}")
        terminal.start("-n", "3")
        terminal.until("O Menu", "★ LEADER")
        (faultline,) = psutil.Process(terminal.shell).children()
        first_lab = faultline.children(recursive=True)
        terminal.press("O")
        terminal.until("MENU")
        terminal.type_line("debugger")
        terminal.until(r"Start faultline debug 4 --calm\?")
        terminal.press("y")
        # A lab this short may have had no successful cas. That warning must stay on the screen until enter.
        screen = terminal.until("c Cause|Press enter to continue")
        if "Press enter" in screen:
            assert "warning" in screen
            terminal.press("Enter")
        terminal.until("c Cause")
        terminal.wait_for(lambda: all(map(has_ended, first_lab)))

        terminal.press("q")
        terminal.until("▸debugger", r"ctrl\+c quit")
        terminal.press("Escape")
        terminal.press("Home")
        terminal.until("▸live cluster")
        terminal.type_line("damaged.flt")
        terminal.until("faultline: damaged.flt", "Press enter to return to the menu")
        terminal.press("Enter")
        terminal.until("▸damaged.flt")

        terminal.type_line("live cluster")
        terminal.until("O Menu", "★ LEADER")
        second_lab = faultline.children(recursive=True)
        assert len(second_lab) > 5
        faultline.kill()
        terminal.wait_for(lambda: all(map(has_ended, second_lab)))


def test_past_drill_opens_its_debrief(runtime: Path) -> None:
    history = runtime / "state/faultline/drills"
    history.mkdir(parents=True)
    copied(SEVENTH / "drill-7.json", history)
    with closing(Terminal(runtime, 80, 24)) as terminal:
        terminal.type_line(f"cd {runtime}")
        terminal.start("menu", XDG_STATE_HOME=str(runtime / "state"))
        terminal.until("MENU")
        terminal.type_line("vault-drill")
        terminal.until("DEBRIEF", "88 of 100", "WHAT YOU DID")
        terminal.press("W")
        terminal.wait_for(lambda: any(runtime.glob("postmortem-vault-drill-*.md")))
        terminal.press("q")
        terminal.until("▸vault-drill")
