"""Renders claims as English text. The wording depends only on the claim.

The functions marked `singledispatch` are extension points: each protocol registers the text of its own claims,
messages, inputs and effects with them.
"""

import re
from functools import singledispatch
from typing import Final

from cluster.commands import display_command
from cluster.commands.injected_bugs import INJECTED_BUGS
from cluster.commands.verbs import CLOCK_FAULTS
from cluster.core.types import NodeId
from cluster.debugger import claims
from cluster.debugger.claims import Claim, MessageSummary
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.tracing.turns import GapCause
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count, join_words

_WORD_START: Final = re.compile(r"(?=[A-Z])")
_LOSS_CAUSE_TEXTS: Final = {
    "cut": "network partition",
    "loss": "packet loss",
    "throttle": "throttle queue was full",
    "down": "receiver down",
    "closed": "the receiving socket was closed",
    "full": "receiver paused, buffers full",
    "overflow": "the receiver's queue was full",
    "dropped": "dropped by the user",
}
# For each cause of a gap in the trace, the phrase that says when the missing events happened.
GAP_PERIOD_TEXTS: Final = {
    GapCause.BEFORE_TRACE: "before this trace begins",
    GapCause.TRACING_OFF: "while tracing was off",
    GapCause.DROPPED: "while trace records were dropped",
}


@singledispatch
def render(claim: Claim) -> str:
    raise TypeError(f"no renderer is registered for {type(claim).__name__}")


@singledispatch
def format_message_details(message: MessageSummary) -> str:
    """Return the fields of a message that matter to a reader, such as `granted, term 2`."""
    return ""


@singledispatch
def format_pending_state(message: MessageSummary) -> str:
    """Return the state of a message that is neither received nor lost."""
    return "still in flight"


@singledispatch
def list_effect_phrases(effects: claims.Effects | None) -> list[str]:
    """Return one verb phrase for each effect of a turn, such as `follows n2`."""
    return []


@singledispatch
def format_effect_reasons(effects: claims.Effects | None) -> str:
    """Return the text that follows the effects of a turn to give the node's reasons, or ""."""
    return ""


# ---- phrases ---------------------------------------------------------------------------------------------------------


def format_loss_cause(cause: str, fault_id: int) -> str:
    """Format the cause of a loss and the id of its fault (0: none), such as `network partition (fault #1)`."""
    return f"{_LOSS_CAUSE_TEXTS[cause]} (fault #{fault_id})" if fault_id else _LOSS_CAUSE_TEXTS[cause]


def format_violation(check_name: str, evidence: str) -> str:
    """Format a violation, such as `'election safety' violated: …`. `check_name` identifies the invariant."""
    return f"'{display_check(check_name)}' violated: {evidence}"


def format_operation(operation: claims.Operation) -> str:
    """Format a client operation, such as `put colour blue`, `get colour` or `open session`."""
    name = _WORD_START.sub(" ", operation.name).strip().lower()
    return " ".join([part for part in (name, operation.key, operation.value) if part is not None])


def _format_route(message: MessageSummary) -> str:
    return f"{message.kind} m{message.id} from {message.sender} to {message.receiver}"


def describe_reception(message: MessageSummary) -> str:
    """Describe the receipt of a message, such as `n1 receives Heartbeat m7 from n2 (term 1)`."""
    name = f"{message.kind} m{message.id}" if message.id else f"an untraced {message.kind}"
    details = format_message_details(message)
    return f"{message.receiver} receives {name} from {message.sender}{f' ({details})' if details else ''}"


# ---- nodes -----------------------------------------------------------------------------------------------------------


@singledispatch
def format_input(input: claims.Input, node: NodeId) -> str:
    """Return a sentence about the input that `node` handled."""
    match input:
        case claims.MessageInput():
            return describe_reception(input.message) + (
                f", a duplicate of m{input.duplicate_of}" if input.duplicate_of else ""
            )
        case claims.TimerInput():
            return f"{node}'s timer fires"
        case claims.TuneInput():
            return f"{node} applies new settings"
        case claims.DiskInput():
            return f"{node} completes a disk write"
        case claims.StartInput():
            return f"{node} starts"
        case claims.ResumeInput():
            return f"{node} resumes after {format_duration(input.paused_us)}"
        case claims.OperatorInput():
            command = f"{input.verb} {input.argument}".rstrip()
            return f"{node} receives the command '{command}'"
        case claims.PeersInput():
            return f"{node} discovers {join_words(input.nodes) or 'no new nodes'}"
        case claims.ClientInput():
            first = (
                "" if input.first is None else f" ({format_operation(input.first)}{', …' if input.count > 1 else ''})"
            )
            return f"{node} receives {format_count(input.count, 'client request')}{first}"
    raise TypeError(f"no renderer is registered for {type(input).__name__}")


def describe_effect_list(effects: claims.Effects | None) -> str:
    """Return the effects as one verb phrase, such as `follows n2 and commits up to 9`, or "" if there are none."""
    return join_words(list_effect_phrases(effects))


@render.register
def _render_handled(claim: claims.InputHandled) -> str:
    phrases = list_effect_phrases(claim.effects)
    if isinstance(claim.input, claims.MessageInput) and claim.input.rejected:
        phrases.insert(0, "rejects it")
    event = format_input(claim.input, claim.node)
    if phrases and isinstance(claim.input, claims.TimerInput):
        return f"{event}; {claim.node} {join_words(phrases)}"
    return join_words([event, *phrases]) + format_effect_reasons(claim.effects)


