"""Finds the causes of server drills that a trainee has solved, and chooses the next one."""

import random
from collections.abc import Sequence
from contextlib import suppress

import msgspec

from cluster.core.errors import EnvironmentFailed
from scenarios.drill.report.lasting_changes import ChangeCount, count_lasting_changes
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.causes_file import read_causes_file
from scenarios.drill.servers.loading.files import find_files
from scenarios.drill.servers.loading.model import NO_SETUP, ServerDrill, Setup
from scenarios.drill.servers.loading.systems import SYSTEMS, normalize_system

_EASIEST_FIRST = ("redis", "postgres", "etcd", "patroni")  # Patroni builds on PostgreSQL and etcd


class Progress(msgspec.Struct, frozen=True):
    """The number of a system's causes, and the best score for each solved one. It names no other cause.

    `lasting_changes` has those of the latest drill with that score.
    """

    causes: int
    solved: dict[str, int]
    lasting_changes: dict[str, ChangeCount | None] = {}


def summarize_progress(history: Sequence[SavedDrill]) -> dict[str, Progress]:
    """Return the progress by shipped system, and by slug for the user's files; nothing before any server drill."""
    by_system: dict[str, list[SavedDrill]] = {system: [] for system in SYSTEMS}
    for drill in history:
        if drill.log.servers is not None:
            system = normalize_system(drill.log.servers.source)
            by_system.setdefault(system if system in SYSTEMS else drill.log.plan.slug, []).append(drill)
    if not any(by_system.values()):
        return {}
    return {system: _summarize_system(system, drills) for system, drills in by_system.items()}


def _summarize_system(system: str, drills: Sequence[SavedDrill]) -> Progress:
    names = _list_causes(system, drills)
    solved: dict[str, int] = {}
    changes: dict[str, ChangeCount | None] = {}
    for drill in drills:
        name = drill.log.plan.cause
        if name in names and drill.is_own_practice and drill.succeeded:
            solved[name] = max(drill.score.total, solved.get(name, 0))
            if drill.score.total == solved[name]:
                changes[name] = count_lasting_changes([drill])
    return Progress(len(names), solved, changes)


def _list_causes(system: str, drills: Sequence[SavedDrill]) -> list[str]:
    if system in SYSTEMS:
        _, causes_path = find_files(system)
        return list(read_causes_file(causes_path, seed=0).cause)
    if (outcome := drills[-1].log.servers) is not None and outcome.own_causes:  # the others are only wrong diagnoses
        return list(outcome.own_causes)
    spec = drills[-1].spec  # the user's file may have moved since
    return [] if spec is None else [each.id for each in spec.drill.diagnoses if not each.id.startswith("other-")]


def find_untried_system(history: Sequence[SavedDrill]) -> str:
    """Return the easiest shipped system that is not in `history` and that this machine can run, or ""."""
    tried = {normalize_system(drill.log.servers.source) for drill in history if drill.log.servers is not None}
    for system in _EASIEST_FIRST:
        if system in tried:
            continue
        with suppress(EnvironmentFailed):
            load_server_drill(system, seed=0, is_new_seed=True)
            return system
    return ""


def load_next_drill(
    source: str, history: Sequence[SavedDrill], seed: int, family: str = "", setup: Setup = NO_SETUP
) -> ServerDrill:
    """Load the cause that the trainee most needs to practise, with a new `seed`. `history` is in time order."""
    drill = load_server_drill(source, seed, family=family, is_new_seed=True, setup=setup)
    names = [name for name in drill.drawn_causes if name not in drill.unavailable]
    wanted = list_next_causes(names, [past for past in history if past.log.plan.slug == drill.slug])
    cause = random.Random(seed).choice(wanted)
    return load_server_drill(source, seed, cause, family=family, is_new_seed=True, setup=setup)


def list_next_causes(names: Sequence[str], drills: Sequence[SavedDrill]) -> list[str]:
    """Return the causes that are unseen or failed last time, or else those that were drilled longest ago."""
    latest = {drill.log.plan.cause: drill for drill in drills}
    unseen = [name for name in names if name not in latest]
    seen = sorted((name for name in names if name in latest), key=lambda name: latest[name].at_s)
    failed = [name for name in seen[:-1] if not latest[name].succeeded]  # the last drill's answer is still fresh
    if unseen or len(failed) > 1:
        return [*unseen, *failed]
    return list(dict.fromkeys([*failed, *seen]))[:2]  # with one known candidate, the trainee could predict the cause
