"""Chooses the role changes that a story shows."""

from collections.abc import Sequence
from operator import attrgetter

from cluster.core.types import Micros
from cluster.failure_story.context import Context
from cluster.failure_story.model import StoryLine
from cluster.failure_story.suspects import Fault, Focus

_ROLES_MAX = 3  # so that even the story of a long run fits on a screen


def list_roles(context: Context, focus: Focus, proof: Sequence[StoryLine]) -> list[StoryLine]:
    """List the leader changes and an accused node's role changes, except those that the proof shows itself."""
    if len(context.view.nodes) == 1 and not focus.accused:
        return []
    roles = [line for line in context.roles.other_changes if line.nodes[0] in focus.accused]
    roles = [line for line in roles if proof[0].at_us <= line.at_us] + context.roles.leader_changes
    stated = {(line.at_us, line.nodes) for line in proof if line.kind == "state"}
    roles = [line for line in roles if line.at_us <= proof[-1].at_us and (line.at_us, line.nodes) not in stated]
    return sorted(roles, key=attrgetter("at_us"))


def select_roles(
    roles: Sequence[StoryLine], faults: Sequence[Fault], focus: Focus, proof: Sequence[StoryLine]
) -> list[StoryLine]:
    def rank(line: StoryLine) -> tuple[bool, Micros]:
        if line.nodes[0] in focus.accused:
            return False, abs(line.at_us - focus.until_us)
        # A lost write is read only at the end of the run, so the events near the proof's first line say the most.
        return True, abs(line.at_us - proof[0].at_us)

    began_us = min(line.at_us for line in (*(fault.line for fault in faults), *proof))
    candidates = [line for line in roles if line.at_us >= began_us]
    if not any(fault.names_leader for fault in faults):
        candidates += [line for line in roles if line.at_us < began_us][-1:]
    return sorted(candidates, key=rank)[:_ROLES_MAX]
