"""The content of the debugger's output for user-supplied nodes (`faultline own`), stored as data.

A line about a node's action has two parts: what happened (an `Input`), and the resulting change of state (its
`Effects`). For example:

    n1 sent append_entries to 2 nodes    (the input, a `RoleEvidence`)
    acts as leader of term 3             (the effects, a `Leadership`)

The router infers causes from the traffic, and roles too unless the nodes report their state.

A field's `name=` is its key in JSON output.
"""

from enum import StrEnum

import msgspec

from cluster.commands.state_conditions import FieldValue
from cluster.core.types import Micros, NodeId
from cluster.debugger.claims import Claim, Effects, Input, Losses, MessageSummary, ProofItem
from cluster.failure_story.diagnosis import Cause, Diagnosis
from cluster.telemetry.event_types.messages import Alteration

# ---- parts of a line -------------------------------------------------------------------------------------------------


class UserMessageSummary(MessageSummary, frozen=True, omit_defaults=True):
    """The summary of a message between user-supplied nodes.

    Attributes:
        body: The beginning of the message's body.
        is_manual: Whether an operator held, edited, duplicated or sent the message.
    """

    body: str = ""
    is_manual: bool = False
    alteration: Alteration | None = None


class SendCause(Input, frozen=True, tag="origin"):
    """The input of a line about a send: why `sender` sent `message_id`, as in "n1 sends m7 after receiving m5".

    Attributes:
        kind: The kind of cause, such as "timer", "request" (the message responds to a request) or "edit" (an operator
            changed its body). Except for "edit", the values are those of `MessageRecord.cause_kind`.
        cause_message_id: The message that caused this one, such as m5, or 0.
    """

    message_id: int = msgspec.field(name="message")
    sender: str
    kind: str
    cause_message_id: int = msgspec.field(name="cause")


class RoleEvidence(Input, frozen=True):
    """The input of a line about a role change: what the router saw, such as "sent append_entries to 2 nodes"."""

    evidence: str


class NoteInput(Input, frozen=True):
    """The input of a line about a server's log, a suspicion or an operation. The fields are those of `Noted`."""

    source: str
    text: str


class StateInput(Input, frozen=True):
    """The input of a line about a change of state whose cause is unknown, as it is in a real-time run."""


class StateEffects(Effects, frozen=True):
    """The change of a node's reported state.

    Attributes:
        fields: The name, old value and new value of each changed field.
        deleted, appended, compacted: The first and last index of the affected log entries.
        restored: The last index of a log that was unknown before, as after a restart.
        earlier_message_count: The other messages that arrived at the same time, and may have caused the change.
    """

    fields: tuple[tuple[str, FieldValue, FieldValue], ...] = ()
    deleted: tuple[int, int] | None = None
    appended: tuple[int, int] | None = None
    compacted: tuple[int, int] | None = None
    restored: int | None = None
    earlier_message_count: int = 0


class Leadership(Effects, frozen=True):
    """Whether a node acts as leader, and in which term. `term` is 0 if its messages have none."""

    is_leader: bool
    term: int


# ---- whole lines -----------------------------------------------------------------------------------------------------


class FaultDropped(Claim, frozen=True):
    """The fault that `command` injected has dropped `count` traced messages.

    `message_id` is the first of these messages. The inherited field `step` says when it was lost.
    """

    fault_id: int = msgspec.field(name="fault")
    command: str
    count: int
    message_id: int = msgspec.field(name="message")

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class MessagesAltered(Claim, frozen=True):
    """`count` traced messages were delivered with an altered body. The first is `message_id`, at this step."""

    count: int
    message_id: int = msgspec.field(name="message")
    alteration: Alteration

    @property
    def selected_message_id(self) -> int:
        return self.message_id


class NodeObserved(Claim, frozen=True):
    """The state of a node's process, such as "up".

    Attributes:
        leadership: Set if the node's messages show that it acts as leader.
        fields: The names and values of the fields that the node has reported.
    """

    node: NodeId
    process_state: str = msgspec.field(name="process")
    leadership: Leadership | None
    fields: tuple[tuple[str, FieldValue], ...] = ()


class LeaderSilent(Claim, frozen=True):
    """When `node` began its campaign at this step, it had received nothing from `leader` for `silent_us`.

    `cause`, `stopped_node` and `fault` are those of the `Blocker` that accounts for it. `cause` is "" if none does.
    """

    node: NodeId
    leader: NodeId
    silent_us: Micros
    cause: str
    stopped_node: NodeId
    fault: int


# ---- lines that explain a violation ----------------------------------------------------------------------------------


