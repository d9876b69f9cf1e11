"""The menus behind the lab keys that offer several faults, such as the five ways to degrade a link.

Choosing an entry puts its command on the command line for editing. In a command template, {T} stands for the target
nodes.
"""

from __future__ import annotations

import msgspec


class Choice(msgspec.Struct, frozen=True):
    """A menu entry: its key, its label, and the command template that it puts on the command line."""

    key: str
    label: str
    text: str


MENUS: dict[str, tuple[Choice, ...]] = {
    "degrade": (
        Choice("d", "latency", "latency {T} 80ms ±20ms"),
        Choice("l", "loss", "loss {T} 20%"),
        Choice("u", "duplicate", "dup {T} 10%"),
        Choice("o", "reorder", "reorder {T} 20%"),
        Choice("t", "throttle", "throttle {T} 64kB/s"),
    ),
    "clock": (
        Choice("s", "skew", "skew {T} +500ms"),
        Choice("d", "drift", "drift {T} 1.05"),
    ),
    "disk": (
        Choice("s", "slow", "disk {T} slow 200ms"),
        Choice("h", "hang", "disk {T} hang"),
        Choice("f", "fail", "disk {T} fail"),
    ),
}


def find_choice(menu: str, key: str) -> Choice | None:
    """Return the entry of a fault menu that has this key, if any."""
    return next((choice for choice in MENUS[menu] if choice.key == key), None)
