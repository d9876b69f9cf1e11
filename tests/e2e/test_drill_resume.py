"""A drill whose terminal was closed can be resumed in another terminal."""

import re
from contextlib import closing
from pathlib import Path

import pytest

from tests.cluster.lab.supervisor.labs import ProcessWatcher, children_of
from tests.e2e.terminal import BATCHES_DEADLINE_S, Terminal
from tests.marks import slow_except
from tests.programs import needs

pytestmark = [
    pytest.mark.processes,
    pytest.mark.processes,
    pytest.mark.exhaustive,
    pytest.mark.timeout(300),
    needs("tmux"),
]

FIRST_RESULT = r"0:0\d to \d+:\d\d: (?:clean|not scored)"
LATER_RESULT = r"\d:\d\d  (?!0:00)\d+:\d\d to "


def descendants(pid: int) -> list[int]:
    return [found for child in children_of(pid) for found in (child, *descendants(child))]


@pytest.mark.parametrize("how", slow_except(["console", "lines", "SIGHUP ignored"], ["console", "lines"]))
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
        # A batch's result depends on the host: an overloaded one leaves it unscored.
        before = lost.until(FIRST_RESULT if lines else "✓ no impact|○ not scored", within_s=BATCHES_DEADLINE_S)
        with closing(ProcessWatcher(descendants(lost.shell))) as family:
            lost.hang_up()
            assert family.still_there() == []
    with closing(Terminal(places[1], 120, 36)) as found:
        found.start("drills", **state)
        found.until("was disconnected")
        # Without a seed, it would accept an invitation from another test.
        found.start("drill", "--join", "--seed", "7", *lines, **state)
        if lines:
            found.until(f"(?m)^  {re.findall(FIRST_RESULT, before)[0]}", LATER_RESULT, within_s=BATCHES_DEADLINE_S)
            found.press("C-c")
        else:
            found.until("kinds of lines")
            found.press("l")
            found.until("lines since (?!0:00)", within_s=BATCHES_DEADLINE_S)  # a later batch
            found.press("q", "q")
        found.until(r"over \d+")
        found.start("drills", **state)
        found.until("No saved drills")
