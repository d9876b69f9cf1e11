"""Builds the stories of a sweep's failures, and finds the failures that one story covers."""

from collections.abc import Iterable

from cluster.failure_story.builder import build_failure_story, rank_check
from cluster.failure_story.model import FailureStory
from cluster.failure_story.records import StoryRecords
from cluster.user_systems.checking.checkers import NO_CRASHES
from cluster.user_systems.sim.search.totals import FailureGroup


def build_group_story(group: FailureGroup) -> FailureStory | None:
    """Return the story of the group's smallest run, or None if that run was not recorded or violates no check."""
    check = group.finding.check
    is_recorded = group.saved is None or group.saved[0] is group.smallest
    # If a check fails in several ways, its events describe only the first.
    is_first = group.finding == next((each for each in group.smallest.findings if each.check == check), None)
    if not is_recorded or not is_first:
        return None
    return build_failure_story(StoryRecords(group.recorded), group.diagnosis, check)


def group_by_seed(groups: Iterable[FailureGroup]) -> list[list[FailureGroup]]:
    """Return the failures of each seed, which are shrunk together, starting with the one whose story is clearest.

    The seed whose failures need least is first.
    """
    runs: dict[tuple[int, bool, tuple[str, ...]], list[FailureGroup]] = {}
    for group in groups:
        setup = group.smallest.setup
        # An explored seed often meets several bugs, and a crash is rarely the same one as a wrong response.
        is_crash = setup.is_explored and group.finding.check == NO_CRASHES
        runs.setdefault((setup.seed, is_crash, group.signature.needs if group.is_classified else ()), []).append(group)
    return [
        sorted(runs[key], key=lambda group: (not group.causes, rank_check(group.finding.check)))
        for key in sorted(runs, key=lambda key: len(key[2]))
    ]
