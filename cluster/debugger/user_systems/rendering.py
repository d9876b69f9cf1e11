"""Renders the debugger's output for user-supplied nodes as English text.

A line about a `Turn` has two parts, which are rendered separately:
- The *input* says what prompted the action, as in "n1 sends m7 after receiving m5".
- The *effects* say what changed, as in "acts as leader of term 3".

Importing this module registers the functions with `answers.rendering`.
"""

import re
from collections.abc import Iterable
from typing import Final

from cluster.commands import display_command
from cluster.commands.state_conditions import UNKNOWN, FieldValue
from cluster.core.types import MS, NodeId
from cluster.debugger.answers.rendering import (
    describe_effect_list,
    format_input,
    format_loss_cause,
    format_message_details,
    format_pending_state,
    list_effect_phrases,
    render,
)
from cluster.debugger.user_systems.claims import (
    AlsoViolated,
    CarriersLost,
    CauseFound,
    EntryCited,
    EvidenceMissing,
    ExperimentsRun,
    FaultDropped,
    Leadership,
    LeaderSilent,
    LogGap,
    MessageCited,
    MessageMissing,
    MessageRole,
    MessagesAltered,
    NodeLosses,
    NodeObserved,
    NodeReceived,
    NoteInput,
    RoleEvidence,
    SendCause,
    StateEffects,
    StateInput,
    StderrWritten,
    UserMessageSummary,
    ValueNotReceived,
)
from cluster.failure_story.diagnosis import summarize_experiments
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types.messages import Alteration
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, DISK_TAG
from cluster.telemetry.tracing.turns import Turn
from cluster.text.phrases import format_count, join_words, shorten
from cluster.text.plaintext import mask_controls

_VALUE_CHARS_MAX: Final = 40  # `show NODE FIELD` prints the whole value


def find_leadership_change(turn: Turn) -> Leadership | None:
    """Return the node's new leadership status if a turn changed its role, or else None."""
    role = turn.change("role")
    if role is None:
        return None
    term = turn.change("term")
    known = () if term is None else (term.after,) if role.after == "leader" else (term.before,)
    return Leadership(role.after == "leader", next((each for each in known if isinstance(each, int)), 0))


def format_value(value: FieldValue) -> str:
    text = "null" if value is None else str(value)
    return shorten(text, _VALUE_CHARS_MAX)


def format_fields(fields: Iterable[tuple[str, FieldValue]]) -> str:
    """Return `role leader, term 3`."""
    return ", ".join(f"{name} {format_value(value)}" for name, value in fields)


def format_field_change(name: str, before: FieldValue, after: FieldValue) -> str:
    """Return `term 3 → 4`, or `term 4` if the old value is unknown."""
    return f"{name} {'' if before == UNKNOWN else f'{format_value(before)} → '}{format_value(after)}"


def list_log_phrases(effects: StateEffects) -> list[str]:
    """Return phrases such as `deletes entries 7–8`."""
    ranges = {"compacts": effects.compacted, "deletes": effects.deleted, "appends": effects.appended}
    phrases = [
        f"{verb} entry {span[0]}" if span[0] == span[1] else f"{verb} entries {span[0]}–{span[1]}"
        for verb, span in ranges.items()
        if span is not None
    ]
    if effects.restored is not None:
        phrases.append(f"has a log up to entry {effects.restored}" if effects.restored else "has an empty log")
    return phrases


@list_effect_phrases.register
def _render_state_effects(effects: StateEffects) -> list[str]:
    fields = ", ".join(format_field_change(*change) for change in effects.fields)
    phrases = [*([f"sets {fields}"] if fields else []), *list_log_phrases(effects)]
    if phrases and effects.earlier_message_count:
        phrases[-1] += f" (after {effects.earlier_message_count + 1} messages that arrived together)"
    return phrases


@format_input.register
def _render_state_input(input: StateInput, node: NodeId) -> str:
    return f"{node} reports its state"


