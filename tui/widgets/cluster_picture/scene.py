"""The description of a cluster from which its picture is drawn. It has no coordinates, and every value is hashable."""

from enum import Enum, auto
from typing import NamedTuple

from rich.cells import cell_len

from cluster.core.types import Micros, NodeId
from tui.widgets.cursor import Cursor
from tui.widgets.drawing.spans import ELLIPSIS, first_cells

CARDS_MAX = 16  # the links of more cards could not be told apart
OWN_SETTINGS_MARK = "*"
ROLE_WORDS = {
    "leader": ("LEADER",),
    "stale": ("STALE LEADER", "OLD LEADER", "STALE"),
    "follower": ("follower", "follow"),
    "candidate": ("candidate", "cand."),
    "paused": ("PAUSED",),
    "dead": ("DOWN",),
    "learner": ("learner", "learn"),
    "observer": ("non-voter", "gossip"),
    "starting": ("starting", "start"),
}


class Label(NamedTuple):
    """A text in several wordings, from the longest to the shortest."""

    wordings: tuple[str, ...] = ("",)
    style: str = ""

    def spelled_out(self) -> Label:
        """Replace the glyphs whose one-letter ASCII forms would read as stray letters."""
        return self._replace(wordings=tuple(each.replace("φ", "phi").replace("✓", "+") for each in self.wordings))

    def fitted(self, width: int) -> str:
        """Return the first wording that fits, or else the last one, truncated."""
        for wording in self.wordings:
            if cell_len(wording) <= width:
                return wording
        return first_cells(self.wordings[-1], width - 1) + ELLIPSIS if width > 0 else ""


def label_role(glyph: str, words: tuple[str, ...], style: str) -> Label:
    return Label(tuple(text for word in words for text in (f"{glyph} {word}", word)), style)


class Receipt(NamedTuple):
    """The arrival of the rumor at a node. `sender` is "" at its origin."""

    sender: NodeId
    delay: str


class Node(NamedTuple):
    """The content of a card or a chip.

    Attributes:
        state: The node's style. For a chip, it must be a key of `NODE_GLYPHS`.
        notes: The card's further lines, most important first.
        timer: The share of an election timeout or a pause that remains. The border drains with it.
        is_minor: Whether the node is among the first to lose its card, as a non-voter is.
        tags: The lines that follow the notes. The first one without a row goes into the bottom border.
    """

    id: NodeId
    name: str
    state: str
    role: Label
    term: int | None = None
    notes: tuple[Label, ...] = ()
    timer: float | None = None
    receipt: Receipt | None = None
    lacks_rumor: bool = False
    is_suspected: bool = False
    is_minor: bool = False
    cursor: Cursor = Cursor()
    has_heavy_timer: bool = False
    tags: tuple[Label, ...] = ()
    has_own_settings: bool = False

    @property
    def claims_to_lead(self) -> bool:
        return self.state in ("leader", "stale")


class Stroke(Enum):
    """The line of a link. Where links share a lane, the later member is drawn."""

    DASHED = auto()
    LIGHT = auto()
    HEAVY = auto()


class Link(NamedTuple):
    """An arrow between two cards. It ends in a cross if it is blocked, or if it meets a wall."""

    source: NodeId
    target: NodeId
    style: str
    stroke: Stroke = Stroke.LIGHT
    is_blocked: bool = False
    label: Label | None = None


class Message(NamedTuple):
    """A message that has come the share `progress` of its way.

    Attributes:
        is_dropped: Whether its way ends before the target, because the network drops it.
        is_lost: Whether its loss has happened by now.
    """

    source: NodeId
    target: NodeId
    label: Label
    progress: float
    is_quiet: bool = False
    is_dropped: bool = False
    is_lost: bool = False


class Zone(NamedTuple):
    """The nodes of one zone that are on one side."""

    heading: Label
    nodes: tuple[NodeId, ...]


class Side(NamedTuple):
    """`zones` is empty, or has all of the `nodes` in their order."""

    heading: Label
    nodes: tuple[Node, ...]
    zones: tuple[Zone, ...] = ()


class LatencyPart(NamedTuple):
    label: Label
    duration_us: Micros


class ClientGroup(NamedTuple):
    """The clients of one zone. `parts` add up to `write_us`. A `problem` is shown instead of the latencies."""

    zone: str
    names: Label
    write_us: Micros | None = None
    read_us: Micros | None = None
    parts: tuple[LatencyPart, ...] = ()
    problem: Label | None = None


class Opinion(NamedTuple):
    """What the node named `observer` reports about a peer.

    Attributes:
        text: A value of φ, or a word such as "alive".
        level: φ as a share of the threshold, or None if the detector has no φ.
        state: The state that a server reports, such as "alive", or "".
    """

    observer: str
    text: str
    suspects: bool = False
    level: float | None = None
    state: str = ""


class Scene(NamedTuple):
    """A cluster at one moment.

    Attributes:
        links: The protocol's links, for the upper band, or None if the cluster never has any.
        faulty_links: The other links that have a fault. They share the lower band with the rumor's tree.
        has_gossip: Whether the cluster can have a rumor.
        rumor_noun: What spreads, such as "rumor" or "value", or "" if nothing does.
        is_rumor_old: Whether the rumor is drawn quietly and without its path, which may use links that are now cut.
        opinions: The opinions about each node, or None if the cluster has no failure detector.
        opinions_caption: Explains the opinions' values.
        is_grid: Whether every node is a chip.
        is_rumor_new: Whether the rumor takes the cards' bottom borders from their tags.
    """

    sides: tuple[Side, ...]
    links: tuple[Link, ...] | None = None
    faulty_links: tuple[Link, ...] = ()
    has_gossip: bool = False
    rumor_noun: str = ""
    is_rumor_old: bool = False
    opinions: tuple[tuple[NodeId, tuple[Opinion, ...]], ...] | None = None
    opinions_caption: Label = Label()
    is_grid: bool = False
    is_rumor_new: bool = False
    clients: tuple[ClientGroup, ...] = ()

    @property
    def nodes(self) -> list[Node]:
        return [node for side in self.sides for node in side.nodes]
