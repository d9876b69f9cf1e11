"""Answers `why violation` for user-supplied nodes.

The answer lists the causes that experiments have found, the evidence of the violated check, such as a witness, and the
leader changes, crashes, pauses and drops that preceded it. If the logs are incomplete, the answer says so.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from cluster.core.types import MS, NodeId
from cluster.debugger.answers.claim_builders import (
    build_external_event_claim,
    build_turn_claim,
    build_turn_or_gap_claim,
    group_losses,
)
from cluster.debugger.answers.violations import list_violations
from cluster.debugger.claims import Claim, Omitted, ProofItem, TrafficLost
from cluster.debugger.explainer import ViolationQuery
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.claims import (
    AlsoViolated,
    CauseFound,
    EvidenceMissing,
    ExperimentsRun,
    FaultDropped,
    LogGap,
    MessageRole,
    MessagesAltered,
    StateCited,
)
from cluster.debugger.user_systems.evidence import Evidence
from cluster.debugger.user_systems.exchanges import (
    Period,
    build_stderr_claims,
    cite_message,
    find_messages,
    find_step,
    find_turn_stderr,
    list_stderr,
    outcome_step,
    record_of,
)
from cluster.debugger.user_systems.rendering import find_leadership_change
from cluster.debugger.user_systems.servers import (
    cite_log,
    locate_lost_write,
    locate_outage,
    locate_witness,
    select_notes,
)
from cluster.debugger.user_systems.states import find_state_turn
from cluster.debugger.user_systems.witness import explain_witness
from cluster.failure_story.diagnosis import HANG, UNRECOVERED, VACUOUS
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.telemetry.events import FaultBegan, ProcessChanged
from cluster.telemetry.tracing.turns import LostMessage, Turn
from cluster.text.plaintext import mask_controls

_LIN_KV_CHECK: Final = "linearizable"  # the checks of all other workloads are named after their workload
_ELECTION_SAFETY_CHECK: Final = "election safety"
_DURABILITY_CHECK: Final = "acked"
_RECOVERY_CHECK: Final = "recovery"
_REPORT_DELAY_MAX_US: Final = 200 * MS
_CLAIMS_PER_LIST_MAX: Final = 6
_CAUSE_STDERR_LINES_LISTED: Final = 2
_LAST_TURNS_LISTED: Final = 6
_LAST_STDERR_LINES_LISTED: Final = 10  # enough for a short stack trace


def explain_observed_violation(trace: RunTrace, evidence: Evidence, violation: ViolationQuery) -> list[Claim]:
    """List the evidence and the possible causes of a violation."""
    # A violated check is reported again whenever its counts change. The causes precede the first report.
    first_steps = {event.check_name: step for step, event in reversed(list_violations(trace))}
    step = first_steps.pop(violation.invariant, violation.step)
    node = violation.detail.nodes[0] if violation.detail.nodes else ""
    claims: list[Claim] = []
    period = Period(step, step)
    facts: list[Claim] = []
    if (proof := evidence.state_violations.get(violation.invariant)) is not None:
        facts = _cite_states(trace, evidence, proof, step)
        period = Period(min((claim.step for claim in facts), default=step), step)
    elif violation.invariant in (evidence.workload, _LIN_KV_CHECK):
        if evidence.result is None:
            claims = [EvidenceMissing(step, LogGap.NOT_CHECKED, 0)]
        elif trace.protocols.server_names:
            claims, period = locate_witness(trace, evidence.result, violation.step)
        else:
            claims, period = explain_witness(trace, evidence, violation.step)
    elif violation.invariant == _DURABILITY_CHECK:
        claims, period = locate_lost_write(trace, step)
    elif violation.invariant == _RECOVERY_CHECK:
        claims, period = locate_outage(trace, step)
        claims += _list_last_actions(trace, evidence, node, step)
    elif violation.invariant == _ELECTION_SAFETY_CHECK:
        claims = list(_explain_two_leaders(trace, evidence, node, step))
    elif node:
        claims = _list_last_actions(trace, evidence, node, step)
    suspicions = select_notes(trace.turns_within(0, period.last), "suspicion")
    missing_lines = evidence.stderr.missing_count
    answer = [
        *facts,
        *_list_causes(trace, evidence, violation.invariant, step),
        *(AlsoViolated(first_step, check) for check, first_step in first_steps.items()),
        *_list_missing_messages(trace, evidence, step),
        *claims,
        *_shorten(trace, [claim for claim in _list_leader_changes(trace, period) if claim not in (*facts, *claims)]),
        *_shorten(trace, _list_crashes(trace, period.last)),
        *_shorten(trace, _list_faults(trace, period)),
        *_shorten(trace, [build_turn_claim(trace, turn) for turn, _ in reversed(suspicions)]),
        *_shorten(trace, _list_drops(trace, period)),
        *_count_alterations(trace, period.last),
        *([EvidenceMissing(step, LogGap.STDERR_LIMIT, missing_lines)] if missing_lines else []),
    ]
    # The messages of message nodes stay below the operation or cause that they belong to.
    return sorted(answer, key=lambda claim: claim.step) if trace.protocols.server_names else answer


def explain_unknown_run(trace: RunTrace, evidence: Evidence, step: int) -> list[Claim]:
    """Explain the repro of a run that could not be checked. Return [] for any other run."""
    diagnosis = evidence.diagnosis
    if diagnosis is None or not diagnosis.unknown:
        return []
    reason, *details = map(mask_controls, diagnosis.unknown)
    verdict = VACUOUS if diagnosis.code in (VACUOUS, UNRECOVERED) else "unknown"
    lines = [f"verdict {verdict}: {reason}", *(f"  {line}" for line in details)]
    claims = [ProofItem(step, "", line) for line in lines]
    if diagnosis.code == HANG:
        return [*claims, *_list_last_actions(trace, evidence, diagnosis.node, step)]
    if diagnosis.code == VACUOUS:
        return [*claims, *_cite_last_error(trace, evidence, step)]
    return [*claims, *_list_causes(trace, evidence, diagnosis.check, step)]


def _cite_states(trace: RunTrace, evidence: Evidence, proof: StateViolated, step: int) -> list[Claim]:
    """Describe the turn that violated a state check, with its stderr, and then each fact at its own step."""
    delay_max_us = 0 if evidence.is_simulated else _REPORT_DELAY_MAX_US
    claims: list[Claim] = []
    if (turn := find_state_turn(trace, proof.node, proof.at_us, step, delay_max_us)) is not None:
        claims = [build_turn_or_gap_claim(trace, turn)]
        if evidence.is_simulated:
            lines = find_turn_stderr(trace, evidence.stderr, turn)
            shown = lines[:_CAUSE_STDERR_LINES_LISTED]
            claims += build_stderr_claims(trace, shown, len(lines) - len(shown))
        else:
            claims += list_stderr(trace, evidence.stderr, proof.node, Period(turn.step, turn.step))
    for fact in proof.facts:
        # A double vote is dated at the step that cleared the first vote, so the second one comes later.
        last_step = max(step, find_step(trace, fact.at_us + 1)) if fact.at_us > proof.at_us else step
        reported = find_state_turn(trace, fact.node, fact.at_us, last_step, delay_max_us)
        fact_step = min(last_step, find_step(trace, fact.at_us)) if reported is None else reported.step
        claims.append(StateCited(fact_step, mask_controls(fact.node), mask_controls(fact.text), fact.at_us))
    return claims


def _cite_last_error(trace: RunTrace, evidence: Evidence, step: int) -> list[Claim]:
    """Cite the last error that a node sent to a client, and the node's stderr at that time."""
    errors = [
        message
        for message in find_messages(trace, Period(0, step))
        if message.sent.receiver == ALL_CLIENTS and record_of(message.sent).type == "error"
    ]
    if not errors:
        return []
    sent = errors[-1].sent
    stderr = list_stderr(trace, evidence.stderr, sent.sender, Period(sent.step, sent.step))
    return [cite_message(trace, errors[-1], MessageRole.SENT), *stderr]


