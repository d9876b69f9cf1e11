"""The protocol-independent claims that make up the answer to the debugger's `why` command.

For example, `MessageLost` states that message m906 was lost because of a partition. A claim describes the run just
after the step in its `step` field ("this step").

Fields named `reason`, `command`, `evidence` or `observation` hold text for display, which is never parsed.

Where a field has a `name=`, that name is its key in the JSON output.

Invariant: a claim states only what the run's trace shows. Missing data is reported as `TraceIncomplete`.
"""

import re
from enum import StrEnum

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.telemetry.tracing.turns import GapCause


def _snake_case(name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower()


class Tagged(msgspec.Struct, frozen=True, tag_field="type", tag=_snake_case):
    """The base class of records whose JSON has a `type` field: the class name in snake case."""


# ---- parts of claims -------------------------------------------------------------------------------------------------


class MessageSummary(msgspec.Struct, frozen=True, omit_defaults=True):
    """A message without its payload. `id` is 0 if the trace does not show it being sent.

    Protocols add their own fields in subclasses.
    """

    id: int
    kind: str  # the name of a `MessageKind`
    sender: NodeId
    receiver: NodeId


class Operation(msgspec.Struct, frozen=True, omit_defaults=True):
    """A client operation. `name` is its type, such as "Put"."""

    name: str
    key: str | None = None
    value: str | None = None


class Losses(msgspec.Struct, frozen=True):
    """Messages that were lost for the same cause.

    Attributes:
        cause: A code such as "cut" (partition) or "down". `cluster.telemetry.tracing.turns.LostMessage.cause` lists
            them.
        fault: The id of the responsible fault, or 0.
        senders: The nodes that sent the messages, which show whether only one direction lost messages.
    """

    messages: tuple[int, ...]  # ids
    cause: str
    fault: int  # the id of the fault
    senders: tuple[NodeId, ...] = ()


class Input(Tagged, frozen=True):
    """The input that a node handled in a turn."""


class MessageInput(Input, frozen=True):
    """A message from a peer.

    Attributes:
        duplicate_of: The id of an identical copy that the node received earlier, or 0.
    """

    message: MessageSummary
    duplicate_of: int = 0
    rejected: bool = False


class TimerInput(Input, frozen=True):
    """A timer."""


class DiskInput(Input, frozen=True):
    """The completion of a disk write."""


class StartInput(Input, frozen=True):
    """The start of the process."""


class ResumeInput(Input, frozen=True):
    """The end of a pause."""

    paused_us: Micros


class OperatorInput(Input, frozen=True):
    """An operator's command, such as `transfer n2`."""

    verb: str
    argument: str


class ClientInput(Input, frozen=True):
    """A batch of `count` client requests."""

    first: Operation | None
    count: int


class PeersInput(Input, frozen=True):
    """A notification that the peers in `nodes` were discovered."""

    nodes: tuple[NodeId, ...]


class TuneInput(Input, frozen=True):
    """A change of the node's protocol settings."""


class Effects(msgspec.Struct, frozen=True, omit_defaults=True):
    """The base class for the externally visible results of a turn, such as a new role. Protocols add the fields."""


# ---- claims about nodes ----------------------------------------------------------------------------------------------


# The tests in `tests/cluster/debugger` verify every subclass against the simulator's state.
class Claim(Tagged, frozen=True):
    """One checkable statement about the run. Its text is produced by `rendering.render`."""

    step: int

    @property
    def selected_message_id(self) -> int:
        """The id of the message that the debugger selects for this claim, or 0 if there is none."""
        return 0

    @property
    def subject_node(self) -> NodeId:
        """The node that the claim is about, or "". For "n1 suspects n3" it is n3. Claims can be filtered by it."""
        return ""


class InputHandled(Claim, frozen=True, tag="handled"):
    """`node` handled one input. `effects` is None if the trace does not show the results."""

    node: NodeId
    input: Input
    effects: Effects | None

    @property
    def selected_message_id(self) -> int:
        return self.input.message.id if isinstance(self.input, MessageInput) else 0


class WriteSubmitted(Claim, frozen=True):
    """`node` submitted the disk write numbered `token`.

    Attributes:
        synced_step: The step at which the write completed, or None if it has not completed.
        crashed_step: The step at which the process ended with the write still pending, or None if it did not.
    """

    node: NodeId
    token: int
    synced_step: int | None
    crashed_step: int | None


# ---- claims about messages -------------------------------------------------------------------------------------------


class MessagesSent(Claim, frozen=True):
    """One node sent messages of the same kind and content.

    `after_write` is true if the node sent them when a disk write completed.
    """

    messages: tuple[MessageSummary, ...]
    after_write: bool

    @property
    def selected_message_id(self) -> int:
        return self.messages[0].id if len(self.messages) == 1 else 0


class MessageLost(Claim, frozen=True):
    """`message` was lost at this step."""

    message: MessageSummary
    cause: str
    fault: int  # the id of the fault

    @property
    def selected_message_id(self) -> int:
        return self.message.id


class MessagePending(Claim, frozen=True):
    """`message`, sent at this step, was neither received nor lost by step `until_step`."""

    message: MessageSummary
    until_step: int = msgspec.field(name="until")

    @property
    def selected_message_id(self) -> int:
        return self.message.id


class TrafficLost(Claim, frozen=True):
    """Messages from `node` to `peer` were lost, the first at this step.

    If `peer` is None, the claim covers messages in either direction between `node` and any other node.
    """

    node: NodeId
    peer: NodeId | None
    losses: Losses

    @property
    def selected_message_id(self) -> int:
        return self.losses.messages[0]


class TrafficPending(Claim, frozen=True):
    """These messages from `node` to `peer` had been sent, but neither received nor lost."""

    node: NodeId
    peer: NodeId
    messages: tuple[int, ...]  # ids


# ---- claims about faults, invariants and the trace -------------------------------------------------------------------


class FaultStarted(Claim, frozen=True):
    """A fault began. `ended_step` is set if it ended before the event that the answer explains."""

    fault: int  # the id of the fault
    command: str
    ended_step: int | None


class FaultActive(Claim, frozen=True):
    """The fault that began at this step still affects `node` at step `until_step`."""

    node: NodeId
    fault: int  # the id of the fault
    command: str
    until_step: int = msgspec.field(name="until")


class FaultStopped(Claim, frozen=True):
    """A fault ended. If it had no effect, the text `no_effect` says why."""

    fault: int  # the id of the fault
    reason: str
    no_effect: str = ""


class SettingChanged(Claim, frozen=True):
    """A command such as `rtt` or `set … at` ran or, if `is_undone`, was reverted. `command` is "" for a reset."""

    command: str
    is_undone: bool


class ProcessStateChanged(Claim, frozen=True):
    """The process of `node` became "up", "paused" or "down"."""

    node: NodeId
    state: str
    reason: str
    ending: str = ""  # as in `ExternalEvent`


class InvariantViolated(Claim, frozen=True):
    """A checker reported a violation. `evidence` is its one-line summary."""

    invariant: str
    evidence: str


class Lack(StrEnum):
    """What a cluster lacks during an outage."""

    LEADER = "leader"
    WRITES = "writes"


class Outage(Claim, frozen=True):
    """The cluster has no working leader, or commits no writes. If `is_over`, that lasted until this step.

    `at_us` is the time of this step.
    """

    lacks: Lack
    at_us: Micros
    is_over: bool

    @property
    def last_step(self) -> int:
        """The last step that belongs to the outage."""
        return self.step - 1 if self.is_over else self.step


class ClientsCutOff(Claim, frozen=True):
    """The clients in `zones` cannot reach `leader` at `at_us`, which is the time of this step."""

    at_us: Micros
    zones: tuple[str, ...]
    leader: NodeId


class ProofItem(Claim, frozen=True, tag="witnessed"):
    """One item of a checker's proof of a violation, as the text `observation`. `node` is "" if it names no node."""

    node: NodeId
    observation: str


class ClientRequested(Claim, frozen=True):
    node: NodeId
    operation: Operation


class BugInjected(Claim, frozen=True):
    """The run has the injected bug `name`."""

    name: str


class TraceIncomplete(Claim, frozen=True):
    """The trace lacks what `node` did after step `after_step`, up to step `until_step` (None: to the end)."""

    node: NodeId
    cause: GapCause
    after_step: int = msgspec.field(name="after")
    until_step: int | None = msgspec.field(name="until")


class ChainCutOff(Claim, frozen=True):
    """The chain of causes is too long, so the answer omits the turn at this step and all of its causes."""


class Omitted(Claim, frozen=True):
    """The claims left out of the middle of a long answer. They are displayed only as a count."""

    claims: tuple[Claim, ...]
