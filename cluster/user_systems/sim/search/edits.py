"""Edits the times of a setup's faults and operations, for the shrinker."""

import re
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from cluster.commands import display_command, model
from cluster.commands.script import ScriptLine
from cluster.core.types import MS, SECOND, Micros
from cluster.user_systems.sim.setup import ProgramSetup, parse_lines

_GRIDS_US = (100 * MS, 10 * MS, MS)


def list_faults(setup: ProgramSetup) -> list[ScriptLine]:
    """Parse the faults. They have no line numbers, so that each stays equal to itself when others are removed."""
    return [replace(line, number=0) for line in parse_lines(setup, setup.faults)]


def with_faults(setup: ProgramSetup, faults: Iterable[ScriptLine]) -> ProgramSetup:
    """Replace the faults, and drop the crash points and triggers of those that are gone."""
    lines = sorted(faults, key=lambda line: line.at_us)
    holds = [each for each in setup.holds if any(map(each.holds, lines))]
    return replace(setup.with_holds(holds), faults=tuple(line.text for line in lines))


def find_end_us(setup: ProgramSetup, line: ScriptLine) -> Micros:
    """Return when a fault expires or is healed. One without a duration, such as most actions, ends at once."""
    length_us = line.command.for_us if isinstance(line.command, model.Fault) else 0
    return min(line.at_us + length_us, setup.duration_us)


def end_at(setup: ProgramSetup, end_us: Micros) -> ProgramSetup:
    """Drop everything after this time, which leaves the run before it unchanged. A script still runs to its end."""
    return replace(
        with_faults(setup, (line for line in list_faults(setup) if line.at_us <= end_us)),
        operations=tuple(each for each in setup.operations if each.at_us <= end_us),
        duration_us=setup.duration_us if setup.script else min(setup.duration_us, end_us),
    )


def start_at(setup: ProgramSetup, start_us: Micros) -> ProgramSetup:
    """Drop the whole seconds before this time, which must have no fault. The fraction seeds a power loss."""
    shift_us = 0 if setup.script else max(0, start_us // SECOND * SECOND)
    operations = (each for each in setup.operations if each.at_us >= shift_us)
    return replace(
        setup.with_holds([replace(each, at_us=each.at_us - shift_us) for each in setup.holds]),
        operations=tuple(replace(each, at_us=each.at_us - shift_us) for each in operations),
        faults=tuple(replace(line, at_us=line.at_us - shift_us).text for line in list_faults(setup)),
        duration_us=setup.duration_us - shift_us,
    )


def close_gaps(setup: ProgramSetup, gap_max_us: Micros) -> ProgramSetup:
    """Move faults earlier, so that no period without a fault is longer than this. Operations would not move."""
    lines, holds, shift_us, busy_us = [], [], 0, 0
    for line in list_faults(setup):
        shift_us += max(0, line.at_us - busy_us - gap_max_us)
        busy_us = max(busy_us, find_end_us(setup, line))
        lines.append(replace(line, at_us=line.at_us - shift_us))
        holds += [replace(each, at_us=lines[-1].at_us) for each in setup.holds if each.holds(line)]
    duration_us = min(setup.duration_us, busy_us + gap_max_us) - shift_us
    return with_faults(replace(setup.with_holds(holds), duration_us=duration_us), lines)


def rotate_partition(setup: ProgramSetup) -> Iterator[ProgramSetup]:
    """If the only fault is a partition, yield setups in which other nodes are on its sides."""
    if [display_command(line.command.verb) for line in list_faults(setup)] != ["partition"]:
        return
    words = re.split(r"([\w.-]+)", setup.faults[0])
    for step in range(1, len(setup.nodes)):
        names = dict(zip(setup.nodes, setup.nodes[step:] + setup.nodes[:step], strict=True))
        yield replace(setup, faults=("".join(names.get(word, word) for word in words),))


def tidy_faults(setup: ProgramSetup, *, rounds: bool) -> ProgramSetup:
    """Shorten the faults that outlast the workload to about its end. With `rounds`, also round all of their times."""
    lines = []
    fixed_us = [each.at_us for each in setup.operations] + [setup.duration_us]
    for line in list_faults(setup):
        is_aimed = isinstance(line.command, model.Aimable) and line.command.after  # its time is only the earliest
        if not isinstance(line.command, model.Fault) or is_aimed or any(each.holds(line) for each in setup.holds):
            lines.append(line)
            continue
        for_us = line.command.for_us
        end_us = line.at_us + for_us
        at_us = _round(line.at_us, [*fixed_us, end_us] if for_us else fixed_us) if rounds else line.at_us
        if for_us and end_us >= setup.duration_us:
            left_us = ((setup.duration_us - at_us) // _GRIDS_US[0] + 1) * _GRIDS_US[0]
            for_us = left_us if rounds and for_us % _GRIDS_US[0] else min(for_us, left_us)
        elif for_us and rounds:
            for_us = _round(end_us - at_us, [0, *(each - at_us for each in fixed_us)])
        lines.append(replace(line, at_us=at_us, command=replace(line.command, for_us=for_us)))
    return with_faults(setup, lines)


def _round(time_us: Micros, others_us: Sequence[Micros]) -> Micros:
    """Return the roundest time that keeps about the same distance from the others, because a bug is often a race."""
    slack_us = min(abs(each - time_us) for each in others_us) // 2
    rounded = (round(time_us / grid_us) * grid_us for grid_us in _GRIDS_US)
    return next((each for each in rounded if abs(each - time_us) <= slack_us), time_us)
