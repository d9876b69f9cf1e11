"""What is known of a lab at one moment: one frozen value, made only by `fold`.

Law 1: a view is never changed; `fold(view, event)` makes the next one.
Law 2: truth (from the supervisor) and belief (from nodes) stand in different fields, never merged.
Law 3: everything is bounded: tails and series keep the newest.
"""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from cluster.core.types import Micros, NodeId
from cluster.faults.plan import FaultPlan
from cluster.telemetry.events import (
    AckedCounted,
    FaultBegan,
    GroupChanged,
    LabOpened,
    LightChanged,
    NodeState,
    OpsCounted,
    RumourLearned,
    UnexpectedExit,
    VoteGiven,
)

LOG_LINES_MAX = 1_000
LINE_CHARS_MAX = (
    600  # as many as the journal shows of one: the whole view has to fit into a frame, for whoever sits down
)
# Kinds of lines that explain those after them. Up to half of the log they outlive the others: fifty nodes that suspect one
# another must not push the cut that made them do so out of memory.
LANDMARKS = frozenset({"LAB", "FAULT", "HEAL", "STANDS", "LEADER", "LIGHT", "REFUSED", "MISSED", "LOST"})
SERIES_MAX = 240  # samples of half a second
SAMPLE_US: Micros = 500_000
LEADER_TERMS_MAX = 64
VOTES_MAX = 200
VERDICTS_MAX = 200
RUMOURS_MAX = 8
EXITS_MAX = 100
# More than there can be at once (`leases`, `check.invariants`, `supervisor.seats`), whatever is told.
FAULTS_MAX = 300
LIGHTS_MAX = 100
SEATS_MAX = 100
SPEEDS_MAX = 64


class NodeView(msgspec.Struct, frozen=True):
    """One node: the truth about its process, and its own last words."""

    node: NodeId
    # truth
    process: str = "starting"  # "starting" | "up" | "paused" | "down"
    pid: int = 0
    epoch: int = 0
    since_us: Micros = 0  # of the process state
    why: str = ""
    side: int = 0  # which side of the present cut, 0-based; all 0 without a cut
    # belief (None until the first state arrives; kept, and aging, after a pause or a crash)
    state: NodeState | None = None
    cpu_percent: float = 0.0  # of one core, over the last interval
    frozen_us: Micros = 0  # the last clock gap it noticed
    complaints: int = 0
    last_complaint: str = ""
    dropped_before: tuple[
        tuple[NodeId, int], ...
    ] = ()  # of `state.dropped`, what was lost before the present sides parted


class FaultView(msgspec.Struct, frozen=True):
    """One fault in force."""

    fault: FaultBegan


class PastFault(msgspec.Struct, frozen=True):
    fault: FaultBegan
    ended_us: Micros
    why: str
    residue: str


class LeaderTerm(msgspec.Struct, frozen=True):
    """One leader of one term, as announced; `ended_us` 0 while it lasts. Another may lead before its node has noticed and `resigned_us`."""

    node: NodeId
    term: int
    began_us: Micros
    ended_us: Micros = 0
    resigned_us: Micros = 0  # when the node itself gave up, or died
    why: str = ""


class VerdictView(msgspec.Struct, frozen=True):
    """A conviction or its withdrawal, with the truth beside it at that moment.

    `truth`: "true" (the subject was dead, paused or unreachable), "false" (it was fine), "cleared". `late_us`: how long after the
    subject really went silent, when that is known.
    """

    at_us: Micros
    observer: NodeId
    subject: NodeId
    convicted: bool
    phi_tenths: int
    detector: str
    truth: str
    late_us: Micros


class Rumour(msgspec.Struct, frozen=True):
    """One rumour's spread: who learned it when, and from whom, in order of learning."""

    key: str
    origin: NodeId
    version: int
    text: str
    began_us: Micros
    learned: tuple[RumourLearned, ...] = ()


# The kinds of log lines that are shown under another tag. A tag has at most seven characters.
_TAGS = {
    "STANDS": "FREEZE",
    "LIGHT": "CHECK",
    "RUMOUR": "RUMOR",
    "REFUSED": "ERROR",
    "GROUP": "MEMBERS",
    "COUNT": "AUDIT",
}


def display_tag(kind: str) -> str:
    """Return the tag to show for a `LogLine.kind`."""
    return _TAGS.get(kind, kind)


