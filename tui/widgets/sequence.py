"""Draws a `Sequence`: a card for each actor, and below it a lifeline with the steps as arrows, notes and banners.

Invariant: the steps that have not happened yet keep their space, so nothing moves while a speaker steps through them.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from itertools import pairwise
from typing import Final

from msgspec.structs import replace
from rich.cells import cell_len

from cluster.telemetry.sequence import Actor, Sequence, Step
from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from tui.state import Row, Span
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import clip, format_number
from tui.widgets.legend import Symbol

SYMBOLS: Final = [
    Symbol("━▶", "text", "request or response; the heavy ones decide the outcome"),
    Symbol("●", "text", "event within one actor"),
    Symbol("✖", "bad", "the step that does the harm; a card in this color is wrong"),
    Symbol("✓", "good", "the step that prevents it"),
    Symbol("╳", "text", "refused or lost"),
    Symbol("█", "paused", "paused"),
    Symbol("╎", "dead", "down"),
    Symbol("▒", "leader", "a lock or lease runs"),
    Symbol("┃", "cut", "partition"),
]
_GUTTER_WIDTH = 7  # for the times
_PITCH_MIN = 9  # narrower cards cannot hold a word
_PITCH_MAX = 28  # longer arrows separate a label from its ends
_SCROLLING_GUTTER_WIDTH = 9  # for the selection's mark, and times with milliseconds
_SCROLLING_PITCH_MAX = 60  # holds a request and its result
_CARD_WIDTH_MAX = 24
_CARDS_SPARE_HEIGHT = 8  # with fewer rows for the steps, the cards shrink to their names
_STYLES: Final = {"": "text", "harm": "bad", "down": "dead", "network": "cut", "failed": "warn", "log": "dim"}
_MARKS: Final = {"harm": "✖ ", "good": "✓ ", "leader": "★ "}
_LIFELINES: Final = {
    "": ("│", "faint"),
    "paused": ("█", "paused"),
    "down": ("╎", "dead"),
    "lease": ("▒", "leader"),
    "finished": (" ", ""),
}


def render_sequence(sequence: Sequence, width: int, height: int, *, minor_texts: Collection[str] = ()) -> list[Row]:
    """Draw the cards and the steps. If rows are short, the steps with `minor_texts` are the first to be omitted."""
    actors = _select_actors(sequence, (width - _GUTTER_WIDTH) // _PITCH_MIN)
    pitch = min(_PITCH_MAX, (width - _GUTTER_WIDTH) // max(1, len(actors)))
    left = _GUTTER_WIDTH + (width - _GUTTER_WIDTH - pitch * len(actors)) // 2
    centers = {actor.id: left + pitch * index + pitch // 2 for index, actor in enumerate(actors)}
    canvas = Canvas(width, height)
    if height - _measure_cards(actors, pitch) >= min(_CARDS_SPARE_HEIGHT, len(sequence.steps)):
        top = _draw_cards(canvas, actors, centers, pitch, has_lifelines=True)
    else:
        top = _draw_names(canvas, actors, centers, pitch)
    _Steps(canvas, sequence, centers, left - _GUTTER_WIDTH).draw(top, minor_texts)
    return canvas.to_rows()


def render_scrolling(sequence: Sequence, selected: int, width: int, height: int) -> list[tuple[int | None, Row]]:
    """Draw the actors' names, and the steps that fit around the selected one. Each row has the index of its step."""
    room = width - _SCROLLING_GUTTER_WIDTH
    nearest = sorted(range(len(sequence.steps)), key=lambda index: abs(index - selected))
    actors = _keep_actors(sequence.actors, [sequence.steps[index] for index in nearest], room // _PITCH_MIN)
    # The outer lifelines stand near the edges, so that more labels fit inside their arrows.
    margin = min(room // len(actors), max(cell_len(actor.id) for actor in actors) + 2)
    gaps = max(1, len(actors) - 1)
    pitch = min(_SCROLLING_PITCH_MAX, (room - margin) // gaps)
    left = _SCROLLING_GUTTER_WIDTH + (room - pitch * gaps) // 2
    centers = {actor.id: left + pitch * index for index, actor in enumerate(actors)}
    canvas = Canvas(width, height)
    top = _draw_names(canvas, actors, centers, pitch)
    if len(actors) < len(sequence.actors):
        canvas.put(0, 0, f"{len(sequence.actors) - len(actors)} more", "dim")
    indexes = _Steps(canvas, sequence, centers, _SCROLLING_GUTTER_WIDTH - _GUTTER_WIDTH).draw_nearest(top, nearest)
    return [(indexes.get(y), row) for y, row in enumerate(canvas.to_rows())]


def render_cards(actors: tuple[Actor, ...], width: int) -> list[Row]:
    """Draw as many of the cards as fit, without lifelines."""
    actors = actors[: width // _PITCH_MIN]
    if not actors:
        return []
    pitch = min(_PITCH_MAX, width // len(actors))
    left = (width - pitch * len(actors)) // 2
    centers = {actor.id: left + pitch * index + pitch // 2 for index, actor in enumerate(actors)}
    canvas = Canvas(width, _measure_cards(actors, pitch))
    _draw_cards(canvas, actors, centers, pitch, has_lifelines=False)
    return canvas.to_rows()


def render_step_line(step: Step) -> Row:
    """Draw a step as a line of text, for a picture without lifelines. A fault's text does not name its process."""
    style = _STYLES.get(step.tone, step.tone)
    name = f" {step.receiver}:" if step.receiver and not step.record else ""
    return ((mask_controls(name + _label(step)), f"{style}+inverse" if step.tone in ("harm", "good") else style),)


def _select_actors(sequence: Sequence, count_max: int) -> tuple[Actor, ...]:
    """Keep the actors of the most important steps. The steps of the others become banners."""
    ranked = sorted(sequence.steps, key=lambda step: not step.tone)
    return _keep_actors(sequence.actors, ranked, count_max)


def _keep_actors(actors: tuple[Actor, ...], ranked: list[Step], count_max: int) -> tuple[Actor, ...]:
    ids = dict.fromkeys([name for step in ranked for name in (step.sender, step.receiver) if name])
    kept = list(ids | dict.fromkeys(actor.id for actor in actors))[: max(0, count_max)]
    return tuple(actor for actor in actors if actor.id in kept)


def _put(canvas: Canvas, x: int, y: int, span: Span, width: int) -> None:
    for text, style in clip([(mask_controls(span[0]), span[1])], width):
        canvas.put(x, y, text, style)


def _put_centered(canvas: Canvas, center: int, y: int, span: Span, width: int) -> None:
    _put(canvas, center - min(cell_len(span[0]), width) // 2, y, span, width)


# ---- cards ----------------------------------------------------------------------------------------------------------


def _find_inner_width(pitch: int) -> int:
    return min(pitch, _CARD_WIDTH_MAX) - 2


def _wrap(text: str, pitch: int) -> list[str]:
    """Return at most two lines. The second may be too long."""
    lines = wrap_words(text, _find_inner_width(pitch), split_long=True)
    return [lines[0], " ".join(lines[1:])] if len(lines) > 1 else lines


def _measure_names(actors: tuple[Actor, ...], pitch: int) -> int:
    return max((len(_wrap(actor.name, pitch)) for actor in actors), default=0)


def _measure_cards(actors: tuple[Actor, ...], pitch: int) -> int:
    belief_height = max((len(_wrap(actor.longest_belief, pitch)) for actor in actors), default=0)
    return 2 + _measure_names(actors, pitch) + max(1, belief_height)


def _style_card(actor: Actor) -> str:
    if actor.condition in ("down", "paused"):
        return _LIFELINES[actor.condition][1]
    return "bad" if actor.is_wrong else "follower"


def _draw_cards(
    canvas: Canvas, actors: tuple[Actor, ...], centers: Mapping[str, int], pitch: int, *, has_lifelines: bool
) -> int:
    """Draw the cards, and return their height."""
    height, inner = _measure_cards(actors, pitch), _find_inner_width(pitch)
    names_height = _measure_names(actors, pitch)
    for actor in actors:
        center, style = centers[actor.id], _style_card(actor)
        left = center - inner // 2 - 1
        canvas.put(left, 0, f"╭{'─' * inner}╮", style)
        for y in range(1, height - 1):
            canvas.put(left, y, f"│{' ' * inner}│", style)
        canvas.put(left, height - 1, f"╰{'─' * inner}╯", style)
        canvas.put(center, height - 1, "┬" if has_lifelines else "─", style)
        _put_centered(canvas, center, 0, (f" {actor.id} ", "title"), inner)
        for y, line in enumerate(_wrap(actor.name, pitch), 1):
            _put_centered(canvas, center, y, (line, "dim"), inner)
        # A paused actor keeps its beliefs, which is often the point. One that is down has none.
        belief = "DOWN" if actor.condition == "down" else actor.belief
        for y, line in enumerate(_wrap(belief, pitch), 1 + names_height):
            _put_centered(canvas, center, y, (line, f"{style}+bold"), inner)
    return height


def _draw_names(canvas: Canvas, actors: tuple[Actor, ...], centers: Mapping[str, int], pitch: int) -> int:
    names = [actor.name for actor in actors]
    for actor in actors:
        choices = [f"{actor.name} {actor.id}", actor.id] if names.count(actor.name) > 1 else [actor.name, actor.id]
        name = next((each.strip() for each in choices if 0 < cell_len(each) < pitch), actor.id)
        _put_centered(canvas, centers[actor.id], 0, (name, f"{_style_card(actor)}+bold"), pitch - 1)
    return 1


# ---- steps ----------------------------------------------------------------------------------------------------------


class _Steps:
    def __init__(self, canvas: Canvas, sequence: Sequence, centers: Mapping[str, int], times_x: int) -> None:
        self._canvas = canvas
        self._steps = sequence.steps
        self._happened_count = sequence.happened_count
        self._centers = centers
        self._times_x = times_x
        self._left = times_x + _GUTTER_WIDTH

    def draw(self, top: int, minor_texts: Collection[str]) -> None:
        shown = self._select(self._canvas.height - top, minor_texts)
        bottom = self._canvas.height
        heights = self._share_rows(shown, bottom - top)
        y, latest = top, Step(0, "")
        for index in (each for each in shown if each < self._happened_count):
            for row in range(y, y + heights[index] - 1):
                self._draw_lifelines(row, self._steps[index - 1] if index else latest)
            y += heights[index]
            latest = self._steps[index]
            self._draw_lifelines(y - 1, latest)
            self._draw_step(y - 1, latest, has_row_above=heights[index] > 1)
            is_current = index + 1 == self._happened_count < len(self._steps)
            time = self._format_time(latest.at_s).rjust(_GUTTER_WIDTH - 1)
            self._canvas.put(self._times_x, y - 1, time, "key+inverse" if is_current else "dim")
        for row in range(y, bottom):
            self._draw_lifelines(row, self._steps[self._happened_count - 1] if self._happened_count else latest)
        if len(shown) < len(self._steps):
            lines = [f"{len(self._steps) - len(shown)} more", "hidden"][:top]
            for y, line in enumerate(lines, top - len(lines)):
                self._canvas.put(self._times_x, y, line.rjust(_GUTTER_WIDTH - 1), "dim")

    def draw_nearest(self, top: int, nearest: list[int]) -> dict[int, int]:
        """Draw as many of the steps at these indexes as fit, and mark the first. Return the index for each row."""
        shown: dict[int, Step] = {}
        free = self._canvas.height - top
        for index in nearest:
            step = self._lengthen(self._steps[index])
            free -= 1 + self._needs_row_above(step)
            if free < 0:
                break
            shown[index] = step
        indexes = {}
        y = top
        for index, step in sorted(shown.items()):
            has_row_above = self._needs_row_above(step)
            for _ in range(1 + has_row_above):
                self._draw_lifelines(y, step)
                indexes[y] = index
                y += 1
            self._draw_step(y - 1, step, has_row_above=has_row_above)
            seconds = f"{step.at_s:6.3f}"[:6].rstrip(".")  # a long run loses decimals
            if index == nearest[0]:
                self._canvas.put(0, y - 1, f"▸{seconds} s", "key+inverse")
            else:
                self._canvas.put(1, y - 1, f"{seconds} s", "dim")
        if shown and 0 < min(shown) < nearest[0]:
            self._canvas.put(0, top, "↑", "key")
        if shown and nearest[0] < max(shown) < len(self._steps) - 1:
            self._canvas.put(0, y - 1, "↓", "key")
        return indexes

    def _lengthen(self, step: Step) -> Step:
        """Use the first longer text that fits inside the arrow. Only the last may stand beside a short arrow."""
        longer = step
        for text in step.longer_texts:
            longer = replace(step, text=text)
            if self._fits_inside(longer):
                return longer
        if self._fits_inside(step) or self._needs_row_above(longer):
            return step
        return longer

    def _select(self, height: int, minor_texts: Collection[str]) -> list[int]:
        """Return the indexes of the steps that fit. The current one, the harm and its faults matter most."""
        indexes = range(len(self._steps))
        if sum(1 + self._needs_row_above(step) for step in self._steps) <= height:
            return list(indexes)
        firsts = {(step.tone, step.text): index for index, step in reversed(list(enumerate(self._steps)))}
        climax = next((i for i in indexes if self._steps[i].tone in ("harm", "good")), len(self._steps))

        def rank(index: int) -> tuple[bool, ...]:
            step = self._steps[index]
            is_first = firsts[step.tone, step.text] == index
            is_cause = is_first and index < climax
            return (
                index + 1 == self._happened_count < len(self._steps),
                index == climax,
                is_cause and step.tone in ("paused", "down", "network"),
                bool(step.record) and is_first and step.text not in minor_texts,  # a lifeline shows a fault's end too
                bool(step.record) and is_cause,
            )

        kept: list[int] = []
        free = height
        for index in sorted(indexes, key=lambda index: (rank(index), -abs(index - climax)), reverse=True):
            if (needed := 1 + self._needs_row_above(self._steps[index])) <= free:
                kept.append(index)
                free -= needed
        return sorted(kept)

    def _share_rows(self, shown: list[int], height: int) -> dict[int, int]:
        """Return the rows of each step. Spare ones first lift the long labels above their arrows."""
        heights = {index: 1 + self._needs_row_above(self._steps[index]) for index in shown}
        if 2 * len(shown) <= height:
            return dict.fromkeys(shown, 2)
        long = [index for index in shown if heights[index] == 1 and not self._fits_inside(self._steps[index])]
        long.sort(key=lambda index: bool(self._place_by_sender(self._steps[index])))
        return heights | dict.fromkeys(long[: max(0, height - sum(heights.values()))], 2)

    def _format_time(self, at_s: float) -> str:
        span_s = self._steps[-1].at_s
        return f"{at_s * 1_000:.0f} ms" if span_s < 0.9995 else f"{at_s:.{1 if span_s < 99.95 else 0}f} s"

    def _find_ends(self, step: Step) -> tuple[int, int] | None:
        """Return the columns of an arrow's sender and receiver, or None for any other step."""
        has_both = step.sender in self._centers and step.receiver in self._centers
        return (self._centers[step.sender], self._centers[step.receiver]) if has_both else None

    def _fits_inside(self, step: Step) -> bool:
        ends = self._find_ends(step)
        return ends is None or cell_len(_label(step)) + 3 <= abs(ends[0] - ends[1])

    def _needs_row_above(self, step: Step) -> bool:
        if step.receiver in self._centers and not step.sender:
            return not self._place_beside(_label(step), self._centers[step.receiver], self._centers[step.receiver])
        ends = self._find_ends(step)
        if ends is None or self._fits_inside(step) or self._place_by_sender(step):
            return False
        return not self._place_beside(_label(step, names_sender=True), *sorted(ends))

    def _place_by_sender(self, step: Step) -> int:
        """Return where an arrow's label fits before its start, or 0. Past its tip, it must name the sender."""
        start, end = self._centers[step.sender], self._centers[step.receiver]
        label = _label(step)
        return (
            self._place_beside(label, 0, start) if start > end else self._place_beside(label, start, self._canvas.width)
        )

    def _place_beside(self, label: str, low: int, high: int) -> int:
        """Return where a label fits to the right or the left of these columns, or 0."""
        if high + 1 + cell_len(label) <= self._canvas.width:
            return high + 1
        return low - cell_len(label) if low - cell_len(label) >= self._left else 0

    def _draw_lifelines(self, y: int, step: Step) -> None:
        for actor, center in self._centers.items():
            self._canvas.put(center, y, *_LIFELINES[step.conditions.get(actor, "")])
        sided = [(x, side) for actor, x in self._centers.items() for side in step.sides if actor in side]
        for (x, side), (next_x, next_side) in pairwise(sided):
            if side != next_side:  # an actor on neither side stands in the wall, since both sides can reach it
                self._canvas.put((x + next_x) // 2, y, "┃", "cut+bold")

    def _draw_step(self, y: int, step: Step, *, has_row_above: bool) -> None:
        canvas, label = self._canvas, _label(step)
        style = _STYLES.get(step.tone, step.tone)
        label_style = f"{style}+inverse" if step.tone in ("harm", "good") else f"{style}+bold"
        room = canvas.width - self._left
        if ends := self._find_ends(step):
            start, end = ends
            low, high = sorted(ends)
            canvas.put(low + 1, y, _choose_shaft(step) * (high - low - 1), style)
            tip = "╳" if step.is_blocked else "▶" if start < end else "◀"
            canvas.put(end - 1 if start < end else end + 1, y, tip, f"{style}+bold")
            x = (low + high + 1 - cell_len(label)) // 2
            if self._fits_inside(step):
                x = max(low + 1 + (start > end), min(x, high - cell_len(label) - (start < end)))
            elif has_row_above:
                y -= 1
            elif not (x := self._place_by_sender(step)):
                label = _label(step, names_sender=True)
                x = self._place_beside(label, low, high)
        elif step.receiver in self._centers and not step.sender:
            center = self._centers[step.receiver]
            canvas.put(center, y, *_mark_note(step, style))
            if not (x := self._place_beside(label, center, center)):
                x, y = center - cell_len(label) // 2, y - 1
        elif step.tone == "log":
            x = self._left
            label_style = style
        else:
            names = " → ".join(filter(None, (step.sender, step.receiver)))
            label = f" {names}:{label}" if names else label
            first, last = min(self._centers.values(), default=0), max(self._centers.values(), default=0)
            canvas.put(first + 1, y, "┄" * (last - first - 1), style)
            x = (first + last - cell_len(label)) // 2
        _put(canvas, max(self._left, min(x, canvas.width - cell_len(label))), y, (label, label_style), room)


def _choose_shaft(step: Step) -> str:
    if step.tone in _MARKS:
        return "━"
    return "┄" if step.is_response else "─"


def _mark_note(step: Step, style: str) -> Span:
    """Return the mark that ties a note to its lifeline."""
    return _LIFELINES["paused"] if step.tone == "paused" else ("✖" if step.tone == "down" else "●", style)


def _label(step: Step, *, names_sender: bool = False) -> str:
    sender = f"{step.sender}: " if names_sender else ""
    times = f" ×{format_number(step.count)}" if step.count > 1 else ""
    return f" {_MARKS.get(step.tone, '')}{sender}{step.text}{times} "
