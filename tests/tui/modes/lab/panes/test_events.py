"""Wrapping in the EVENTS pane."""

import pytest
from msgspec.structs import replace

from cluster.telemetry.reducers.log_lines import LogLine
from tests.tui.row_text import joined_text, lines
from tests.tui.sample_raft_gossip import ZERO, healthy
from tests.tui.sample_views import split_brain
from tui.modes.lab.panes import events
from tui.state import UiState

LONG = "1 uncommitted entry from index 41 overwritten in term 2 by the new leader"


@pytest.mark.parametrize("height", [2, 3, 6])
def test_long_event_wraps_and_stays_at_the_bottom(height: int) -> None:
    view = split_brain()
    newest = replace(view.log[-1], at_us=view.now_us, kind="TRUNC", text=LONG)
    drawn = lines(events.rows(replace(view, log=(*view.log, newest)), UiState(), 78, height))
    assert len(drawn) <= height
    assert " ".join(" ".join(drawn[-2:]).split()).endswith(LONG)


@pytest.mark.parametrize("width", [51, 66, 78])
def test_repeated_event_is_shown_whole_with_its_count(width: int) -> None:
    text = "rejects pre-vote for n1 in term 2: the leader n4 is still active"
    log = tuple(LogLine(ZERO + step * 300_000, "n2", "VOTE", text) for step in range(7))
    shown = events.rows(replace(healthy(), log=log), UiState(), width, 10)
    assert joined_text(shown).endswith(f"{text} ×7, for 1.8 s")