def _list_causes(trace: RunTrace, evidence: Evidence, check: str, step: int) -> Iterator[Claim]:
    """List the decisive events, each with its messages and what their receiver logged."""
    diagnosis = evidence.diagnosis
    if diagnosis is None or diagnosis.check != check:
        return
    fault_steps = {each.event.id: each.step for each in trace.events if isinstance(each.event, FaultBegan)}
    for number, cause in enumerate(diagnosis.causes, 1):
        if cause.kind == "fault":
            yield CauseFound(fault_steps.get(cause.number, step), number, cause)
            continue
        messages = list(filter(None, map(trace.find_message, cause.messages)))
        yield CauseFound(outcome_step(messages[0]) if messages else find_step(trace, cause.at_us), number, cause)
        for message in sorted(messages, key=outcome_step):
            yield cite_message(trace, message, MessageRole.INCOMING)
            if message.received is not None:
                lines = find_turn_stderr(trace, evidence.stderr, message.received)
                shown = lines[:_CAUSE_STDERR_LINES_LISTED]
                yield from build_stderr_claims(trace, shown, len(lines) - len(shown))
    yield ExperimentsRun(step, diagnosis)


def _list_last_actions(trace: RunTrace, evidence: Evidence, node: NodeId, step: int) -> list[Claim]:
    """List the last messages that `node` received and sent up to `step`, and its stderr at that time."""
    if trace.protocols.server_names:
        return cite_log(trace, node, step, _LAST_STDERR_LINES_LISTED)
    turns = list(
        islice((turn for turn in trace.turns_back_from(node, step) if turn.sender or turn.sent), _LAST_TURNS_LISTED)
    )
    claims: list[Claim] = []
    for turn in reversed(turns):
        message = trace.find_message(turn.sent[0].number if turn.sent else turn.trigger)
        if message is not None:
            claims.append(cite_message(trace, message, MessageRole.SENT if turn.sent else MessageRole.INCOMING))
    period = Period(turns[-1].step if turns else 0, step)
    return [*claims, *list_stderr(trace, evidence.stderr, node, period, _LAST_STDERR_LINES_LISTED)]


