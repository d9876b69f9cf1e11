"""A drill whose terminal was closed can be resumed in another terminal."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from tests.cluster.supervisor.labs import ProcessWatcher, children_of
from tests.e2e.terminal import Terminal
from tests.programs import needs

pytestmark = [
    pytest.mark.processes,
    pytest.mark.terminal,
    pytest.mark.slow,
    pytest.mark.timeout(300),
    needs("tmux"),
]


def descendants(pid: int) -> list[int]:
    return [found for child in children_of(pid) for found in (child, *descendants(child))]


@pytest.mark.parametrize("how", ["console", "lines", "SIGHUP ignored"])
def test_drill_resumes_in_another_terminal(how: str, runtime: Path) -> None:
    state = {"XDG_STATE_HOME": str(runtime / "state")}
    places = [runtime / "lost", runtime / "next"]
    for place in places:
        place.mkdir()
    with closing(Terminal(places[0], 120, 36)) as lost:
        if how == "SIGHUP ignored":  # as under nohup: only the terminal itself shows the hangup
            lost.type_line("trap '' HUP")
        lines = ["--lines"] * (how != "console")
        lost.start("drill", "stale-lock-holder", "--seed", "7", "--scale", "0.3", *lines, **state)
        lost.until("batch 1: clean" if lines else r"batch 2\b", *([] if lines else ["✓"]))
        with closing(ProcessWatcher(descendants(lost.shell))) as family:
            lost.hang_up()
            assert family.still_there() == []
    with closing(Terminal(places[1], 120, 36)) as found:
        found.start("drills", **state)
        found.until("was disconnected")
        found.start("drill", "--join", *lines, **state)
        found.until(*(("(?m)^  batch 1: clean", "batch 2: clean") if lines else (r"batch 3\b",)))
        if lines:
            found.press("C-c")
        else:
            found.press("q", "q")
        found.until(r"over \d+")
        found.start("drills", **state)
        found.until("No saved drills")
