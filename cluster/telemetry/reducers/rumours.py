"""Tracks the spread of rumours in a `ClusterView`.

A rumour's spread time is measured over the processes that exist when it starts. A paused or partitioned node delays it.
A node that crashes before it receives the rumour, or that starts later, does not count: it gets the rumour as part of
catching up, which says nothing about the speed of gossip. The screens count every node, with the module `reach`.
"""

from typing import Final

from msgspec.structs import replace

from cluster.core.types import NODES_MAX, Micros, NodeId
from cluster.core.types import RUMOURS_MAX as RUMOURS_PER_NODE_MAX
from cluster.telemetry.events import RumourLearned
from cluster.telemetry.reducers.bounded import keep_newest
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.view import RUMOURS_MAX, ClusterView, Rumour

STARTUP_RUMOUR: Final = "lab started"
_EVICTED_MAX: Final = NODES_MAX * RUMOURS_PER_NODE_MAX
# How many processes of one node a rumour remembers. A node can restart without end, and only its last process matters
# for the reach. The earlier ones explain who told whom.
_PROCESSES_MAX: Final = 8


def quote_rumour(text: str) -> str:
    """Return the name that follows the word "rumor": the quoted text, or the number of a default such as "rumor 3"."""
    word, _, number = text.partition(" ")
    return number if word == "rumor" and number.isdecimal() else f"“{text}”"


def is_new_rumour(view: ClusterView, event: RumourLearned) -> bool:
    """Check whether `event` is the first report of a rumour. The origin's own report need not arrive first."""
    known = _find_rumour(view, event)
    if event.node == event.origin:
        # An origin that has restarted uses the same keys and versions again.
        return known is None or any(receipt.node == event.origin for receipt in known.learned)
    return known is None and view.evicted_rumours.get(_slot_name(event)) != (event.version, event.text)


def with_new_rumour(view: ClusterView, event: RumourLearned) -> ClusterView:
    """Add the rumour of which `event` is the first report, and evict the oldest one if there are too many."""
    waiting = tuple([name for name, node in view.nodes.items() if node.process != "down" and name != event.node])
    # A report can arrive after the crash of the process that sent it.
    crashes: dict[NodeId, tuple[Micros, ...]] = {
        name: (node.since_us,)
        for name, node in view.nodes.items()
        if node.process == "down" and node.since_us >= event.at_us
    }
    rumours = (
        *view.rumours,
        Rumour(event.key, event.origin, event.version, event.text, event.at_us, (event,), waiting, crashes=crashes),
    )
    evicted = {_slot_name(rumour): (rumour.version, rumour.text) for rumour in rumours[:-RUMOURS_MAX]}
    return replace(
        view,
        rumours=rumours[-RUMOURS_MAX:],
        evicted_rumours=keep_newest(view.evicted_rumours | evicted, _EVICTED_MAX),
    )


def with_receipt(view: ClusterView, event: RumourLearned) -> ClusterView:
    """Record that a known rumour has reached a node, unless the node's process already had it."""
    known = _find_rumour(view, event)
    if known is None or event.node not in view.nodes:
        return view
    if event.node in known.waiting:
        updated = replace(_without_node(known, event.node), learned=(*known.learned, event))
    else:
        earlier = [each for each in (*known.learned, *known.learned_late) if each.node == event.node]
        if earlier and known.find_crash_us(event.node, earlier[-1].at_us) == known.find_crash_us(
            event.node, event.at_us
        ):
            return view
        kept = [each for each in known.learned_late if each not in earlier[:-_PROCESSES_MAX]]
        updated = replace(known, learned_late=(*kept, event))
    return replace(view, rumours=tuple([updated if rumour is known else rumour for rumour in view.rumours]))


def with_crash(view: ClusterView, node: NodeId, at_us: Micros) -> ClusterView:
    """Record that `node` has lost every rumour, and no longer counts for the spread time."""
    rumours = [
        replace(
            _without_node(rumour, node),
            crashes=rumour.crashes | {node: (*rumour.crashes.get(node, ()), at_us)[-_PROCESSES_MAX:]},
        )
        for rumour in view.rumours
    ]
    return replace(view, rumours=tuple(rumours))


def measure_spread_us(view: ClusterView, rumour: Rumour) -> Micros:
    """Return the lab time from a rumour's start to its newest arrival."""
    newest_us = max([receipt.at_us for receipt in rumour.learned], default=rumour.began_us)
    return lab_duration_us(view, rumour.began_us, newest_us)


def _without_node(rumour: Rumour, node: NodeId) -> Rumour:
    return replace(rumour, waiting=tuple([other for other in rumour.waiting if other != node]))


def _find_rumour(view: ClusterView, event: RumourLearned) -> Rumour | None:
    wanted = (event.origin, event.key, event.version, event.text)
    return next(
        (each for each in reversed(view.rumours) if (each.origin, each.key, each.version, each.text) == wanted), None
    )


def _slot_name(rumour: Rumour | RumourLearned) -> str:
    return f"{rumour.origin} {rumour.key}"
