"""Answers the debugger's `why rumor` command: along which path a gossip rumor reached a node, and what delayed it.

A node is *infected* in the turn in which it starts or learns the rumor. The *origin* is the node that started the
rumor.
"""

from collections.abc import Sequence
from itertools import chain, islice, takewhile
from typing import Final

from msgspec.structs import replace

from cluster.core.gossip.ready import RumourReceived
from cluster.core.types import NodeId
from cluster.debugger.answers.claim_builders import build_turn_claim
from cluster.debugger.answers.silence import gap_claims
from cluster.debugger.claims import Claim, FaultStarted
from cluster.debugger.gossip.claims import RumourArrival, RumourCoverage, RumourLearned, RumourRelayed, RumourStarted
from cluster.debugger.gossip.obstacles import find_obstacles
from cluster.debugger.gossip.updates import settings_change_claims
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import (
    iter_process_history,
    received_message_id,
    reports_of,
    take_until_process_start,
)
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import Turn

_DELAYED_NODES_MAX: Final = 4  # the maximum number of nodes whose delay one answer explains


class _Rumour:
    """One rumor, and the turns in which it infected nodes up to a step.

    Attributes:
        start: The turn that started the rumor, or None if the trace does not have it.
        infections: For each node, the turns that infected it, oldest first. There can be several, because a node
            forgets the rumor when it restarts.
    """

    def __init__(self, trace: RunTrace, infection: Turn, report: RumourReceived, until_step: int) -> None:
        self.origin = report.origin
        self.text = report.text
        turns = [turn for turn in trace.turns if turn.step <= until_step and _infects(turn, report)]
        # An origin that restarts can start an identical rumor again.
        starts = [turn.step for turn in turns if not turn.sender]
        first = max([step for step in starts if step <= infection.step], default=0)
        last = min([step - 1 for step in starts if step > infection.step], default=until_step)
        turns = [turn for turn in turns if first <= turn.step <= last]
        self.start = next((turn for turn in turns if not turn.sender), None)
        self.first_step = turns[0].step
        self.infections: dict[NodeId, list[Turn]] = {}
        for turn in turns:
            self.infections.setdefault(turn.node, []).append(turn)

    def is_known_to(self, node: NodeId, step: int) -> bool:
        return node in self.infections and self.infections[node][0].step <= step


def _infects(turn: Turn, rumour: RumourReceived) -> bool:
    return any(replace(report, sender=rumour.sender) == rumour for report in reports_of(turn, RumourReceived))


def matching_rumours(turn: Turn, text: str) -> list[RumourReceived]:
    """Return the rumors that a turn started or learned. If `text` is given, return only those with that text."""
    wanted = text.casefold().split()
    return [report for report in reports_of(turn, RumourReceived) if wanted in ([], report.text.casefold().split())]


def rumour_claims(turn: Turn) -> list[Claim]:
    """Return one claim for each rumor that the node started or learned in `turn`."""
    return [
        RumourLearned(turn.step, turn.node, report.sender, report.text)
        if turn.sender
        else RumourStarted(turn.step, turn.node, report.text)
        for report in reports_of(turn, RumourReceived)
    ]


def explain_rumour(
    trace: RunTrace, text: str, targets: Sequence[NodeId], nodes: Sequence[NodeId], step: int
) -> list[Claim]:
    """Explain how the newest rumor with `text` reached the nodes `targets`. An empty `text` matches any rumor.

    If `targets` is empty, summarize the rumor's spread among `nodes`, and explain the most delayed nodes.
    """
    seen = [(turn, report) for turn in trace.turns if turn.step <= step for report in matching_rumours(turn, text)]
    if not seen:
        return []
    started = [(turn, report) for turn, report in seen if not turn.sender]
    rumour = _Rumour(trace, *(started or seen)[-1], step)
    if targets:
        return [claim for node in targets for claim in _explain_arrival(trace, rumour, node, step)]
    uncounted = tuple([node for node in nodes if not _counts_towards_spread(trace, rumour, node, step)])
    nodes = [node for node in nodes if node not in uncounted]
    reached = [node for node in nodes if node in rumour.infections]
    lacking = [node for node in nodes if node not in rumour.infections]
    unknown = [node for node in lacking if trace.find_gap(node, _earliest_relevant_step(rumour), step) is not None]
    missing = [node for node in lacking if node not in unknown]
    answer: list[Claim] = [
        RumourCoverage(step, rumour.origin, rumour.text, tuple(reached), tuple(missing), tuple(unknown), uncounted)
    ]
    slowest, *others = [*missing, *sorted(reached, key=lambda node: -rumour.infections[node][0].step)]
    answer += _explain_arrival(trace, rumour, slowest, step)
    delays = (
        arrival
        for node in others
        if (arrival := _explain_arrival(trace, rumour, node, step))
        and (node in missing or any(isinstance(claim, FaultStarted) for claim in arrival))
    )
    answer += chain.from_iterable(islice(delays, _DELAYED_NODES_MAX - 1))
    return [*answer, *gap_claims(trace, unknown[:1], _earliest_relevant_step(rumour), step)]


