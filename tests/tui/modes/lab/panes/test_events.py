"""Wrapping in the EVENTS pane."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.tui.row_text import lines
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
