"""Fixtures for all tests of the user interface."""

from __future__ import annotations

import math

import pytest
from textual.notifications import Notification


@pytest.fixture(autouse=True)
def _toasts_never_expire(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep toasts on screen however long a test takes. Textual expires them by the wall clock."""
    monkeypatch.setattr(Notification, "time_left", math.inf)
