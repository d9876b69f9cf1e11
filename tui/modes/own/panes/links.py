"""The LINKS pane: the rate and faults of each link, then the message types. Rates of servers are in bytes.

A *link* is one direction of traffic between two endpoints, such as n1 → n2. The pane draws the links as a matrix if
there is room. Otherwise it lists them, starting with the most disturbed ones.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from cluster.commands.roster import Pair
from cluster.commands.targets import CLIENT, is_port, without_port
from cluster.core.types import sorted_by_number
from cluster.faults.plan import LinkFault, compose_links
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, LinkTraffic, TypeTraffic
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.reporters import shorten_name
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, format_number

_COLUMN_WIDTH_MIN = 6
_BYTE_COLUMNS_WIDTH = 17  # of a list of links between servers
_UNITS = ("", "k", "M", "G", "T")
_TYPE_WIDTH = 24
_TYPE_TABLE_LINES_MIN = 4


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    counts = view.traffic.counts
    faults = _faults_by_cell(view)
    if not counts.links and not (view.servers and faults):
        text = " no traffic through a proxy yet" if view.servers else " no messages yet"
        return fit([(Span(text, "dim"),)], width, height)
    others = {end for link in counts.links for end in (link.source, link.target)}.union(*faults) - view.nodes.keys()
    ends = [*sorted_by_number(view.nodes), *sorted(others)]
    name_width = max(len(view.name_of(end)) for end in ends) if view.servers else 8
    column_width = min(11 if view.servers else 9, (width - name_width - 2) // len(ends))
    if column_width >= _COLUMN_WIDTH_MIN and len(ends) < height:
        lines = _matrix_rows(view, ends, name_width, column_width)
    elif view.servers:
        lines = _byte_list_rows(view, min(2 * name_width + 4, max(1, width - _BYTE_COLUMNS_WIDTH)), height)
    else:
        lines = _message_list_rows(view, max(2, height - 1))
    if counts.types:
        types = sorted(counts.types, key=lambda each: (-each.sent_per_s, -each.sent))
        lines += _type_rows(types, height - len(lines))
    return fit(lines, width, height, ascii=ui.ascii)


def _faults_by_cell(view: ClusterView) -> dict[Pair, LinkFault]:
    """Return the faults by the names in the traffic counters. A partition of a single port only degrades its server."""
    faults: dict[Pair, LinkFault] = {}
    for link in view.plan.links:
        source, target = (ALL_CLIENTS if end == CLIENT else without_port(end) for end in (link.source, link.target))
        ports = [end for end in (link.source, link.target) if is_port(end)]
        is_partial = any(len(server.proxied) > 1 for server in view.servers if server.node in map(without_port, ports))
        fault = replace(link, cut=False) if is_partial else link
        faults[source, target] = compose_links(faults.get((source, target), LinkFault(source, target)), fault)
    return faults


def format_bytes(size_bytes: float) -> str:
    """Format a size in at most four characters, with a decimal prefix: `870`, `1.2k`, `34M`."""
    power = sum(size_bytes >= 999.5 * 1000**smaller for smaller in range(len(_UNITS) - 1))
    scaled = size_bytes / 1000**power
    decimals = 1 if power and scaled < 9.95 else 0
    return f"{scaled:.{decimals}f}{_UNITS[power]}"


def format_rate(per_s: float) -> str:
    if per_s >= 9_999.5:
        return f"{per_s / 1000:.0f}k"
    return "<1" if 0 < per_s < 1 else f"{per_s:.0f}"


def _describe_link(view: ClusterView, link: LinkTraffic | None, fault: LinkFault | None) -> Span:
    """Return a link's fault glyph, if any, and its rate. If messages are held, show their number instead."""
    if link is not None and link.held:
        return Span(f"‖{link.held}", "accent")
    if view.servers:
        rate = format_bytes(link.bytes_per_s) if link is not None and link.bytes_per_s else ""
    else:
        rate = format_rate(link.sent_per_s) if link is not None and link.sent_per_s else ""
    if fault is not None and fault.cut:
        return Span("╳" if view.servers else f"╳{rate}", "bad")
    if link is not None and link.dropped_per_s and not view.servers:
        return Span(f"∴{rate}", "warn")
    if fault is not None:
        return Span(f"~{rate}", "warn")
    return Span(rate, "text") if rate else Span("·", "dim")


