"""Fits many nodes into few rows: nodes in the same situation share a row, which is called a *bundle*."""

from collections.abc import Hashable, Sequence

from tui.widgets.logs_picture.comparison import Comparison
from tui.widgets.logs_picture.description import NodeLog, Side

Bundle = list[NodeLog]


def bundle_nodes(sides: Sequence[Side], comparison: Comparison, rows_max: int) -> list[list[Bundle]]:
    """Return each side's bundles. If those are still too many, omit the least notable, and leave a row to say so."""
    if sum(len(side.nodes) for side in sides) <= rows_max:
        return [[[node] for node in side.nodes] for side in sides]
    by_side = []
    for side in sides:
        bundles: dict[Hashable, Bundle] = {}
        for node in side.nodes:
            bundles.setdefault(_classify(node, comparison), []).append(node)
        by_side.append(list(bundles.values()))
    ranked = sorted((bundle for side in by_side for bundle in side), key=lambda each: _rank(each[0], comparison))
    kept = {bundle[0].name for bundle in (ranked if len(ranked) <= rows_max else ranked[: max(1, rows_max - 1)])}
    return [[bundle for bundle in side if bundle[0].name in kept] for side in by_side]


def _classify(node: NodeLog, comparison: Comparison) -> Hashable:
    if node.state in ("leader", "stale") or node.cursor.has_pointer:
        return node.name
    standing = comparison.standings.get(node.name)
    if standing is None:
        return node.state, node.cursor.is_marked, *node.details.values()
    # Entries in flight are ignored, or the rows would change in every frame. So is a cut-off follower's campaign.
    end = standing.log.last_index if standing.behind or standing.fate else None
    state = "follower" if node.state == "candidate" else node.state
    return state, node.cursor.is_marked, end, standing.fate, standing.diverges_at, node.replaced is None


def _rank(node: NodeLog, comparison: Comparison) -> tuple[bool, ...]:
    standing = comparison.standings.get(node.name)
    is_diverged, is_behind = (bool(standing.fate), bool(standing.behind)) if standing else (False, False)
    return node.state != "leader", not node.cursor.has_pointer, node.state != "stale", not is_diverged, not is_behind
