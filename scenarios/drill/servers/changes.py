"""Chooses the entries of a server drill's change log, and their order."""

import random
from typing import NamedTuple

from scenarios.drill.servers.loading.model import ServerDrill

CHANGES_SHOWN = 3
CHANGE_GAP_S = 1.5  # the console shows whole seconds, so two changes that are this far apart never share a time


class ChangePlan(NamedTuple):
    """The cause's own entries, and the harmless ones before and after them, each in the order of time."""

    earlier: list[str]
    own: list[str]
    later: list[str]


def plan_changes(drill: ServerDrill) -> ChangePlan:
    """Surround the cause's entries with harmless ones. Neither their order nor their number gives the cause away.

    If the file has harmless releases, every drill has as many releases as other changes, whichever kind its cause is.
    """
    rng = random.Random(f"{drill.seed}/{drill.cause_name}/changes")
    deployments = [release.change for release in drill.cause.releases]
    own = [text for text in dict.fromkeys([*deployments, drill.cause.change]) if text]
    history = [release.change for release in drill.file.releases] if deployments else []
    others = [text for text in drill.file.other_changes if text not in (*history, *own)]
    if not drill.file.other_releases:
        earlier, later = _choose_harmless(others, len(own), rng)
        return ChangePlan(earlier, own, later)
    earlier, later = _choose_harmless(others, len(own) - len(deployments), rng)
    releases = [release.change for release in drill.file.other_releases]
    for texts, added in zip((earlier, later), _choose_harmless(releases, len(deployments), rng), strict=True):
        texts += added
        rng.shuffle(texts)
    return ChangePlan(earlier, own, later)


def _choose_harmless(texts: list[str], own_count: int, rng: random.Random) -> tuple[list[str], list[str]]:
    """Return those before the trigger, and those after it."""
    harmless = rng.sample(texts, len(texts))[: max(0, CHANGES_SHOWN - own_count)]
    later_count = rng.randrange(CHANGES_SHOWN)  # so the newest of three entries is the trigger in a third of the drills
    return harmless[later_count:], harmless[:later_count]
