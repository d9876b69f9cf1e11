"""Fake event loop timers for tests."""

from collections.abc import Callable


class VirtualTimer:
    def __init__(self, at_s: float, callback: Callable[[], None]) -> None:
        self.at_s, self.callback, self.cancelled = at_s, callback, False

    def cancel(self) -> None:
        self.cancelled = True


class VirtualTime:
    """A clock with timers that advances only in `run_s`."""

    def __init__(self) -> None:
        self.now_s = 100.0
        self.due: list[VirtualTimer] = []

    def time(self) -> float:
        return self.now_s

    def call_later(self, delay: float, callback: Callable[[], None], /) -> VirtualTimer:
        due = VirtualTimer(self.now_s + delay, callback)
        self.due.append(due)
        return due

    def run_s(self, span_s: float) -> None:
        end_s = self.now_s + span_s
        while waiting := [due for due in self.due if not due.cancelled and due.at_s <= end_s]:
            first = min(waiting, key=lambda due: due.at_s)
            self.due.remove(first)
            self.now_s = max(self.now_s, first.at_s)
            first.callback()
        self.now_s = end_s
