"""Describes each *view* of the membership in one line: the nodes that share it, and the peers that they suspect.

Only running nodes have a view, because a paused node's last report is out of date.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import groupby

from cluster.core.types import NodeId, node_number, sorted_by_number
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.ground_truth import find_present_truth
from cluster.telemetry.view import ClusterView, SuspicionCause
from tui.modes.lab.panes.suspicion import convicted_peers, current_reports
from tui.state import Row, Span
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import count, width_of

_RANGE_LENGTH_MIN = 4  # three names are easier to read than "n1–n3"
_NAMES_WIDTHS = (60, 30, 20, 12, 0)  # a list of names gets the first of these with which its line fits
_TRUTHS = {
    SuspicionCause.CRASHED: Span("down", "dead"),
    SuspicionCause.PARTITIONED: Span("cut off", "warn"),
    SuspicionCause.PAUSED: Span("paused", "paused"),
    SuspicionCause.FALSE: Span("but reachable", "bad"),
}


def render_views(view: ClusterView, width: int, height: int, *, offers_matrix: bool = True) -> list[Row]:
    """Return a rule and a line for each view, the most common first, in at most `height` rows."""
    # Nodes on different sides need separate lines even for the same view, because different peers are cut off.
    by_view: dict[tuple[int, frozenset[NodeId]], list[NodeState]] = defaultdict(list)
    for state in current_reports(view):
        by_view[state.membership_digest, _find_cut_off_peers(view, state.node)].append(state)
    groups = sorted(by_view.values(), key=len, reverse=True)
    view_count = len({digest for digest, _ in by_view})
    summary = f"  {view_count} views of who is alive" if view_count > 1 else "  who is seen as alive"
    title = (Span("MEMBERSHIP", "heading"), Span(summary, "warn" if view_count > 1 else "dim"))
    key: Row = (Span("tab", "key"), Span(" lag matrix", "dim")) if offers_matrix else ()
    lines = [render_rule(title, width, key)]
    if not groups:
        return [*lines, (Span(" No node is reporting.", "dim"),)]
    shown = groups if len(groups) < height else groups[: height - 2]
    observers = [_list_names(tuple(state.node for state in group), width // 4) for group in shown]
    for names, group in zip(observers, shown, strict=True):
        heading = Span(f" {names:{max(map(len, observers))}}  ", "title")
        lines.append((heading, *_describe_view(view, group, width - len(heading[0]))))
    if others := groups[len(shown) :]:
        lines.append((Span(f" {count(sum(map(len, others)), 'more node')} with {len(others)} other views", "dim"),))
    return lines


def _describe_view(view: ClusterView, group: Sequence[NodeState], width: int) -> list[Span]:
    state = group[0]
    alive = 1 + sum(peer.alive for peer in state.peer_statuses)
    ending = "s" if len(group) == 1 else ""
    seen = f"all {alive}" if alive == len(view.nodes) else f"{alive} of {len(view.nodes)}"
    peers: dict[tuple[str, Span], list[NodeId]] = defaultdict(list)
    for verb, truth, peer in _judge_peers(view, state):
        peers[verb, truth].append(peer)
    spans: list[Span] = []
    for names_width in _NAMES_WIDTHS:
        spans = [Span(f"see{ending} {seen} alive", "" if peers else "good")]
        for verb, items in groupby(sorted(peers.items(), reverse=True), key=lambda item: item[0][0]):
            for index, ((_, (fact, style)), names) in enumerate(items):
                spans.append(Span(", " if index else f"; {verb}{ending} "))
                spans += [Span(_list_names(tuple(names), names_width), "title"), Span(f" ({fact})", style)]
        if width_of(spans) <= width:
            break
    return spans


def _find_cut_off_peers(view: ClusterView, node: NodeId) -> frozenset[NodeId]:
    groups = view.connectivity[-1].separated if view.connectivity else ()
    return next((peers for nodes, peers in groups if node in nodes), frozenset())


def _judge_peers(view: ClusterView, state: NodeState) -> Iterator[tuple[str, Span, NodeId]]:
    """Yield the opinion and the real state of each peer that is suspected, or that should be."""
    suspects = convicted_peers(state)
    separated = _find_cut_off_peers(view, state.node)
    for peer in (each.node for each in state.peer_statuses):
        is_suspected = peer in suspects
        if not is_suspected and peer not in separated and view.nodes[peer].process in ("up", "starting"):
            continue
        cause = find_present_truth(view, state.node, peer).cause
        yield "suspect" if is_suspected else "still trust", _TRUTHS[cause], peer


@lru_cache(maxsize=128)
def _list_names(nodes: tuple[NodeId, ...], width: int) -> str:
    """Return `n1 n2 n5–n9`, or `7 nodes` if that is shorter and the names do not fit."""
    parts: list[str] = []
    for _, items in groupby(enumerate(sorted_by_number(nodes)), key=lambda item: node_number(item[1]) - item[0]):
        run = [node for _, node in items]
        parts += [f"{run[0]}–{run[-1]}"] if len(run) >= _RANGE_LENGTH_MIN else run
    names = " ".join(parts)
    return names if len(names) <= width else min(names, count(len(nodes), "node"), key=len)
