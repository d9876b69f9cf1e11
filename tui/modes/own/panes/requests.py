"""The REQUESTS pane: the aimed faults, and one row for each shape of request, with its latest example and counts."""

from collections.abc import Iterator

from cluster.commands import display_command
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.event_types.traffic import PHASE_STARTING
from cluster.telemetry.reducers.request_groups import RequestGroup
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, count, duration, fit, format_clock, format_number, width_of, wrap_to_rows

_SLOW_US: Micros = 2 * SECOND  # workers commonly block for 1 s when they poll a queue
_IDLE_US: Micros = 5 * SECOND
_TRANSACTION_STARTS = ("BEGIN", "MULTI")
_QUEUED = "QUEUED"  # the row of `EXEC` lists such a command
_ROWS_PER_FAULT = 5  # most of the pane is for the requests
_STRIKE_PHRASES = {
    "pause": "paused after",
    "crash": "killed after",
    "lose-request": "lost the request",
    "lose-response": "lost the response to",
    "lose-connection": "lost the connection after",
    "delay-response": "got a late response to",
}
_EMPTY = "No requests yet. faultline decodes PostgreSQL, Redis and HTTP/1 on proxy ports, without TLS."


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    faults = list(_render_faults(view))
    words = ui.filter.lower().split()
    groups = [
        group
        for group in view.traffic.requests.groups.values()
        if all(word in f"{_format_route(view, group)} {group.newest.text}".lower() for word in words)
    ]
    faults = faults[-max(1, height // _ROWS_PER_FAULT, height - len(groups)) :]
    if not groups:
        text = "The servers are starting." if view.traffic.phase == PHASE_STARTING else _EMPTY
        empty = wrap_to_rows(f"no requests match {ui.shown_filter!r}" if words else text, width, "dim", " ")
        return fit([*faults, *empty], width, height, ascii=ui.ascii)
    drivers = {server.node for server in view.servers if server.is_driver}
    groups.sort(key=lambda each: (each.newest.source not in drivers, each.caller))
    # Relative to the newest request, so that the rows stay while a fault stops the whole application.
    recent_us = max(each.newest.sent_us for each in groups) - _IDLE_US
    ranked = sorted(groups, key=lambda each: (_is_idle(each, recent_us), *_rank(each, drivers)))
    chosen = ranked[: max(0, height - len(faults))]
    shown = [each for each in groups if each in chosen]
    return fit([*_render_groups(view, shown, recent_us, width), *faults], width, height, ascii=ui.ascii)


def title_suffix(view: ClusterView) -> Row:
    requests = view.traffic.requests
    kinds = f"  {count(len(requests.groups), 'kind')}, latest examples" if requests.groups else ""
    return Span(kinds, "dim"), Span(
        f"  {format_number(requests.skipped)} not recorded" if requests.skipped else "", "warn"
    )


def _rank(group: RequestGroup, drivers: set[NodeId]) -> tuple[int, ...]:
    """Prefer what fails now, then the drivers' work, then frequent requests over a library's housekeeping."""
    last = group.last_ended or group.newest
    is_failing = last.is_error or bool(last.loss)
    says_little = last.shape in _TRANSACTION_STARTS or last.result == _QUEUED
    # Only the magnitude of the count matters, so that rows with similar counts do not keep replacing each other.
    return not is_failing, says_little, last.source not in drivers, -group.count.bit_length()


def _is_idle(group: RequestGroup, recent_us: Micros) -> bool:
    return 0 < group.newest.ended_us < recent_us


def _render_faults(view: ClusterView) -> Iterator[Row]:
    for strike in view.traffic.requests.strikes.values():
        if request := strike.request:
            time = format_clock(strike.at_us, view.lab.at_us if view.lab else 0)
            subject = f"{view.name_of(request.source)} {_STRIKE_PHRASES.get(strike.verb, 'struck after')}"
            yield Span(f" ✗ {time} {subject} ", "bad"), Span(mask_controls(request.text), "bad+bold")
    for text in view.traffic.interception.rules:
        yield (
            Span(" … waiting: ", "accent"),
            Span(mask_controls(name_servers(view, display_command(text))), "accent+bold"),
        )


def _format_route(view: ClusterView, group: RequestGroup) -> str:
    return f"{group.caller} → {view.name_of(group.newest.target)}"


def _render_groups(view: ClusterView, groups: list[RequestGroup], recent_us: Micros, width: int) -> Iterator[Row]:
    routes = [_format_route(view, group) for group in groups]
    totals = [_describe_totals(group) for group in groups]
    route_width = min(width // 4, max(map(len, routes), default=0))
    totals_width = max(map(width_of, totals), default=0)
    result_width = max(len("→ no response"), width // 6)
    text_width = width - route_width - result_width - totals_width - 5
    for group, route, total in zip(groups, routes, totals, strict=True):
        is_slow = not group.newest.ended_us and view.now_us - group.newest.sent_us >= _SLOW_US
        record = group.newest if is_slow else group.last_ended or group.newest
        cells = (
            (Span(route, "dim"), route_width + 1),
            (Span(record.text, "dim" if _is_idle(group, recent_us) else "text"), text_width),
            (_describe_result(view, record), result_width),
        )
        row: list[Span] = []
        for (text, style), cell_width in cells:
            cell = clip((Span(mask_controls(text), style),), cell_width)
            row += [Span(" "), *cell, Span(" " * (cell_width - width_of(cell)))]
        yield (*row, *total)


def _describe_result(view: ClusterView, record: RequestRecord) -> Span:
    if not record.ended_us:
        return Span(f"… {duration(view.now_us - record.sent_us)}", "warn")
    if record.loss:
        return Span("→ no response", "warn")
    return Span(f"→ {record.result}", "bad" if record.is_error else "good")


def _describe_totals(group: RequestGroup) -> Row:
    errors = f" {count(group.errors, 'error')}" if group.errors else ""
    losses = f" {format_number(group.losses)} lost" if group.losses else ""
    return Span(f"×{format_number(group.count)}".rjust(6), "dim"), Span(errors, "bad"), Span(losses, "warn")