def _explain_two_leaders(trace: RunTrace, evidence: Evidence, node: NodeId, step: int) -> Iterator[Claim]:
    """Describe how `node` and the other leader of its term began to lead, and what each had last received."""
    elections = [turn for turn in _find_role_turns(trace, Period(0, step)) if _term_won(turn) is not None]
    second = next((turn for turn in reversed(elections) if turn.node == node), None)
    if second is None:
        return
    for election in [turn for turn in elections if _term_won(turn) == _term_won(second)]:
        yield build_turn_claim(trace, election)
        if trace.protocols.server_names:
            yield from cite_log(trace, election.node, election.step, _CAUSE_STDERR_LINES_LISTED)
            continue
        # Each peer's last message to the new leader is probably its vote.
        last_from_peer: dict[str, Turn] = {}
        for turn in trace.turns_before(election):
            if turn.sender and turn.sender != ALL_CLIENTS:
                last_from_peer.setdefault(turn.sender, turn)
        inputs = list(last_from_peer.values())[:_LAST_TURNS_LISTED]
        messages = filter(None, (trace.find_message(turn.trigger) for turn in reversed(inputs)))
        yield from (cite_message(trace, message, MessageRole.INCOMING) for message in messages)
        period = Period(inputs[0].step if inputs else election.step, election.step)
        yield from list_stderr(trace, evidence.stderr, election.node, period)


def _find_role_turns(trace: RunTrace, period: Period) -> list[Turn]:
    turns = (turn for turn in trace.changes_on_all_nodes("role") if period.first <= turn.step <= period.last)
    return sorted(turns, key=lambda turn: turn.step)


def _term_won(turn: Turn) -> int | None:
    leadership = find_leadership_change(turn)
    return leadership.term if leadership is not None and leadership.is_leader else None


