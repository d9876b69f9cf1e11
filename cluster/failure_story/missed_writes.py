"""Finds the writes that failed the write durability check, for the story, the debugger's evidence and the page."""

from collections.abc import Iterable
from itertools import takewhile
from typing import NamedTuple

from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX, HistoryLine


class Slot(NamedTuple):
    """An acknowledged write to a key that has no other, and each server's first read that missed or returned it."""

    write: HistoryLine
    misses: list[HistoryLine]
    hits: list[HistoryLine]


def list_missed_writes(history: Iterable[HistoryLine]) -> tuple[list[Slot], int]:
    """Return the writes that no read returned, or else those that some read missed, and the size of the first series.

    One fault usually takes a *series* of consecutive writes of one server. The first series starts the list.
    """
    slots: dict[str, Slot] = {}
    for line in history:
        if line.kind != "ok" or not line.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            continue
        if line.is_write:
            slots[line.key] = Slot(line, [], [])
        elif slot := slots.get(line.key):
            reads = slot.hits if line.value == slot.write.value else slot.misses
            if all(read.node != line.node for read in reads):
                reads.append(line)
    missed = {key: slot for key, slot in slots.items() if slot.misses}
    missed = {key: slot for key, slot in missed.items() if not slot.hits} or missed
    if not missed:
        return [], 0
    first = next(iter(missed.values())).write
    later = [
        key
        for key, (write, misses, hits) in slots.items()
        if write.node == first.node and write.at_us >= first.at_us and (misses or hits)
    ]
    series = [missed.pop(key) for key in takewhile(missed.__contains__, later)]
    return [*series, *missed.values()], len(series)
