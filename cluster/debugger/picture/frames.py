"""`Film`: computes the frame of a clip at any screen time."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import combinations

import msgspec
from msgspec.structs import replace

from cluster.commands import Command, model, parse
from cluster.commands.dialect import LAB, USER_NODE_LAB
from cluster.commands.roster import Pair, Roster
from cluster.commands.verbs import display_command
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.errors import UsageError
from cluster.core.raft.membership import Membership
from cluster.core.raft.ready import MembershipChanged
from cluster.core.raft.state import STOPPED_TIMER_US
from cluster.core.types import Micros, NodeId
from cluster.debugger.picture.clip import Clip, Flight
from cluster.debugger.picture.contents import CLIENT, Exchange, Quorum, read_quorum, summarize_entries
from cluster.debugger.picture.focus import RAFT, RUMOUR, Focus, Label, Weight
from cluster.debugger.picture.node_states import (
    PicturedNode,
    read_detector,
    read_observed_state,
    read_process,
    read_raft_state,
    read_rejection,
)
from cluster.debugger.picture.notes import PROCESS_FAULTS, Note, list_notes
from cluster.debugger.picture.observed import MESSAGES
from cluster.debugger.raft.configurations import current_configuration
from cluster.debugger.raft.log_replay import LogReplay
from cluster.debugger.traces.participants import is_node
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.event_types.traffic import ALL_CLIENTS
from cluster.telemetry.events import FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import Turn

Sides = tuple[tuple[NodeId, ...], ...]
_NOTES_KEPT = 50
_OBSERVERS_SHOWN_NODES_MAX = 7  # up to this size, a detailed picture keeps a place for the nodes outside Raft


class Frame(msgspec.Struct, frozen=True, kw_only=True):
    """What a picture shows at one screen time.

    Attributes:
        began_us: The true time at which a slow-motion clip begins; None in real time.
        groups: How to arrange the nodes. In slow motion, they stay in place when a partition starts or ends.
        sides: The sides of the partition at this moment, or a single side.
        cuts: The blocked links within a side, as (sender, receiver).
        timer_max_us: The election timeout that fills a card's border.
        lost_count: The number of messages in focus that a slow-motion clip has lost so far.
        faults: The commands of the active faults, except the crashes and pauses that `nodes` show.
        membership: The latest leader's configuration, if the picture is about Raft and the trace has it.

    Attributes that are the same in a whole clip, so that its layout is too:
        clip_flights: All flights, of which `flights` are on screen. `labels` has their labels.
        omits_messages: Whether messages in focus have no flight, apart from background messages.
        links: The pairs that exchange a message or the rumor, or whose link is cut. In real time, all pairs.
        client: The name of the clients if they act, or "". They are not among `nodes`.
        deliveries: The rumor's tree at the end of the clip, as (sender, receiver) in the order of arrival.
        last_index: The longest log at the start or the end of the clip, if it `has_logs`.

    Attributes of a detailed picture:
        exchange: The latest request that has arrived, unless it was answered before the clip, or its node crashed
            without a reply. It includes the reply once that has reached the client.
        contents: The content of each log entry, by index and term.
        quorum: The latest leader's quorum, unless all nodes have always been voters.
    """

    focus: Focus
    screen_s: float
    step: int
    at_us: Micros
    began_us: Micros | None
    nodes: tuple[PicturedNode, ...]
    groups: Sides
    sides: Sides
    timer_max_us: Micros
    flights: tuple[Flight, ...]
    lost_count: int
    notes: tuple[Note, ...]
    cuts: frozenset[Pair] = frozenset()
    faults: tuple[str, ...] = ()
    membership: Membership | None = None
    clip_flights: Sequence[Flight] = ()
    labels: frozenset[Label] = frozenset()
    omits_messages: bool = False
    links: tuple[Pair, ...] = ()
    client: NodeId = ""
    deliveries: tuple[Pair, ...] = ()
    has_logs: bool = False
    last_index: int = 0
    exchange: Exchange | None = None
    contents: dict[tuple[int, int], str] = {}
    quorum: Quorum | None = None
    server_names: Mapping[NodeId, str] = {}
    zones: Zones = NO_ZONES

    def name_of(self, node: NodeId) -> str:
        return self.server_names.get(node, node)


class Film:
    """The frames of a clip. If it continues the film `previous`, it takes over that film's latest notes."""

    def __init__(self, clip: Clip, previous: Film | None = None) -> None:
        self.clip = clip
        trace, nodes, _, first_step, last_step = clip.footage
        self.notes: list[Note] = []
        noted_step = first_step
        if previous is not None and previous.clip.footage.first_step <= first_step:
            self.notes = previous.notes[-_NOTES_KEPT:]
            noted_step = max(first_step, previous.clip.footage.last_step)
        self.notes += list_notes(clip, noted_step)
        self._nodes = tuple(node for node in nodes if node != ALL_CLIENTS)
        if clip.focus.protocol == RAFT and not (clip.focus.shows_details and len(nodes) <= _OBSERVERS_SHOWN_NODES_MAX):
            active = {node for flight in clip.flights for node in (flight.sent.sender, flight.sent.receiver)}
            self._nodes = tuple(
                node for node in nodes if node in active or trace.value(node, "role", last_step) != "observer"
            )
        event_steps = [event.step for event in trace.events if first_step < event.step <= last_step]
        self._sides = {step: find_sides(trace, self._nodes, step) for step in (first_step, *event_steps)}
        self._cuts = {step: find_cuts(trace, nodes, sides, step) for step, sides in self._sides.items()}
        self._loss_steps = sorted(flight.lost.step for flight in (*clip.flights, *clip.omitted) if flight.lost)
        self._timer_max_us = self._find_longest_timer()
        self._rumour_states = self._list_rumour_states() if clip.focus.protocol == RUMOUR else {}
        self._contents = summarize_entries(trace) if clip.focus.shows_details else {}
        self._shows_voters = clip.focus.shows_details and _has_non_voters(trace, nodes, last_step)
        self._deliveries = self._list_deliveries(previous) if clip.focus.rumour and self._rumour_states else {}
        self._omits_messages = any(flight.label.weight is not Weight.BACKGROUND for flight in clip.omitted)
        self._faults = {step: _describe_lasting_faults(trace, step) for step in self._sides}
        self._links = self._list_links()
        self._labels = frozenset(flight.label for flight in clip.flights)
        ends = (self._read_node(node, step, 0) for node in self._nodes for step in (first_step, last_step))
        self._log_lengths = [node.log.last_index for node in ends if node.log]

    def frame_at(self, screen_s: float) -> Frame:
        clip = self.clip
        step, at_us = clip.locate(screen_s)
        event_step = max(since for since in self._sides if since <= step)
        sides = self._sides[event_step]
        partitions = [each for each in self._sides.values() if len(each) > 1]
        flights = tuple(flight for flight in clip.flights if flight.is_visible(screen_s))
        return Frame(
            focus=clip.focus,
            server_names=clip.footage.trace.protocols.server_names,
            zones=clip.footage.trace.places_at(step).zones,
            screen_s=screen_s,
            step=step,
            at_us=at_us,
            began_us=clip.locate(0.0)[1] if clip.is_slow_motion else None,
            nodes=tuple(self._read_node(node, step, at_us) for node in self._nodes),
            groups=partitions[0] if clip.is_slow_motion and partitions and len(sides) == 1 else sides,
            sides=sides,
            cuts=self._cuts[event_step],
            timer_max_us=self._timer_max_us,
            flights=flights,
            lost_count=bisect_right(self._loss_steps, step) if clip.is_slow_motion else 0,
            notes=tuple(note for note in self.notes if note.step <= step),
            membership=_find_membership(clip.footage.trace, self._nodes, step) if clip.focus.protocol == RAFT else None,
            clip_flights=clip.flights,
            labels=self._labels,
            omits_messages=self._omits_messages,
            faults=self._faults[event_step],
            links=self._links,
            client=next((end for link in self._links for end in link if end in (CLIENT, ALL_CLIENTS)), ""),
            deliveries=tuple((sender, node) for node, (_, sender) in self._deliveries.items()),
            has_logs=clip.focus.protocol == RAFT or bool(self._log_lengths),
            last_index=max(self._log_lengths, default=0),
            exchange=self._read_exchange(step, flights),
            contents=self._contents,
            quorum=read_quorum(clip.footage.trace, self._nodes, step) if self._shows_voters else None,
        )

    def list_stops(self) -> list[float]:
        """Return the screen times to step through: each note, and the middle of each important flight."""
        clip = self.clip
        stops = {clip.screen_time(note.step) for note in self.notes}
        for flight in clip.flights:
            if flight.label.weight is not Weight.BACKGROUND:
                stops.add(flight.ended_s if flight.lost else flight.began_s + flight.label.weight.value / 2)
        return [0.0, *sorted(stop for stop in stops if stop < clip.end_s), clip.end_s]

    def _read_node(self, node: NodeId, step: int, at_us: Micros) -> PicturedNode:
        trace = self.clip.footage.trace
        focus = self.clip.focus
        if focus.shows_details:
            return replace(read_raft_state(trace, node, step, at_us), rejection=read_rejection(trace, node, step))
        if focus.protocol == RAFT:
            return read_raft_state(trace, node, step, at_us)
        if focus.protocol == MESSAGES:
            return read_observed_state(trace, node, step)
        process = read_process(trace, node, step)
        if focus.protocol == RUMOUR:
            has_rumour = next(state for since, state in reversed(self._rumour_states[node]) if since <= step)
            since, sender = self._deliveries.get(node, (0, None))
            return PicturedNode(
                node,
                process,
                has_rumour=has_rumour if process in ("up", "paused") else None,
                informant=sender if since <= step else None,
            )
        return PicturedNode(node, process, detector=read_detector(trace, node, focus.peer, step, at_us))

    def _read_exchange(self, step: int, flights: tuple[Flight, ...]) -> Exchange | None:
        exchange = next((each for each in reversed(self.clip.exchanges) if each.received.step <= step), None)
        if exchange is None:
            return None
        if (reply := exchange.trace_reply()) is None:
            return None if _has_crashed_since(self.clip.footage.trace, exchange.received, step) else exchange
        if reply.step <= self.clip.footage.first_step:
            return None
        has_arrived = reply.step <= step and not any(flight.sent == reply for flight in flights)
        return exchange if has_arrived else Exchange(exchange.request, exchange.received)

    def _list_links(self) -> tuple[Pair, ...]:
        clip = self.clip
        if not clip.is_slow_motion:  # the next film may need other links, which must not move these
            return tuple(combinations(reversed(clip.footage.nodes), 2))
        waiting = self._read_exchange(clip.footage.first_step, ())
        links = [(CLIENT, waiting.received.node)] if waiting else []
        links += [(flight.sent.sender, flight.sent.receiver) for flight in clip.flights]
        links += [(sender, node) for node, (_, sender) in self._deliveries.items() if sender]
        links += [link for cuts in self._cuts.values() for link in sorted(cuts)]
        return tuple(dict.fromkeys(links))

    def _list_deliveries(self, previous: Film | None) -> dict[NodeId, tuple[int, NodeId]]:
        """Return the step in which each node first got the rumor, and the sender, which always comes earlier."""
        trace, _, _, _, last_step = self.clip.footage
        deliveries = dict(previous._deliveries) if previous else {}
        turns = []
        for turn in reversed(trace.turns_within(previous.clip.footage.last_step if previous else 0, last_step)):
            if turn.node in self._nodes and self.clip.focus.learns_rumour(turn):
                turns.append(turn)
                if not turn.sender:
                    break  # the rumor's origin
        for turn in reversed(turns):
            sender = turn.sender if turn.sender in self._nodes else ""
            if sender:  # it may have got the rumor before the trace began
                deliveries.setdefault(sender, (turn.step, ""))
            deliveries.setdefault(turn.node, (turn.step, sender))
        return deliveries

    def _list_rumour_states(self) -> dict[NodeId, list[tuple[int, bool | None]]]:
        """Return, for each node, the steps from which it has or lacks the rumor."""
        trace, nodes, _, first_step, _ = self.clip.footage
        focus = self.clip.focus
        states = {node: [(first_step, focus.has_rumour(trace, node, first_step))] for node in nodes}
        for turn in self.clip.footage.list_turns():
            if (history := states.get(turn.node)) is None:
                continue  # a client or a service
            if focus.learns_rumour(turn):
                history.append((turn.step, True))
            elif turn.input_kind == START or history[-1][1] is None:
                history.append((turn.step, focus.has_rumour(trace, turn.node, turn.step)))
        return states

    def _find_longest_timer(self) -> Micros:
        trace, _, _, first_step, _ = self.clip.footage
        earlier = [trace.last_change(node, "election_due_us", first_step) for node in self._nodes]
        timeouts = [
            change.after - turn.at_us
            for turn in (*filter(None, earlier), *self.clip.footage.list_turns())
            if turn.changed and (change := turn.change("election_due_us")) and isinstance(change.after, int)
        ]
        return max([1, *(timeout for timeout in timeouts if timeout < STOPPED_TIMER_US // 2)])


def _has_crashed_since(trace: RunTrace, turn: Turn, step: int) -> bool:
    events = (record.event for record in trace.events if turn.step < record.step <= step)
    return any(isinstance(each, ProcessChanged) and (each.node, each.state) == (turn.node, "down") for each in events)


def _has_non_voters(trace: RunTrace, nodes: tuple[NodeId, ...], until_step: int) -> bool:
    """Return whether a leader has used a configuration in which some node does not vote."""
    turns = (turn for turn in trace.protocol_index(LogReplay).reconfigurations if turn.step <= until_step)
    reports = (report for turn in turns for report in reports_of(turn, MembershipChanged))
    return any(len(report.membership.voters) < len(nodes) for report in reports)


def _list_fault_events(trace: RunTrace, step: int) -> Iterable[tuple[int, FaultBegan]]:
    """Return the first step and the event of each fault that is active at `step`."""
    active = {}
    for record in trace.events:
        if record.step <= step and isinstance(record.event, FaultBegan):
            active[record.event.id] = record.step, record.event
        elif record.step <= step and isinstance(record.event, FaultEnded):
            active.pop(record.event.id, None)
    return active.values()


def _describe_lasting_faults(trace: RunTrace, step: int) -> tuple[str, ...]:
    faults = (fault for _, fault in _list_fault_events(trace, step) if fault.kind not in PROCESS_FAULTS)
    return tuple(trace.protocols.name_servers(display_command(fault.text)) for fault in faults)


def _list_active_faults(trace: RunTrace, step: int) -> Iterator[tuple[int, Command]]:
    for began_step, fault in _list_fault_events(trace, step):
        with suppress(UsageError):  # a fault of another release; its losses are still drawn
            yield began_step, parse(fault.text, USER_NODE_LAB if trace.protocols.has_user_nodes else LAB)


def find_cuts(trace: RunTrace, nodes: tuple[NodeId, ...], sides: Sides, step: int) -> frozenset[Pair]:
    """Return the links that the active faults block, except those between `sides`. `nodes` is the whole lab."""
    members = tuple(filter(is_node, nodes))
    links: list[Pair] = []
    for began_step, fault in _list_active_faults(trace, step):
        if isinstance(fault, model.Partition | model.ShapedPartition) and fault.blocks_links:
            with suppress(UsageError):  # an incomplete trace can show too few voters for a ring or a bridge
                links += fault.affected_links(Roster(nodes=members, voters=_find_voters(trace, members, began_step)))
    return frozenset((a, b) for a, b in links if any(a in side and b in side for side in sides))


def _find_voters(trace: RunTrace, nodes: tuple[NodeId, ...], step: int) -> tuple[NodeId, ...]:
    """Return the nodes that shape a ring or a bridge: a lab's current voters, or a simulation's initial ones."""
    if trace.protocols.has_user_nodes:
        return nodes
    if trace.turns and trace.turns[0].replies is not None:  # only a simulation traces replies
        step = trace.turns[0].step
    elif membership := _find_membership(trace, nodes, step):
        return membership.voters
    return tuple(node for node in nodes if trace.value(node, "role", step) not in ("observer", "learner"))


def _find_membership(trace: RunTrace, nodes: tuple[NodeId, ...], step: int) -> Membership | None:
    newest = max(nodes, key=lambda node: trace.int_value(node, "term", step), default="")
    known = current_configuration(trace, newest, step)
    return None if known is None else known.membership


def find_sides(trace: RunTrace, nodes: tuple[NodeId, ...], step: int) -> Sides:
    """Return the groups of nodes that the active faults separate completely, in order of their first node."""
    members = tuple(filter(is_node, nodes))
    splits = [side for _, fault in _list_active_faults(trace, step) for side in _list_separated_groups(fault, members)]
    sides: dict[tuple[bool, ...], list[NodeId]] = {}
    for node in members:
        sides.setdefault(tuple(node in side for side in splits), []).append(node)
    # Clients and services reach every side.
    max(sides.values(), key=len, default=[]).extend(node for node in nodes if node not in members)
    return tuple(map(tuple, sides.values()))


def _list_separated_groups(fault: Command, nodes: tuple[NodeId, ...]) -> Sides:
    if isinstance(fault, model.Isolate):
        return tuple((node,) for node in fault.targets)
    if isinstance(fault, model.Partition) and not fault.one_way:
        return fault.sides if all(any(node in side for side in fault.sides) for node in nodes) else ()
    return ()
