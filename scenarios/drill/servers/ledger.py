"""Tracks the acknowledged orders, and determines which of them were lost, and when."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple


@dataclass(slots=True)
class _Order:
    acknowledged_s: float
    present_s: float  # the latest time at which it is known to have existed
    missing_s: float | None = None  # when a read first missed it after that


class LostOrders(NamedTuple):
    """Orders that disappeared between `after_s` and `before_s`, with the time at which each was acknowledged."""

    acknowledged_s: list[float]
    after_s: float
    before_s: float


class Ledger:
    """An order is lost if its latest read missed it. A stale read or a restored backup therefore leaves no loss."""

    def __init__(self) -> None:
        self._orders: dict[int, _Order] = {}
        self.read_count = 0

    @property
    def acknowledged(self) -> list[int]:
        return list(self._orders)

    @property
    def present(self) -> list[int]:
        return [number for number, order in self._orders.items() if order.missing_s is None]

    @property
    def lost_count(self) -> int:
        return len(self._orders) - len(self.present)

    def record_write(self, number: int, sent_s: float, answered_s: float) -> None:
        self._orders[number] = _Order(answered_s, sent_s)

    def record_read(self, number: int, sent_s: float, answered_s: float, *, is_present: bool) -> None:
        self.read_count += 1
        order = self._orders[number]
        if is_present:
            order.present_s = sent_s
            order.missing_s = None
        elif order.missing_s is None:
            order.missing_s = answered_s

    def count_unread_since(self, at_s: float) -> int:
        return sum(self._orders[number].present_s < at_s for number in self.present)

    def group_losses(self) -> list[LostOrders]:
        """Explain the lost orders with as few moments of loss as possible, and return those moments in order."""
        lost = [order for order in self._orders.values() if order.missing_s is not None]
        groups = []
        while lost:
            before_s = min(order.missing_s for order in lost if order.missing_s is not None)
            group = [order for order in lost if order.present_s <= before_s]
            lost = [order for order in lost if order.present_s > before_s]
            after_s = max(order.present_s for order in group)
            groups.append(LostOrders([order.acknowledged_s for order in group], after_s, before_s))
        return groups
