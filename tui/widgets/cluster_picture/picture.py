"""Assembles the cluster picture from its parts."""

from collections.abc import Sequence
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from cluster.core.types import NodeId
from tui.state import Row
from tui.widgets.cluster_picture.cards import draw_border_tag, draw_card, draw_chips, find_text_rows, put_centred
from tui.widgets.cluster_picture.clients import draw_clients
from tui.widgets.cluster_picture.layout import CARD_HEIGHT_MIN, Box, Layout, PlacedSide, PlacedZone, lay_out
from tui.widgets.cluster_picture.links import draw_links
from tui.widgets.cluster_picture.opinions import draw_opinions
from tui.widgets.cluster_picture.routing import LEFT_WALL, RIGHT_WALL, Route, route_links, route_tightly
from tui.widgets.cluster_picture.scene import Label, Link, Node, Scene
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import fit

WALL_TEXT = "PARTITION"
_HEIGHT_ABOVE_CLIENTS_MIN = CARD_HEIGHT_MIN + 3  # the two headings, and a lane of links
_CHIPS_HEIGHT_MIN = 2  # their rule, and a row of glyphs
_OPINIONS_TITLE = Label(("↑ SUSPECTED BY", "SUSPECTED BY", "SUSP. BY"), "heading")
_CHIPS_TITLE = Label(("OTHER NODES", "OTHERS"), "heading")
_CHIPS_CAPTION = Label(("◉ has the rumor  ○ lacks it  ? suspected", "◉ rumor  ? suspected", "? suspected"), "dim")


class Picture(NamedTuple):
    """The drawn rows, and the box of each card and chip."""

    rows: list[Row]
    boxes: dict[NodeId, Box]

    def node_at(self, x: int, y: int) -> NodeId:
        return next((node for node, box in self.boxes.items() if x in box.columns and y in box.rows), "")


def draw_picture(scene: Scene, width: int, height: int, *, ascii: bool = False) -> Picture:
    clients_height = _choose_clients_height(scene, width, height)
    clients: list[Row] = []
    if clients_height > 1:
        clients = fit(draw_clients(scene.clients, width, clients_height), width, clients_height, ascii=ascii)
    nodes = _draw_nodes(scene._replace(clients=()), width, height - len(clients), ascii=ascii)
    return Picture([*nodes.rows, *clients], nodes.boxes)


def _choose_clients_height(scene: Scene, width: int, height: int) -> int:
    """Return the rows for the rule and every zone's clients, as far as the nodes can spare them."""
    wanted = 1 + len(scene.clients)
    spare = height - _HEIGHT_ABOVE_CLIENTS_MIN
    is_tight = bool(scene.clients) and spare - _CHIPS_HEIGHT_MIN < wanted
    if is_tight and any(side.chips for side in lay_out(scene, width, height).sides):
        spare -= _CHIPS_HEIGHT_MIN
    return min(wanted, spare)


def _draw_nodes(scene: Scene, width: int, height: int, *, ascii: bool) -> Picture:
    # φ changes in every frame, and the rest seldom does. So the rest is drawn separately, and cached.
    without_opinions = scene._replace(opinions=None if scene.opinions is None else ())
    layout, picture = _draw_cluster(without_opinions, width, height, ascii)
    rows = list(picture.rows)
    if band := layout.opinions[1:]:
        canvas = Canvas(width, height)
        _draw_walls(canvas, layout)
        opinions = dict(scene.opinions or ())
        cards = {node: columns for side in layout.sides for node, columns in side.cards.items()}
        for node in scene.nodes:
            if node.id in cards:
                draw_opinions(canvas, node, opinions.get(node.id, ()), Box(cards[node.id], band), ascii=ascii)
        rows[band.start : band.stop] = fit(canvas.to_rows()[band.start :], width, len(band), ascii=ascii)
    return Picture(rows, picture.boxes)


@lru_cache(maxsize=4)
def _draw_cluster(scene: Scene, width: int, height: int, ascii: bool) -> tuple[Layout, Picture]:
    if ascii:
        sides = tuple(side._replace(heading=side.heading.spelled_out()) for side in scene.sides)
        scene = scene._replace(sides=sides, opinions_caption=scene.opinions_caption.spelled_out())
    layout = lay_out(scene, width, height)
    canvas = Canvas(width, height)
    boxes: dict[NodeId, Box] = {}
    for side in layout.sides:
        canvas.put(side.columns.start, 0, "─" * len(side.columns), "frame")
        if heading := side.heading.fitted(len(side.columns) - 2):
            put_centred(canvas, side.columns, 0, f" {heading} ", side.heading.style)
        boxes |= _draw_cards_and_links(canvas, scene, layout, side, ascii=ascii)
        for zone in side.zones:
            _draw_zone_heading(canvas, zone, layout.zones.start)
        for chips, columns in side.crowds:
            boxes |= draw_chips(canvas, chips, Box(columns, layout.chips[1:]))
    if layout.chips:
        title = _CHIPS_TITLE if layout.cards else Label(("NODES",), "heading")
        _draw_rule(canvas, layout, layout.chips.start, title, _CHIPS_CAPTION if scene.has_gossip else Label())
    if layout.opinions:
        _draw_rule(canvas, layout, layout.opinions.start, _OPINIONS_TITLE, scene.opinions_caption)
    _draw_walls(canvas, layout)
    return layout, Picture(fit(canvas.to_rows(), width, height, ascii=ascii), boxes)


