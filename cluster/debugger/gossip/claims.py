"""The claims that the debugger's `why` command can make about gossip.

In a claim, `subject` publishes the state, `node` holds a copy of it, and "this step" is the inherited field `step`.
"""

from enum import StrEnum

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.debugger.claims import Claim, Losses


class SettingsApplied(Claim, frozen=True):
    """`node` switched to these gossip and failure detector settings while it was running."""

    node: NodeId
    detector: str
    threshold: float
    acceptable_pause_us: Micros
    timeout_us: Micros
    fanout: int
    interval_us: Micros


class GossipLost(Claim, frozen=True):
    """Gossip messages between `node` and `peers` were lost, the first at this step.

    `is_reply_path` is true if `node` is the one that lacked the update, and only its own messages were lost.
    """

    node: NodeId
    peers: tuple[NodeId, ...]
    losses: Losses
    is_reply_path: bool = False

    @property
    def selected_message_id(self) -> int:
        """The message that the sequence diagram highlights for this claim."""
        return self.losses.messages[0]


class _Reception(Claim, frozen=True):
    """A claim about a message that `node` received from `sender`.

    `message_id` is 0 if the trace does not show the message being sent.
    """

    node: NodeId
    sender: NodeId
    message_id: int = msgspec.field(name="message")

    @property
    def selected_message_id(self) -> int:
        return self.message_id


# ---- heartbeats ------------------------------------------------------------------------------------------------------


class HeartbeatProduced(Claim, frozen=True):
    """`node` advanced its own heartbeat."""

    node: NodeId
    generation: int
    heartbeat: int


class HeartbeatReceived(_Reception, frozen=True):
    """The message gave `node` a newer heartbeat of `subject`."""

    subject: NodeId
    generation: int
    heartbeat: int


class HeartbeatComparison(Claim, frozen=True, tag="heartbeat_spread"):
    """Shows whether `node` is behind other nodes in receiving the heartbeats of `subject`.

    Attributes:
        process_state: The state of the subject's process: "up", "paused" or "down".
        known: The newest (generation, heartbeat) that `node` has, or None if it has none.
        newest: The subject's own (generation, heartbeat).
        holders: The other running nodes that have a newer heartbeat than `known`.
    """

    node: NodeId
    subject: NodeId
    process_state: str = msgspec.field(name="process")
    known: tuple[int, int] | None
    newest: tuple[int, int]
    holders: tuple[NodeId, ...]


# ---- keys ------------------------------------------------------------------------------------------------------------


class EndpointView(Claim, frozen=True):
    """The copy of the subject's state at `node`. `keys` lists (key, value), and `tombstones` the deleted keys."""

    node: NodeId
    subject: NodeId
    generation: int
    heartbeat: int
    version: int
    keys: tuple[tuple[str, str], ...]
    tombstones: tuple[str, ...]


class GenerationStarted(Claim, frozen=True):
    """A process of `node` started with this generation."""

    node: NodeId
    generation: int


class KeyState(StrEnum):
    """The state of a key in one node's copy of a gossip state."""

    LIVE = "live"
    TOMBSTONE = "tombstone"  # deleted, and the node still has a record of the deletion
    ABSENT = "absent"


class KeyChanged(Claim, frozen=True):
    """A key of `subject` entered `state` at `node`. `version` is that of the key or tombstone, or 0 if it is absent."""

    node: NodeId
    subject: NodeId
    key: str
    state: KeyState
    version: int


class DeletionSkipped(_Reception, frozen=True):
    """`node` missed the deletion of `key`, a key of `subject`.

    The message advanced the node's copy of the subject's state to `version`, which is after the deletion, but the copy
    still has the key.
    """

    subject: NodeId
    key: str
    version: int


# ---- rumours ---------------------------------------------------------------------------------------------------------


class RumourStarted(Claim, frozen=True):
    """`node` started a rumour: a text that is given to one node in order to watch it spread."""

    node: NodeId
    text: str


class RumourLearned(Claim, frozen=True):
    """`node` learned a rumour from `sender`. Unlike `RumourRelayed`, this describes one step, not part of a path."""

    node: NodeId
    sender: NodeId
    text: str


class RumourRelayed(_Reception, frozen=True):
    """One hop of the path by which a rumour travelled from its origin: the message brought it to `node`.

    `waited_us` is the time since `sender` had learned the rumour, or None if the trace does not show that.
    """

    text: str
    waited_us: Micros | None


class RumourCoverage(Claim, frozen=True, tag="rumour_spread"):
    """Lists the nodes that a rumour has and has not reached. For the nodes in `unknown`, the trace is incomplete.

    The nodes in `uncounted` crashed before the rumour arrived, or started after it.
    """

    origin: NodeId
    text: str
    reached: tuple[NodeId, ...]
    missing: tuple[NodeId, ...]
    unknown: tuple[NodeId, ...]
    uncounted: tuple[NodeId, ...] = ()


class RumourArrival(Claim, frozen=True):
    """Reports when a rumour reached `node`, or that it has not arrived.

    If `has_arrived`, `delay_us` is the time that the rumour took to arrive. Otherwise, it is the time since the rumour
    started.
    """

    node: NodeId
    text: str
    has_arrived: bool
    delay_us: Micros
