"""The claims about gossip: heartbeats, keys and rumors.

The debugger's `why` command explains an event with a list of *claims*. A claim is one statement, such as "n1 received a
newer heartbeat of n2", that can be checked against the *trace*, the recording of the run.

Each node publishes a state: a heartbeat number and a set of keys. Its *generation* identifies one start of its process,
a *version* orders the changes within a generation, and a *tombstone* is the record of a deleted key. A *rumor* is a
text that is given to one node in order to watch it spread.

Conventions:
- Every claim has a `step`, the number of one event of the run, which the docstrings below call "this step".
- In a claim with both fields, `node` holds a copy of the state that `subject` publishes.
- `message_id` is 0 if the trace does not record that the message was sent.
- `selected_message_id` is the id of the message that the debugger selects for a claim.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from cluster.causes.claims import Claim, Losses
from cluster.core.types import Micros, NodeId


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
    """Gossip messages between `node` and `peers`, in either direction, were lost, the first at this step."""

    node: NodeId
    peers: tuple[NodeId, ...]
    losses: Losses

    @property
    def selected_message_id(self) -> int:
        return self.losses.messages[0]


class _Reception(Claim, frozen=True):
    """A claim about a gossip message that `node` received from `sender`."""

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


class HeartbeatSpread(Claim, frozen=True):
    """Compares the newest heartbeat of `subject` that `node` has with those that other nodes have.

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


class EndpointHeld(Claim, frozen=True, tag="endpoint_view"):
    """What `node` knows about `subject`. `keys` lists (key, value), and `tombstones` the deleted keys."""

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
    TOMBSTONE = "tombstone"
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


# ---- rumors ----------------------------------------------------------------------------------------------------------


class RumourStarted(Claim, frozen=True):
    """`node` started a rumor."""

    node: NodeId
    text: str


class RumourLearned(Claim, frozen=True):
    """`node` learned a rumor from `sender`."""

    node: NodeId
    sender: NodeId
    text: str


class RumourRelayed(_Reception, frozen=True):
    """The message brought the rumor to `node`.

    `waited_us` is the time since `sender` had learned the rumor, or None if the trace does not show that.
    """

    text: str
    waited_us: Micros | None


class RumourSpread(Claim, frozen=True):
    """Lists the nodes that a rumor has and has not reached. For the nodes in `unknown`, the trace is incomplete."""

    origin: NodeId
    text: str
    reached: tuple[NodeId, ...]
    missing: tuple[NodeId, ...]
    unknown: tuple[NodeId, ...]


class RumourArrival(Claim, frozen=True):
    """Reports when a rumor reached `node`, or that it has not arrived.

    If `has_arrived`, `delay_us` is the time that the rumor took to arrive. Otherwise, it is the time since the rumor
    started.
    """

    node: NodeId
    text: str
    has_arrived: bool
    delay_us: Micros
