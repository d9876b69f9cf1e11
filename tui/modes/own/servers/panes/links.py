"""The LINKS pane for servers: the bytes per second and the faults of each link.

The links form a matrix if it fits. Otherwise they are listed, those with a fault first.
"""

from __future__ import annotations

from collections.abc import Sequence

from cluster.faults.plan import LinkFault
from cluster.telemetry.traffic import LinkTraffic
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import faulty_links
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit

_COLUMN_WIDTH_MIN = 6
_COLUMN_WIDTH_MAX = 11
_LIST_NUMBERS_WIDTH = 17
_UNITS = ("", "k", "M", "G", "T")


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    links = view.traffic.counts.links
    if not links:
        return fit([((" no traffic through a proxy yet", "dim"),)], width, height)
    others = {end for link in links for end in (link.source, link.target)} - view.nodes.keys()
    ends = [*(server.node for server in view.servers), *sorted(others)]
    name_width = max(len(view.name_of(end)) for end in ends)
    column_width = min(_COLUMN_WIDTH_MAX, (width - name_width - 2) // len(ends))
    if column_width >= _COLUMN_WIDTH_MIN and len(ends) < height:
        lines = _matrix_rows(view, ends, name_width, column_width)
    else:
        lines = _list_rows(view, min(2 * name_width + 4, max(1, width - _LIST_NUMBERS_WIDTH)), height)
    return fit(lines, width, height, ascii=ui.ascii)


def format_bytes(size_bytes: float) -> str:
    """Format a size in at most four characters, with a decimal prefix: `870`, `1.2k`, `34M`."""
    power = sum(size_bytes >= 999.5 * 1000**smaller for smaller in range(len(_UNITS) - 1))
    scaled = size_bytes / 1000**power
    decimals = 1 if power and scaled < 9.95 else 0
    return f"{scaled:.{decimals}f}{_UNITS[power]}"


def _describe_link(link: LinkTraffic | None, fault: LinkFault | None) -> Span:
    if fault is not None and fault.cut:
        return "╳", "bad"
    rate = format_bytes(link.bytes_per_s) if link is not None and link.bytes_per_s else ""
    if fault is not None:
        return f"~{rate}", "warn"
    return (rate, "text") if rate else ("·", "dim")


def _shorten(name: str, width: int) -> str:
    """Shorten a name, but keep its last character, which is usually the instance's number."""
    return name if len(name) <= width else f"{name[: width - 2]}…{name[-1]}"


def _matrix_rows(view: ClusterView, endpoints: Sequence[str], name_width: int, column_width: int) -> list[Row]:
    links = {(link.source, link.target): link for link in view.traffic.counts.links}
    faults = faulty_links(view)
    headings = "".join(_shorten(view.name_of(end), column_width - 1).rjust(column_width) for end in endpoints)
    lines: list[Row] = [((" " * (name_width + 1) + headings, "axis"),)]
    for source in endpoints:
        row = [_describe_link(links.get((source, target)), faults.get((source, target))) for target in endpoints]
        label = f" {view.name_of(source):<{name_width}}"
        lines.append(((label, "axis"), *((text.rjust(column_width), style) for text, style in row)))
    return lines


def _list_rows(view: ClusterView, label_width: int, height: int) -> list[Row]:
    faults = faulty_links(view)
    links = sorted(
        view.traffic.counts.links, key=lambda link: ((link.source, link.target) not in faults, -link.sent_bytes)
    )
    shown = links[: max(1, height - 1)]
    title = f" {len(shown)} of {len(links)} links"
    lines: list[Row] = [((f"{title:<{label_width}}{'bytes/s':>9}{'total':>8}", "axis"),)]
    for link in shown:
        rate, style = _describe_link(link, faults.get((link.source, link.target)))
        source, target = (
            _shorten(view.name_of(end), max(3, label_width // 2 - 2)) for end in (link.source, link.target)
        )
        lines.append(
            (
                (f" {source} → {target}".ljust(label_width), "text"),
                (rate.rjust(9), style),
                (f"{format_bytes(link.sent_bytes):>8}", "dim"),
            )
        )
    return lines