@format_input.register
def _render_note(input: NoteInput, node: NodeId) -> str:
    if input.source == "log" and node == ALL_CLIENTS:  # a line of a log in which all nodes write
        return f"“{input.text}”"
    if input.source == "log" and input.text.startswith(DISK_TAG):  # the simulator's words, not the server's
        return node + input.text.removeprefix(DISK_TAG)
    return {"log": f"{node} logs “{input.text}”", "suspicion": f"{node} {input.text}"}.get(input.source, input.text)


@format_message_details.register
def _render_message_details(message: UserMessageSummary) -> str:
    """Return the start of the message's body, marked if it was altered, or if an operator acted on the message."""
    text = f"altered {format_alteration(message.alteration)}; {message.body}" if message.alteration else message.body
    return f"{text}, manual" if message.is_manual else text


def format_alteration(alteration: Alteration) -> str:
    """Return `term: 3 → 2`."""
    return mask_controls(f"{alteration.path}: {alteration.before or '(absent)'} → {alteration.after}")


@format_pending_state.register
def _render_pending_state(message: UserMessageSummary) -> str:
    """Describe a message that has been neither received nor lost."""
    return "not delivered yet"  # it may be held or in flight


@list_effect_phrases.register
def _render_leadership(effects: Leadership) -> list[str]:
    if not effects.is_leader:
        return ["no longer acts as leader"]
    return [f"acts as leader of term {effects.term}" if effects.term else "acts as leader"]


@format_input.register
def _render_role_evidence(input: RoleEvidence, node: NodeId) -> str:
    """Describe the messages from which a node's role was inferred."""
    return f"{node} {input.evidence}"


@format_input.register
def _render_send_cause(input: SendCause, node: NodeId) -> str:
    """Describe why a message was sent."""
    message = f"m{input.message_id}"
    match input.kind:
        case "client":  # one step can hold several requests, and `message` is only the first
            return f"client {input.sender} starts an operation"
        case "timer":
            return f"{input.sender} sends {message} without any recent input, probably because a timer fired"
        case "edit":
            return f"an operator edits {message}, which {input.sender} sent"
        case "manual":
            return f"an operator sends {message}" + (
                f", a copy of m{input.cause_message_id}" if input.cause_message_id else ""
            )
        case "duplicate":
            return f"a fault duplicates m{input.cause_message_id} as {message}"
    return f"{input.sender} sends {message}" + (
        f" after receiving m{input.cause_message_id}" if input.cause_message_id else ""
    )


@render.register
def _render_fault_dropped(claim: FaultDropped) -> str:
    dropped = format_count(claim.count, "message")
    command = display_command(claim.command)
    return f"fault #{claim.fault_id} ({command}) dropped {dropped}, starting with m{claim.message_id}"


@render.register
def _render_messages_altered(claim: MessagesAltered) -> str:
    altered = format_count(claim.count, "altered message")
    return f"{altered} arrived, starting with m{claim.message_id} ({format_alteration(claim.alteration)})"


@render.register
def _render_node_observed(claim: NodeObserved) -> str:
    parts = (claim.process_state, describe_effect_list(claim.leadership), format_fields(claim.fields))
    return f"{claim.node}  {', '.join(filter(None, parts))}"


@render.register
def _render_entry(claim: EntryCited) -> str:
    return claim.text


@render.register
def _render_leader_silent(claim: LeaderSilent) -> str:
    return f"{claim.node} has received nothing from leader {claim.leader} for {claim.silent_us // MS:,} ms"


# ---- violations ------------------------------------------------------------------------------------------------------

_MISSING_MESSAGE_TEXTS: Final = {
    LogGap.RATE_LIMIT: "was above the message log's rate limit; try a lower --rate",
    LogGap.DISCARDED: "is older than this timeline; use --record to keep all messages",
    LogGap.NOT_RECORDED: "is missing from the message log",
}
_MISSING_EVIDENCE_TEXTS: Final = {
    LogGap.RATE_LIMIT: "incomplete: {count:,} messages were above the message log's rate limit",
    LogGap.DISCARDED: "incomplete: this timeline has discarded its first {count:,} steps",
    LogGap.STDERR_LIMIT: "incomplete: {count:,} stderr lines are only in the nodes' log files",
    LogGap.NOT_CHECKED: "no witness yet: the final checks build it (in the dashboard, press C)",
}


