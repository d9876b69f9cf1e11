"""Explains why a Raft leader has not received the acknowledgements that would commit an entry."""

from typing import Final

from cluster.core.effects import FromPeer
from cluster.core.raft.messages import AppendEntriesResponse
from cluster.core.raft.quorum import majority
from cluster.core.types import MS, Micros, NodeId
from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.answers.settings import cite_round_trips
from cluster.debugger.blockers import (
    Blocker,
    Cause,
    Hindrance,
    describe_blockers,
    find_blockers,
)
from cluster.debugger.raft.leader_loss import explain_step_down
from cluster.debugger.raft.leader_terms import (
    find_next_role_change,
    list_voters,
)
from cluster.debugger.traces.fault_periods import FOREVER_US
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import Turn
from cluster.text.durations import format_duration
from cluster.text.phrases import join_words

_COMMIT_US: Final[Micros] = 5 * MS  # an entry that is left alone for this long is committed


def explain_missing_acks(trace: RunTrace, appended: Turn, index: int, step: int, at_us: Micros) -> Cause:
    """Say what has kept a majority from acknowledging an entry to the leader that appended it, if that is known."""
    leader = appended.node
    conditions = Conditions(trace, appended.at_us, at_us, step)
    voters = list_voters(trace, leader, step)
    step_down = find_next_role_change(trace, appended, step)
    last_led_step = step if step_down is None else step_down.step - 1  # a follower ignores acknowledgements
    acknowledged = _list_acknowledging_voters(trace, leader, index, appended, last_led_step)
    own = conditions.list_stops(leader)
    if step_down is not None and step_down.input_kind == START:
        own = [stop._replace(end_us=FOREVER_US) if stop.blocker.cause == "down" else stop for stop in own]
    elif step_down is not None:
        own.append(Hindrance(Blocker("stepped_down", leader), step_down.at_us, FOREVER_US))
    waits = {}
    for voter in voters:
        hindrances = list(own)
        if voter not in acknowledged:
            hindrances += conditions.list_disk_faults(voter, at_us - appended.at_us)
            hindrances += conditions.list_round_trip(leader, voter) if voter != leader else ()
        if voter == leader or voter not in acknowledged:
            waits[voter] = conditions.build_wait(hindrances)
    count = len(voters) - majority(len(voters)) + 1
    distance = Cause()
    zones = trace.places_at(appended.step).zones
    trips_us = {voter: 2 * zones.one_way_us(leader, voter) for voter in waits}
    distant = [
        voter for voter, trip_us in trips_us.items() if trip_us and at_us - appended.at_us < trip_us + _COMMIT_US
    ]
    blockers = find_blockers([*waits.values()], count, _COMMIT_US).causes
    if distant:
        # A distant voter could not have answered yet, so a fault that hinders only such voters is no cause.
        near = [wait for voter, wait in waits.items() if voter not in distant]
        near_blockers = find_blockers(near, count - len(distant), _COMMIT_US).causes
        is_enough = bool(near_blockers) or len(distant) >= count
        is_simpler = {each.origin for each in near_blockers} < {each.origin for each in blockers}
        if is_enough and (is_simpler or not blockers):
            blockers = near_blockers
            nearest = min(distant, key=trips_us.__getitem__)
            trip = format_duration(trips_us[nearest])
            distance = Cause(f"the round trip to {nearest} in {zones.zone_of(nearest)} takes {trip}")
            distance = distance.then(" since ", cite_round_trips(trace, leader, [nearest], appended.step))

    def name_traffic(network_faults: set[Blocker]) -> str:
        cut_off = [voter for voter, wait in waits.items() if not network_faults.isdisjoint(wait.list_blockers())]
        return f"{leader}'s traffic with {join_words(cut_off)}"

    others = [blocker for blocker in blockers if blocker.cause != "stepped_down"]
    cause = describe_blockers(others, name_traffic).then(", and ", distance)
    if step_down is None or step_down.input_kind == START or (others and len(others) == len(blockers)):
        return cause
    resignation = explain_step_down(trace, step_down)
    return resignation if cause.faults <= resignation.faults else cause.then(", and ", resignation)


def _list_acknowledging_voters(trace: RunTrace, leader: NodeId, index: int, appended: Turn, step: int) -> set[NodeId]:
    voters = {leader} if trace.int_value(leader, "durable_index", step) >= index else set()
    for turn in trace.turns_of(leader, step)[trace.turn_index(appended) :]:
        response = turn.input.message if isinstance(turn.input, FromPeer) else None
        if isinstance(response, AppendEntriesResponse) and response.accepted and response.match_index >= index:
            voters.add(turn.sender)
    return voters