class MessageRole(StrEnum):
    """Why an explanation cites a message."""

    REQUEST = "request"  # of a witness operation
    RESPONSE = "response"  # of a witness operation
    FORWARDED = "forwarded"  # a copy of the request, which its receiver sent to another node
    SENT = "sent"  # the node in question sent it
    INCOMING = "incoming"  # it was sent to the node in question
    CARRIER = "carrier"  # it contains a value that a witness operation wrote (see `carriers`)


class LogGap(StrEnum):
    """Why a part of the evidence is missing."""

    RATE_LIMIT = "rate-limit"  # the router logs a limited number of messages per second
    DISCARDED = "discarded"  # a live timeline has only the newest steps
    NOT_RECORDED = "not-recorded"  # the recording is damaged or incomplete
    STDERR_LIMIT = "stderr-limit"
    NOT_CHECKED = "not-checked"  # the final checks, which build the witness, have not run


class OperationWitnessed(ProofItem, frozen=True, tag="witnessed"):
    """A row of the witness that describes an operation of `client`. An ID is 0 if there was no such message."""

    client: str
    request_id: int = msgspec.field(name="request")
    response_id: int = msgspec.field(name="response")

    @property
    def selected_message_id(self) -> int:
        return self.request_id


class StateCited(ProofItem, frozen=True, tag="state_cited"):
    """A fact in the proof of a state check's violation, which `node` reported at `at_us`."""

    at_us: Micros


class MessageCited(Claim, frozen=True):
    """`message` was delivered or lost at this step, or was sent at this step and is still on its way.

    Attributes:
        cause: Why the message was lost (see `Losses.cause`), or "".
        fault: The ID of the fault that dropped the message, or 0.
        values: For a carrier, the key and the value that its body contains.
    """

    role: MessageRole
    message: MessageSummary
    is_delivered: bool
    cause: str
    fault: int
    values: tuple[str, ...]

    @property
    def selected_message_id(self) -> int:
        return self.message.id


class MessageMissing(Claim, frozen=True):
    """The trace lacks an operation's request or response. `gap` is None if that message never existed."""

    role: MessageRole
    message_id: int = msgspec.field(name="message")
    gap: LogGap | None


class NodeReceived(Claim, frozen=True):
    """During an operation, `node` received this many messages from each of `senders`, the last at this step."""

    node: NodeId
    senders: tuple[tuple[str, int], ...]
    last_message_id: int = msgspec.field(name="message")

    @property
    def selected_message_id(self) -> int:
        return self.last_message_id


class NodeLosses(Claim, frozen=True):
    """During an operation, messages between `node` and `peers` were lost, the first at this step."""

    node: NodeId
    peers: tuple[str, ...]
    losses: Losses

    @property
    def selected_message_id(self) -> int:
        return self.losses.messages[0]


class CarriersLost(Claim, frozen=True):
    """These further messages that contain `values` were lost."""

    values: tuple[str, ...]
    messages: tuple[int, ...]

    @property
    def selected_message_id(self) -> int:
        return self.messages[0]


class ValueNotReceived(Claim, frozen=True):
    """Between a write and this step, `node` received no logged carrier of the write's `values`.

    Attributes:
        doubtful_ids: The received messages that contain the value, but in a field that seems unrelated.
        truncated_count: The number of received messages that were logged, and therefore searched, only in part.
    """

    node: NodeId
    values: tuple[str, ...]
    doubtful_ids: tuple[int, ...] = msgspec.field(name="doubtful")
    truncated_count: int


class StderrWritten(Claim, frozen=True):
    """`node` wrote the line `text`. The answer leaves out `omitted_count` other lines from about the same time."""

    node: NodeId
    at_us: Micros
    text: str
    omitted_count: int


class EvidenceMissing(Claim, frozen=True):
    """The explanation may be incomplete. `count` is the number of missing messages, steps or stderr lines."""

    gap: LogGap
    count: int


class AlsoViolated(Claim, frozen=True):
    """Another check was first violated at this step."""

    invariant: str


class CauseFound(Claim, frozen=True):
    """Undoing an event at this step removes the failure. `experiment NUMBER` repeats that run."""

    number: int
    cause: Cause

    @property
    def selected_message_id(self) -> int:
        return next(iter(self.cause.messages), 0)


class ExperimentsRun(Claim, frozen=True):
    """The effort and the result of the search for causes."""

    diagnosis: Diagnosis


class EntryCited(Claim, frozen=True):
    """A request, a response or an event of an application. `entry` is its index in the `RequestTimeline`."""

    entry: int
    at_us: Micros
    text: str
