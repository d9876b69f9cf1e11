"""Draws a node as a card or a tile, or a group of nodes as chips."""

import re
from collections.abc import Sequence

from rich.cells import cell_len, set_cell_size

from cluster.core.types import NodeId
from tui.state import Span
from tui.widgets.cluster_picture.layout import CARD_HEIGHT_MIN, LARGE_NAME_HEIGHT, Box, chip_width
from tui.widgets.cluster_picture.scene import OWN_SETTINGS_MARK, Label, Node, Scene
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.node_glyphs import node_glyph

_LARGE_CHARACTERS = "n0123456789"
_LARGE_FONT = (
    "    ▄▄▄  ▄  ▄▄▄ ▄▄▄ ▄ ▄ ▄▄▄ ▄▄▄ ▄▄▄ ▄▄▄ ▄▄▄",
    "█▀▄ █ █ ▀█  ▄▄█  ▄█ █▄█ █▄▄ █▄▄   █ █▄█ █▄█",
    "█ █ █▄█ ▄█▄ █▄▄ ▄▄█   █ ▄▄█ █▄█   █ █▄█ ▄▄█",
)
_HEAVY = str.maketrans("╭╮╯╰─│", "┏┓┛┗━┃")
_SQUARE = str.maketrans("╭╮╯╰", "┌┐┘└")  # like the heavy corners, which have no rounded form
_QUIET_STATES = ("follower", "learner", "observer")


