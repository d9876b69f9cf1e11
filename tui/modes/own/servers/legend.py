"""The symbol legends that the dashboard shows when it runs real servers, such as etcd.

A *role probe* is the periodic request that asks a server whether it is the leader.
"""

from __future__ import annotations

from cluster.commands.dialect import LabKind
from tui.modes.lab.legend import fault_symbols
from tui.modes.own import legend as own_legend
from tui.modes.own.servers.view import UNRESPONSIVE_GLYPH
from tui.state import UiState
from tui.widgets.legend import Legend, Symbol, node_symbol

_LIVE_LEGEND: Legend = {
    "Servers": [
        node_symbol("leader", "leader, according to its role probe"),
        node_symbol("stale", "stale leader: still reports itself as the leader"),
        node_symbol("follower", "follower, or a server that has no role probe"),
        Symbol(UNRESPONSIVE_GLYPH, "warn", "no response to the role probe"),
        *(node_symbol(state) for state in ("paused", "dead", "starting")),
        Symbol("t3", "text", "term"),
        Symbol("▸ •", "marked", "selected server, marked server", "> +"),
        Symbol("A B", "side.a", "partition sides, largest first"),
        Symbol("id", "text", "node ID, which commands accept as an alias"),
        Symbol("pending", "text", "workload requests without a response"),
    ],
    "Links": [
        Symbol("1.2k", "text", "bytes per second through the proxies"),
        Symbol("╳", "bad", "partitioned"),
        Symbol("~", "warn", "delayed or throttled"),
    ],
}


def legend(ui: UiState) -> Legend:
    """Return the legend of the Live or Faults screen."""
    if ui.screen == "faults":
        return {**own_legend.legend(ui), "Faults": fault_symbols(LabKind.SERVERS)}
    return {
        **_LIVE_LEGEND,
        **{title: each for title, each in own_legend.legend(ui).items() if title not in ("Nodes", "Links")},
    }