def _list_leader_changes(trace: RunTrace, period: Period) -> list[Claim]:
    """List the nodes that began to lead during `period`, after the last one that did so before it."""
    elections = [turn for turn in _find_role_turns(trace, Period(0, period.last)) if _term_won(turn) is not None]
    earlier_count = sum(turn.step < period.first for turn in elections)
    return [build_turn_claim(trace, turn) for turn in elections[max(0, earlier_count - 1) :]]


def _list_crashes(trace: RunTrace, until_step: int) -> list[Claim]:
    """List the process exits up to `until_step`, newest first."""
    return [
        build_external_event_claim(each)
        for each in reversed(trace.events)
        if each.step <= until_step and isinstance(each.event, ProcessChanged) and each.event.state == "down"
    ]


def _list_faults(trace: RunTrace, period: Period) -> list[Claim]:
    """List the faults up to the end of `period`. For message nodes, all but pauses are listed by their effects."""
    has_servers = bool(trace.protocols.server_names)
    claims: list[Claim] = [
        build_external_event_claim(each)
        for each in reversed(trace.events)
        if each.step <= period.last
        and isinstance(each.event, FaultBegan)
        and (has_servers or each.event.kind == "pause")
    ]
    # A lost write is read only at the end of the run, so the newest faults say little about it.
    return sorted(claims, key=lambda claim: abs(claim.step - period.first)) if has_servers else claims


def _list_drops(trace: RunTrace, period: Period) -> list[Claim]:
    """List the drops up to the end of `period`, by fault or else by link. Those nearest to its start come first."""
    by_fault: dict[int, list[LostMessage]] = {}
    by_link: dict[tuple[str, str], list[LostMessage]] = {}
    for lost in trace.losses:
        message = trace.find_message(lost.number)
        if lost.step > period.last or message is None:
            continue
        if lost.fault:
            by_fault.setdefault(lost.fault, []).append(lost)
        else:
            by_link.setdefault((message.sent.sender, message.sent.receiver), []).append(lost)
    commands = {each.event.id: each.event.text for each in trace.events if isinstance(each.event, FaultBegan)}
    claims: list[Claim] = [
        FaultDropped(lost[0].step, fault, commands.get(fault, "unknown"), len(lost), lost[0].number)
        for fault, lost in by_fault.items()
    ]
    for (sender, receiver), lost_on_link in by_link.items():
        claims += [TrafficLost(step, sender, receiver, losses) for step, losses in group_losses(trace, lost_on_link)]
    return sorted(claims, key=lambda claim: abs(claim.step - period.first))


def _count_alterations(trace: RunTrace, until_step: int) -> list[Claim]:
    altered = [
        (outcome_step(message), message.sent.number, alteration)
        for message in find_messages(trace, Period(0, until_step))
        if (alteration := record_of(message.sent).alteration)
        and message.received
        and outcome_step(message) <= until_step
    ]
    if not altered:
        return []
    step, message_id, alteration = min(altered, key=lambda each: each[0])
    return [MessagesAltered(step, len(altered), message_id, alteration)]


def _shorten(trace: RunTrace, claims: list[Claim]) -> list[Claim]:
    omitted = tuple(claims[_CLAIMS_PER_LIST_MAX:])
    if omitted and trace.protocols.server_names:  # `Omitted` would call them causes
        return [*claims[:_CLAIMS_PER_LIST_MAX], ProofItem(omitted[0].step, "", f"… {len(omitted)} more events omitted")]
    return [*claims[:_CLAIMS_PER_LIST_MAX], Omitted(omitted[0].step, omitted)] if omitted else claims


def _list_missing_messages(trace: RunTrace, evidence: Evidence, step: int) -> Iterator[Claim]:
    if trace.first_step:
        yield EvidenceMissing(step, LogGap.DISCARDED, trace.first_step)
    if evidence.unlogged_count and not trace.protocols.server_names:  # their witness needs no packets
        yield EvidenceMissing(step, LogGap.RATE_LIMIT, evidence.unlogged_count)
