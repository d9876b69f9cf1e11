"""The LINKS pane: the message rate and faults of each link, then the message types.

A *link* is one direction of traffic between two endpoints, such as n1 → n2. The pane draws the links as a matrix if
there is room. Otherwise it lists them, starting with the links on which messages are held back or dropped.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.core.types import sorted_by_number
from cluster.faults.plan import LinkFault
from cluster.telemetry.traffic import LinkTraffic, TypeTraffic
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import faulty_links
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, format_number

_NAME_WIDTH = 9
_COLUMN_WIDTH_MIN = 6
_COLUMN_WIDTH_MAX = 9
_TYPE_WIDTH = 24
_TYPE_TABLE_LINES_MIN = 4


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    counts = view.traffic.counts
    if not counts.links:
        return fit([((" no messages yet", "dim"),)], width, height)
    others = {end for link in counts.links for end in (link.source, link.target)} - view.nodes.keys()
    ends = [*sorted_by_number(view.nodes), *sorted(others)]
    cells = min(_COLUMN_WIDTH_MAX, (width - _NAME_WIDTH) // len(ends))
    if cells >= _COLUMN_WIDTH_MIN and len(ends) < height:
        lines = _matrix_rows(view, ends, cells)
    else:
        lines = _list_rows(view, max(2, height - 1))
    types = sorted(counts.types, key=lambda each: (-each.sent_per_s, -each.sent))
    return fit([*lines, *_type_rows(types, height - len(lines))], width, height, ascii=ui.ascii)


def format_rate(per_s: float) -> str:
    if per_s >= 9_999.5:
        return f"{per_s / 1000:.0f}k"
    return "<1" if 0 < per_s < 1 else f"{per_s:.0f}"


def _describe_link(link: LinkTraffic | None, fault: LinkFault | None) -> Span:
    """Return a link's fault glyph, if any, and its message rate. If messages are held, show their number instead."""
    if link is not None and link.held:
        return f"‖{link.held}", "accent"
    rate = format_rate(link.sent_per_s) if link is not None and link.sent_per_s else ""
    if fault is not None and fault.cut:
        return f"╳{rate}", "bad"
    if link is not None and link.dropped_per_s:
        return f"∴{rate}", "warn"
    if fault is not None:
        return f"~{rate}", "warn"
    return (rate, "text") if rate else ("·", "dim")


def _matrix_rows(view: ClusterView, endpoints: Sequence[str], column_width: int) -> list[Row]:
    links = {(link.source, link.target): link for link in view.traffic.counts.links}
    faults = faulty_links(view)
    lines: list[Row] = [
        ((" " * _NAME_WIDTH + "".join(end[: column_width - 1].rjust(column_width) for end in endpoints), "axis"),)
    ]
    for source in endpoints:
        row = [_describe_link(links.get((source, target)), faults.get((source, target))) for target in endpoints]
        lines.append(
            ((f" {source}".ljust(_NAME_WIDTH), "axis"), *((text.rjust(column_width), style) for text, style in row))
        )
    return lines


def _list_rows(view: ClusterView, height: int) -> list[Row]:
    faults = faulty_links(view)
    links = sorted(view.traffic.counts.links, key=lambda link: (-link.held, -link.dropped_per_s, -link.sent_per_s))
    shown = links[: height - 1]
    title = f" {len(shown)} of {len(links)} links"
    lines: list[Row] = [((f"{title:<19}{'rate':>7}{'sent':>11}{'dropped':>10}", "axis"),)]
    for link in shown:
        rate, style = _describe_link(link, faults.get((link.source, link.target)))
        lines.append(
            (
                (f" {link.source} → {link.target}".ljust(19), "text"),
                (rate.rjust(7), style),
                (f"{format_number(link.sent):>11}{format_number(link.dropped):>10}", "dim"),
                (f"  fault #{link.fault}" if link.fault else "", "warn"),
            )
        )
    return lines


def _type_rows(types: Sequence[TypeTraffic], height: int) -> list[Row]:
    """Return a table of the message types, or one line with the current rates if there is little room."""
    if height < _TYPE_TABLE_LINES_MIN:
        rates = [f"{each.type or '(no type)'} {format_rate(each.sent_per_s)}" for each in types if each.sent_per_s]
        return [((" " + " · ".join(rates), "dim"),)]
    lines: list[Row] = [(), ((f" {'type':<{_TYPE_WIDTH}}{'rate':>6}{'sent':>11}{'dropped':>10}{'bytes':>13}", "axis"),)]
    for each in types:
        name = (each.type or "(no type)")[:_TYPE_WIDTH]
        lines.append(
            (
                (f" {name:<{_TYPE_WIDTH}}{format_rate(each.sent_per_s):>6}{format_number(each.sent):>11}", "text"),
                (f"{format_number(each.dropped):>10}", "warn" if each.dropped else "dim"),
                (f"{format_number(each.sent_bytes):>13}", "dim"),
            )
        )
    return lines
