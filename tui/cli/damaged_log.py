"""Describes what is lost when a node's damaged write-ahead log is read only up to the damage."""

from __future__ import annotations

from collections.abc import Sequence


def describe_log_damage(damage: Sequence[str], last: int, last_seen: int) -> list[str]:
    """Return one line per damaged location, and one for the lost entries.

    `last` is the last log index that was kept, and `last_seen` the highest index found anywhere in the damaged log.
    """
    lines = [f"log damaged; discarded all records from this point on: {location}" for location in damage]
    if last_seen > last:
        lines.append(f"entries {last + 1} to {last_seen} are lost, and possibly later ones")
    elif damage:
        lines.append(f"any entries after {last} are lost")
    return lines
