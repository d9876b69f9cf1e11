"""The content of the terminal title, and when it is written and restored."""

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import PendingFault
from tests.tui.builders import running_context, ui_state
from tests.tui.drill_views import FakeDrill
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.sample_raft_gossip import healthy
from tui.modes.drill.mode import DrillMode
from tui.modes.drill.view import NO_DRILL
from tui.shell.controller import Context
from tui.state import StatusText
from tui.terminal.title import POP_TITLE, PUSH_TITLE, TerminalTitle

GOING = replace(incidents_at(1.6), running_variants=("broken",))
ASKS = replace(GOING, runs={"broken": replace(GOING.runs["broken"], pending_faults=(PendingFault("pause", "w1"),))})
RUN = ui_state(screen="run", slug="stale-lock-holder")


@pytest.mark.parametrize(
    ("context", "said"),
    [
        (running_context(healthy(), ui_state()), "faultline: leader n3"),
        (running_context(replace(healthy(), frozen=True), ui_state()), "faultline: frozen"),
        (running_context(healthy(), ui_state(presenting=True)), "faultline"),
        (running_context(healthy(), ui_state(screen="console"), DrillMode(FakeDrill(NO_DRILL))), "faultline drill"),
        (running_context(healthy(), ui_state(), incidents=GOING), "faultline: 02 running"),
        (running_context(healthy(), ui_state(), incidents=ASKS), "faultline: 02 waiting for input"),
        (running_context(healthy(), RUN, incidents=incidents_at()), "faultline: 02 FAIL 10, PASS"),
    ],
    ids=["lab", "frozen", "room", "drill", "runs", "asks", "judged"],
)
def test_title_summarizes_the_current_state(context: Context, said: str) -> None:
    assert context.terminal_title() == said


def test_title_is_written_on_change_and_restored() -> None:
    context = running_context(healthy(), ui_state())
    store = context.store
    written: list[str] = []
    title = TerminalTitle(context.terminal_title, written.append)
    store.listen(title.refresh)
    store.set_ui_fields(status=StatusText("crash n2"))
    assert written == [], "the terminal is not ours yet"
    title.activate()
    store.set_ui_fields(status=StatusText("crash n3"))
    store.set_ui_fields(presenting=True)
    title.restore()
    store.set_ui_fields(presenting=False)
    assert written == [PUSH_TITLE, "\x1b]2;faultline: leader n3\x07", "\x1b]2;faultline\x07", POP_TITLE]


def test_title_cannot_end_its_escape_sequence():
    written = []
    TerminalTitle(lambda: "a\x07\x1b[2J\x9c\n\udcff", written.append).activate()
    assert written[1] == "\x1b]2;" + r"a\u0007\u001b[2J\u009c \udcff" + "\x07"
