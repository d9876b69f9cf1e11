"""Selects the milestones that a story shows: the rare states through which the accused server went."""

from collections import Counter
from collections.abc import Sequence

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.failure_story.model import StoryLine
from cluster.telemetry.event_types.traffic import MilestoneReached

_NAMES_MAX = 3
_COMMON_FACTOR = 10  # a milestone that is this much more frequent than another is routine, and only distracts
_STEP_US: Micros = SECOND // 2  # milestones this close are usually steps of one task, and share a line


def add_milestones(lines: Sequence[StoryLine], milestones: Sequence[MilestoneReached]) -> list[StoryLine]:
    """Insert the rarest milestones between a story's first fault and its violation. `lines` is in time order."""
    wrong = next((line for line in lines if line.is_wrong), lines[-1])
    began_us = next((line for line in lines if line.kind == "fault"), lines[0]).at_us
    logged = [each for each in milestones if not each.fault]
    counts = Counter(each.name for each in logged)
    timely = [each for each in logged if each.node in wrong.nodes and began_us <= each.at_us <= wrong.at_us]
    latest = {each.name: each for each in timely}
    rarest = sorted(latest.values(), key=lambda each: (counts[each.name], -each.at_us))[:_NAMES_MAX]
    rarest = [each for each in rarest if counts[each.name] <= _COMMON_FACTOR * counts[rarest[0].name]]
    # A fault's line already names the milestone that triggered it.
    shown = {line.fault for line in lines}
    named = {(each.at_us - each.delay_us, each.node, each.name) for each in milestones if each.fault in shown - {0}}
    result = list(lines)
    for each in dict.fromkeys(timely):
        if each not in rarest or (each.at_us, each.node, each.name) in named:
            continue
        index = min(sum(line.at_us <= each.at_us for line in result), result.index(wrong))
        last = result[index - 1] if index else wrong
        if (last.kind, last.nodes) == ("milestone", (each.node,)) and each.at_us - last.at_us < _STEP_US:
            result[index - 1] = replace(last, text=f"{last.text}, then {each.name}")
        else:
            result.insert(index, StoryLine(each.at_us, "milestone", (each.node,), f"{each.node}: {each.name}"))
    return result
