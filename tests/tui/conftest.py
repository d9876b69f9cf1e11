"""Fixtures for all tests of the user interface."""

import math

import pytest
from textual.notifications import Notification

from tui.cli.debug import sweep_progress


@pytest.fixture(autouse=True)
def _toasts_never_expire(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep toasts on screen however long a test takes. Textual expires them by the wall clock."""
    monkeypatch.setattr(Notification, "time_left", math.inf)


@pytest.fixture(autouse=True)
def _sweeps_never_log_progress(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep standard error the same however long a sweep takes. It logs its progress by the wall clock."""
    monkeypatch.setattr(sweep_progress, "_LOG_INTERVAL_S", math.inf)
