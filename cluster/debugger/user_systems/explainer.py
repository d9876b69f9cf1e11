"""Answers the debugger's commands, such as `why m7`, for user-supplied nodes.

These nodes report at most their state. They are *observed* by the router, which infers the cause of each message.
For example, if n1 sends m7 just after receiving m5, then m5 caused m7. "Observed" in a class name refers to such nodes.

A `Turn` is a step at which a node receives a message, sends messages or changes its role or state.
"""

from collections.abc import Hashable, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.state_conditions import UNKNOWN
from cluster.core.types import NodeId
from cluster.debugger.answers.descriptions import format_seconds
from cluster.debugger.answers.rendering import render
from cluster.debugger.blockers import Cause
from cluster.debugger.claims import Claim, InputHandled, MessageSummary, TimerInput
from cluster.debugger.explainer import Causes, Explainer, StateListing, ViolationQuery
from cluster.debugger.pattern_events import EventType
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.search.patterns import Pattern
from cluster.debugger.traces.participants import is_node
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.claims import (
    Leadership,
    NodeObserved,
    NoteInput,
    RoleEvidence,
    SendCause,
    StateInput,
    StderrWritten,
    UserMessageSummary,
)
from cluster.debugger.user_systems.elections import conclude_election, explain_election, is_election
from cluster.debugger.user_systems.evidence import Evidence
from cluster.debugger.user_systems.exchanges import build_stderr_claims, find_turn_stderr, is_truncated, record_of
from cluster.debugger.user_systems.rendering import find_leadership_change
from cluster.debugger.user_systems.servers import cite_log
from cluster.debugger.user_systems.states import (
    StateTurns,
    build_state_effects,
    find_state_change,
    list_fields,
    list_log,
    state_at,
)
from cluster.debugger.user_systems.violation import explain_observed_violation, explain_unknown_run
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.layout import format_story
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.reported_state import ReportedState
from cluster.telemetry.tracing.input_kinds import START, TIMER
from cluster.telemetry.tracing.observed import (
    Emitted,
    Noted,
    ObservedMessage,
    RoleInferred,
    StateChanged,
    StateObserved,
    list_field_names,
)
from cluster.telemetry.tracing.turns import LostMessage, SentMessage, TraceReport, Turn
from cluster.text.phrases import shorten
from cluster.text.plaintext import mask_controls

SUMMARY_CHARS_MAX: Final = 120
_STDERR_LINES_SHOWN: Final = 20
_STDERR_LINES_PER_STEP: Final = 8
# The values of `MessageRecord.cause_kind` for which the cause is a message that the sender received.
# "request": the cause is the request being answered. "input": the cause is presumably the last message received.
_CAUSED_BY_INPUT: Final = ("request", "input")


class MessagesByCause:
    """Indexes the ids of messages by the id of the message that caused them."""

    def __init__(self) -> None:
        self.effects: dict[int, list[int]] = {}

    def add(self, turn: Turn) -> None:
        if isinstance(turn.input, Emitted) and (cause := turn.input.message.record.cause):
            self.effects.setdefault(cause, []).extend([sent.number for sent in turn.sent])


def _becomes_leader(turn: Turn, pattern: Pattern) -> bool:
    leadership = find_leadership_change(turn)
    return leadership is not None and leadership.is_leader


