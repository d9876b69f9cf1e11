"""The debugger's `compare` command, which shows how two branches of a simulated run differ.

The output begins with a conclusion. It then shows the first simulation step that differs, the first leader that each
branch elects from that step on, and how each branch ends.
"""

from collections.abc import Callable, Sequence
from itertools import zip_longest
from typing import Final

import msgspec

from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.answers.descriptions import describe_turn, format_seconds
from cluster.debugger.answers.rendering import render
from cluster.debugger.answers.step_claims import claims_at_step
from cluster.debugger.answers.violations import CheckFailure, describe_violation
from cluster.debugger.debuggable_run import DebuggableRun
from cluster.sim.branches.branch import Branch
from cluster.sim.questions.faults import RunFault, list_faults
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.tracing.turns import TraceRecord, Turn
from cluster.text.phrases import format_count

_LINES_PER_STEP_MAX: Final = 4  # for each branch, in the description of the first differing step
_FOREVER_US: Final = 1 << 62
_CHANCE_NOTE: Final = (
    "Note: this is one run of each branch, so a difference may be chance; 'what if' uses several seeds."
)


class Comparison(msgspec.Struct, frozen=True):
    """Output lines: `divergence` describes the first difference between two branches, `consequences` what follows."""

    conclusion: str
    divergence: list[str]
    consequences: list[str]


def compare_branches[RunT: DebuggableRun](
    base: RunT, other: RunT, describe_end: Callable[[RunT], str], *notes: str
) -> Comparison:
    """Compare two branches. `describe_end` runs a branch to its end and describes its final state."""
    ends = [f"  {branch.name}  {describe_end(branch)}" for branch in (base, other)]
    return _compare_until(base, other, _FOREVER_US, ["final state", *ends, *notes])


def compare_reenactments(base: Branch, other: Branch) -> Comparison:
    """Compare two branches of a re-enactment, up to the next fault.

    Only the original run is steered, so even an unchanged branch would elect other leaders after that fault.
    """
    base.finish()
    other.finish()
    step = _first_different_step(base, other)
    fault = None if step is None else _find_next_fault(base, other, step)
    if fault is None:
        return compare_branches(base, other, describe_final_state, _CHANCE_NOTE)
    ending = [f"state at {format_seconds(fault.at_us)}, where fault #{fault.id} begins and the comparison stops"]
    for branch in (base, other):
        last_step = branch.step_at(fault.at_us - 1) or branch.steps_available
        verdict = _describe_verdict(branch, fault.at_us)
        ending.append(f"  {branch.name}  {_describe_leadership(branch, last_step)}; {verdict}")
    return _compare_until(base, other, fault.at_us, [*ending, _CHANCE_NOTE])


def _find_next_fault(base: Branch, other: Branch, step: int) -> RunFault | None:
    """Return the first fault after `step` that both branches have. Any other fault is part of their difference."""
    asked_at_us = max(base.asked_at_us, other.asked_at_us)
    later = [fault for fault in list_faults(other.trace) if fault.step > step and fault.at_us > asked_at_us]
    other_times_us = {fault.at_us for fault in later}
    for fault in list_faults(base.trace):
        if fault.step > step and fault.at_us in other_times_us:
            return fault
    return None


def _compare_until(base: DebuggableRun, other: DebuggableRun, until_us: Micros, ending: list[str]) -> Comparison:
    both = (base, other)
    first_difference = _first_different_step(base, other)
    if first_difference is None:
        return Comparison(f"{base.name} and {other.name} are identical", [], [])
    divergence = [f"first difference: step {first_difference}"]
    for branch in both:
        events = [render(claim) for claim in claims_at_step(branch.trace, first_difference)] or ["no node event"]
        divergence += [f"  {branch.name}  {text}" for text in events[:_LINES_PER_STEP_MAX]]
        if len(events) > _LINES_PER_STEP_MAX:
            divergence.append(f"  {branch.name}  and {len(events) - _LINES_PER_STEP_MAX} more")
    findings = _compare_violations(base, other, until_us)
    lines = []
    # The user's nodes may have no leader at all.
    if not base.trace.protocols.has_user_nodes or any(_next_election(branch, 0, until_us) for branch in both):
        elected = [_next_election(branch, first_difference, until_us) for branch in both]
        lines.append("next leader")
        lines += [
            f"  {branch.name}  {_describe_election(branch, turn)}" for branch, turn in zip(both, elected, strict=True)
        ]
        findings.append(_compare_elections(f"branch {base.name}", f"branch {other.name}", *elected))
    conclusion = "; ".join(findings) or "no violation was found in either branch"
    if until_us != _FOREVER_US:
        conclusion = f"until the next fault, {conclusion}"
    return Comparison(conclusion, divergence, [*lines, *ending])


