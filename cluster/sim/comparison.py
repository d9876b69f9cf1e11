"""Two futures side by side: where they part, who leads next in each, and what differs in the end.

Law 1: both draw from the same dice, in the order of what they do: after the first difference latencies differ as well. It is said.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest
from typing import Final

import msgspec

from cluster.causes.questions import happened_at
from cluster.causes.rendering import render, violation_text
from cluster.causes.sentences import seconds, sentence_of_turn
from cluster.core.types import MS, NodeId
from cluster.sim.future import Future
from cluster.telemetry.turns import Record, Turn

_EVENTS_SHOWN_MAX: Final = 4  # of one step


class Comparison(msgspec.Struct, frozen=True):
    """The lines that describe the first difference between two runs, and the lines that describe what follows from it."""

    divergence: list[str]
    consequences: list[str]


def compared(one: Future, other: Future) -> Comparison:
    """Run both branches to their ends and compare them."""
    both = (one, other)
    ends = [_end_of_run_text(run) for run in both]
    parted = _first_different_step(one, other)
    if parted is None:
        return Comparison([], [f"{one.name} and {other.name} are identical"])
    lines = [f"first difference: step {parted}"]
    for run in both:
        here = [render(claim) for claim in happened_at(run.story, parted)] or ["no node event"]
        lines += [f"  {run.name}  {text}" for text in here[:_EVENTS_SHOWN_MAX]]
        lines += [f"  {run.name}  and {len(here) - _EVENTS_SHOWN_MAX} more"] * (len(here) > _EVENTS_SHOWN_MAX)
    divergence = lines
    lines = ["next leader"]
    elected = [_next_election(run, parted) for run in both]
    lines += [f"  {run.name}  {_election_text(run, turn)}" for run, turn in zip(both, elected, strict=True)]
    lines += _delay_text(other, *elected)
    lines.append("final state")
    lines += [f"  {run.name}  {end}" for run, end in zip(both, ends, strict=True)]
    lines.append(
        "Note: both branches use the same random sequence, so latencies also differ after the first difference."
    )
    return Comparison(divergence, lines)


def _first_different_step(one: Future, other: Future) -> int | None:
    """The first step at which not the same happened."""
    records = ((story.turns, story.losses, story.happenings) for story in (one.story, other.story))
    steps = [_first_difference(mine, others) for mine, others in zip(*records, strict=True)]
    return min((step for step in steps if step is not None), default=None)


def _first_difference(mine: Sequence[Record], others: Sequence[Record]) -> int | None:
    for pair in zip_longest(mine, others):
        if _comparison_key(pair[0]) != _comparison_key(pair[1]):
            return min(record.step for record in pair if record is not None)
    return None


def _comparison_key(record: Record | None) -> object:
    """Of a turn what is quickly compared: whoever took the same at the same time sent the same."""
    return (
        (record.step, record.at_us, record.node, record.trigger, record.changed) if isinstance(record, Turn) else record
    )


def _next_election(run: Future, step: int) -> Turn | None:
    """The turn in which somebody becomes leader."""
    roles = ((turn, turn.change("role")) for turn in run.story.since(step - 1))
    return next((turn for turn, role in roles if role is not None and role.after == "leader"), None)


def _election_text(run: Future, turn: Turn | None) -> str:
    if turn is None:
        return "no further leader is elected"
    winning_vote = run.story.message(turn.trigger)
    return f"step {turn.step}, {seconds(turn.at_us)}: {sentence_of_turn(turn, None if winning_vote is None else winning_vote.sent)}"


def _delay_text(other: Future, one_turn: Turn | None, other_turn: Turn | None) -> list[str]:
    """How much longer a cluster waits for its leader: what a lost vote costs."""
    if one_turn is None or other_turn is None or abs(late_us := other_turn.at_us - one_turn.at_us) < MS:
        return []
    return [f"  {other.name} elects its next leader {abs(late_us) // MS:,} ms {'later' if late_us > 0 else 'sooner'}"]


def _end_of_run_text(run: Future) -> str:
    outcome = run.outcome()
    story = run.story
    last = run.story.steps
    found = outcome.violation
    leaders: list[NodeId] = [node for node in run.setup.members if story.value(node, "role", last) == "leader"]
    leads = " and ".join([f"{node} leads term {story.value(node, 'term', last)}" for node in leaders]) or "no leader"
    commit = max(int(story.value(node, "commit", last) or 0) for node in run.setup.members)
    done = outcome.exercised
    judged = "all invariants hold" if found is None else violation_text(found.light, found.evidence)
    answered = (
        f"{done.acked} writes acknowledged, {done.unknown} operation{'s' * (done.unknown != 1)} with unknown outcome"
    )
    return f"{leads}, committed up to {commit}; {answered}; {judged}"
