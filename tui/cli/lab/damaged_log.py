"""Describes what is lost when a node's damaged write-ahead log is read only up to the damage."""

from collections.abc import Sequence


def describe_log_damage(damage: Sequence[str], last_kept_index: int, last_seen_index: int) -> list[str]:
    """Return one line per damaged location, and one for the lost entries.

    `last_seen_index` is the highest log index found anywhere in the damaged log.
    """
    lines = [f"log damaged; discarded all records from this point on: {location}" for location in damage]
    if last_seen_index > last_kept_index:
        lines.append(f"entries {last_kept_index + 1} to {last_seen_index} are lost, and possibly later ones")
    elif damage:
        lines.append(f"any entries after {last_kept_index} are lost")
    return lines
