"""What the terminal's title says of the dashboard while nobody looks at it."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import AskedFault
from tests.tui.golden.kept_runs import incidents_at
from tests.tui.sample_raft_gossip import healthy
from tui.shell.store import Store
from tui.state import StatusText, UiState
from tui.terminal.title import GIVE_BACK, KEEP, TerminalTitle, title_of

GOING = replace(incidents_at(1.6), going=("broken",))
ASKS = replace(GOING, runs={"broken": replace(GOING.runs["broken"], asks=(AskedFault("pause", "w1"),))})
RUN = UiState(screen="run", slug="stale-lock-holder")


@pytest.mark.parametrize(
    ("store", "said"),
    [
        (Store(healthy(), UiState()), "faultline: leader n3"),
        (Store(replace(healthy(), frozen=True), UiState()), "faultline: frozen"),
        (Store(healthy(), UiState(presenting=True)), "faultline"),
        (Store(healthy(), UiState(screen="desk")), "faultline drill"),
        (Store(healthy(), UiState(), incidents=GOING), "faultline: 02 running"),
        (Store(healthy(), UiState(), incidents=ASKS), "faultline: 02 waiting for input"),
        (Store(healthy(), RUN, incidents=incidents_at()), "faultline: 02 FAIL 10, PASS"),
    ],
    ids=["lab", "frozen", "room", "drill", "runs", "asks", "judged"],
)
def test_it_says_what_one_would_look_for(store: Store, said: str) -> None:
    assert title_of(store) == said


def test_it_is_written_when_it_changes_and_given_back() -> None:
    store, written = Store(healthy(), UiState()), list[str]()
    title = TerminalTitle(store, written.append)
    store.note(last=StatusText("crash n2"))
    assert written == [], "the terminal is not ours yet"
    title.take()
    store.note(last=StatusText("crash n3"))
    store.note(presenting=True)
    title.give_back()
    store.note(presenting=False)
    assert written == [KEEP, "\x1b]2;faultline: leader n3\x07", "\x1b]2;faultline\x07", GIVE_BACK]
