"""Describes the data that is lost when only the readable part of a damaged log is used."""

from __future__ import annotations

from collections.abc import Sequence


def describe_log_damage(damage: Sequence[str], last: int, last_seen: int) -> list[str]:
    """Return one line per damaged location and one for the lost entries. `last` is the last index that was kept."""
    lines = [f"log damaged; discarded everything from: {place}" for place in damage]
    if last_seen > last:
        lines.append(f"entries {last + 1} to {last_seen} are lost, and possibly later ones")
    elif damage:
        lines.append(f"any entries after {last} are lost")
    return lines
