"""Draws a `Sequence`: a card for each actor, and below it a lifeline with the steps as arrows, notes and banners.

Invariant: the steps that have not happened yet keep their space, so nothing moves while a speaker steps through them.
"""

from collections.abc import Collection, Iterable, Mapping
from itertools import pairwise
from typing import Final, NamedTuple

from msgspec.structs import replace
from rich.cells import cell_len

from cluster.telemetry.display.sequence import Actor, Sequence, Step
from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from tui.state import Row, Span
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.drawing.spans import clip, count, format_number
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
GUTTER_WIDTH = 7  # for the times
_PITCH_MIN = 9  # narrower cards cannot hold a word
_PITCH_MAX = 28  # longer arrows separate a label from its ends
_SCROLLING_GUTTER_WIDTH = 9  # for the selection's mark, and times with milliseconds
_SCROLLING_PITCH_MAX = 60  # holds a request and its result
_CARD_WIDTH_MAX = 24
_BELIEF_WORD_WIDTH = 10  # holds a word such as "duplicates"
_CARDS_SPARE_HEIGHT = 8  # with fewer rows for the steps, the cards shrink to their names
_HIDDEN_NOTE_HEIGHT = 3  # "2 steps hidden" in the gutter, with one word in each row
_SHOWN_STEPS_MIN = 3  # the fault, the reason and the harm never give up a row for that note
_STYLES: Final = {"": "text", "harm": "bad", "down": "dead", "network": "cut", "failed": "warn", "log": "dim"}
_MARKS: Final = {"harm": "✖ ", "good": "✓ ", "leader": "★ "}
_LIFELINES: Final = {
    "": Span("│", "faint"),
    "paused": Span("█", "paused"),
    "down": Span("╎", "dead"),
    "lease": Span("▒", "leader"),
    "finished": Span(" "),
}


