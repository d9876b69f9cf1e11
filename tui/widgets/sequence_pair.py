"""Draws two runs of one story on the same lifelines, for a screen that is too short for two whole pictures.

The actors are named once. If rows are still short, the steps with which both runs begin are also drawn once:

    both runs   shop            payments
     0.0 s       │───── pay ──────▶│
     0.1 s       │╳─── receipt ────│
     BROKEN
     0.5 s       │━ ✖ pay again ━━▶│
     FIXED
     0.5 s       │━━━ ✓ ask ━━━━━━▶│

Only then are steps omitted. A step that both runs have is omitted from both, or it would look like their difference.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable
from itertools import accumulate, pairwise
from typing import NamedTuple

from msgspec.structs import replace
from rich.cells import cell_len

from cluster.telemetry.display.sequence import Actor, Sequence, Step
from cluster.text.plaintext import mask_controls
from tui.state import Row
from tui.widgets.drawing.canvas import Canvas
from tui.widgets.sequence import (
    GUTTER_WIDTH,
    Rank,
    StepPainter,
    count_hidden,
    describe_hidden,
    measure_arrow,
    measure_height,
    rank_steps,
)

_NAME_GAP = 2  # with one space, two names read as one
_SPARE_LANE_WIDTH_MAX = 44  # longer arrows separate a label from its ends
_HEADINGS_HEIGHT = 3  # the names, and a heading for each run
_COMMON_LABEL = " BOTH "
_HIDDEN_NOTE_WIDTH = len(describe_hidden(10)) + _NAME_GAP


class _Entry(NamedTuple):
    """The step at `position` in the first (0) or the second (1) run."""

    run: int
    position: int
    step: Step
    rank: Rank


def should_pair(runs: list[Sequence], width: int, height: int) -> bool:
    """Return whether half of the height is too little for a run, and all names fit in one row."""
    if all(measure_height(run, width) < height // 2 for run in runs):
        return False
    return _do_names_fit(_name_actors(runs), GUTTER_WIDTH, width)


def render_pair(
    runs: list[Sequence], headings: list[Row], width: int, height: int, minor_texts: Collection[str] = ()
) -> list[Row]:
    """Draw two runs for which `should_pair` holds, each below its heading."""
    first, second = runs
    steps = [*first.steps, *second.steps]
    names = _name_actors(runs)
    centers = _place_lifelines(names, steps, GUTTER_WIDTH, width)
    canvas = Canvas(width, max(height, _HEADINGS_HEIGHT))
    ruler = StepPainter(canvas, first, centers, 0)
    room = height - _HEADINGS_HEIGHT
    common_count = 0
    if sum(map(ruler.measure, steps)) > room:
        common_count = _count_common_steps(first, second)
    entries = _list_entries(runs, common_count, minor_texts)
    shown = _select(entries, ruler, room)
    has_common_rows = any(entry.position < common_count for entry in shown)
    if has_common_rows:
        canvas.put(0, 0, _COMMON_LABEL, "title+tinted")
    elif _count_hidden(entries, shown) and _do_names_fit(names, _HIDDEN_NOTE_WIDTH, width):
        # The lifelines move aside for the note, because a row of its own would hide another step.
        centers = _place_lifelines(names, steps, _HIDDEN_NOTE_WIDTH, width)
        ruler = StepPainter(canvas, first, centers, 0)
        shown = _select(entries, ruler, room)
        canvas.put(1, 0, describe_hidden(_count_hidden(entries, shown)), "dim")
    for actor, name in names.items():
        canvas.put(centers[actor] - cell_len(name) // 2, 0, name, "follower+bold")

    common_heights: dict[int, int] = {}
    own_heights: list[dict[int, int]] = [{}, {}]
    step_heights = ruler.share_rows([each.step for each in shown], room)
    for entry, step_height in zip(shown, step_heights, strict=True):
        if entry.position < common_count:
            common_heights[entry.position] = step_height
        else:
            own_heights[entry.run][entry.position] = step_height

    y = StepPainter(canvas, _take_earlier_times(first, second, common_count), centers, 0).draw_rows(1, common_heights)
    heading_rows = {}
    for run, heading, heights in zip(runs, headings, own_heights, strict=True):
        heading_rows[y] = heading
        y = StepPainter(canvas, run, centers, 0).draw_rows(y + 1, heights)
        if sum(step_heights) < room:
            y += 1  # a spare row separates the runs
    return [heading_rows.get(y, row) for y, row in enumerate(canvas.to_rows()[:height])]


# ---- columns --------------------------------------------------------------------------------------------------------


def _name_actors(runs: list[Sequence]) -> dict[str, str]:
    """Return a distinct name for each actor of either run, from left to right."""
    actors: list[Actor] = []
    for run in runs:
        position = 0
        for actor in run.actors:
            ids = [each.id for each in actors]
            if actor.id in ids:
                position = ids.index(actor.id)
            else:
                actors.insert(position, actor)
            position += 1
    counts = Counter(actor.name for actor in actors)
    names = {}
    for actor in actors:
        name = actor.name
        if not name or counts[name] > 1:
            name = f"{name} {actor.id}".strip()
        names[actor.id] = mask_controls(name)
    return names


def _do_names_fit(names: dict[str, str], left: int, width: int) -> bool:
    return 0 < sum(cell_len(name) + _NAME_GAP for name in names.values()) <= width - left


def _place_lifelines(names: dict[str, str], steps: Iterable[Step], left: int, width: int) -> dict[str, int]:
    """Return each actor's column. A *lane*, between two lifelines, grows until its labels fit inside their arrows."""
    ids = list(names)
    widths = [cell_len(name) for name in names.values()]
    lanes = [(before + 1) // 2 + _NAME_GAP + after // 2 for before, after in pairwise(widths)]
    first_x = left + 1 + widths[0] // 2
    room = width - first_x - (widths[-1] + 1) // 2

    def list_crossed(step: Step) -> range:
        return range(*sorted((ids.index(step.sender), ids.index(step.receiver))))

    def widen(crossed: range, cells: int) -> None:
        for _ in range(cells):
            lanes[min(crossed, key=lanes.__getitem__)] += 1

    arrows = [step for step in steps if step.sender in names and step.receiver in names and list_crossed(step)]
    # Short arrows come first, because a long one also gains from the lanes that they widen.
    arrows.sort(key=lambda step: (not step.is_essential, len(list_crossed(step)), measure_arrow(step)))
    for step in arrows:
        crossed = list_crossed(step)
        missing = measure_arrow(step) - sum(lanes[lane] for lane in crossed)
        if missing <= room - sum(lanes):
            widen(crossed, missing)
    widen(range(len(lanes)), min(room, _SPARE_LANE_WIDTH_MAX * len(lanes)) - sum(lanes))
    return dict(zip(ids, accumulate(lanes, initial=first_x), strict=True))


# ---- rows -----------------------------------------------------------------------------------------------------------


def _identify(step: Step) -> tuple[object, ...]:
    return step.text, step.sender, step.receiver, step.tone, step.is_blocked, step.count


def _count_common_steps(first: Sequence, second: Sequence) -> int:
    """Count the steps with which both runs begin. Like steps of two actors, such as votes, can come in either order."""
    count = 0
    balance = Counter[object]()
    for number, (step, other) in enumerate(zip(first.steps, second.steps, strict=False), 1):
        if step.text != other.text or step.tone in ("harm", "good"):  # an outcome belongs below its run's heading
            break
        balance[_identify(step)] += 1
        balance[_identify(other)] -= 1
        if not any(balance.values()):
            count = number
    return count


def _take_earlier_times(first: Sequence, second: Sequence, common_count: int) -> Sequence:
    """Give each common step the earlier of its two times, so that neither run seems to go back in time after it."""
    steps = list(first.steps)
    for index, other in enumerate(second.steps[:common_count]):
        steps[index] = replace(steps[index], at_s=min(steps[index].at_s, other.at_s))
    return replace(first, steps=tuple(steps))


def _list_entries(runs: list[Sequence], common_count: int, minor_texts: Collection[str]) -> list[_Entry]:
    entries = []
    for number, run in enumerate(runs):
        for position, rank in enumerate(rank_steps(run.steps, minor_texts)):
            if number == 0 or position >= common_count:
                entries.append(_Entry(number, position, run.steps[position], rank))
    return entries


def _count_hidden(entries: list[_Entry], shown: list[_Entry]) -> int:
    return count_hidden(entry.step for entry in entries if entry not in shown)


def _select(entries: list[_Entry], ruler: StepPainter, height: int) -> list[_Entry]:
    """Return the entries that fit, in their order. The nth occurrences of a step in both runs stay or go together."""
    twins = defaultdict[object, list[_Entry]](list)
    occurrences = Counter[object]()
    for entry in entries:
        key = entry.step.text, entry.step.sender, entry.step.receiver
        occurrences[entry.run, key] += 1
        twins[key, occurrences[entry.run, key]].append(entry)
    kept = []
    free = height
    for group in sorted(twins.values(), key=lambda group: max(each.rank for each in group), reverse=True):
        needed = sum(ruler.measure(each.step) for each in group)
        if needed <= free:
            kept += group
            free -= needed
    return sorted(kept, key=lambda entry: (entry.run, entry.position))
