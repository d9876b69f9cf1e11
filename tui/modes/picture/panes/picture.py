"""The moving picture: the network on the left, the sidebar on the right, and a legend of what is in flight below."""

from __future__ import annotations

import re
from itertools import zip_longest

from rich.cells import cell_len

from cluster.causes.picture.focus import LABELS, RAFT, RUMOUR, SUSPICION, Label
from cluster.causes.picture.frames import Frame
from cluster.causes.picture.observed import MESSAGES
from cluster.core.types import NodeId
from tui.modes.picture.panes.cards import find_badge
from tui.modes.picture.panes.network import NetworkDrawing, label_style
from tui.modes.picture.panes.sidebar import render_sidebar
from tui.modes.picture.view import PictureView
from tui.state import Line, Row, UiState
from tui.widgets.drawing.spans import count, fit, width_of

_SIDEBAR_WIDTH_MIN = 28
_DETAILED_SIDEBAR_WIDTH_MIN = 32
_SIZE_MIN = (50, 5)
_UPRIGHT_SIZE_MIN = (40, 24)
_SYMBOLS = {
    RAFT: (("█░", "follower", "election timer"), ("T2", "term.2", "term"), ("1┃", "commit", "committed")),
    RUMOUR: (("◉", "good", "has the {noun}"),),
    SUSPICION: (("█░", "warn", "silence, up to the limit"),),
    MESSAGES: (),
}
_DETAILED_SYMBOLS = (
    ("term:content", "text", "log entry"),
    ("┃", "commit", "committed"),
    *_SYMBOLS[RAFT][:2],
)


def rows(view: PictureView, ui: UiState, width: int, height: int) -> list[Row]:
    return [] if view.frame is None else render_frame(view.frame, ui, width, height)


def render_frame(frame: Frame, ui: UiState, width: int, height: int, selected: NodeId = "") -> list[Row]:
    lines = _render_layout(frame, ui, width, height, selected)
    if not (ui.ascii and frame.focus.shows_details):
        return lines
    return [tuple((_mask_non_ascii(text), style) for text, style in line) for line in lines]  # keys and values


def _mask_non_ascii(text: str) -> str:
    return re.sub(r"[^ -~]+", lambda match: "?" * cell_len(match[0]), text)


def _render_layout(frame: Frame, ui: UiState, width: int, height: int, selected: NodeId) -> list[Row]:
    if _UPRIGHT_SIZE_MIN[0] <= width < _SIZE_MIN[0] and height >= _UPRIGHT_SIZE_MIN[1]:
        return _render_upright(frame, ui, width, height, selected)
    if width < _SIZE_MIN[0] or height < _SIZE_MIN[1]:
        return fit([[(" too small for the moving picture", "dim")]], width, height, ascii=ui.ascii)
    sidebar_width = max(_SIDEBAR_WIDTH_MIN, width * 3 // 10)
    if frame.focus.shows_details:
        sidebar_width = max(_DETAILED_SIDEBAR_WIDTH_MIN, width * 3 // 8)
    network_width = width - sidebar_width - 2
    network = NetworkDrawing(frame, network_width, height - 1, ascii=ui.ascii, selected=selected)
    sidebar = render_sidebar(frame, sidebar_width, height - 1, ascii=ui.ascii)[: height - 1]
    body = [
        (*left, (" " * (network_width - width_of(left)) + "│ ", "line"), *right)
        for left, right in zip_longest(network.to_rows(), sidebar, fillvalue=())
    ]
    return fit([*body, _render_legend(frame, network, width)], width, height, ascii=ui.ascii)


def _render_upright(frame: Frame, ui: UiState, width: int, height: int, selected: NodeId) -> list[Row]:
    """Put the sidebar below the network, as on a phone."""
    network_height = (height - 1) // 2
    network = NetworkDrawing(frame, width, network_height, ascii=ui.ascii, selected=selected)
    sidebar = render_sidebar(frame, width, height - 1 - network_height, ascii=ui.ascii)
    return fit([*network.to_rows(), _render_legend(frame, network, width), *sidebar], width, height, ascii=ui.ascii)


def _rank_label(label: Label) -> tuple[float, str]:
    return label.weight.value, label.text  # the text makes the order independent of the process's hash seed


def _render_legend(frame: Frame, network: NetworkDrawing, width: int) -> Line:
    """Explain the labels on screen as far as there is room, and say what is not drawn."""
    missing = {
        "message": frame.omitted_count + len(frame.flights) - len(network.drawn),
        "node": len(network.hidden_nodes),
    }
    counts = ", ".join(count(number, noun) for noun, number in missing.items() if number)
    notice = f"{counts} not drawn " if counts else ""
    shown = {flight.label for flight, _, _ in network.drawn}
    entries = [("✗", "bad", "lost")] if any(flight.lost for flight in frame.flights) else []
    one_way = sum((receiver, sender) not in frame.cuts for sender, receiver in network.cuts)
    cuts = (("╳", len(network.cuts) - one_way, "cut link"), ("→╳", one_way, "one-way cut"))
    entries += [(symbol, "bad", count(number, noun)) for symbol, number, noun in cuts if number]
    labels = [label for label in LABELS if label in shown]
    # A user's message type has several labels if its weight varies, and needs none unless it is abbreviated.
    others = {label.meaning: label for label in sorted(shown.difference(LABELS), key=_rank_label)}
    labels += [others[meaning] for meaning in sorted(others) if others[meaning].text != meaning]
    if frame.focus.shows_details:
        labels.sort(key=lambda label: not label.is_rejection)  # their reasons need the room most
    entries += [(label.text, label_style(label), label.meaning) for label in labels]
    badges = dict.fromkeys(filter(None, (find_badge(frame, node) for node in frame.nodes)))
    explained = {label.text for label in labels}
    entries += [
        (each.glyph, each.style, each.meaning) for each in badges if each.meaning and each.glyph not in explained
    ]
    line: Line = [(" ", "")]
    noun = frame.focus.rumour_noun
    symbols = _DETAILED_SYMBOLS if frame.focus.shows_details else _SYMBOLS[frame.focus.protocol]
    entries += [(symbol, style, text.format(noun=noun)) for symbol, style, text in symbols]
    for symbol, style, meaning in entries:
        entry = [(symbol, style), (f" {meaning}  ", "dim")]
        if width_of([*line, *entry]) + len(notice) <= width:
            line += entry
    return [*line, (notice.rjust(width - width_of(line)), "dim")]