def put_centred(canvas: Canvas, columns: range, y: int, text: str, style: str) -> None:
    canvas.put(columns.start + (len(columns) - cell_len(text)) // 2, y, text, style)


def draw_card(canvas: Canvas, node: Node, box: Box, text_rows: range, *, ascii: bool) -> None:
    """Draw a card without the tag in its border. The rows of `box` above `text_rows` show the name in large letters."""
    solid = f"{node.state}+inverse" if node.claims_to_lead else ""
    if solid:
        for y in box.rows:
            canvas.put(box.columns.start, y, " " * len(box.columns), solid)
    else:
        draw_border(canvas, node, box)
    inside = box.columns[1:-1]
    large_rows = range(text_rows.start - LARGE_NAME_HEIGHT, text_rows.start)
    if large_rows.start in box.rows and not ascii:  # ASCII has no half blocks
        for y, text in zip(large_rows, _enlarge(node.name, len(inside)), strict=False):
            put_centred(canvas, inside, y, text, solid or node.state)
    for y, label in zip(text_rows, (_name_label(node, len(inside)), node.role, *node.notes, *node.tags), strict=False):
        put_centred(canvas, inside, y, label.fitted(len(inside)), solid or label.style)
    _draw_cursor(canvas, node, box, text_rows.start)


def _draw_cursor(canvas: Canvas, node: Node, box: Box, y: int) -> None:
    """Highlight the row `y` of a target's card, which has its name. Put the pointer and the mark on the border."""
    left = box.columns[0]
    right = box.columns[-1]
    if node.cursor.is_target:
        name = _name_label(node, len(box.columns) - 2).fitted(len(box.columns) - 2)
        canvas.put(left, y, " " * len(box.columns), "cursor")
        put_centred(canvas, box.columns[1:-1], y, name, "cursor")
    style = node.cursor.style_name("title")
    if node.cursor.has_pointer:
        canvas.put(left, y, "▶", style)
        canvas.put(right, y, "◀", style)
    if node.cursor.is_marked:
        mark_y = y + 1 if node.cursor.has_pointer else y
        canvas.put(left, mark_y, "•", style)
        canvas.put(right, mark_y, "•", style)


def draw_tile(canvas: Canvas, node: Node, box: Box, *, is_quiet: bool = False) -> None:
    """Draw the glyph of the node's role and its name. A box of several rows has a border."""
    columns = box.columns
    if len(box.rows) > 1:
        draw_border(canvas, node, box)
        columns = columns[1:-1]
    is_solid = not is_quiet and (node.claims_to_lead or node.state in ("good", "bad"))
    fill = "+inverse" if is_solid else ""
    text = set_cell_size(node.role.wordings[0][0] + node.name, len(columns))
    canvas.put(columns.start, box.rows[len(box.rows) // 2], text, node.cursor.style_in_picture(node.state + fill))


def find_text_rows(card_rows: range) -> range:
    """Return the rows of the name, the role and the notes. They are the same on every card, so that they line up."""
    has_large_name = len(card_rows) >= CARD_HEIGHT_MIN + LARGE_NAME_HEIGHT
    return card_rows[1 + LARGE_NAME_HEIGHT : -1] if has_large_name else card_rows[1:-1]


def _name_label(node: Node, width: int) -> Label:
    name = node.name + OWN_SETTINGS_MARK if node.has_own_settings else node.name
    with_term = () if node.term is None else (f"{name} term {node.term}", f"{name} t{node.term}")
    # The instances of a server differ only at the end of their names.
    return Label((*with_term, name, f"…{name[1 - width :]}"), "title")


def _enlarge(name: str, width: int) -> list[str]:
    """Return "n3", or the number of a name such as "etcd3", in large letters. Return nothing for other names."""
    match = re.search(r"(^n)?[0-9]+$", name)
    lefts = [4 * _LARGE_CHARACTERS.index(character) for character in match[0]] if match else []
    rows = [" ".join(row[left : left + 3] for left in lefts) for row in _LARGE_FONT]
    return rows if len(rows[0]) <= width else []


def draw_border(canvas: Canvas, node: Node, box: Box) -> None:
    """Draw the border clockwise from its top left corner. The part that the timer has drained is faint."""
    left, right, top, bottom = box.columns[0], box.columns[-1], box.rows[0], box.rows[-1]
    cells = [
        (left, top, "╭╭"),
        *((x, top, "─╌") for x in box.columns[1:-1]),
        (right, top, "╮╮"),
        *((right, y, "│╎") for y in box.rows[1:-1]),
        (right, bottom, "╯╯"),
        *((x, bottom, "─╌") for x in reversed(box.columns[1:-1])),
        (left, bottom, "╰╰"),
        *((left, y, "│╎") for y in reversed(box.rows[1:-1])),
    ]
    drained = 0 if node.timer is None else round(len(cells) * (1 - node.timer))
    for index, (x, y, forms) in enumerate(cells):
        whole, dashed = forms[0], forms[1]
        if index < drained:
            canvas.put_cell((x, y), whole.translate(_SQUARE) if node.has_heavy_timer else dashed, "line")
        elif node.timer is not None and node.has_heavy_timer:
            canvas.put_cell((x, y), whole.translate(_HEAVY), node.state)
        else:
            canvas.put_cell((x, y), dashed if node.state == "dead" else whole, node.state)


def draw_border_tag(canvas: Canvas, scene: Scene, node: Node, box: Box, text_rows: range, *, has_link: bool) -> None:
    """Fill the bottom border with the first tag for which the card has no row, or else with the rumor."""
    free_rows = max(0, len(text_rows) - 2 - len(node.notes))  # after the name and the role
    tags = node.tags[free_rows:]
    # Among tags about the quorum, a single card's old news of the rumor would seem to be about that too.
    is_rumor_shown = not tags and not any(side.zones for side in scene.sides)
    if is_rumor_shown or node.lacks_rumor or scene.is_rumor_new:
        _draw_rumor_tag(canvas, scene, node, box, has_link=has_link)
        return
    if not tags:
        return
    width = len(box.columns) - 2
    text = tags[0].fitted(width)
    if cell_len(text) + 2 <= width:
        text = f" {text} "
    style = f"{node.state}+inverse" if node.claims_to_lead else tags[0].style
    put_centred(canvas, box.columns, box.rows[-1], text, style)


def _draw_rumor_tag(canvas: Canvas, scene: Scene, node: Node, box: Box, *, has_link: bool) -> None:
    """Show in the bottom border whether the node has the rumor. Without a link, name its sender."""
    noun = scene.rumor_noun
    receipt = node.receipt
    plain = (f" ◉ has {noun} ", f"◉ has {noun}", f"◉ {noun}", "◉ yes")
    if node.lacks_rumor:
        tag = Label((f" ○ no {noun} ", f"○ no {noun}", " ○ no "), "warn")
    elif receipt is None:
        return
    elif scene.is_rumor_old:
        tag = Label(plain, "good+tinted")
    elif not receipt.sender:
        tag = Label((f" ◉ {noun} origin ", " ◉ origin ", "◉ origin", "origin"), "good+inverse")
    elif has_link:
        tag = Label((f" ◉ {noun} {receipt.delay} ", *plain), "good+inverse")
    else:
        sender = receipt.sender
        tag = Label(
            (f" ◉ {noun} from {sender} ", f" ◉ from {sender} ", f"◉ from {sender}", f"◉ ←{sender}"), "good+inverse"
        )
    put_centred(canvas, box.columns, box.rows[-1], tag.fitted(len(box.columns) - 2), tag.style)


def draw_chips(canvas: Canvas, nodes: Sequence[Node], area: Box) -> dict[NodeId, Box]:
    """Draw the nodes with their names if these fit, or else as single glyphs. Return the box of each drawn node."""
    named_width = chip_width(nodes)
    width = next((each for each in (named_width, 2) if len(area.columns) // each * len(area.rows) >= len(nodes)), 1)
    places = [(x, y) for y in area.rows for x in area.columns[: len(area.columns) - width + 1 : width]]
    if len(nodes) > len(places) > 0:
        shown = max(0, len(places) - len(f" +{len(nodes)}"))
        canvas.put(*places[shown], f" +{len(nodes) - shown}", "dim")
        places = places[:shown]
    boxes = {}
    for node, (x, y) in zip(nodes, places, strict=False):
        glyph, style = _chip_glyph(node)
        if width == named_width:
            canvas.put(x, y, f"{glyph}{node.name}", style)
            if node.is_suspected:
                canvas.put(x + 1 + cell_len(node.name), y, "?", "bad")
            elif node.has_own_settings:
                canvas.put(x + 1 + cell_len(node.name), y, OWN_SETTINGS_MARK, "accent")
        elif node.is_suspected and node.state in _QUIET_STATES:
            canvas.put(x, y, "?", "bad")
        else:
            canvas.put(x, y, glyph, style)
        if overlay := node.cursor.style_in_picture(""):
            canvas.overlay_style(x, y, 1 + cell_len(node.name) if width == named_width else 1, overlay)
        boxes[node.id] = Box(range(x, x + width), range(y, y + 1))
    return boxes


def _chip_glyph(node: Node) -> Span:
    if node.state not in _QUIET_STATES:
        return Span(node_glyph(node.state, ascii=False), node.state)
    if node.lacks_rumor:
        return Span("○", "dim")
    return Span("◉", "good") if node.receipt else Span("●", node.state)
