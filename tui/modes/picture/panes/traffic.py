"""Describes the links and the messages of a frame for the cluster picture."""

from collections.abc import Iterator, Sequence

from cluster.core.raft.messages import AppendEntries
from cluster.core.types import sorted_by_number
from cluster.debugger.picture import focus
from cluster.debugger.picture.clip import Flight
from cluster.debugger.picture.contents import CLIENT, Exchange
from cluster.debugger.picture.emphasis import Emphasis
from cluster.debugger.picture.focus import RAFT, RUMOUR, SUSPICION, Weight
from cluster.debugger.picture.frames import Frame
from cluster.debugger.picture.observed import MESSAGES
from cluster.telemetry.tracing.turns import SentMessage
from cluster.text.plaintext import mask_controls
from tui.widgets.cluster_picture.scene import Label, Link, Message, Stroke

_STYLE_BY_WEIGHT = {
    Weight.VOTE: "candidate",
    Weight.DATA: "accent",
    Weight.HEARTBEAT: "text",
    Weight.BACKGROUND: "faint",
}
_DISTINCT_LINKS_NODES_MAX = 7  # the links of more nodes often share a lane, so labels name both ends
_LOST_AT_RECEIVER = ("down", "full")


def label_style(label: focus.Label) -> str:
    return "bad" if label.is_rejection else "good" if label.is_success else _STYLE_BY_WEIGHT[label.weight]


def list_links(frame: Frame, *, is_crowded: bool) -> Iterator[Link]:
    """Yield the links that are drawn even while no message uses them, the most important last."""
    if not is_crowded:
        yield from _list_idle_links(frame)
    if frame.focus.protocol == RUMOUR:
        informed = (node for node in frame.nodes if node.informant)
        yield from (Link(node.informant or "", node.node, "good", Stroke.HEAVY) for node in informed)
    for a, b in sorted(frame.cuts):
        is_mutual = (b, a) in frame.cuts
        if a < b or not is_mutual:
            left, right = sorted_by_number((a, b))
            cross = "╳" if is_mutual else "→╳" if a == left else "╳←"
            label = Label((f"{frame.name_of(left)} {cross} {frame.name_of(right)}", cross), "bad")
            yield Link(a, b, "cut", Stroke.DASHED, is_blocked=True, label=label)
    is_client_idle = all(CLIENT not in (flight.sent.sender, flight.sent.receiver) for flight in frame.flights)
    if frame.exchange is not None and is_client_idle:
        yield _describe_exchange(frame.exchange)


def _describe_exchange(exchange: Exchange) -> Link:
    request = exchange.describe_request()
    if exchange.reply is not None:
        reply = exchange.label_reply()
        wordings, style = (f"{request} → {reply.text}", reply.text), label_style(reply)
    elif exchange.received.replies is None:  # a live lab does not trace its replies
        wordings, style = (f"sent {request}", request), "accent"
    else:
        wordings, style = (f"{request} → no reply yet", "no reply"), "warn"
    return Link(CLIENT, exchange.received.node, style, label=Label(wordings, f"{style}+bold+tinted"))


def _list_idle_links(frame: Frame) -> Iterator[Link]:
    if frame.focus.protocol == RAFT:  # followers do not talk to each other
        senders = (node for node in frame.nodes if node.role.endswith(("leader", "candidate")) and node.process == "up")
        members = [node.node for node in frame.nodes if node.role != "observer"]
        pairs = tuple((sender.node, member) for sender in senders for member in members)
    elif frame.focus.protocol == SUSPICION:
        pairs = tuple((frame.focus.peer, node.node) for node in frame.nodes)
    else:
        pairs = tuple(
            dict.fromkeys((flight.sent.sender, flight.sent.receiver) for flight in _select(frame, frame.clip_flights))
        )
    stopped = {node.node for node in frame.nodes if node.process != "up"}
    for a, b in pairs:
        is_usable = stopped.isdisjoint((a, b)) and any(a in side and b in side for side in frame.sides)
        yield Link(a, b, "line", Stroke.LIGHT if is_usable or frame.client in (a, b) else Stroke.DASHED)


def list_messages(frame: Frame, emphasis: Emphasis, selected: SentMessage | None) -> list[Message]:
    """Return the messages, the most important first.

    A caption is read when the film is over. So the last message that it names on each link stays after its arrival.
    """
    named = list(filter(emphasis.names_message, frame.clip_flights)) if emphasis.labels else []
    named = [flight for flight in named if flight.label.weight is not Weight.BACKGROUND]
    latest = {(each.sent.sender, each.sent.receiver): each for each in named if each.began_s <= frame.screen_s}
    arrived = [flight for flight in latest.values() if not flight.is_visible(frame.screen_s)]
    messages = []
    for flight in (
        *sorted(_select(frame, frame.flights), key=lambda each: (each.sent != selected, -each.label.weight.value)),
        *arrived,
    ):
        is_prominent = emphasis.names_message(flight) if named else _is_prominent(flight.label)
        message = _describe_flight(frame, flight, is_quiet=not is_prominent)
        if flight.sent == selected:
            message = message._replace(label=Label((f"[{flight.label.text}]",), "title"), is_quiet=False)
        messages.append(message)
    return sorted(messages, key=lambda message: message.is_quiet)


def _select(frame: Frame, flights: Sequence[Flight]) -> Sequence[Flight]:
    """In the replay of a rumor, keep only the messages that deliver it, and lost ones that could have."""
    if frame.focus.protocol != RUMOUR or frame.began_us is None:
        return flights
    informed = {node.node for node in frame.nodes if node.has_rumour}
    return [
        flight
        for flight in flights
        if (flight.sent.sender in informed and flight.sent.receiver not in informed)
        or (flight.lost is None and flight.is_visible(frame.screen_s))
    ]


def _is_prominent(label: focus.Label) -> bool:
    return label.is_success or label.weight in (Weight.VOTE, Weight.DATA)


def _describe_flight(frame: Frame, flight: Flight, *, is_quiet: bool) -> Message:
    label = flight.label
    wordings: tuple[str, ...] = (label.long_text or label.text, label.text)
    if isinstance(append := flight.sent.message, AppendEntries) and append.entries:
        first, last = append.prev_index + 1, append.prev_index + len(append.entries)
        wordings = (f"{label.text} #{first}" if first == last else f"{label.text} #{first}-{last}", label.text)
        if first == last and (content := frame.contents.get((first, append.entries[0].term))):
            wordings = (f"{label.text} {content}", label.text)
    if len(frame.nodes) > _DISTINCT_LINKS_NODES_MAX and frame.focus.protocol != RUMOUR:
        wordings = (
            f"{label.text} {frame.name_of(flight.sent.sender)}→{frame.name_of(flight.sent.receiver)}",
            label.text,
        )
    if label.weight is Weight.BACKGROUND and frame.focus.protocol != MESSAGES:
        wordings, is_quiet = ("",), True
    elif is_quiet and frame.began_us is None and any(map(_is_prominent, frame.labels)):
        wordings = ("",)  # in real time, a link has no room for the labels of routine messages too
    is_lost = flight.lost is not None and frame.screen_s >= flight.ended_s
    if is_lost and wordings[0]:
        wordings = (*(f"{each} lost" for each in wordings), label.text)
    return Message(
        flight.sent.sender,
        flight.sent.receiver,
        Label(tuple(map(mask_controls, wordings)), "bad" if is_lost else label_style(label)),
        flight.progress(frame.screen_s),
        is_quiet=is_quiet,
        is_dropped=flight.lost is not None and flight.lost.cause not in _LOST_AT_RECEIVER,
        is_lost=is_lost,
    )