@render.register
def _render_write_submitted(claim: claims.WriteSubmitted) -> str:
    if claim.synced_step is not None:
        outcome = f"it completes at step {claim.synced_step}"
    elif claim.crashed_step is not None:
        outcome = f"the process ends at step {claim.crashed_step}, before the write is confirmed"
    else:
        outcome = "the run ends before the write is confirmed"
    return f"{claim.node} submits a disk write: {outcome}"


# ---- messages --------------------------------------------------------------------------------------------------------


@render.register
def _render_messages_sent(claim: claims.MessagesSent) -> str:
    first = claim.messages[0]
    receivers = ", ".join([message.receiver for message in claim.messages])
    ids = ", ".join([f"m{message.id}" for message in claim.messages])
    details = f"{ids}; {format_message_details(first)}" if format_message_details(first) else ids
    when = " after a disk write" if claim.after_write else ""
    return f"{first.sender} sends {first.kind} to {receivers} ({details}){when}"


@render.register
def _render_message_lost(claim: claims.MessageLost) -> str:
    return f"{_format_route(claim.message)} is lost: {format_loss_cause(claim.cause, claim.fault)}"


@render.register
def _render_message_pending(claim: claims.MessagePending) -> str:
    return f"{_format_route(claim.message)} is {format_pending_state(claim.message)} at step {claim.until_step}"


def format_loss_route(losses: claims.Losses, node: NodeId, peers: str) -> str:
    """Format the direction of losses between `node` and `peers`: `from n1 to n2`, or `between n1 and n2` for both."""
    if losses.senders == (node,):
        return f"from {node} to {peers}"
    if losses.senders and node not in losses.senders:
        return f"from {peers} to {node}"
    return f"between {node} and {peers}"


def describe_losses(losses: claims.Losses, node: NodeId, peers: str, noun: str = "message") -> str:
    """Describe lost messages, such as `3 messages from n1 to n2 lost: packet loss (fault #1)`."""
    messages = format_count(len(losses.messages), noun)
    return f"{messages} {format_loss_route(losses, node, peers)} lost: {format_loss_cause(losses.cause, losses.fault)}"


@render.register
def _render_traffic_lost(claim: claims.TrafficLost) -> str:
    return describe_losses(claim.losses, claim.node, claim.peer or "its peers")


@render.register
def _render_traffic_pending(claim: claims.TrafficPending) -> str:
    return f"{format_count(len(claim.messages), 'message')} from {claim.node} to {claim.peer} still in flight"


# ---- faults, invariants and the trace --------------------------------------------------------------------------------


@render.register
def _render_fault_started(claim: claims.FaultStarted) -> str:
    ended = "" if claim.ended_step is None else f", until step {claim.ended_step}"
    is_clock_fault = claim.command.partition(" ")[0] in CLOCK_FAULTS
    note = "; a node reports durations by its own clock" if is_clock_fault else ""
    return f"fault #{claim.fault} began: {display_command(claim.command)}{ended}{note}"


@render.register
def _render_bug_injected(claim: claims.BugInjected) -> str:
    return f"injected bug {claim.name}: {INJECTED_BUGS[claim.name].description}"


@render.register
def _render_trace_incomplete(claim: claims.TraceIncomplete) -> str:
    period = GAP_PERIOD_TEXTS[claim.cause]
    if claim.cause is GapCause.BEFORE_TRACE:
        steps = (
            "the node has no trace records"
            if claim.until_step is None
            else f"its trace starts at step {claim.until_step}"
        )
    elif claim.until_step is None:
        steps = f"after step {claim.after_step}"
    else:
        steps = f"between steps {claim.after_step} and {claim.until_step}"
    return f"the trace does not show what {claim.node} did {period} ({steps})"


@render.register
def _render_fault_active(claim: claims.FaultActive) -> str:
    return f"fault #{claim.fault} still affects {claim.node}: {display_command(claim.command)}"


@render.register
def _render_fault_stopped(claim: claims.FaultStopped) -> str:
    no_effect = f" (no effect: {claim.no_effect})" if claim.no_effect else ""
    return f"fault #{claim.fault} ended: {claim.reason}{no_effect}"


@render.register
def _render_setting_changed(claim: claims.SettingChanged) -> str:
    if not claim.command:
        return "the round trips and the nodes' own settings are reset"
    return f"{'undo of ' if claim.is_undone else ''}{display_command(claim.command)}"


@render.register
def _render_process_state_changed(claim: claims.ProcessStateChanged) -> str:
    if claim.ending:
        return f"{claim.node} {claim.ending}"
    return f"{claim.node} is {claim.state}: {claim.reason}"


@render.register
def _render_invariant_violated(claim: claims.InvariantViolated) -> str:
    return format_violation(claim.invariant, claim.evidence)


@render.register
def _render_outage(claim: claims.Outage) -> str:
    if claim.lacks is claims.Lack.LEADER:
        return "a leader is elected" if claim.is_over else "the cluster has no working leader"
    return "a write is committed" if claim.is_over else "no write is being committed"


@render.register
def _render_clients_cut_off(claim: claims.ClientsCutOff) -> str:
    return f"the clients in {join_words(claim.zones)} cannot reach the leader {claim.leader}"


@render.register
def _render_proof_item(claim: claims.ProofItem) -> str:
    return f"{claim.node}  {claim.observation}" if claim.node else claim.observation


@render.register
def _render_client_requested(claim: claims.ClientRequested) -> str:
    return f"{claim.node} receives a client request ({format_operation(claim.operation)})"


@render.register
def _render_chain_cut_off(claim: claims.ChainCutOff) -> str:
    return f"… the chain continues: type 'why {claim.step}'"


@render.register
def _render_omitted(claim: claims.Omitted) -> str:
    return f"… {format_count(len(claim.claims), 'more cause')}"