def explain_infection(trace: RunTrace, turn: Turn, report: RumourReceived) -> list[Claim]:
    """Explain the path by which the rumor in `report` reached the node that it infected in `turn`."""
    return _infection_path(trace, _Rumour(trace, turn, report, turn.step), turn)


def _earliest_relevant_step(rumour: _Rumour) -> int:
    """Return the first step at which a node can have had the rumor: the rumor's start, or 0 if that is not traced."""
    return 0 if rumour.start is None else rumour.start.step


def _counts_towards_spread(trace: RunTrace, rumour: _Rumour, node: NodeId, step: int) -> bool:
    """As in `cluster.telemetry.reducers.rumours`, a node that crashed first, or started later, does not count."""
    if rumour.start is None:
        return True
    if node in rumour.infections:
        return _late_start(trace, rumour, node, rumour.infections[node][0].step) is None
    return _late_start(trace, rumour, node, step) is None and trace.process_state(node, step) != "down"


def _late_start(trace: RunTrace, rumour: _Rumour, node: NodeId, step: int) -> Turn | None:
    """Return the last start of the node's process up to `step`, if it came after the start of the rumor."""
    turns = takewhile(lambda turn: turn.step > rumour.first_step, trace.turns_back_from(node, step))
    return next((turn for turn in turns if turn.input_kind == START), None)


def _explain_arrival(trace: RunTrace, rumour: _Rumour, node: NodeId, step: int) -> list[Claim]:
    """Explain how and when the rumor reached `node`, or why it has not arrived by `step`."""
    infection = rumour.infections[node][0] if node in rumour.infections else None
    until = step if infection is None else infection.step
    answer = gap_claims(trace, (node,), _earliest_relevant_step(rumour), until)
    start = rumour.start
    if infection is not None and (late_start := _late_start(trace, rumour, node, until)) is not None:
        answer.append(build_turn_claim(trace, late_start))  # the time since the rumor's start would be misleading
    elif start is not None and not answer and node != rumour.origin:
        last = infection or trace.last_turn_until(step)
        answer.append(RumourArrival(last.step, node, rumour.text, infection is not None, last.at_us - start.at_us))
    if infection is not None:
        return [*answer, *_infection_path(trace, rumour, infection)]
    # Once a second node has the rumor, it no longer depends on the origin.
    relayed = [turns[0].step for each, turns in rumour.infections.items() if each != rumour.origin]
    origin = {rumour.origin: min(relayed, default=step)}
    return [
        *answer,
        *(() if start is None else (RumourStarted(start.step, start.node, rumour.text),)),
        *find_obstacles(trace, node, origin, rumour.is_known_to, rumour.first_step, step),
        *settings_change_claims(take_until_process_start(trace.turns_back_from(node, step))),
    ]


def _infection_path(trace: RunTrace, rumour: _Rumour, infection: Turn) -> list[Claim]:
    """List the hops from the origin to one infection, newest first, then what delayed the nodes on that path."""
    path: list[Claim] = []
    relays: dict[NodeId, int] = {}  # node -> the step at which it sent the rumor on
    turn = infection
    while turn.sender:
        source = _infection_of_sender(trace, rumour, turn)
        waited_us = None if source is None else turn.at_us - source.at_us
        path.append(
            RumourRelayed(turn.step, turn.node, turn.sender, received_message_id(trace, turn), rumour.text, waited_us)
        )
        if source is None:
            path += gap_claims(trace, (turn.sender,), 0, turn.step)
            break
        relays.setdefault(source.node, (trace.sending_turn(turn.trigger) or turn).step)
        turn = source
    else:
        path.append(RumourStarted(turn.step, turn.node, rumour.text))
    if not infection.sender:
        return path
    obstacles = find_obstacles(trace, infection.node, relays, rumour.is_known_to, rumour.first_step, infection.step)
    return [*path, *obstacles, *settings_change_claims(iter_process_history(trace, infection))]


def _infection_of_sender(trace: RunTrace, rumour: _Rumour, turn: Turn) -> Turn | None:
    """Find the turn that infected the sender of the message that `turn` received.

    Return None if the trace does not have that turn, or if a missing part of the trace may hide it.
    """
    sending = trace.sending_turn(turn.trigger)
    if sending is None:
        return None
    earlier = [each for each in rumour.infections.get(turn.sender, ()) if each.step <= sending.step]
    return earlier[-1] if earlier and trace.find_gap(turn.sender, earlier[-1].step, sending.step) is None else None