def _draw_zone_heading(canvas: Canvas, zone: PlacedZone, y: int) -> None:
    """Draw a bracket over the zone's nodes, with its heading inside."""
    inside = len(zone.columns) - 2
    canvas.put(zone.columns.start, y, f"┌{'─' * inside}┐", "line")
    text = zone.heading.fitted(inside)
    if len(text) + 2 <= inside:
        text = f" {text} "
    put_centred(canvas, zone.columns, y, text, zone.heading.style)


def _draw_cards_and_links(
    canvas: Canvas, scene: Scene, layout: Layout, side: PlacedSide, *, ascii: bool
) -> dict[NodeId, Box]:
    nodes = [node for node in scene.nodes if node.id in side.cards]
    leaders = [node.id for node in nodes if node.claims_to_lead]
    tall = leaders if len(leaders) == 1 else []  # two tall cards would block each other's links
    upper = route_links(_end_at_walls(scene.links or (), layout, side), side, len(layout.upper), tall)
    rumor, faults = _route_lower_band(scene, nodes, side, len(layout.lower) - 1)
    boxes = {}
    for node in nodes:
        top = layout.upper.start if node.id in tall else layout.cards.start
        boxes[node.id] = box = Box(side.cards[node.id], range(top, layout.cards.stop))
        text_rows = find_text_rows(layout.cards)
        draw_card(canvas, node, box, text_rows, ascii=ascii)
        has_link = any(route.link.target == node.id for route in rumor)
        draw_border_tag(canvas, scene, node, box, text_rows, has_link=has_link)
    draw_links(canvas, upper, layout.cards.start, is_above=True, tall=tall)
    draw_links(canvas, rumor or faults, layout.lower.start, is_above=False)
    return boxes


def _end_at_walls(links: Sequence[Link], layout: Layout, side: PlacedSide) -> list[Link]:
    """Return the links that start on `side`. All of a sender's links across a wall become one link to that wall."""
    targets = {
        node: LEFT_WALL if other.columns.start < side.columns.start else RIGHT_WALL
        for other in layout.sides
        for node in other.cards
    } | {node: node for node in side.cards}
    drawable = (link for link in links if link.source in side.cards and link.target in targets)
    by_ends = {(link.source, targets[link.target]): link for link in drawable}
    return [link._replace(target=target) for (_, target), link in by_ends.items()]


def _route_lower_band(
    scene: Scene, nodes: Sequence[Node], side: PlacedSide, lanes: int
) -> tuple[list[Route], list[Route]]:
    """Return the routes of the rumor's tree and of the faulty links. To stay readable, a band has only one of them."""
    faulty = [link for link in scene.faulty_links if link.source in side.cards and link.target in side.cards]
    routes = route_links(faulty, side, lanes)
    if faulty and len(routes) == len(faulty):  # drawing only some would suggest that the others work
        return [], routes
    tree = [
        Link(node.receipt.sender, node.id, "good")
        for node in nodes
        if node.receipt and node.receipt.sender in side.cards.keys() - {node.id} and not scene.is_rumor_old
    ]
    return route_tightly(tree, side, lanes), []


def _draw_rule(canvas: Canvas, layout: Layout, y: int, title: Label, caption: Label) -> None:
    canvas.put(0, y, "─" * canvas.width, "frame")
    text = f" {title.fitted(len(layout.sides[0].columns) - 2)} "
    canvas.put(1, y, text, title.style)
    free = max((range(max(side.columns.start, len(text) + 2), side.columns.stop) for side in layout.sides), key=len)
    if (text := caption.fitted(len(free) - 3)) and text in caption.wordings:
        canvas.put(free.stop - len(text) - 3, y, f" {text} ", caption.style)


def _draw_walls(canvas: Canvas, layout: Layout) -> None:
    for left, right in pairwise(layout.sides):
        draw_wall(canvas, Box(range(left.columns.stop, right.columns.start), range(canvas.height)))


def draw_wall(canvas: Canvas, box: Box) -> None:
    text = WALL_TEXT if len(box.rows) >= len(WALL_TEXT) else "✗"
    for y, letter in zip(box.rows, text.center(len(box.rows)), strict=False):
        canvas.put(box.columns.start, y, letter.center(len(box.columns)), "cut+inverse")
