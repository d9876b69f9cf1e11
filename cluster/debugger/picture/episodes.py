"""Chooses the period and the focus of an instant replay: an election, a suspicion, a rumor or a write."""

from bisect import bisect_left
from collections.abc import Collection
from typing import Final

from cluster.core.detect.events import VerdictChanged
from cluster.core.gossip.ready import RumourReceived
from cluster.core.kv.ops import Put
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.debugger.picture.clip import Clip, Footage
from cluster.debugger.picture.focus import RUMOUR, SUSPICION, Focus
from cluster.debugger.picture.observed import ObservedFocus, list_new_suspects
from cluster.debugger.raft.summaries import client_requests, unwrap_operation
from cluster.debugger.traces.participants import is_node
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.traces.turn_queries import reports_of
from cluster.telemetry.tracing.observed import Emitted
from cluster.telemetry.tracing.turns import Turn

_MARGIN_US: Final[Micros] = 10 * MS
_ROUTINE_US: Final[Micros] = 100 * MS  # shown after a step that belongs to no episode
_EPISODE_MAX_US: Final[Micros] = 12 * SECOND
_RARE_LEAD_US: Final[Micros] = SECOND  # a rare message this long before a step may have led to it
_PLAYED_STEPS_MAX: Final = 5_000


def clip_episode(run: Footage, step: int, peer: NodeId = "") -> Clip:
    """Return the clip that shows `step` of a whole run. `peer` chooses among several suspicions in that step."""
    for turn in run.trace.turns_at(step):
        for verdict in reports_of(turn, VerdictChanged):
            if peer in ("", verdict.subject):
                return _clip_suspicion(run, turn, verdict)
        if rumours := reports_of(turn, RumourReceived):
            return clip_rumour(run, rumours[-1])
        if run.trace.value(turn.node, "leader", step) is None or turn.change("role"):
            return _clip_election(run, turn)
    at_us = run.time_of_step(step)
    return Clip(_narrow(run, at_us - _MARGIN_US, at_us + _ROUTINE_US), Focus())


def find_newest_rumour(trace: RunTrace, until_step: int) -> RumourReceived | None:
    """Return the last rumor that a node started up to a step."""
    for turn in reversed(trace.turns_within(0, until_step)):
        if not turn.sender and (rumours := reports_of(turn, RumourReceived)):
            return rumours[-1]
    return None


def clip_rumour(run: Footage, rumour: RumourReceived) -> Clip:
    """Return the clip in which a rumor spreads. The run must include a node that learns it."""
    focus = Focus(RUMOUR, rumour=rumour)
    learned_us: dict[NodeId, Micros] = {}
    for turn in filter(focus.learns_rumour, run.trace.turns):
        learned_us.setdefault(turn.node, turn.at_us)
    began_us = min(learned_us.values())
    # If some nodes never got the rumor, go on for long enough to show why.
    tail_us = 0 if len(learned_us) == len(run.nodes) else 5 * _ROUTINE_US
    ended_us = min(max(learned_us.values()) + tail_us, began_us + 2 * _EPISODE_MAX_US)
    return Clip(_narrow(run, began_us - _MARGIN_US, ended_us), focus)


def clip_write(run: Footage, key: str, value: str, until_step: int) -> Clip | None:
    """Return the clip from the last request for a write until its commit, or None if no node received the request."""
    for turn in reversed(run.trace.turns_within(run.first_step, until_step)):
        operations = map(unwrap_operation, client_requests(turn))
        if any(isinstance(each, Put) and (each.key, each.value) == (key, value) for each in operations):
            index = run.trace.int_value(turn.node, "last_index", turn.step)
            commits_us = (
                later.at_us
                for later in run.trace.turns_within(turn.step - 1, run.last_step)
                if later.node == turn.node and run.trace.int_value(turn.node, "commit", later.step) >= index
            )
            # It has no margins, which would add the workload's writes.
            return Clip(_narrow(run, turn.at_us, next(commits_us, turn.at_us + _ROUTINE_US)), Focus(key=key))
    return None


