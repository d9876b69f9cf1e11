"""The service picture of the on-call console: a card for each server or component, with arrows for their calls.

               ╭───────────╮   ███████████ ╭───────────╮
    customers  │    app    │   ███ db1 ███ │    db2    │  ● billing
      10/s  ━━▶│ ✖ 45% fail│━━▶█ ★ PRIMARY │ ● replica │  ● reports
               ╰───────────╯   ███████████ ╰───────────╯

A component that has no calls, or for whose card there is no room, is a *chip* at the side. A low pane has only chips.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from rich.cells import cell_len

from scenarios.drill.trainee.observations import TRAFFIC
from scenarios.spec.drill import Component
from tui.modes.drill import cards
from tui.modes.drill.panes.rendering import is_focused, selected_item_index
from tui.modes.drill.series import list_series
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView
from tui.state import Row, UiState
from tui.widgets.cluster_picture.cards import draw_card, put_centred
from tui.widgets.cluster_picture.layout import Box
from tui.widgets.cluster_picture.scene import Label, Node
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import fit

CARD_HEIGHT = 5  # the borders, the name, the role and one symptom
CARD_HEIGHT_MAX = 6
CARD_WIDTH_MIN = 11
CARD_WIDTH_MAX = 20
LANES_MAX = 2  # the rows below the cards, for calls between cards that are not neighbours
ARROW = "━━▶"
CUSTOMERS = "customers"


class _Group(NamedTuple):
    """A component with its cards: one for each server, or one for all its processes."""

    component: Component
    nodes: list[Node]

    @property
    def widths(self) -> list[int]:
        widths = []
        for node in self.nodes:
            text_width = max(cell_len(node.name), cell_len(_find_restarts(node).wordings[0]))
            widths.append(max(CARD_WIDTH_MIN, text_width + 2))
        return widths


def _find_restarts(node: Node) -> Label:
    return next((note for note in node.notes if isinstance(note, cards.RestartCount)), Label())


def list_names(view: DrillView, ui: UiState) -> list[str]:
    """Return the processes that can be selected, from left to right."""
    reports = cards.report_processes(view, ui.mode_state(DrillState).batch)
    return [name for component in _order_by_calls(view) for name in _order_by_role(component, reports)]


def describe_selected(view: DrillView, ui: UiState) -> str:
    """Describe the selected process in a sentence, or return "" if there is none."""
    if not (name := _find_selected(view, ui)):
        return ""
    process, usual_gap_s, *_ = cards.report_processes(view, ui.mode_state(DrillState).batch)[name]
    facts = [f"{name} is {'up' if process.up else 'down'}", f"pid {process.pid}"]
    if process.starts > 1:
        facts.append(f"started {process.starts} times")
    if process.longest_gap_s is not None:
        usual = "" if usual_gap_s is None else f" (usual {usual_gap_s:.1f} s)"
        facts.append(f"longest silence {process.longest_gap_s:.1f} s{usual}")
    return f"{', '.join(facts)}."


def count_lanes(view: DrillView) -> int:
    """Return the number of rows below the cards that the picture can use."""
    components = _order_by_calls(view)
    following = {left.name: right.name for left, right in pairwise(components)}
    return min(LANES_MAX, sum(bool({*each.calls} - {following.get(each.name)}) for each in components))


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    canvas, _ = _draw(view, ui, width, height)
    return fit(canvas.to_rows(), width, height, ascii=ui.ascii)


def name_at(view: DrillView, ui: UiState, width: int, height: int, column: int, line: int) -> str:
    """Return the process whose card or chip is at a position, or ""."""
    _, boxes = _draw(view, ui, width, height)
    return next((name for name, box in boxes.items() if column in box.columns and line in box.rows), "")


def _find_selected(view: DrillView, ui: UiState) -> str:
    names = list_names(view, ui) if is_focused(ui, "processes") else []
    return names[selected_item_index(ui, names)] if names else ""


def _order_by_calls(view: DrillView) -> list[Component]:
    """Return the components with each caller before those that it calls, and those without any calls last."""
    unvisited = {component.name: component for component in view.service.components}
    ordered: list[Component] = []

    def visit(name: str) -> None:
        if component := unvisited.pop(name, None):
            for called in reversed(component.calls):
                visit(called)
            ordered.insert(0, component)

    for component in reversed(view.service.components):
        if component.calls and not any(component.name in other.calls for other in view.service.components):
            visit(component.name)
    for component in view.service.components:  # those that call each other
        if component.calls:
            visit(component.name)
    return [*ordered, *unvisited.values()]


def _order_by_role(component: Component, reports: dict[str, cards.ProcessReport]) -> list[str]:
    """Return a component's processes with the leader first, because the callers' arrow points at the first card."""
    names = (name for name in component.processes if name in reports)
    return sorted(names, key=lambda name: reports[name].state != "leader")


def _build_groups(view: DrillView, ui: UiState, *, per_process: bool) -> list[_Group]:
    reports = cards.report_processes(view, ui.mode_state(DrillState).batch)
    selected = _find_selected(view, ui)
    groups = []
    for component in _order_by_calls(view):
        own = [reports[name] for name in _order_by_role(component, reports)]
        if not component.processes:
            groups.append(_Group(component, [cards.build_client_card(view, component)]))
        elif per_process and own:
            groups.append(_Group(component, [cards.build_process_card(each, component, selected) for each in own]))
        elif own:
            groups.append(_Group(component, [cards.build_component_card(own, component, selected)]))
    return groups


def _draw(view: DrillView, ui: UiState, width: int, height: int) -> tuple[Canvas, dict[str, Box]]:
    """Draw the picture. Also return the place of each process that is shown."""
    canvas = Canvas(width, height)
    groups = _build_groups(view, ui, per_process=view.has_steady_traffic)
    if not view.batches or not groups:
        put_centred(canvas, range(width), height // 2, "◌ The service is starting.", "dim")
        return canvas, {}
    entry_width = len(CUSTOMERS) + len(ARROW) if view.has_shell and not view.routes else 0  # a driver has a card
    # Move components to the side, from the last one, until the others fit. A server drill's databases must stay.
    for kept in range(len(groups), 1 if view.has_steady_traffic else 0, -1) if height >= CARD_HEIGHT else ():
        side = [node for group in groups[kept:] for node in group.nodes]
        side_width = max((cell_len(node.name) + 4 for node in side), default=0)
        spare = width - 1 - entry_width - side_width - _measure(groups[:kept])
        if spare >= 0:
            break
    else:
        nodes = [node for group in groups for node in group.nodes]
        return canvas, _draw_chips(canvas, nodes, Box(range(1, width), range(height)))
    card_count = sum(len(group.nodes) for group in groups[:kept])
    growth = min(spare // card_count, CARD_WIDTH_MAX - CARD_WIDTH_MIN)
    card_rows = range(min(CARD_HEIGHT_MAX, max(CARD_HEIGHT, height - count_lanes(view))))
    x = 1 + (spare - growth * card_count) // 2 + entry_width
    if entry_width:
        _draw_customers(canvas, view, x)
    boxes: dict[str, Box] = {}
    spans: dict[str, range] = {}
    for group, following in zip(groups[:kept], [*groups[1:kept], None], strict=True):
        left = x
        at_side = (each.component.name for each in groups[kept:])
        undrawn_calls = [Label((f"→ {name}",), "dim") for name in at_side if name in group.component.calls]
        if view.routes:  # an application has more calls than lanes, and a card has room for only one note
            undrawn_calls = _summarize_calls(group, following)
        for node, card_width in zip(group.nodes, group.widths, strict=True):
            boxes[node.id] = box = Box(range(x, x + card_width + growth), card_rows)
            draw_card(canvas, node._replace(notes=(*node.notes, *undrawn_calls)), box, card_rows[1:-1], ascii=ui.ascii)
            x = box.columns.stop
        spans[group.component.name] = range(left, x)
        gap = _draw_gap(group, following)
        canvas.put(x, CARD_HEIGHT // 2, gap, "accent")
        x += len(gap)
    _draw_lanes(canvas, groups[:kept], spans, card_rows.stop)
    top = max(0, (CARD_HEIGHT - len(side)) // 2)
    return canvas, boxes | _draw_chips(canvas, side, Box(range(x + 1, width), card_rows[top:]), is_column=True)


def _summarize_calls(group: _Group, following: _Group | None) -> list[Label]:
    names = [name for name in group.component.calls if following is None or name != following.component.name]
    if not names:
        return []
    more = f" +{len(names) - 1}" if names[1:] else ""
    return [Label((f"→ {', '.join(names)}", f"→{','.join(names)}", f"→ {names[0]}{more}"), "dim")]


def _draw_gap(group: _Group, following: _Group | None) -> str:
    if following is None:
        return ""
    return ARROW if following.component.name in group.component.calls else " "


def _measure(groups: Sequence[_Group]) -> int:
    return sum(sum(group.widths) for group in groups) + sum(len(_draw_gap(*pair)) for pair in pairwise(groups))


def _draw_customers(canvas: Canvas, view: DrillView, right: int) -> None:
    columns = range(right - len(ARROW) - len(CUSTOMERS), right - len(ARROW))
    canvas.put(columns.start, CARD_HEIGHT // 2, CUSTOMERS, "title")
    canvas.put(columns.stop, CARD_HEIGHT // 2, f" {ARROW[1:]}", "accent")
    if (traffic := list_series(view).get(TRAFFIC)) is not None and traffic.value is not None:
        put_centred(canvas, columns, CARD_HEIGHT // 2 + 1, traffic.format(traffic.value), "dim")


def _draw_lanes(canvas: Canvas, groups: Sequence[_Group], spans: dict[str, range], top: int) -> None:
    """Draw the calls that have no arrow, as one line for each caller. A caller without a free lane is left out."""
    for group in groups:
        own = spans[group.component.name]
        called = [spans[name] for name in group.component.calls if name in spans]
        called = [span for span in called if span.start != own.stop + len(ARROW)]
        for lane, y in enumerate(range(top, canvas.height) if called else ()):
            # Each lane has its own columns at a card, so that two lines never merge.
            start, ends = own[len(own) // 2 + 1 + lane], [span[len(span) // 2 - 1 - 2 * lane] for span in called]
            left, right = min(start, *ends), max(start, *ends)
            if canvas.is_blank(left, y, right - left + 1):
                canvas.put(left, y, f"└{'─' * (right - left - 1)}┘", "accent")
                for x in (start, *ends):
                    for row in range(top, y + (left < x < right)):
                        canvas.put(x, row, "┴" if row == y else "│", "accent")
                    canvas.put(x, top - 1, "┬" if x == start else "▲", "accent")
                break


def _draw_chips(canvas: Canvas, nodes: Sequence[Node], area: Box, *, is_column: bool = False) -> dict[str, Box]:
    """Draw each node as its glyph and name, and its first symptom if there is room. Count those that do not fit."""
    texts = {node: f"{node.role.wordings[0][0]} {node.name}" for node in nodes}
    for node in nodes:
        symptom = node.role if node.state in ("bad", "dead") else next(iter(node.notes), None)
        longer = f"{texts[node]} {symptom.wordings[-1]}" if symptom else texts[node]
        if node.state == "dead" and (restarts := _find_restarts(node)).style == "bad":
            longer += f", {restarts.wordings[0]}"
        texts[node] = longer if cell_len(longer) <= len(area.columns) else texts[node]
    shown = [*nodes]
    more: list[str] = []
    places = _flow([*texts.values()], area, is_column=is_column)
    while shown and places[-1].rows[0] not in area.rows:  # hide the healthy ones first
        shown.remove(
            max(reversed(shown), key=lambda node: (not node.cursor.has_pointer, node.role.style == "follower"))
        )
        more = [f"+{len(nodes) - len(shown)} more"]
        places = _flow([*(texts[node] for node in shown), *more], area, is_column=is_column)
    for node, place in zip(shown, places, strict=False):
        style = "bad" if _find_restarts(node).style == "bad" else node.role.style
        canvas.put(place.columns.start, place.rows[0], texts[node], node.cursor.style_name(style))
    if more:
        canvas.put(places[-1].columns.start, places[-1].rows[0], more[0], "dim")
    return {node.id: place for node, place in zip(shown, places, strict=False)}


def _flow(texts: Sequence[str], area: Box, *, is_column: bool) -> list[Box]:
    """Place texts like the words of a paragraph, or with `is_column` one in each row. They may overflow."""
    places: list[Box] = []
    x, y = area.columns.start, area.rows.start
    for text in texts:
        if places and (is_column or x + cell_len(text) > area.columns.stop):
            x, y = area.columns.start, y + 1
        places.append(Box(range(x, x + cell_len(text)), range(y, y + 1)))
        x += cell_len(text) + 2
    return places
