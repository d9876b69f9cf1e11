"""Names of the workload's shared hot keys: `RUN/ERA/kNUMBER`.

`ERA` is the second, on the machine's monotonic clock, at which the keys came into use, so all clients rotate keys
together. No era lasts longer than `LONGEST_ERA_S`.
"""

from __future__ import annotations

from typing import Final

from cluster.core.types import SECOND, Micros

LONGEST_ERA_S: Final = 32


def hot_key(run: str, key_generation: int, number: int) -> str:
    """Return the name of a hot key. `key_generation` is the `ERA` part of the name."""
    return f"{run}/{key_generation}/k{number}"


def hot_key_unused_from(key: str) -> Micros | None:
    """Return the monotonic time after which no client chooses `key`, or None if it is not a hot key."""
    parts = key.split("/")
    if len(parts) != 3 or not parts[2].startswith("k") or not (parts[1].isascii() and parts[1].isdecimal()):
        return None
    return (int(parts[1]) + LONGEST_ERA_S) * SECOND
