"""The order in which an incident run's processes are listed: fault targets first, then clients, then the rest."""

import re

from scenarios.watch.run_view import ObservedProcess, RunView


def ordered_processes(run: RunView) -> list[ObservedProcess]:
    """Return the processes in display order. The list is empty until the run has reported its processes."""
    description = run.description
    if description is None:
        return []
    # `is_enabled` is false for a planned fault that the run's settings disable.
    targets = [
        *(fault.target for fault in run.faults),
        *(planned.target for planned in description.planned_faults if planned.is_enabled),
    ]
    # `fault.affected` resolves roles such as "kv.leader" to processes.
    affected = [name for fault in run.faults if not re.search("[|>]", fault.target) for name in fault.affected]
    targeted = {*affected, *(name for target in targets for name in _processes_in_target(target))}
    clients = {member.name for member in description.processes if member.client}

    def sort_key(process: ObservedProcess) -> tuple[bool, bool, str, int]:
        return process.name not in targeted, process.name not in clients, *_natural_sort_key(process.name)

    return sorted(run.processes.values(), key=sort_key)


def _natural_sort_key(name: str) -> tuple[str, int]:
    """Split a name into a natural sort key, so that n2 precedes n10."""
    letters = name.rstrip("0123456789")
    return letters, int(name[len(letters) :] or 0)


def _processes_in_target(target: str) -> list[str]:
    """Return the names of the processes in a fault's target.

    A partition's target lists groups of processes, such as "n1 | n2 n3". Only the smallest group counts as the target,
    because it is the one that is cut off. If the smallest groups are equal in size, return an empty list.
    """
    sides = sorted((re.findall(r"[a-z0-9]+", side) for side in target.split("|")), key=len)
    return [] if len(sides) > 1 and len(sides[0]) == len(sides[1]) else sides[0]
