"""Finds the reads that a program without ports sends only while it starts, such as that of its schema's version.

A program with a port is ready only once that is open, so its start precedes the work. Any other is ready at once, and
starts while the work begins. Its requests show where the start ends: at the first that writes, waits or recurs.
"""

from collections import Counter, defaultdict
from collections.abc import Container, Iterator, Sequence
from itertools import takewhile
from typing import Final

from cluster.core.types import SECOND, Micros, NodeId
from cluster.user_systems.app_cells.units import Unit

_STARTUP_MAX_US: Final[Micros] = 3 * SECOND  # enough to load a framework; a later read belongs to a periodic task
_SUBSCRIPTIONS: Final = ("LISTEN", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE")  # the later work depends on them


def list_startup_reads(work: Sequence[Unit], programs: Container[NodeId], began_us: Micros) -> Iterator[Unit]:
    """`work` has the units since `began_us`, and `programs` those that may still have been starting then."""
    by_program = defaultdict[NodeId, list[Unit]](list)
    for unit in work:
        if unit.source in programs:
            by_program[unit.source].append(unit)
    for units in by_program.values():
        yield from _list_first_reads(units, began_us + _STARTUP_MAX_US)


def _list_first_reads(units: Sequence[Unit], until_us: Micros) -> list[Unit]:
    counts = Counter(unit.last.point_key for unit in units)

    def is_single_read(unit: Unit) -> bool:
        is_read = not unit.may_write and unit.main.command not in _SUBSCRIPTIONS
        return is_read and counts[unit.last.point_key] == 1 and unit.is_answered and unit.last.ended_us < until_us

    reads = list(takewhile(is_single_read, units))
    following = units[len(reads) :]
    # A job that runs once reads and then writes, and a fault between the two is what tests it.
    is_one_job = bool(following) and following[0].may_write and counts[following[0].last.point_key] == 1
    return [] if is_one_job else reads
