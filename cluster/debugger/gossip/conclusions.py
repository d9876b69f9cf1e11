"""Concludes how a rumor reached a node, or why it has not."""

from collections.abc import Sequence
from itertools import takewhile

from cluster.debugger.answers.hindrances import Conditions
from cluster.debugger.blockers import Cause, describe_blockers, find_blockers
from cluster.debugger.claims import Claim, FaultStarted
from cluster.debugger.gossip.claims import RumourArrival, RumourCoverage, RumourRelayed, RumourStarted
from cluster.debugger.gossip.rumours import matching_rumours
from cluster.debugger.traces.trace import RunTrace
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count


def conclude_rumour(trace: RunTrace, chain: Sequence[Claim]) -> Cause:
    """Return the conclusion of an answer about a rumor, or none for any other answer."""
    match chain:
        case [RumourCoverage() as coverage, RumourArrival() as arrival, *causes]:
            total = format_count(len(coverage.reached) + len(coverage.missing) + len(coverage.unknown), "node")
            slowest = _explain_arrival(trace, arrival, causes, " last," if arrival.has_arrived else "")
            return slowest.within(f"the rumor {coverage.text!r} reached {len(coverage.reached)} of {total}; it ")
        case [RumourArrival() as arrival, *causes]:
            return _explain_arrival(trace, arrival, causes).within(f"the rumor {arrival.text!r} ")
        case [RumourRelayed() as hop, *_]:
            return Cause(f"the rumor {hop.text!r} reached {hop.node} {_describe_path(chain)}")
    return Cause()


def _describe_path(chain: Sequence[Claim]) -> str:
    path: list[str] = []
    for hop in chain:
        if not isinstance(hop, RumourRelayed):
            break
        path = [hop.sender, *(path or [hop.node])]
    return f"via {' → '.join(path)}"


def _explain_arrival(trace: RunTrace, arrival: RumourArrival, causes: Sequence[Claim], rank: str = "") -> Cause:
    node = arrival.node
    text = f"reached {node}{rank} after {format_duration(arrival.delay_us)}"
    text = f"{text} {_describe_path(causes)}" if arrival.has_arrived else f"has not {text}"
    start = next((claim for claim in causes if isinstance(claim, RumourStarted)), None)
    own_causes = takewhile(lambda claim: not isinstance(claim, RumourArrival), causes)
    if start is None:
        return Cause(text)
    cited = {claim.fault for claim in own_causes if isinstance(claim, FaultStarted)}
    # Once another node has the rumor, it no longer depends on the origin.
    relayed_step = next(
        (
            turn.step
            for turn in trace.turns_after(start.step)
            if (turn.sender and matching_rumours(turn, start.text)) or turn.step >= arrival.step
        ),
        arrival.step,
    )
    at_origin_us = trace.last_turn_until(relayed_step).at_us - trace.last_turn_until(start.step).at_us
    source = start.node if 2 * at_origin_us > arrival.delay_us else node
    start_us = trace.last_turn_until(start.step).at_us
    conditions = Conditions(trace, start_us, start_us + arrival.delay_us, arrival.step, is_background=True)
    blockers = find_blockers([conditions.build_gossip_wait(source, node)]).causes
    if not any(not blocker.fault or blocker.fault in cited for blocker in blockers):
        return Cause(text)
    return describe_blockers(blockers, "gossip").within(f"{text}, because ")