class ObservedExplainer(Explainer):
    """The debugger's plug-in for user-supplied nodes. It uses their messages, stderr output and reported state."""

    events = (EventType("leader", "a node starts to act as leader", _becomes_leader),)
    # The router infers these fields. Others are added as the nodes report them.
    state_fields = dict.fromkeys(("role", "term"), UNKNOWN)
    notable_fields = ("role", "term", "voted_for")
    listing_names = ("stderr", "log")
    indexes = (MessagesByCause, StateTurns)

    def __init__(self) -> None:
        self.evidence = Evidence()

    def summarize(self, summary: MessageSummary, payload: object) -> MessageSummary:
        """Add the start of the message's body to `summary`."""
        assert isinstance(payload, ObservedMessage)
        record = payload.record
        body = shorten(record.body, SUMMARY_CHARS_MAX)
        sender, receiver, body = map(mask_controls, (record.sender, record.dest, body))
        return UserMessageSummary(summary.id, summary.kind, sender, receiver, body, record.is_manual, record.alteration)

    def grouping_key(self, sent: SentMessage) -> Hashable:
        """Return the body without its ids, so that the copies of a broadcast share a row in the diagram."""
        assert isinstance(sent.message, ObservedMessage)
        return sent.message.body_without_ids

    def add_turn_details(self, claim: InputHandled, turn: Turn) -> InputHandled:
        """Add the change of state, the inferred cause of a send, or the evidence for a role change."""
        if turn.input_kind != START and (change := find_state_change(turn)) is not None:
            claim = replace(claim, effects=build_state_effects(change))
        match turn.input:
            case Emitted(message=ObservedMessage(record=record), is_edit=is_edit):
                kind = "edit" if is_edit else record.cause_kind
                return replace(claim, input=SendCause(record.id, mask_controls(record.sender), kind, record.cause))
            case RoleInferred(evidence=evidence):
                return replace(claim, input=RoleEvidence(mask_controls(evidence)), effects=find_leadership_change(turn))
            case Noted(kind=source, text=text):
                return replace(claim, input=NoteInput(source, mask_controls(text.expandtabs(1))))
            case StateObserved():
                return replace(claim, input=TimerInput() if turn.input_kind == TIMER else StateInput())
        return claim

    def find_deciding_turn(self, trace: RunTrace, sent: SentMessage, sending_turn: Turn) -> Turn | None:
        """Return the turn in which a node decided to send the message `sent`, or None if that is not known.

        If n1 sent m7 because of m5, this is the turn in which n1 received m5. `sending_turn` is the later turn in which
        n1 sent m7.
        """
        if not isinstance(sending_turn.input, Emitted) or sending_turn.input.is_edit:
            return None
        record = sending_turn.input.message.record
        return (
            _cause_if_earlier(trace.handling_turn(record.cause), sending_turn)
            if record.cause_kind in _CAUSED_BY_INPUT
            else None
        )

    def explain_turn(self, trace: RunTrace, turn: Turn) -> Causes | None:
        if is_election(turn) and trace.protocols.server_names:  # any packet could be a vote
            return Causes(cite_log(trace, turn.node, turn.step, _STDERR_LINES_PER_STEP)[::-1])
        if is_election(turn):
            return Causes(explain_election(trace, turn, partial(_find_cause, trace)))
        return Causes((), _find_cause(trace, turn)) if isinstance(turn.input, Emitted) else None

    def conclude(self, trace: RunTrace, chain: Sequence[Claim]) -> Cause:
        return Cause() if trace.protocols.server_names else conclude_election(trace, chain)

    def find_caused_messages(self, trace: RunTrace, turn: Turn) -> Sequence[int]:
        """Return the ids of the messages caused by the message that `turn` received."""
        return trace.protocol_index(MessagesByCause).effects.get(turn.trigger, ()) if turn.sender else ()

    def explain_violation(
        self, trace: RunTrace, violation: ViolationQuery, nodes: Sequence[NodeId]
    ) -> list[Claim] | None:
        return explain_observed_violation(trace, self.evidence, violation)

    def describe_status(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[Claim]:
        """Describe the state of a node's process, its reported fields, and whether it acts as leader."""
        if not is_node(node):
            return ()
        process = trace.process_state(node, step)
        state = state_at(trace, node, step)
        is_leader = process != "down" and "role" not in state.fields and _is_leader(trace, node, step)
        leadership = Leadership(True, trace.int_value(node, "term", step)) if is_leader else None
        if (change := trace.last_process_change(node, step)) and change.ending:
            process = change.ending
        return (NodeObserved(step, node, process, leadership, list_fields(state)),)

    def snapshot_state(self, trace: RunTrace, node: NodeId, step: int) -> Sequence[TraceReport]:
        state = state_at(trace, node, step)
        return (StateChanged(state, state),)

    def list_output(self, trace: RunTrace, turn: Turn) -> Sequence[Claim]:
        lines = find_turn_stderr(trace, self.evidence.stderr, turn) if self.evidence.is_simulated else []
        shown = lines[:_STDERR_LINES_PER_STEP]
        omitted = len(lines) - len(shown)
        return [
            StderrWritten(turn.step, line.node, line.at_us, mask_controls(line.text), omitted * (line is shown[-1]))
            for line in shown
        ]

    def find_output(self, trace: RunTrace, pattern: Pattern) -> Sequence[Claim]:
        """Search stderr for `containing TEXT`, unless the pattern has a part that only a message can match."""
        is_text_search = "containing" in pattern.text.lower().split()
        if not is_text_search or pattern.kinds or pattern.receiver or pattern.lost or pattern.conditions:
            return ()
        lines = self.evidence.stderr.search(pattern.body_terms)
        return build_stderr_claims(
            trace, [each for each in lines if not pattern.sender or each.node in pattern.sender], 0
        )

    def show_message(self, trace: RunTrace, message_id: int) -> Sequence[str]:
        """Return the message's times and whole body, and what its receiver logged."""
        message = trace.find_message(message_id)
        assert message is not None, "the debugger has found the message"
        record = record_of(message.sent)
        lines = [f"  sent      {format_seconds(message.sent.at_us)}, step {message.sent.step}"]
        if (received := message.received) is not None:
            lines.append(f"  received  {format_seconds(received.at_us)}, step {received.step}")
        rest = f"… (only the start of {record.size_bytes:,} bytes was logged)" if is_truncated(record) else ""
        output = () if received is None else self.list_output(trace, received)
        return [*lines, f"  body      {mask_controls(record.body)}{rest}", *map(render, output)]

    def explain_unknown(self, trace: RunTrace, step: int) -> Sequence[Claim]:
        return explain_unknown_run(trace, self.evidence, step)

    def describe_failure(self, check: str) -> Sequence[str]:
        records = self.evidence.records
        # One bug often fails several checks. The first violation, where the debugger opens, has the report's story.
        is_first = check == min(records.violations, key=lambda name: records.violations[name].at_us, default="")
        story = self.evidence.story or build_failure_story(records, self.evidence.diagnosis, "" if is_first else check)
        if story is None or not (is_first or story.check == check):
            return []
        subject = "" if story.check == check else f" of the first violation ({display_check(check)})"
        return [*format_story(story), f"Evidence{subject}, by step:"]

    def build_listing(self, trace: RunTrace, node: NodeId, name: str, step: int) -> StateListing:
        """List the end of a node's log, or the last lines that it wrote to stderr up to the end of `step`."""
        if trace.protocols.server_names and (name != "log" or state_at(trace, node, step).log is None):
            claims = cite_log(trace, node, step, _STDERR_LINES_SHOWN)
            return StateListing([f"  step {claim.step}: {render(claim)}" for claim in claims])
        if name == "log":
            return StateListing(list_log(trace, node, step))
        later = trace.turns_after(step)  # a step lasts until the next turn begins
        lines = self.evidence.stderr.between(node, 0, later[0].at_us if later else 1 << 62)[-_STDERR_LINES_SHOWN:]
        return StateListing([f"  {format_seconds(line.at_us)}  {mask_controls(line.text)}" for line in lines])


def _is_leader(trace: RunTrace, node: NodeId, step: int) -> bool:
    return trace.value(node, "role", step) == "leader"


def _find_cause(trace: RunTrace, turn: Turn) -> Turn | None:
    """Return the turn that sent the message that `turn` receives, or that caused the message that it sends."""
    if not isinstance(turn.input, Emitted):
        return trace.cause_of(turn)
    record = turn.input.message.record
    last_input = next((each for each in trace.turns_before(turn) if not each.sent or each.at_us < turn.at_us), turn)
    if last_input.input_kind == TIMER and last_input.at_us == turn.at_us and record.cause_kind in ("input", "timer"):
        return last_input  # a change of state has revealed the timer
    cause = trace.handling_turn if record.cause_kind in _CAUSED_BY_INPUT else trace.sending_turn
    return _cause_if_earlier(cause(record.cause), turn) if record.cause else None


def _cause_if_earlier(cause: Turn | None, effect: Turn) -> Turn | None:
    """Return `cause` if it precedes `effect`, or else None. This prevents causal cycles in a damaged recording."""
    return cause if cause is not None and cause.step < effect.step else None


class ObservedProtocols(ProtocolSet):
    """The debugger's configuration for user-supplied nodes. Their message kinds are added as they are seen."""

    has_user_nodes = True
    dialect = USER_NODE_LAB
    causal_chain_turns_max = 10  # in a busy node, nearly every message follows some input, so chains rarely end

    def __init__(self) -> None:
        self.explainer = ObservedExplainer()
        super().__init__(self.explainer)

    def add_reported_fields(self, state: ReportedState) -> None:
        """Make the fields of `state` known to `show` and to searches."""
        names = list_field_names(state)
        if not names <= self.reported_fields:
            self.reported_fields |= names
            self.state_fields |= dict.fromkeys(sorted(names - self.explainer_by_listing.keys()), UNKNOWN)

    def is_collapsible(self, sent: SentMessage, lost: LostMessage | None = None) -> bool:
        """Check whether the sequence diagram may hide a message.

        It may hide frequent message types, such as heartbeats, and the traffic of clients and services. It always shows
        a message that the user dropped.
        """
        assert isinstance(sent.message, ObservedMessage)
        return sent.message.is_routine and (lost is None or lost.cause != "dropped")
