"""`Reenactment`: what the simulator needs, besides a script, to repeat a live run. Repro files store it."""

import msgspec

from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import Micros, NodeId, is_node_id


class VoteRequest(msgspec.Struct, frozen=True, array_like=True):
    """A request for a vote or a pre-vote arrived at `voter`."""

    at_us: Micros
    candidate: NodeId
    voter: NodeId
    term: int
    pre: bool


class Majority(msgspec.Struct, frozen=True, array_like=True):
    """`candidate` won an election or a pre-vote, with the votes of `voters`."""

    at_us: Micros
    candidate: NodeId
    term: int
    pre: bool
    voters: tuple[NodeId, ...]


class ElectionCues(msgspec.Struct, frozen=True):
    """What chance decided in the live elections. Each list is in time order.

    Attributes:
        timeouts: When each node's election timer expired.
        silences: The periods in which a node did not hear from a leader, or a leader from its majority.
    """

    timeouts: dict[NodeId, list[Micros]]
    requests: list[VoteRequest]
    majorities: list[Majority]
    silences: dict[NodeId, list[tuple[Micros, Micros]]]


class GossipRound(msgspec.Struct, frozen=True, array_like=True):
    at_us: Micros
    peers: tuple[NodeId, ...]


class GossipDelay(msgspec.Struct, frozen=True, array_like=True):
    """A gossip message that was slow, or that was lost if `arrived_us` is None."""

    sent_us: Micros
    sender: NodeId
    receiver: NodeId
    kind: str
    arrived_us: Micros | None


class HeartbeatHistory(msgspec.Struct, frozen=True, array_like=True):
    """What a failure detector had learned about the gaps between the heartbeats of `subject`."""

    subject: NodeId
    samples: int
    mean_us: Micros
    std_us: Micros


class GossipCues(msgspec.Struct, frozen=True):
    """What chance decided in gossip, by node. It is empty if the live run's messages were not traced."""

    rounds: dict[NodeId, list[GossipRound]] = {}
    delays: list[GossipDelay] = []
    histories: dict[NodeId, list[HeartbeatHistory]] = {}


class LineOrigin(msgspec.Struct, frozen=True, array_like=True):
    """The live command behind a line of the script.

    Attributes:
        requested_text: The command with the roles that the operator used, as in "pause leader for 2s".
        leader: The live leader at that time.
        fault_id: The live fault's number, or 0 for another command.
        startup_us: How long the node took to start after this crash. The line's duration includes that time.
    """

    requested_text: str
    leader: NodeId
    fault_id: int
    startup_us: Micros = 0


class WriteLatency(msgspec.Struct, frozen=True, array_like=True):
    """From `at_us` on, the median of the last few live writes from `zone`. It is None if none was measured."""

    at_us: Micros
    zone: str
    median_us: Micros | None


class LiveOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """What happened live, which an answer to "what if" shows beside its reruns. It does not steer anything.

    Attributes:
        older_faults: The numbers of the faults that had begun before the simulation does. They begin again in it.
        terms: Each time at which the highest term rose, with that term.
        suspected_at_us: The times at which a node began to suspect another.
        outages, slow_periods: Each is a start and an end. `outages` is None if the run has no record of its clients.
        write_latencies: In time order. A latency is listed again only when it has changed by a few percent.
        is_service_final: Whether the periods are complete, as they are once the lab has stopped.
    """

    older_faults: list[int]
    elections: list[tuple[Micros, NodeId]]
    terms: list[tuple[Micros, int]]
    suspected_at_us: list[Micros]
    outages: list[tuple[Micros, Micros]] | None
    slow_periods: list[tuple[Micros, Micros]]
    write_latencies: list[WriteLatency] = []
    is_service_final: bool = False

    def find_write_us(self, zone: str, at_us: Micros) -> Micros | None:
        """Return the median latency of the live writes from `zone` shortly before a time, or None if it is unknown."""
        for latency in reversed(self.write_latencies):
            if latency.zone == zone and latency.at_us <= at_us:
                return latency.median_us
        return None


class StartState(msgspec.Struct, frozen=True, kw_only=True):
    """The cluster at the first step. `absent` are those of `nodes` that are added to the lab later."""

    policy: Policy
    nodes: tuple[NodeId, ...]
    absent: tuple[NodeId, ...]
    voters: tuple[NodeId, ...]
    leader: NodeId
    term: int


class Reenactment(msgspec.Struct, frozen=True, kw_only=True):
    """The plan of one re-enactment. Its times, and those of the script, are on the simulator's clock.

    Attributes:
        start_us: The time of step 0.
        opens_at_us: When the chosen fault begins, or else the end of the live run. The dashboard shows the same time.
        steered_until_us: The end of what is known about the live run.
        end_us: When the simulation heals all faults and finishes.
        origins: One for each line of `Setup.script`.
        timer_slack_us: How far a steered election timer may exceed the policy's maximum.
        is_faithful: Whether the simulation has the live run's terms and leaders.
        fidelity: Sentences that tell the user what matches, and what does not.
        has_lab_clients: Whether the clients behave like the live ones. It is false in a repro of version 13.
        live: The live run up to `steered_until_us`. It is None in a repro of version 13.
    """

    start_us: Micros
    opens_at_us: Micros
    steered_until_us: Micros
    end_us: Micros
    is_faithful: bool = False
    fidelity: tuple[str, ...] = ()
    timer_slack_us: Micros = 0
    has_lab_clients: bool = False
    live: LiveOutcome | None = None
    start: StartState
    origins: tuple[LineOrigin, ...]
    elections: ElectionCues
    gossip: GossipCues


def check_plan(plan: Reenactment, node_count: int, line_count: int) -> None:
    """Raise `UsageError` if a plan from a file does not fit its setup."""
    start = plan.start
    if len(plan.origins) != line_count:
        raise UsageError("lines cannot be added to or removed from the script of a re-enactment")
    if len(start.nodes) != node_count or not all(map(is_node_id, start.nodes)):
        raise UsageError("the nodes of a re-enactment cannot be changed")
    if start.leader not in start.voters or not set(start.voters) <= set(start.nodes):
        raise UsageError("the leader and the voters of the re-enactment are not among its nodes")
    if not 0 <= plan.start_us <= plan.opens_at_us <= plan.end_us:
        raise UsageError("the times of the re-enactment are out of order")
