"""Looks up the settings and distances at a step of a trace, and cites the commands that changed them."""

from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import Final

from cluster.commands import display_command
from cluster.commands.places import NO_PLACES, Places
from cluster.commands.settings import ELECTION_TIMEOUT
from cluster.core.policy import Policy
from cluster.core.types import Micros, NodeId
from cluster.debugger.blockers import Cause
from cluster.debugger.traces.trace import RunTrace
from cluster.text.phrases import join_words

TIMEOUT_SETTINGS: Final = (ELECTION_TIMEOUT, "election_min_us", "election_max_us")


def find_policy(trace: RunTrace, node: NodeId, step: int) -> Policy:
    """Return the settings with which the nodes started, with the node's own ones as of `step`."""
    return trace.places_at(step).policy_of(node, trace.start_policy)


def find_usual_timeout_us(trace: RunTrace) -> Micros:
    """Return the longest election timeout of a node that has no setting of its own."""
    return trace.start_policy.raft.election_max_us


def list_hasty_nodes(trace: RunTrace, nodes: Iterable[NodeId], step: int) -> list[NodeId]:
    """List the nodes whose own election timeout can be shorter than the usual one."""
    usual_us = trace.start_policy.raft.election_min_us
    return [node for node in nodes if find_policy(trace, node, step).raft.election_min_us < usual_us]


def cite_settings(trace: RunTrace, nodes: Iterable[NodeId], names: Collection[str], step: int) -> Cause:
    """Return the commands that gave these nodes their own values of some settings, as in `'set pre_vote off at n5'`."""
    places = trace.places_at(step)
    settings = [each for node in nodes for each in places.settings_of(node) if each.setting in names]
    return _cite(trace, [partial(lambda own, places: own in places.settings, own) for own in settings], step)


def cite_round_trips(trace: RunTrace, node: NodeId, peers: Iterable[NodeId], step: int, since_us: Micros = 0) -> Cause:
    """Return the `rtt` commands since a time that set the present distances between a node and its peers."""
    zones = trace.places_at(step).zones

    def has_distance(peer: NodeId, places: Places) -> bool:
        return places.zones.one_way_us(node, peer) == zones.one_way_us(node, peer)

    distant = [peer for peer in peers if zones.one_way_us(node, peer)]
    return _cite(trace, [partial(has_distance, peer) for peer in distant], step, since_us)


def _cite(trace: RunTrace, conditions: Iterable[Callable[[Places], bool]], step: int, since_us: Micros = 0) -> Cause:
    """Quote the newest command that made each condition true. The zones with which a run starts have none."""
    texts: dict[int, str] = {}  # by position in `place_changes`
    changes = [change for change in trace.place_changes if change[0] <= step]
    for holds in conditions:
        for position, (_, event) in reversed(list(enumerate(changes))):
            if holds(changes[position - 1][1].places if position else NO_PLACES):
                continue
            if event.text and event.at_us >= since_us:
                undo = "" if event.cause == "command" else "the undo of "
                texts[position] = f"{undo}'{display_command(event.text)}'"
            break
    quotes = join_words([texts[position] for position in sorted(texts)])
    return Cause(quotes, setting_steps=frozenset(changes[position][0] for position in texts))
