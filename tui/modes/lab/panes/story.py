"""The EVENTS pane of the home screen: each action, and under it its effects with their delays.

Each entry of the story becomes a *block*, which has several *forms*, from the shortest to the complete one. The blocks
that explain the present get their shortest form first, and then grow in turn. Older blocks take the remaining rows.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from rich.cells import cell_len

from cluster.core.types import Micros
from cluster.telemetry.memoize import memoize_last
from cluster.telemetry.overload import RECENT_US
from cluster.telemetry.story.model import ActionKind, Effect, EffectKind, Entry, has_effect, list_effects
from cluster.telemetry.story.wording import describe_action, describe_delay, describe_effect, list_nodes
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import pluralize
from cluster.text.plaintext import mask_controls
from tui.state import Row, UiState
from tui.widgets.drawing.spans import clip, count, fit, format_clock, width_of, wrap_to_rows

TITLE = "EVENTS"
HINT = "e shows all"
_SHARED_ROW_WIDTH_MIN = 64  # fits an action and an effect, or two effects
_RECENT_BLOCKS = 3  # a fault, its repair and whatever the user did in between
_GROUPS_MAX = 3  # more groups of observers than this are counted instead
_NAME_LIMITS = (4, 2, 1)  # the longest list of nodes in each wording of a line

# The ranks of lines. The highest is dropped first.
_ESSENTIAL, _MAJOR, _USEFUL, _MINOR = range(4)
# The glyph, style and rank of each effect.
_LOOKS = {
    EffectKind.VIOLATED: ("✗", "bad", _ESSENTIAL),
    EffectKind.EXITED: ("✖", "dead", _ESSENTIAL),
    EffectKind.ELECTED: ("★", "leader", _ESSENTIAL),
    EffectKind.QUORUM_LOST: ("✗", "bad", _ESSENTIAL),
    EffectKind.SUSPECTED: ("φ", "warn", _MAJOR),
    EffectKind.MARKED_FAILED: ("φ", "warn", _MAJOR),
    EffectKind.CLEARED: ("φ", "good", _MAJOR),
    EffectKind.RUMOUR_ARRIVED: ("◉", "good", _MAJOR),
    EffectKind.REQUESTS_STALLED: ("✗", "bad", _USEFUL),
    EffectKind.REQUESTS_BACK: ("✓", "good", _MAJOR),  # outranks the stall, which alone would look current
    EffectKind.WARNED: ("!", "warn", _USEFUL),
    EffectKind.STEPPED_DOWN: ("▾", "", _USEFUL),
    EffectKind.WRITES_BACK: ("✓", "good", _USEFUL),
    EffectKind.AUDIT_PASSED: ("✓", "good", _USEFUL),
    EffectKind.QUORUM_BACK: ("✓", "good", _MINOR),
    EffectKind.LEADER_CUT_OFF: ("✗", "", _MINOR),
}
_COUNTED_TEXTS = {
    EffectKind.SUSPECTED: "suspected",
    EffectKind.MARKED_FAILED: "marked failed",
    EffectKind.CLEARED: "trusted again",
}
_ACTION_STYLES = {
    ActionKind.FAULT: "bad",
    ActionKind.REPAIR: "good+bold",
    ActionKind.RUMOUR: "good+bold",
    ActionKind.FAILED_COMMAND: "warn",
    ActionKind.EXIT: "bad",
}


class _Line(NamedTuple):
    time: str
    wordings: tuple[str, ...]  # the most detailed first
    glyph: str
    style: str
    rank: int = _ESSENTIAL
    keywords: str = ""  # for the filter, such as the names behind "7 nodes"

    def choose_text(self, width: int) -> str:
        """Return the first wording that fits, or else the shortest."""
        fitting = (text for text in self.wordings if cell_len(text) <= width)
        return mask_controls(next(fitting, min(self.wordings, key=cell_len)))


class _Block(NamedTuple):
    heading: _Line
    lines: tuple[_Line, ...] = ()
    is_active: bool = False
    is_pinned: bool = False  # it has a violation, or explains the current leader


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the most relevant actions that match the filter, oldest first."""
    cache = _get_cache(view.story.entries)
    key = (view.lab, tuple(view.faults), ui.filter, ui.ascii, width, height)
    if not cache or cache[0][0] != key:
        blocks = list(_filter_blocks(_build_blocks(view), ui.filter.lower().split()))
        empty: Row = ((f" no events match {ui.filter!r}" if ui.filter else " no events yet", "dim"),)
        drawn = _lay_out(blocks, width, height) if blocks else [empty]
        cache[:] = [(key, fit(drawn, width, height, ascii=ui.ascii))]
    return cache[0][1]