def _find_violation(branch: DebuggableRun, until_us: Micros) -> CheckFailure | None:
    if branch.violation is None or branch.at_us(branch.violation_step) >= until_us:
        return None
    return branch.violation


def _compare_violations(base: DebuggableRun, other: DebuggableRun, until_us: Micros) -> list[str]:
    clauses = []
    for branch in (base, other):
        violation = _find_violation(branch, until_us)
        if violation is not None:
            clauses.append(f"branch {branch.name} violates '{display_check(violation.check_name)}'")
    if len(clauses) == 1:
        return [f"only {clauses[0]}"]
    return clauses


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


def _next_election(branch: DebuggableRun, step: int, until_us: Micros) -> Turn | None:
    """Return the first turn from `step` on, and before `until_us`, in which a node becomes leader."""
    roles = ((turn, turn.change("role")) for turn in branch.trace.turns_after(step - 1) if turn.at_us < until_us)
    return next((turn for turn, role in roles if role is not None and role.after == "leader"), None)


def _describe_election(branch: DebuggableRun, turn: Turn | None) -> str:
    if turn is None:
        return "no further leader is elected"
    sentence = describe_turn(branch.trace, turn)
    return f"step {turn.step}, {format_seconds(turn.at_us)}: {sentence}"


def _compare_elections(base: str, other: str, base_turn: Turn | None, other_turn: Turn | None) -> str:
    if other_turn is None:
        if base_turn is None:
            return "neither branch elects another leader"
        return f"{other} elects no new leader, but {base} elects {base_turn.node}"
    if base_turn is None:
        return f"{other} elects {other_turn.node}, but {base} elects no new leader"
    winner = f"{other_turn.node} instead of {base_turn.node}"
    if other_turn.node == base_turn.node:
        winner = f"{other_turn.node} in both"
    late_us = other_turn.at_us - base_turn.at_us
    if abs(late_us) < MS:
        return f"{other} elects its next leader at the same time as {base} ({winner})"
    direction = "later" if late_us > 0 else "sooner"
    return f"{other} elects its next leader {abs(late_us) // MS:,} ms {direction} than {base} ({winner})"


def describe_final_state(branch: Branch) -> str:
    counters = branch.outcome().exercised
    unknown = format_count(counters.unknown, "operation")
    operations = f"{format_count(counters.acked, 'write')} acknowledged, {unknown} with unknown outcome"
    leadership = _describe_leadership(branch, branch.trace.last_step)
    return f"{leadership}; {operations}; {_describe_verdict(branch, _FOREVER_US)}"


def _describe_leadership(branch: Branch, step: int) -> str:
    trace = branch.trace
    leaders: list[NodeId] = [node for node in branch.nodes if trace.value(node, "role", step) == "leader"]
    leadership = (
        " and ".join([f"{node} leads term {trace.value(node, 'term', step)}" for node in leaders]) or "no leader"
    )
    commit = max(int(trace.value(node, "commit", step) or 0) for node in branch.nodes)
    return f"{leadership}, committed up to {commit}"


def _describe_verdict(branch: Branch, until_us: Micros) -> str:
    violation = _find_violation(branch, until_us)
    if violation is not None:
        return describe_violation(violation)
    if branch.setup.reenactment is not None:
        return "all invariants hold, but the simulated clients differ from the live ones"
    return "all invariants hold"