def _format_detail(label: str, text: str) -> str:
    """Format a line that belongs to the unindented line above it."""
    return f"  {label:<9} {text}"


def _format_write(values: tuple[str, ...]) -> str:
    return values[0] if len(values) == 1 else f"key {values[0]} and value {values[1]}"


@render.register
def _render_message_cited(claim: MessageCited) -> str:
    message = claim.message
    route = f"m{message.id} {message.sender} → {message.receiver}"
    if claim.values:
        route += f" with {_format_write(claim.values)}"
    body = format_message_details(message)
    if claim.cause:
        return _format_detail("lost", f"{route}, {format_loss_cause(claim.cause, claim.fault)}: {body}")
    if not claim.is_delivered:
        return _format_detail("pending", f"{route}: {body}")
    label = "received" if claim.role in (MessageRole.INCOMING, MessageRole.CARRIER) else claim.role
    return _format_detail(label, f"{route}: {body}")


@render.register
def _render_message_missing(claim: MessageMissing) -> str:
    text = "none" if claim.gap is None else f"m{claim.message_id} {_MISSING_MESSAGE_TEXTS[claim.gap]}"
    return _format_detail(claim.role, text)


@render.register
def _render_node_received(claim: NodeReceived) -> str:
    if not claim.senders:
        return _format_detail("meanwhile", f"{claim.node} received nothing from other nodes")
    counts = join_words([f"{format_count(count, 'message')} from {sender}" for sender, count in claim.senders])
    return _format_detail("meanwhile", f"{claim.node} received {counts} (last: m{claim.last_message_id})")


@render.register
def _render_node_losses(claim: NodeLosses) -> str:
    losses = claim.losses
    messages = f"{format_count(len(losses.messages), 'message')} between {claim.node} and {', '.join(claim.peers)}"
    return _format_detail(
        "lost", f"{messages} (first: m{losses.messages[0]}), {format_loss_cause(losses.cause, losses.fault)}"
    )


@render.register
def _render_carriers_lost(claim: CarriersLost) -> str:
    messages = format_count(len(claim.messages), "more message")
    return _format_detail("lost", f"{messages} with {_format_write(claim.values)} (first: m{claim.messages[0]})")


@render.register
def _render_value_not_received(claim: ValueNotReceived) -> str:
    text = f"{claim.node} received no message with {_format_write(claim.values)} up to this step"
    if claim.doubtful_ids:
        more = f" and {len(claim.doubtful_ids) - 1} more" if len(claim.doubtful_ids) > 1 else ""
        text += f", except in another field of m{claim.doubtful_ids[0]}{more}"
    if claim.truncated_count:
        text += f" ({format_count(claim.truncated_count, 'long message')} searched only in part)"
    return _format_detail("missing", text)


@render.register
def _render_stderr_written(claim: StderrWritten) -> str:
    more = f" (+{claim.omitted_count:,} nearby: 'show {claim.node} stderr')" if claim.omitted_count else ""
    return _format_detail(f"{claim.node} stderr", claim.text + more)


@render.register
def _render_evidence_missing(claim: EvidenceMissing) -> str:
    return _MISSING_EVIDENCE_TEXTS[claim.gap].format(count=claim.count)


@render.register
def _render_also_violated(claim: AlsoViolated) -> str:
    return f"'{display_check(claim.invariant)}' is also violated: type 'why {claim.step}'"


@render.register
def _render_cause_found(claim: CauseFound) -> str:
    text = re.sub(r"^'at\s\S+\s", "'", claim.cause.text)  # a script's time has another origin than the story's
    return f"cause {claim.number}: {mask_controls(text)} ('experiment {claim.number}')"


@render.register
def _render_experiments_run(claim: ExperimentsRun) -> str:
    return f"causes: {summarize_experiments(claim.diagnosis)}"
