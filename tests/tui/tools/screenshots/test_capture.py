"""Capturing the dashboard for a fixed view."""

import pytest

from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tui.tools.screenshots.capture import capture_dashboard

pytestmark = pytest.mark.exhaustive


async def test_capture_applies_size_and_keys() -> None:
    picture = await capture_dashboard(sample.split_brain(), (120, 36), ("2",))
    lines = picture.text.splitlines()
    assert len(lines) == 36
    assert max(len(line) for line in lines) <= 120
    assert "RAFT LOGS" in picture.text
    assert "LEADERS" in picture.svg


async def test_capture_is_deterministic() -> None:
    first, second = [
        await capture_dashboard(sample.split_brain(), (80, 24), ui=ui_state(selected_node="n4")) for _ in range(2)
    ]
    assert first == second