def title_suffix(view: ClusterView, max_width: int) -> Row:
    """Return the hint for the pane's title, after a badge if the machine has stalled recently."""
    hint: Row = ((f"  {HINT}", "dim"),)
    badge: Row = ()
    if view.story.stall_count and view.now_us - view.story.stalled_us < RECENT_US:
        badge = ((f"  {count(view.story.stall_count, 'host stall')}", "warn"),)
    return next((row for row in (badge + hint, badge, hint) if width_of(row) <= max_width), ())


@memoize_last
def _get_cache(entries: tuple[Entry, ...]) -> list[tuple[object, list[Row]]]:
    """Return the slot for the rows of these entries. The view changes in every frame, but the entries rarely do."""
    return []


# ---- content --------------------------------------------------------------------------------------------------------


def _build_blocks(view: ClusterView) -> Iterator[_Block]:
    entries = view.story.entries
    elected_us = view.leader_terms[-1].began_us if view.leader_terms else None
    for entry in entries:
        lines = _build_lines(view, entry)
        if entry.kind is ActionKind.NONE:
            is_violation = has_effect(entry, EffectKind.VIOLATED)
            yield from (_Block(line, is_pinned=is_violation and line.rank == _ESSENTIAL) for line in lines)
            continue
        is_fault = entry.kind is ActionKind.FAULT
        style = "paused+bold" if is_fault and entry.verb == "pause" else _ACTION_STYLES.get(entry.kind, "heading")
        wordings = tuple(describe_action(view, entry, limit) for limit in _NAME_LIMITS[:2])
        has_election = any(each.kind is EffectKind.ELECTED and each.at_us == elected_us for each in entry.effects)
        keywords = " ".join([entry.kind, *(f"#{fault}" for fault in entry.faults)])
        yield _Block(
            _Line(_format_time(view, entry.at_us), wordings, "", style, keywords=keywords),
            tuple(lines),
            is_active=is_fault and entry.faults[0] in view.faults,
            is_pinned=has_election and entry.kind is not ActionKind.START,
        )


def _format_time(view: ClusterView, at_us: Micros) -> str:
    return format_clock(at_us, view.lab.at_us if view.lab else 0).partition(".")[0]


def _build_lines(view: ClusterView, entry: Entry) -> list[_Line]:
    effects = list_effects(entry)
    lines = []
    for effect in effects:
        glyph, style, rank = _LOOKS[effect.kind]
        similar = [other for other in effects if other.kind is effect.kind]
        if effect.subjects and (len(similar) > _GROUPS_MAX or effect.kind is EffectKind.CLEARED):
            if effect is not similar[-1]:
                continue
            wordings = _summarize_decisions(view, similar)
        else:
            wordings = tuple(describe_effect(view, effect, limit) for limit in _NAME_LIMITS)
            if effect.subjects and any(len(other.nodes) > len(effect.nodes) for other in similar):
                style, rank = "dim", _MINOR  # a minority's view of a partition
            elif not effect.subjects and not effect.text and effect is not similar[-1]:
                rank = _MINOR  # superseded, as by a later election
        is_alone = entry.kind is ActionKind.NONE
        time = _format_time(view, effect.at_us) if is_alone else describe_delay(view, entry, effect.at_us)
        topic = "leader" if effect.kind is EffectKind.ELECTED else effect.kind
        keywords = " ".join([topic, *map(view.name_of, effect.nodes + effect.subjects)])
        lines.append(_Line(time, wordings, f"{glyph} ", style, rank, keywords))
    if entry.waiting:
        verb = pluralize(len(entry.waiting), "lacks", "lack")
        lines.append(_Line("now", (f"{list_nodes(view, entry.waiting)} {verb} it",), "○ ", ""))
    if entry.omitted:
        lines.append(_Line("", (count(entry.omitted, "more effect"),), "… ", "dim", _MINOR))
    return lines


def _summarize_decisions(view: ClusterView, effects: Sequence[Effect]) -> tuple[str, ...]:
    subjects = {subject for effect in effects for subject in effect.subjects}
    return tuple(f"{list_nodes(view, subjects, limit)} {_COUNTED_TEXTS[effects[0].kind]}" for limit in _NAME_LIMITS)


def _filter_blocks(blocks: Iterator[_Block], words: Sequence[str]) -> Iterator[_Block]:
    """Keep the actions that contain every word, and the effects that do so together with their action."""
    for block in blocks:
        heading = f"{block.heading.time} {block.heading.wordings[0]} {block.heading.keywords}".lower()
        missing = [word for word in words if word not in heading]
        lines = tuple(
            line
            for line in block.lines
            if all(word in f"{line.wordings[0]} {line.keywords}".lower() for word in missing)
        )
        if lines or not missing:
            yield block._replace(lines=lines)


# ---- layout ---------------------------------------------------------------------------------------------------------


