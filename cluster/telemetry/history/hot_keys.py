"""Builds and parses the names of hot keys.

A name is `RUN/GENERATION/kNUMBER`, where `RUN` is a short ID of the cluster run. Clients periodically switch to a fresh
set of keys, called a *generation*. `GENERATION` is the second, on the machine's monotonic clock, at which the set came
into use, so all clients switch together. No set is used for longer than `GENERATION_S_MAX`.
"""

from typing import Final

from cluster.core.types import SECOND, Micros

GENERATION_S_MAX: Final = 32


def hot_key(run: str, key_generation: int, number: int) -> str:
    return f"{run}/{key_generation}/k{number}"


def hot_key_unused_from(key: str) -> Micros | None:
    """Return the monotonic time after which no client chooses `key`, or None if it is not a hot key."""
    parts = key.split("/")
    if len(parts) != 3 or not parts[2].startswith("k") or not (parts[1].isascii() and parts[1].isdecimal()):
        return None
    return (int(parts[1]) + GENERATION_S_MAX) * SECOND
