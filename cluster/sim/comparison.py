"""The debugger's `compare` command, which shows how two branches of a simulated run differ.

The output shows the first simulation step that differs, the first leader that each branch elects from that step on, and
how each branch ends.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import zip_longest
from typing import Final

import msgspec

from cluster.causes.debuggable_run import DebuggableRun
from cluster.causes.debugger import RunT
from cluster.causes.descriptions import describe_turn, format_seconds
from cluster.causes.rendering import format_violation, render
from cluster.causes.step_claims import claims_at_step
from cluster.core.types import MS, NodeId
from cluster.sim.branch import Branch
from cluster.telemetry.turns import TraceRecord, Turn
from cluster.text.phrases import format_count

_LINES_PER_STEP_MAX: Final = 4  # for each branch, in the description of the first differing step


class Comparison(msgspec.Struct, frozen=True):
    """Output lines: `divergence` describes the first difference between two branches, `consequences` what follows."""

    divergence: list[str]
    consequences: list[str]


def compare_branches(base: RunT, other: RunT, describe_end: Callable[[RunT], str], *notes: str) -> Comparison:
    """Compare two branches. `describe_end` runs a branch to its end and describes its final state."""
    both = (base, other)
    ends = [describe_end(branch) for branch in both]
    first_difference = _first_different_step(base, other)
    if first_difference is None:
        return Comparison([], [f"{base.name} and {other.name} are identical"])
    lines = [f"first difference: step {first_difference}"]
    for branch in both:
        events = [render(claim) for claim in claims_at_step(branch.trace, first_difference)] or ["no node event"]
        lines += [f"  {branch.name}  {text}" for text in events[:_LINES_PER_STEP_MAX]]
        if len(events) > _LINES_PER_STEP_MAX:
            lines.append(f"  {branch.name}  and {len(events) - _LINES_PER_STEP_MAX} more")
    divergence = lines
    lines = []
    # The user's nodes may have no leader at all.
    if not base.trace.protocols.has_user_nodes or any(_next_election(branch, 0) for branch in both):
        elected = [_next_election(branch, first_difference) for branch in both]
        lines.append("next leader")
        lines += [
            f"  {branch.name}  {_describe_election(branch, turn)}" for branch, turn in zip(both, elected, strict=True)
        ]
        lines += _describe_election_delay(other, *elected)
    lines.append("final state")
    lines += [f"  {branch.name}  {end}" for branch, end in zip(both, ends, strict=True)]
    return Comparison(divergence, [*lines, *notes])


def _first_different_step(base: DebuggableRun, other: DebuggableRun) -> int | None:
    """Return the first step at which the two traces differ, or None if they are identical."""
    records = ((trace.turns, trace.losses, trace.events) for trace in (base.trace, other.trace))
    steps = [_first_difference(left, right) for left, right in zip(*records, strict=True)]
    return min((step for step in steps if step is not None), default=None)


def _first_difference(left: Sequence[TraceRecord], right: Sequence[TraceRecord]) -> int | None:
    for pair in zip_longest(left, right):
        if _comparison_key(pair[0]) != _comparison_key(pair[1]):
            return min(record.step for record in pair if record is not None)
    return None


def _comparison_key(record: TraceRecord | None) -> object:
    """Return the part of a trace record that must be equal in both branches."""
    # A turn's sent messages are omitted, because they follow from its input and its time.
    return (
        (record.step, record.at_us, record.node, record.trigger, record.changed) if isinstance(record, Turn) else record
    )


def _next_election(branch: DebuggableRun, step: int) -> Turn | None:
    """Return the first turn from `step` on in which a node becomes leader."""
    roles = ((turn, turn.change("role")) for turn in branch.trace.turns_after(step - 1))
    return next((turn for turn, role in roles if role is not None and role.after == "leader"), None)


def _describe_election(branch: DebuggableRun, turn: Turn | None) -> str:
    if turn is None:
        return "no further leader is elected"
    sentence = describe_turn(branch.trace, turn)
    return f"step {turn.step}, {format_seconds(turn.at_us)}: {sentence}"


def _describe_election_delay(other: DebuggableRun, base_turn: Turn | None, other_turn: Turn | None) -> list[str]:
    """Describe how much later or sooner the `other` branch elects a leader, if the difference is at least 1 ms."""
    if base_turn is None or other_turn is None:
        return []
    late_us = other_turn.at_us - base_turn.at_us
    if abs(late_us) < MS:
        return []
    return [f"  {other.name} elects its next leader {abs(late_us) // MS:,} ms {'later' if late_us > 0 else 'sooner'}"]


def describe_final_state(branch: Branch) -> str:
    outcome = branch.outcome()
    trace = branch.trace
    last = branch.trace.last_step
    violation = outcome.violation
    leaders: list[NodeId] = [node for node in branch.setup.members if trace.value(node, "role", last) == "leader"]
    leadership = (
        " and ".join([f"{node} leads term {trace.value(node, 'term', last)}" for node in leaders]) or "no leader"
    )
    commit = max(int(trace.value(node, "commit", last) or 0) for node in branch.setup.members)
    counters = outcome.exercised
    verdict = "all invariants hold" if violation is None else format_violation(violation.check_name, violation.evidence)
    unknown = format_count(counters.unknown, "operation")
    operations = f"{format_count(counters.acked, 'write')} acknowledged, {unknown} with unknown outcome"
    return f"{leadership}, committed up to {commit}; {operations}; {verdict}"