def _matrix_rows(view: ClusterView, endpoints: Sequence[str], name_width: int, column_width: int) -> list[Row]:
    links = {(link.source, link.target): link for link in view.traffic.counts.links}
    faults = _faults_by_cell(view)
    headings = "".join(shorten_name(view.name_of(end), column_width - 1).rjust(column_width) for end in endpoints)
    lines: list[Row] = [(Span(" " * (name_width + 1) + headings, "axis"),)]
    for source in endpoints:
        row = [_describe_link(view, links.get((source, to)), faults.get((source, to))) for to in endpoints]
        label = f" {view.name_of(source):<{name_width}}"
        lines.append((Span(label, "axis"), *(Span(text.rjust(column_width), style) for text, style in row)))
    return lines


def _byte_list_rows(view: ClusterView, label_width: int, height: int) -> list[Row]:
    faults = _faults_by_cell(view)
    links = sorted(
        view.traffic.counts.links, key=lambda link: ((link.source, link.target) not in faults, -link.sent_bytes)
    )
    shown = links[: max(1, height - 1)]
    title = f" {len(shown)} of {len(links)} links"
    lines: list[Row] = [(Span(f"{title:<{label_width}}{'bytes/s':>9}{'total':>8}", "axis"),)]
    for link in shown:
        rate, style = _describe_link(view, link, faults.get((link.source, link.target)))
        source, target = (
            shorten_name(view.name_of(end), max(3, label_width // 2 - 2)) for end in (link.source, link.target)
        )
        lines.append(
            (
                Span(f" {source} → {target}".ljust(label_width), "text"),
                Span(rate.rjust(9), style),
                Span(f"{format_bytes(link.sent_bytes):>8}", "dim"),
            )
        )
    return lines


def _message_list_rows(view: ClusterView, height: int) -> list[Row]:
    faults = _faults_by_cell(view)
    links = sorted(view.traffic.counts.links, key=lambda link: (-link.held, -link.dropped_per_s, -link.sent_per_s))
    shown = links[: height - 1]
    title = f" {len(shown)} of {len(links)} links"
    lines: list[Row] = [(Span(f"{title:<19}{'rate':>7}{'sent':>11}{'dropped':>10}", "axis"),)]
    for link in shown:
        rate, style = _describe_link(view, link, faults.get((link.source, link.target)))
        lines.append(
            (
                Span(f" {link.source} → {link.target}".ljust(19), "text"),
                Span(rate.rjust(7), style),
                Span(f"{format_number(link.sent):>11}{format_number(link.dropped):>10}", "dim"),
                Span(f"  fault #{link.fault}" if link.fault else "", "warn"),
            )
        )
    return lines


def _type_rows(types: Sequence[TypeTraffic], height: int) -> list[Row]:
    """Return a table of the message types, or one line with the current rates if there is little room."""
    if height < _TYPE_TABLE_LINES_MIN:
        rates = [f"{each.type or '(no type)'} {format_rate(each.sent_per_s)}" for each in types if each.sent_per_s]
        return [(Span(" " + " · ".join(rates), "dim"),)]
    lines: list[Row] = [
        (),
        (Span(f" {'type':<{_TYPE_WIDTH}}{'rate':>6}{'sent':>11}{'dropped':>10}{'bytes':>13}", "axis"),),
    ]
    for each in types:
        name = (each.type or "(no type)")[:_TYPE_WIDTH]
        lines.append(
            (
                Span(f" {name:<{_TYPE_WIDTH}}{format_rate(each.sent_per_s):>6}{format_number(each.sent):>11}", "text"),
                Span(f"{format_number(each.dropped):>10}", "warn" if each.dropped else "dim"),
                Span(f"{format_number(each.sent_bytes):>13}", "dim"),
            )
        )
    return lines
