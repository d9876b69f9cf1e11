"""In which order the processes of an incident's run stand, wherever they are listed or chosen.

Whom a fault or the window concerns comes first, then clients, then the rest.
"""

from __future__ import annotations

import re

from scenarios.watch.run_view import ProcessSeen, RunView


def ordered_processes(run: RunView) -> list[ProcessSeen]:
    """Nobody while the run has not told who there is."""
    opened = run.opened
    if opened is None:
        return []
    targets = [*(fault.target for fault in run.faults), *(planned.target for planned in opened.plan if planned.strikes)]
    struck = [
        name for fault in run.faults if not re.search("[|>]", fault.target) for name in fault.who
    ]  # who "kv.leader" was
    touched = {*struck, *(name for target in targets for name in _processes_in_target(target))}
    clients = {member.name for member in opened.processes if member.client}

    def place(process: ProcessSeen) -> tuple[bool, bool, str, int]:
        return process.name not in touched, process.name not in clients, *_name_and_number(process.name)

    return sorted(run.processes.values(), key=place)


def _name_and_number(name: str) -> tuple[str, int]:
    """n2 comes before n10."""
    letters = name.rstrip("0123456789")
    return letters, int(name[len(letters) :] or 0)


def _processes_in_target(target: str) -> list[str]:
    """Of a cut the smaller side; one through the middle tells nobody from the others."""
    sides = sorted((re.findall(r"[a-z0-9]+", side) for side in target.split("|")), key=len)
    return [] if len(sides) > 1 and len(sides[0]) == len(sides[1]) else sides[0]