def _lay_out(blocks: Sequence[_Block], width: int, height: int) -> list[Row]:
    newest_first = range(len(blocks) - 1, -1, -1)
    pinned = [index for index in newest_first if blocks[index].is_pinned]
    active = [index for index in newest_first if blocks[index].is_active]
    recent = [index for index in newest_first if not blocks[index].heading.glyph][:_RECENT_BLOCKS]
    featured = dict.fromkeys([*pinned[:1], newest_first[0], *recent[:1], *pinned[:_RECENT_BLOCKS], *active, *recent])
    shown: dict[int, Sequence[Row]] = {}
    gap = 0

    def show(index: int, form: int) -> bool:
        """Give a block one of its forms, if that fits."""
        drawn = _draw_forms(blocks[index], width)[form]
        used = sum(len(each) + gap for other, each in shown.items() if other != index)
        if used + len(drawn) > height:
            return False
        shown[index] = drawn
        return True

    for form in (_ESSENTIAL, _MAJOR, _USEFUL):
        for index in featured:
            show(index, form)
    if width < _SHARED_ROW_WIDTH_MIN:
        for index in featured:
            show(index, _MINOR)
        gap = 1 if sum(len(each) + 1 for each in shown.values()) - 1 <= height else 0
    for index in newest_first:
        if index not in shown and not any(show(index, form) for form in (_USEFUL, _MAJOR, _ESSENTIAL)):
            break
    for index in list(shown):
        show(index, _MINOR)
    if not shown:
        return list(_draw_forms(blocks[-1], width)[_ESSENTIAL])
    return [row for index in sorted(shown) for row in (*[()] * gap, *shown[index])][gap:]


@lru_cache(maxsize=128)
def _draw_forms(block: _Block, width: int) -> list[list[Row]]:
    """Return a form for each rank. The last has a row for every effect."""
    heading = _draw_heading(block, width)
    if width >= _SHARED_ROW_WIDTH_MIN:
        shared = [_share_rows(block.lines, width - 4, row_count) for row_count in (1, 2)]
        forms = [
            [_draw_in_one_row(block, width)],
            *(heading + _add_branches([[row] for row in each]) for each in shared),
        ]
        return [*forms, heading + _draw_tree(block.lines, width)]
    best = min(block.lines, key=lambda line: line.rank, default=None)
    return [
        heading + _draw_tree([line for line in block.lines if line.rank <= rank or line is best], width)
        for rank in (_ESSENTIAL, _MAJOR, _USEFUL, _MINOR)
    ]


def _draw_line(line: _Line, time: str, width: int) -> list[Row]:
    prefix = f"{time} {line.glyph}"
    first, *others = wrap_to_rows(line.choose_text(width - len(prefix)), width, line.style, prefix)
    return [((f"{time} ", "dim"), (line.glyph, line.style), first[1]), *others]


def _draw_heading(block: _Block, width: int) -> list[Row]:
    *others, last = _draw_line(block.heading, f" {block.heading.time}", width)
    return [*others, _add_status(last, block, width)]


def _add_status(row: Row, block: _Block, width: int) -> Row:
    room = width - width_of(row)
    return (*row, ("active ".rjust(room), "dim")) if block.is_active and room > len("active ") else row


def _draw_in_one_row(block: _Block, width: int) -> Row:
    line = block.heading
    row: Row = ((f" {line.time} ", "dim"), (line.glyph + line.choose_text(width // 2), line.style))
    if block.lines:
        row = (*clip(row, width // 2 + 4), ("  ", ""))
        row += _share_rows(block.lines, width - width_of(row), 1)[0]
    return _add_status(row, block, width)


def _draw_tree(lines: Sequence[_Line], width: int) -> list[Row]:
    time_width = max([len("+212 ms"), *(len(line.time) for line in lines)])
    return _add_branches([_draw_line(line, line.time.rjust(time_width), width - 4) for line in lines])


def _add_branches(items: Sequence[Sequence[Row]]) -> list[Row]:
    drawn: list[Row] = []
    for number, (first, *others) in enumerate(items, 1):
        branch, stem = ("  └ ", "    ") if number == len(items) else ("  ├ ", "  │ ")
        drawn += [((branch, "line"), *first), *(((stem, "line"), *row) for row in others)]
    return drawn


def _share_rows(lines: Sequence[_Line], width: int, row_count: int) -> list[Row]:
    """Put the most important lines that fit into `row_count` rows, in their order."""
    kept: list[_Line] = []
    for candidate in sorted(lines, key=lambda line: line.rank):
        extended = [line for line in lines if line in kept or line is candidate]
        if len(_pack(extended, width)) <= row_count:
            kept = extended
    return _pack(kept, width)


def _pack(lines: Sequence[_Line], width: int) -> list[Row]:
    packed: list[Row] = []
    for line in lines:
        text = line.choose_text(width - len(f"{line.time} {line.glyph}"))
        spans: Row = ((f"{line.time} ", "dim"), (line.glyph + text, line.style))
        if packed and width_of(packed[-1]) + 2 + width_of(spans) <= width:
            packed[-1] += (("  ", ""), *spans)
        else:
            packed.append(spans)
    return packed
