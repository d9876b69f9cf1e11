"""The debugger's `compare` command, which shows how two branches of a simulated run differ.

A *branch* is the original run, or a variant in which the user changed something. For example, the user drops one vote
and compares the result with the original. The output shows the first *step* (simulated event) that differs, the next
leader that each branch elects, and how each branch ends.

The comparison reads each branch's *trace*: its records of lost messages, lab events and turns. A *turn* is one node's
handling of one input.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest
from typing import Final

import msgspec

from cluster.causes.descriptions import describe_turn, format_seconds
from cluster.causes.questions import claims_at_step
from cluster.causes.rendering import format_count, format_violation, render
from cluster.core.types import MS, NodeId
from cluster.sim.branch import Branch
from cluster.telemetry.turns import Record, Turn

_EVENTS_SHOWN_MAX: Final = 4  # the most events that the output lists for one step


class Comparison(msgspec.Struct, frozen=True):
    """Output lines: `divergence` describes the first difference between two branches, `consequences` what follows."""

    divergence: list[str]
    consequences: list[str]


def compare_branches(base: Branch, other: Branch) -> Comparison:
    """Run both branches to their ends and compare them."""
    both = (base, other)
    ends = [_end_of_run_text(run) for run in both]
    first_difference = _first_different_step(base, other)
    if first_difference is None:
        return Comparison([], [f"{base.name} and {other.name} are identical"])
    lines = [f"first difference: step {first_difference}"]
    for run in both:
        events = [render(claim) for claim in claims_at_step(run.trace, first_difference)] or ["no node event"]
        lines += [f"  {run.name}  {text}" for text in events[:_EVENTS_SHOWN_MAX]]
        lines += [f"  {run.name}  and {len(events) - _EVENTS_SHOWN_MAX} more"] * (len(events) > _EVENTS_SHOWN_MAX)
    divergence = lines
    lines = ["next leader"]
    elected = [_next_election(run, first_difference) for run in both]
    lines += [f"  {run.name}  {_election_text(run, turn)}" for run, turn in zip(both, elected, strict=True)]
    lines += _delay_text(other, *elected)
    lines.append("final state")
    lines += [f"  {run.name}  {end}" for run, end in zip(both, ends, strict=True)]
    lines.append(
        # After the branches diverge, they assign the same random numbers to different messages.
        "Note: the branches share one random number sequence, so once they diverge, message latencies also differ."
    )
    return Comparison(divergence, lines)


def _first_different_step(base: Branch, other: Branch) -> int | None:
    """Return the first step at which the two traces differ, or None if they are identical."""
    records = ((trace.turns, trace.losses, trace.events) for trace in (base.trace, other.trace))
    steps = [_first_difference(left, right) for left, right in zip(*records, strict=True)]
    return min((step for step in steps if step is not None), default=None)


def _first_difference(left: Sequence[Record], right: Sequence[Record]) -> int | None:
    for pair in zip_longest(left, right):
        if _comparison_key(pair[0]) != _comparison_key(pair[1]):
            return min(record.step for record in pair if record is not None)
    return None


def _comparison_key(record: Record | None) -> object:
    """Return the part of a trace record that must be equal in both branches."""
    # A turn's sent messages are omitted, because they follow from its input and its time.
    return (
        (record.step, record.at_us, record.node, record.trigger, record.changed) if isinstance(record, Turn) else record
    )


def _next_election(run: Branch, step: int) -> Turn | None:
    """Return the first turn from `step` on in which a node becomes leader."""
    roles = ((turn, turn.change("role")) for turn in run.trace.turns_after(step - 1))
    return next((turn for turn, role in roles if role is not None and role.after == "leader"), None)


def _election_text(run: Branch, turn: Turn | None) -> str:
    if turn is None:
        return "no further leader is elected"
    sentence = describe_turn(run.trace, turn)
    return f"step {turn.step}, {format_seconds(turn.at_us)}: {sentence}"


def _delay_text(other: Branch, base_turn: Turn | None, other_turn: Turn | None) -> list[str]:
    """Describe how much later or sooner the `other` branch elects a leader, if the difference is at least 1 ms."""
    if base_turn is None or other_turn is None:
        return []
    late_us = other_turn.at_us - base_turn.at_us
    if abs(late_us) < MS:
        return []
    return [f"  {other.name} elects its next leader {abs(late_us) // MS:,} ms {'later' if late_us > 0 else 'sooner'}"]


def _end_of_run_text(run: Branch) -> str:
    outcome = run.outcome()
    trace = run.trace
    last = run.trace.last_step
    violation = outcome.violation
    leaders: list[NodeId] = [node for node in run.setup.members if trace.value(node, "role", last) == "leader"]
    leadership = (
        " and ".join([f"{node} leads term {trace.value(node, 'term', last)}" for node in leaders]) or "no leader"
    )
    commit = max(int(trace.value(node, "commit", last) or 0) for node in run.setup.members)
    counters = outcome.exercised
    verdict = "all invariants hold" if violation is None else format_violation(violation.check_name, violation.evidence)
    unknown = format_count(counters.unknown, "operation")
    operations = f"{format_count(counters.acked, 'write')} acknowledged, {unknown} with unknown outcome"
    return f"{leadership}, committed up to {commit}; {operations}; {verdict}"
