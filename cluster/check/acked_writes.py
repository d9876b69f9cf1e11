"""Checks that acknowledged writes are still present.

The last acknowledged number of a slot covers all earlier ones. A slot has lost a write if it is empty or holds a lower
number. A higher number is not a loss: it comes from a write that took effect but was never acknowledged.
"""

from collections.abc import Mapping

import msgspec

EXAMPLES_MAX = 5


class DurabilityResult(msgspec.Struct, frozen=True):
    """The result of a durability check.

    Attributes:
        acked_slots: The number of slots with an acknowledged write.
        lost_slots: How many of those are missing or hold an older number.
        examples: Descriptions of the first few losses.
        first_lost: The key, the acknowledged number and the number found, for the first loss.
    """

    acked_slots: int
    lost_slots: int
    examples: tuple[str, ...]
    first_lost: tuple[str, int, int | None] | None = None


def check_acked_writes(acknowledged: Mapping[str, int], scanned: Mapping[str, int | None]) -> DurabilityResult:
    """Compare each slot's last acknowledged number with the number that a later linearizable scan found.

    A slot that is absent from `scanned`, or None there, is empty. Slots without an acknowledged write are ignored.
    """
    examples: list[str] = []
    lost = 0
    first_lost = None
    for slot, sequence in acknowledged.items():
        present = scanned.get(slot)
        if present is not None and present >= sequence:
            continue
        lost += 1
        first_lost = first_lost or (slot, sequence, present)
        if len(examples) < EXAMPLES_MAX:
            examples.append(f"{slot}: {sequence} was acknowledged, found {'nothing' if present is None else present}")
    return DurabilityResult(len(acknowledged), lost, tuple(examples), first_lost)