def _clip_suspicion(run: Footage, turn: Turn, verdict: VerdictChanged) -> Clip:
    silence_us = min(verdict.silence_us, _EPISODE_MAX_US)
    # The silence is measured on the node's clock, which `pace` slows down.
    since_us = turn.at_us + turn.clock_offset_us - silence_us - _ROUTINE_US
    earlier = (each.at_us for each in run.trace.turns_before(turn) if each.at_us + each.clock_offset_us <= since_us)
    return Clip(_narrow(run, next(earlier, 0), turn.at_us + 2 * _ROUTINE_US), Focus(SUSPICION, verdict.subject))


def _clip_election(run: Footage, turn: Turn) -> Clip:
    """Return the clip from the node's last contact with a leader until the next leader's first commit."""
    trace = run.trace
    contact = trace.last_change(turn.node, "leader_heard_us", turn.step - 1)
    began_us = max(contact.at_us if contact is not None else 0, turn.at_us - _EPISODE_MAX_US)
    winner = ""
    ended_us = turn.at_us + _ROUTINE_US
    for later in trace.turns_within(turn.step - 1, run.last_step):
        if later.at_us > turn.at_us + _EPISODE_MAX_US:
            break
        if not winner and (role := later.change("role")) is not None and role.after == "leader":
            winner = later.node
            ended_us = later.at_us + _ROUTINE_US
        if later.node == winner and later.change("commit"):
            ended_us = later.at_us
            break
    return Clip(_narrow(run, began_us - _MARGIN_US, ended_us), Focus())


def clip_observed_step(run: Footage, step: int, message_id: int = 0) -> Clip:
    """Return the clip around a step of user-supplied nodes, with the whole journey of the message `message_id`."""
    at_us = run.time_of_step(step)
    earlier = _narrow(run, at_us - _RARE_LEAD_US, at_us).list_turns()
    times_us = [at_us - _ROUTINE_US, at_us + _ROUTINE_US]
    times_us += [
        turn.at_us for turn in earlier if isinstance(turn.input, Emitted) and not turn.input.message.is_routine
    ]
    numbers = [message_id]
    for turn in run.trace.turns_at(step):
        suspects = list_new_suspects(turn)
        last_heard = (each.trigger for each in run.trace.turns_before(turn) if each.sender in suspects)
        numbers += [turn.trigger, next(last_heard, 0) if suspects else 0]
    for message in filter(None, map(run.trace.find_message, numbers)):
        times_us += [each.at_us for each in (message.sent, message.received, message.lost) if each is not None]
    since_us = max(min(times_us), at_us - _EPISODE_MAX_US) - _MARGIN_US
    footage = _narrow(run, since_us, min(max(times_us), at_us + _EPISODE_MAX_US))
    return Clip(footage, ObservedFocus(message_ids=(message_id,)))


def clip_rest(run: Footage, step: int) -> Clip:
    """Return the clip that plays user-supplied nodes from a step on, at about their real speed."""
    first_step = max(run.first_step, step - 1)
    footage = run._replace(first_step=first_step, last_step=min(run.last_step, first_step + _PLAYED_STEPS_MAX))
    return Clip(footage, ObservedFocus(), is_slow_motion=False)


def clip_value(run: Footage, value: int, message_ids: Collection[int]) -> Clip | None:
    """Return the clip in which the messages `message_ids` deliver a broadcast value, or None if the trace has none."""
    times_us = [turn.at_us for turn in map(run.trace.handling_turn, message_ids) if turn is not None]
    if not times_us:
        return None
    nodes = tuple(filter(is_node, run.nodes))
    tail_us = 0 if len(times_us) == len(nodes) else 5 * _ROUTINE_US
    footage = _narrow(run._replace(nodes=nodes), min(times_us) - _MARGIN_US, max(times_us) + tail_us)
    rumour = RumourReceived("", "", 0, "", str(value))
    return Clip(footage, ObservedFocus(RUMOUR, rumour=rumour, message_ids=tuple(message_ids)))


def _narrow(run: Footage, since_us: Micros, until_us: Micros) -> Footage:
    steps = range(run.first_step, run.last_step + 1)
    first = bisect_left(steps, since_us, key=run.time_of_step)
    last = bisect_left(steps, until_us + 1, key=run.time_of_step)
    return run._replace(first_step=steps[max(0, first - 1)], last_step=steps[max(0, last - 1)])