class LogLine(msgspec.Struct, frozen=True):
    """One line of the event pane. `kind` is an upper-case code (FAULT, HEAL, LEADER, VOTE …); screens show `display_tag(kind)`."""

    at_us: Micros
    node: NodeId  # "" for the lab itself
    kind: str
    text: str
    fault: int = 0
    subject: NodeId = ""  # the node that a suspicion concerns
    pid: int = 0  # of a line about a process
    public_text: str = ""  # `text` without PIDs and user names, if it has any
    node_text: str = ""  # `text` without what only the supervisor knows, if it has any


class Sample(msgspec.Struct, frozen=True, array_like=True):
    """One point of every series."""

    at_us: Micros
    ops_per_s: float
    commit_per_s: float
    phi_max_tenths: int
    gossip_per_s: float
    dropped_per_s: float
    has_leader: bool


class Totals(msgspec.Struct, frozen=True, array_like=True):
    """Counters at the last sample, from which the next sample's rates are taken."""

    ops: int = 0
    commit: int = 0
    gossip: int = 0
    dropped: int = 0


class Speed(msgspec.Struct, frozen=True, array_like=True):
    """From `since_us` on the lab's time, which was `lab_us` then, runs at `pace`; 0: it stands."""

    since_us: Micros
    lab_us: Micros
    pace: float


class Waiting(msgspec.Struct, frozen=True, array_like=True):
    """Writes that wait for the leader of `term`: since when none of them was committed, 0 while nothing waits."""

    term: int = 0
    commit: int = 0
    since_us: Micros = 0

    def after(self, leader: NodeState) -> Waiting:
        """What a node's newest state makes of it, if it leads."""
        if leader.role != "leader" or leader.term < self.term:
            return self
        if leader.last_index <= leader.commit and not leader.proposals_waiting:
            return Waiting(leader.term, leader.commit)
        moves = leader.commit > self.commit or not self.since_us
        return Waiting(leader.term, leader.commit, leader.at_us if moves else self.since_us)


class ClusterView(msgspec.Struct, frozen=True):
    """Everything on screen comes from here. `now_us` is the newest time heard, and stands while the lab does (`frozen`)."""

    lab: LabOpened | None = None
    now_us: Micros = 0
    nodes: dict[NodeId, NodeView] = {}
    group: GroupChanged | None = None  # the newest configuration that a leader told of
    plan: FaultPlan = FaultPlan()
    sides: tuple[tuple[NodeId, ...], ...] = ()
    faults: dict[int, FaultView] = {}
    past_faults: tuple[PastFault, ...] = ()
    exits: tuple[UnexpectedExit, ...] = ()
    reigns: tuple[LeaderTerm, ...] = ()
    votes: tuple[VoteGiven, ...] = ()
    verdicts: tuple[VerdictView, ...] = ()
    rumours: tuple[Rumour, ...] = ()
    ops: OpsCounted | None = None
    acked: AckedCounted | None = None
    lights: dict[str, LightChanged] = {}
    log: tuple[LogLine, ...] = ()
    log_total: int = 0
    series: tuple[Sample, ...] = ()
    frozen: bool = False
    seats: tuple[str, ...] = ()
    last_command: str = ""
    last_answer: str = ""
    last_ok: bool = True
    lost: int = 0  # telemetry known to be missing
    closed: str = ""  # why the lab ended, "" while it runs
    clean: bool = True
    totals: Totals = Totals()
    speeds: tuple[Speed, ...] = ()  # since its time first ran otherwise than the machine's, the newest last
    until: str = ""  # the moment at which the lab will stand still by itself, "role leader"
    waiting: Waiting = Waiting()
    stood_us: Micros = 0  # for so long the lab has stood still at `now_us`
    operators: tuple[str, ...] = ()  # the seats that may give commands
    kept: bool = False  # the lab outlives them
    faults_total: int = 0  # including those that `past_faults` no longer holds
    leader_terms_total: int = 0  # including those that `reigns` no longer holds

    @property
    def heard_us(self) -> Micros:
        """The newest time heard."""
        return self.now_us + self.stood_us


EMPTY = ClusterView()


def without_unknown_nodes(view: ClusterView, state: NodeState) -> NodeState:
    """`state` without what it says of nodes that the view does not know: panes look them up."""
    nodes = view.nodes
    if nodes.keys() >= {*[peer.node for peer in state.progress], *[belief.node for belief in state.beliefs]}:
        return state
    progress = tuple(peer for peer in state.progress if peer.node in nodes)
    return replace(state, progress=progress, beliefs=tuple(belief for belief in state.beliefs if belief.node in nodes))