def render_sequence(sequence: Sequence, width: int, height: int, *, minor_texts: Collection[str] = ()) -> list[Row]:
    """Draw the cards and the steps. If rows are short, the steps with `minor_texts` are the first to be omitted."""
    actors = _select_actors(sequence, (width - GUTTER_WIDTH) // _PITCH_MIN)
    pitch = min(_PITCH_MAX, (width - GUTTER_WIDTH) // max(1, len(actors)))
    left = GUTTER_WIDTH + (width - GUTTER_WIDTH - pitch * len(actors)) // 2
    centers = {actor.id: left + pitch * index + pitch // 2 for index, actor in enumerate(actors)}
    canvas = Canvas(width, height)
    if height - _measure_cards(actors, pitch) >= min(_CARDS_SPARE_HEIGHT, len(sequence.steps)):
        top = _draw_cards(canvas, actors, centers, pitch, has_lifelines=True)
    else:
        top = _draw_names(canvas, actors, centers, pitch)
    StepPainter(canvas, sequence, centers, left - GUTTER_WIDTH).draw(top, minor_texts)
    return canvas.to_rows()


def measure_width(sequence: Sequence) -> int:
    """Return the width below which a card would split a word of its name, or of a typical belief."""
    word_widths = [cell_len(word) for actor in sequence.actors for word in actor.name.split()]
    pitch = max([_BELIEF_WORD_WIDTH, *word_widths]) + 2
    return GUTTER_WIDTH + pitch * len(sequence.actors)


def measure_height(sequence: Sequence, width: int) -> int:
    """Return a height that holds the cards and every step, even if each label needs a row of its own."""
    pitch = max(_PITCH_MIN, (width - GUTTER_WIDTH) // max(1, len(sequence.actors)))
    return _measure_cards(sequence.actors, pitch) + 2 * len(sequence.steps)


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
    indexes = StepPainter(canvas, sequence, centers, _SCROLLING_GUTTER_WIDTH - GUTTER_WIDTH).draw_nearest(top, nearest)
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
    return (Span(mask_controls(name + _label(step)), f"{style}+inverse" if step.tone in ("harm", "good") else style),)


def _select_actors(sequence: Sequence, count_max: int) -> tuple[Actor, ...]:
    """Keep the actors of the most important steps. The steps of the others become banners."""
    ranked = sorted(sequence.steps, key=lambda step: not step.tone)
    return _keep_actors(sequence.actors, ranked, count_max)


def _keep_actors(actors: tuple[Actor, ...], ranked: list[Step], count_max: int) -> tuple[Actor, ...]:
    ids = dict.fromkeys([name for step in ranked for name in (step.sender, step.receiver) if name])
    kept = list(ids | dict.fromkeys(actor.id for actor in actors))[: max(0, count_max)]
    return tuple(actor for actor in actors if actor.id in kept)


def _put(canvas: Canvas, x: int, y: int, span: Span, width: int) -> None:
    for text, style in clip([Span(mask_controls(span.text), span.style)], width):
        canvas.put(x, y, text, style)


def _put_centered(canvas: Canvas, center: int, y: int, span: Span, width: int) -> None:
    _put(canvas, center - min(cell_len(span.text), width) // 2, y, span, width)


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
        return _LIFELINES[actor.condition].style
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
        _put_centered(canvas, center, 0, Span(f" {actor.id} ", "title"), inner)
        for y, line in enumerate(_wrap(actor.name, pitch), 1):
            _put_centered(canvas, center, y, Span(line, "dim"), inner)
        # A paused actor keeps its beliefs, which is often the point. One that is down has none.
        belief = "DOWN" if actor.condition == "down" else actor.belief
        for y, line in enumerate(_wrap(belief, pitch), 1 + names_height):
            _put_centered(canvas, center, y, Span(line, f"{style}+bold"), inner)
    return height


def _draw_names(canvas: Canvas, actors: tuple[Actor, ...], centers: Mapping[str, int], pitch: int) -> int:
    names = [actor.name for actor in actors]
    for actor in actors:
        choices = [f"{actor.name} {actor.id}", actor.id] if names.count(actor.name) > 1 else [actor.name, actor.id]
        name = next((each.strip() for each in choices if 0 < cell_len(each) < pitch), actor.id)
        _put_centered(canvas, centers[actor.id], 0, Span(name, f"{_style_card(actor)}+bold"), pitch - 1)
    return 1


# ---- steps ----------------------------------------------------------------------------------------------------------


class Rank(NamedTuple):
    """How much a story needs a step, with the weightiest field first. The *climax* is the harm or its prevention."""

    is_climax: bool
    is_earlier_fault: bool
    is_essential: bool
    is_distinctive: bool
    is_earlier_record: bool
    is_shown_nowhere_else: bool
    closeness: int


def rank_steps(steps: tuple[Step, ...], minor_texts: Collection[str] = ()) -> list[Rank]:
    """Rank each step. One that repeats an earlier step ranks lowest."""
    climax = next((index for index, step in enumerate(steps) if step.tone in ("harm", "good")), len(steps))
    ranks = []
    seen = set()
    for index, step in enumerate(steps):
        key: tuple[str, ...] = (step.tone, step.text)
        if step.is_essential:  # the votes of two banks are two steps of the story
            key += (step.sender, step.receiver)
        is_first = key not in seen
        seen.add(key)
        is_new_record = is_first and bool(step.record)  # a fault's end has no record
        rank = Rank(
            is_climax=index == climax,
            is_earlier_fault=is_first and index < climax and step.tone in ("paused", "down", "network"),
            is_essential=is_first and step.is_essential,
            is_distinctive=is_new_record and step.text not in minor_texts,
            is_earlier_record=is_new_record and index < climax,
            is_shown_nowhere_else=not _is_return(step),
            closeness=-abs(index - climax),
        )
        ranks.append(rank)
    return ranks


def count_hidden(steps: Iterable[Step]) -> int:
    """Count the omitted steps that a reader misses. The end of a pause or a crash still shows on its lifeline."""
    return sum(not _is_return(step) for step in steps)


def _is_return(step: Step) -> bool:
    """Return whether an actor resumes or restarts. That is the only plain note without a record."""
    return bool(step.receiver) and not (step.sender or step.record or step.tone)


def describe_hidden(hidden_count: int) -> str:
    return f"{count(hidden_count, 'step')} hidden"


def measure_arrow(step: Step) -> int:
    """Return the distance between two lifelines at which a step's label fits inside its arrow."""
    return cell_len(_label(step)) + 3


class StepPainter:
    """Draws steps on the lifelines at `centers`, with their times from the column `times_x`."""

    def __init__(self, canvas: Canvas, sequence: Sequence, centers: Mapping[str, int], times_x: int) -> None:
        self._canvas = canvas
        self._steps = sequence.steps
        self._happened_count = sequence.happened_count
        self._centers = centers
        self._times_x = times_x
        self._left = times_x + GUTTER_WIDTH

    def draw(self, top: int, minor_texts: Collection[str]) -> None:
        """Draw the steps that fit below `top`, and say how many others there are."""
        bottom = self._canvas.height
        shown = self._select(bottom - top, minor_texts)
        if self._count_hidden(shown) and top >= _HIDDEN_NOTE_HEIGHT:
            words = describe_hidden(self._count_hidden(shown)).split()
            for y, word in enumerate(words, top - len(words)):
                self._canvas.put(self._times_x, y, word.rjust(GUTTER_WIDTH - 1), "dim")
        elif self._count_hidden(shown) and len(shown) > _SHOWN_STEPS_MIN:
            bottom -= 1  # without cards, the gutter has no room for the note
            shown = self._select(bottom - top, minor_texts)
            self._canvas.put(self._times_x + 1, bottom, describe_hidden(self._count_hidden(shown)), "dim")
        heights = self.share_rows([self._steps[index] for index in shown], bottom - top)
        y = self.draw_rows(top, dict(zip(shown, heights, strict=True)))
        for row in range(y, bottom):
            self._draw_lifelines(row, self._find_previous(self._happened_count))

    def _count_hidden(self, shown: Collection[int]) -> int:
        return count_hidden(step for index, step in enumerate(self._steps) if index not in shown)

    def draw_rows(self, top: int, heights: Mapping[int, int]) -> int:
        """Draw the steps at these indexes, each in its number of rows. Return the next free row."""
        y = top
        for index, height in heights.items():
            if index >= self._happened_count:
                break
            for row in range(y, y + height - 1):
                self._draw_lifelines(row, self._find_previous(index))
            y += height
            step = self._steps[index]
            self._draw_lifelines(y - 1, step)
            self._draw_step(y - 1, step, has_row_above=height > 1)
            is_current = index + 1 == self._happened_count < len(self._steps)
            time = self._format_time(step.at_s).rjust(GUTTER_WIDTH - 1)
            self._canvas.put(self._times_x, y - 1, time, "key+inverse" if is_current else "dim")
        return y

    def draw_nearest(self, top: int, nearest: list[int]) -> dict[int, int]:
        """Draw as many of the steps at these indexes as fit, and mark the first. Return the index for each row."""
        shown: dict[int, Step] = {}
        free = self._canvas.height - top
        for index in nearest:
            step = self._lengthen(self._steps[index])
            free -= self.measure(step)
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
        """Return the indexes of the steps that fit. The current one matters most."""
        ranks = rank_steps(self._steps, minor_texts)
        ranked = sorted(range(len(ranks)), key=ranks.__getitem__, reverse=True)
        if self._happened_count < len(self._steps):
            ranked.sort(key=lambda index: index + 1 != self._happened_count)
        kept: list[int] = []
        free = height
        for index in ranked:
            if (needed := self.measure(self._steps[index])) <= free:
                kept.append(index)
                free -= needed
        return sorted(kept)

    def measure(self, step: Step) -> int:
        """Return the fewest rows in which a step can be drawn."""
        return 1 + self._needs_row_above(step)

    def share_rows(self, steps: list[Step], height: int) -> list[int]:
        """Return the rows of each step. Spare ones first lift the long labels above their arrows."""
        if 2 * len(steps) <= height:
            return [2] * len(steps)
        heights = [self.measure(step) for step in steps]
        long = [index for index, step in enumerate(steps) if heights[index] == 1 and not self._fits_inside(step)]
        long.sort(key=lambda index: bool(self._place_by_sender(steps[index])))
        for index in long[: max(0, height - sum(heights))]:
            heights[index] = 2
        return heights

    def _find_previous(self, index: int) -> Step:
        return self._steps[index - 1] if index else Step(0, "")

    def _format_time(self, at_s: float) -> str:
        span_s = self._steps[-1].at_s
        return f"{at_s * 1_000:.0f} ms" if span_s < 0.9995 else f"{at_s:.{1 if span_s < 99.95 else 0}f} s"

    def _find_ends(self, step: Step) -> tuple[int, int] | None:
        """Return the columns of an arrow's sender and receiver, or None for any other step."""
        has_both = step.sender in self._centers and step.receiver in self._centers
        return (self._centers[step.sender], self._centers[step.receiver]) if has_both else None

    def _fits_inside(self, step: Step) -> bool:
        ends = self._find_ends(step)
        return ends is None or measure_arrow(step) <= abs(ends[0] - ends[1])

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
        # A wall stands only between neighbors. Beside an actor that both sides reach, arrows would pass through it.
        sides = {actor: side for side in step.sides for actor in side}
        for (actor, x), (neighbor, next_x) in pairwise(self._centers.items()):
            if actor in sides and neighbor in sides and sides[actor] != sides[neighbor]:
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
        _put(canvas, max(self._left, min(x, canvas.width - cell_len(label))), y, Span(label, label_style), room)


def _choose_shaft(step: Step) -> str:
    if step.tone in _MARKS:
        return "━"
    return "┄" if step.is_response else "─"


def _mark_note(step: Step, style: str) -> Span:
    """Return the mark that ties a note to its lifeline."""
    return _LIFELINES["paused"] if step.tone == "paused" else Span("✖" if step.tone == "down" else "●", style)


def _label(step: Step, *, names_sender: bool = False) -> str:
    sender = f"{step.sender}: " if names_sender else ""
    times = f" ×{format_number(step.count)}" if step.count > 1 else ""
    return f" {_MARKS.get(step.tone, '')}{sender}{step.text}{times} "
