"""`StoryRecords`: what the story of a failure needs from a run."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.telemetry import events
from cluster.telemetry.history_line import HistoryLine


class StoryRecords:
    def __init__(self, items: Iterable[events.Event | HistoryLine] = ()) -> None:
        self.violations: dict[str, events.CheckStatusChanged] = {}
        for item in items:
            self.add(item)

    def add(self, item: events.Event | HistoryLine) -> None:
        if isinstance(item, events.CheckStatusChanged) and item.state == "violated":
            self.violations.setdefault(item.check_name, item)
