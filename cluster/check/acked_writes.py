"""Checks that acknowledged writes are still present.

Each *slot* is a key with a single writer that writes increasing sequence numbers, so the last acknowledged number
covers all earlier ones. Only an acknowledged write can be lost: a higher number comes from an indeterminate write and
is not a loss.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

EXAMPLES_MAX = 5


class AckedCount(msgspec.Struct, frozen=True):
    """Of `acked` slots, `lost` are missing or hold an older number. `examples` describes the first few losses."""

    acked: int
    lost: int
    examples: tuple[str, ...]
    first_lost: tuple[str, int, int | None] | None = None  # key, acknowledged value, present value


def count_acked(promised: Mapping[str, int], found: Mapping[str, int | None]) -> AckedCount:
    """Compare each slot's last acknowledged number with the number that a later linearizable scan found.

    A slot that is absent from `found`, or None there, is empty. Slots without an acknowledged write are ignored.
    """
    examples: list[str] = []
    lost = 0
    first_lost = None
    for slot, sequence in promised.items():
        held = found.get(slot)
        if held is not None and held >= sequence:
            continue
        lost += 1
        first_lost = first_lost or (slot, sequence, held)
        if len(examples) < EXAMPLES_MAX:
            examples.append(f"{slot}: {sequence} was acknowledged, found {'nothing' if held is None else held}")
    return AckedCount(len(promised), lost, tuple(examples), first_lost)
