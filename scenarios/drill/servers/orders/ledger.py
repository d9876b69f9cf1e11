"""Tracks the acknowledged orders, and determines which of them were lost, and when.

The *onset* lasts from the start of the injection until the page. An order that disappears in it is *awaited*: the
incident lasts until the order is restored, or written off as lost for good.
"""

import secrets
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from math import inf
from typing import NamedTuple

_RANDOM_VALUES = range(10**11, 10**12)  # too many to guess, and still exact as JSON numbers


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
    is_written_off: bool = False


class Ledger:
    """An order is lost if its latest read missed it. A stale read or a restored backup therefore leaves no loss."""

    def __init__(self, *, has_random_values: bool = False) -> None:
        self._has_random_values = has_random_values
        self._values: dict[int, str] = {}  # of every order that was sent, even if it was never acknowledged
        self._added_keys = Counter[int]()
        self._orders: dict[int, _Order] = {}
        self.read_count = 0
        self.onset_s = (inf, inf)
        self.doomed_s = (inf, inf)  # the cause may lose the orders that were acknowledged in this period for good
        self._onset_loss_s = -inf  # when a read revealed the onset's latest loss
        self._is_all_written_off = False
        self._has_restored_orders = False

    @property
    def acknowledged(self) -> list[int]:
        return list(self._orders)

    @property
    def present(self) -> list[int]:
        return [number for number, order in self._orders.items() if order.missing_s is None]

    @property
    def lost_count(self) -> int:
        return len(self._orders) - len(self.present)

    @property
    def awaited(self) -> list[int]:
        return [number for number, order in self._orders.items() if self._is_awaited(order)]

    def place(self, number: int, suffix: str = "") -> str:
        """Record that an order is about to be sent, and return its value. A retry gets the same value."""
        # The responder knows the drill's seed, so the value must not depend on it.
        value = secrets.choice(_RANDOM_VALUES) if self._has_random_values else number
        return self._values.setdefault(number, f"{value}{suffix}")

    def value_of(self, number: int) -> str:
        return self._values.get(number, str(number))

    def add_key(self, number: int) -> None:
        """Record that a retry without an idempotency key is about to store an order under a new key."""
        self._added_keys[number] += 1

    def list_keys(self, number: int) -> list[str]:
        """Return the keys of an order's attempts. The order exists as long as any of them has its value."""
        return [f"order-{number}", *(f"order-{number}-{copy + 2}" for copy in range(self._added_keys[number]))]

    def is_placed(self, number: int) -> bool:
        return number in self._values

    def was_sent(self, number: int, value: str) -> bool:
        return self._values.get(number) == value

    def copy_present(self) -> Ledger:
        """Return a ledger of the orders that are not lost, without their history."""
        copy = Ledger()
        copy._values = dict(self._values)
        copy._added_keys = self._added_keys.copy()
        for number in self.present:
            copy.record_write(number, 0.0, 0.0)
        return copy

    def is_missing(self, number: int) -> bool:
        return self._orders[number].missing_s is not None

    def write_off(self) -> None:
        self._is_all_written_off = True

    def _was_lost_in_onset(self, order: _Order) -> bool:
        # One read reveals a loss. The audit that finds its other orders may end after the page.
        if order.missing_s is None:
            return False
        return order.missing_s >= self.onset_s[0] and order.present_s <= self._onset_loss_s

    def _is_restorable(self, order: _Order) -> bool:
        is_doomed = self.doomed_s[0] <= order.acknowledged_s <= self.doomed_s[1]
        return self._was_lost_in_onset(order) and not is_doomed

    def _is_awaited(self, order: _Order) -> bool:
        return self._is_restorable(order) and not self._is_all_written_off

    def count_unrestored(self) -> int:
        """Return how many orders a partial restore has left missing, even if they are written off."""
        return sum(map(self._is_restorable, self._orders.values())) if self._has_restored_orders else 0

    def record_write(self, number: int, sent_s: float, answered_s: float) -> None:
        self._orders[number] = _Order(answered_s, sent_s)

    def record_read(self, number: int, sent_s: float, answered_s: float, *, is_present: bool) -> None:
        self.read_count += 1
        order = self._orders[number]
        if is_present:
            self._has_restored_orders |= self._is_restorable(order)
            order.present_s = sent_s
            order.missing_s = None
        elif order.missing_s is None:
            order.missing_s = answered_s
            if self.onset_s[0] <= answered_s <= self.onset_s[1] and not self._was_lost_in_onset(order):
                self._onset_loss_s = answered_s

    def count_unread_since(self, at_s: float) -> int:
        return sum(self._orders[number].present_s < at_s for number in self.present)

    def group_losses(self) -> list[LostOrders]:
        """Explain the lost orders with as few moments of loss as possible, and return those moments in order."""
        lost = [order for order in self._orders.values() if order.missing_s is not None]
        in_onset = [order for order in lost if self._was_lost_in_onset(order)]
        groups = [
            *_group([order for order in in_onset if self._is_awaited(order)]),
            *_group([order for order in in_onset if not self._is_awaited(order)], is_written_off=True),
            *_group([order for order in lost if not self._was_lost_in_onset(order)]),
        ]
        return sorted(groups, key=lambda group: group.before_s)


def _group(lost: list[_Order], *, is_written_off: bool = False) -> Iterator[LostOrders]:
    while lost:
        before_s = min(order.missing_s for order in lost if order.missing_s is not None)
        group = [order for order in lost if order.present_s <= before_s]
        lost = [order for order in lost if order.present_s > before_s]
        after_s = max(order.present_s for order in group)
        yield LostOrders([order.acknowledged_s for order in group], after_s, before_s, is_written_off)
