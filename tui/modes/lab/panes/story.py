"""The EVENTS pane of the home screen: each action, and under it its effects with their delays.

Each entry of the story becomes a *block*, which has several *forms*, from the shortest to the complete one. The blocks
that explain the present get their shortest form first, and then grow in turn. Older blocks take the remaining rows.
A row with their number stands for the blocks that are omitted after the first one shown, and a form that
omits effects ends in their number.
"""

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import pairwise
from typing import NamedTuple

from rich.cells import cell_len

from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import LabOpened
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.reducers.overload import RECENT_US
from cluster.telemetry.run_story.model import ActionKind, Effect, EffectKind, Entry, EntryId, has_effect, list_effects
from cluster.telemetry.run_story.wording import (
    abbreviate_effect,
    count_decisions,
    describe_action,
    describe_delay,
    describe_effect,
    list_nodes,
)
from cluster.telemetry.view import ClusterView
from cluster.text.event_phrases import shorten_elections
from cluster.text.phrases import pluralize
from cluster.text.plaintext import mask_controls
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, count, fit, format_clock, width_of, wrap_to_rows

TITLE = "EVENTS"
HINT = "e shows all"
_SHARED_ROW_WIDTH_MIN = 64  # fits an action and an effect, or two effects
_RECENT_BLOCKS = 3  # a fault, its repair and whatever the user did in between
_GROUPS_MAX = 3  # the lines for one action's suspicions; the last one counts the remaining groups of observers
_NAME_LIMITS = (4, 2, 1)  # the longest list of nodes in each wording of a line
_SPACE_BEFORE_NUMBER = re.compile(r" (?=\d\S*$)")  # "term 11" and "for 5s" stay on one row
_DELAY_WIDTH = len("+212 ms")
_ACTIVE = " active"
_MORE = " …"  # marks omitted effects if there is no room for their number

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
    EffectKind.MEMBERS_CHANGED: ("✓", "good", _MAJOR),
    EffectKind.CLEARED: ("φ", "good", _USEFUL),
    EffectKind.RUMOUR_ARRIVED: ("◉", "good", _MAJOR),
    EffectKind.REQUESTS_STALLED: ("✗", "bad", _MAJOR),
    EffectKind.REQUESTS_BACK: ("✗", "bad", _MAJOR),  # the line reports the outage's length, which is the harm
    EffectKind.CLIENTS_STOPPED: ("✗", "bad", _MAJOR),
    EffectKind.ZONE_UNSERVED: ("✗", "bad", _MAJOR),
    EffectKind.ZONE_SERVED: ("✓", "good", _MAJOR),
    EffectKind.RESPONSES_SLOW: ("!", "warn", _USEFUL),
    EffectKind.WARNED: ("!", "warn", _USEFUL),
    EffectKind.STEPPED_DOWN: ("▾", "", _USEFUL),
    EffectKind.WRITES_BACK: ("✓", "good", _USEFUL),
    EffectKind.AUDIT_PASSED: ("✓", "good", _MAJOR),
    EffectKind.QUORUM_BACK: ("✓", "good", _MINOR),
    EffectKind.LEADER_CUT_OFF: ("✗", "", _MINOR),
}
_ACTION_STYLES = {
    ActionKind.FAULT: "bad",
    ActionKind.REPAIR: "good+bold",
    ActionKind.RUMOUR: "good+bold",
    ActionKind.FAILED_COMMAND: "warn",
    ActionKind.EXIT: "bad",
}


class Pick(NamedTuple):
    """What a line stands for: an action, or one of its effects."""

    entry: EntryId
    effect: EffectKind | None = None
    at_us: Micros = 0  # of the effect
    subjects: tuple[NodeId, ...] = ()


class _Line(NamedTuple):
    pick: Pick
    time: str
    wordings: tuple[str, ...]  # the most detailed first
    glyph: str
    style: str
    rank: int = _ESSENTIAL
    keywords: str = ""  # for the filter, such as the names behind "7 nodes"
    shared_wording: str = ""  # for a row that it shares with other lines, if the `wordings` are too long for that
    is_figure: bool = False  # it says how the clients fared
    is_duration: bool = False  # it has a duration of its own, so a crowded row omits its delay

    def choose_text(self, width: int) -> str:
        """Return the first wording that fits, or else the shortest."""
        fitting = (text for text in self.wordings if cell_len(text) <= width)
        return mask_controls(next(fitting, min(self.wordings, key=cell_len)))


class _Block(NamedTuple):
    heading: _Line
    lines: tuple[_Line, ...] = ()
    is_action: bool = True  # otherwise the heading is an effect that stands alone
    is_active: bool = False
    is_pinned: bool = False  # it has a violation, or explains the current leader
    evicted_count: int = 0  # the entries that followed it, and that the story no longer holds
    dropped_count: int = 0  # its effects that the story no longer holds


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the most relevant actions that match the filter, oldest first."""
    cache = _get_cache(view.story.entries)
    key = (view.lab, view.zones, tuple(view.faults), ui.filter, ui.ascii, width, height)
    if not cache or cache[0][0] != key:
        blocks = _list_blocks(view, ui)
        empty: Row = (Span(f" no events match {ui.shown_filter!r}" if ui.filter else " no events yet", "dim"),)
        drawn = _lay_out(blocks, width, height) if blocks else [empty]
        cache[:] = [(key, fit(drawn, width, height, ascii=ui.ascii))]
    return cache[0][1]


def find_pick(view: ClusterView, ui: UiState, width: int, height: int, *, row: int, column: int) -> Pick | None:
    """Return the action or the effect that `rows` draws at a position. A delay belongs to the effect after it."""
    blocks = _list_blocks(view, ui)
    picks: dict[str, Pick] = {}

    # Styles survive wrapping and clipping, and do not affect the layout, so a unique style identifies a line's spans.
    def tag(line: _Line) -> _Line:
        style = str(len(picks))
        picks[style] = line.pick
        return line._replace(style=style)

    tagged = [block._replace(heading=tag(block.heading), lines=tuple(map(tag, block.lines))) for block in blocks]
    drawn = _lay_out(tagged, width, height) if tagged else []
    if not 0 <= row < len(drawn):
        return None
    pick = None
    end = 0
    for span in drawn[row]:
        end += cell_len(span.text)
        if span.style in picks:
            pick = picks[span.style]
            if column < end:
                break
    return pick


def draw_entries(view: ClusterView, entries: Sequence[Entry], width: int, height: int) -> list[Row]:
    """Draw all of these actions with as many effects as fit. The earlier actions get spare rows first."""
    forms = []
    for entry in entries:
        block = _Block(_build_heading(view, entry), tuple(_get_lines(view, entry)), dropped_count=entry.omitted)
        forms.append(_draw_forms(block, width))
    chosen = [each[_ESSENTIAL] for each in forms]
    for index, each in enumerate(forms):
        for form in each:
            if sum(map(len, chosen)) - len(chosen[index]) + len(form) <= height:
                chosen[index] = form
    return [row for form in chosen for row in form]


def title_suffix(view: ClusterView, max_width: int) -> Row:
    """Return the hint for the pane's title, after a badge if the machine has stalled recently."""
    hint: Row = (Span(f"  {HINT}", "dim"),)
    badge: Row = ()
    if view.story.stall_count and view.now_us - view.story.stalled_us < RECENT_US:
        badge = (Span(f"  {count(view.story.stall_count, 'host stall')}", "warn"),)
    return next((row for row in (badge + hint, badge, hint) if width_of(row) <= max_width), ())


@memoize_last
def _get_cache(entries: tuple[Entry, ...]) -> list[tuple[object, list[Row]]]:
    """Return the slot for the rows of these entries. The view changes in every frame, but the entries rarely do."""
    return []


@memoize_last
def _get_lines_by_entry(lab: LabOpened | None) -> dict[EntryId, tuple[Entry, list[_Line]]]:
    """Return the cache of each entry's lines. An entry can hold thousands of suspicions, and an event changes one."""
    return {}


# ---- content --------------------------------------------------------------------------------------------------------


def _list_blocks(view: ClusterView, ui: UiState) -> list[_Block]:
    return list(_filter_blocks(_build_blocks(view), ui.filter.lower().split()))


def _build_blocks(view: ClusterView) -> Iterator[_Block]:
    entries = view.story.entries
    elected_us = view.leader_terms[-1].began_us if view.leader_terms else None
    evicted_counts = {before: after - before - 1 for before, after in pairwise(sorted(entry.id for entry in entries))}
    for entry in entries:
        lines = _get_lines(view, entry)
        has_election = any(each.kind is EffectKind.ELECTED and each.at_us == elected_us for each in entry.effects)
        if entry.kind is ActionKind.NONE:
            is_important = has_election or has_effect(entry, EffectKind.VIOLATED)
            yield from (
                _Block(line, is_action=False, is_pinned=is_important and line.rank == _ESSENTIAL) for line in lines
            )
            continue
        yield _Block(
            _build_heading(view, entry),
            tuple(lines),
            is_active=entry.kind is ActionKind.FAULT and entry.faults[0] in view.faults,
            is_pinned=has_election and entry.kind is not ActionKind.START,
            evicted_count=evicted_counts.get(entry.id, 0),
            dropped_count=entry.omitted,
        )


def _get_lines(view: ClusterView, entry: Entry) -> list[_Line]:
    known = _get_lines_by_entry(view.lab)
    if entry.id not in known:
        for evicted in sorted(known.keys() - {each.id for each in view.story.entries}):
            del known[evicted]
    if entry.id not in known or known[entry.id][0] is not entry:
        known[entry.id] = (entry, _build_lines(view, entry))
    return known[entry.id][1]


def _build_heading(view: ClusterView, entry: Entry) -> _Line:
    is_pause = entry.kind is ActionKind.FAULT and entry.verb == "pause"
    style = "paused+bold" if is_pause else _ACTION_STYLES.get(entry.kind, "heading")
    wordings = tuple(describe_action(view, entry, limit) for limit in _NAME_LIMITS[:2])
    keywords = " ".join([entry.kind, *(f"#{fault}" for fault in entry.faults)])
    return _Line(Pick(entry.id), _format_time(view, entry.at_us), wordings, "", style, keywords=keywords)


def _format_time(view: ClusterView, at_us: Micros) -> str:
    return format_clock(at_us, view.lab.at_us if view.lab else 0).partition(".")[0]


def _build_lines(view: ClusterView, entry: Entry) -> list[_Line]:
    effects = _omit_implied(list_effects(entry))
    by_kind = {kind: [each for each in effects if each.kind is kind] for kind in EffectKind}
    counted = {
        kind: _select_counted(similar) if similar[0].subjects else () for kind, similar in by_kind.items() if similar
    }
    lines = []
    for effect in effects:
        if effect not in counted[effect.kind]:
            lines.append(_build_line(view, entry, effect, by_kind[effect.kind]))
        elif effect is counted[effect.kind][0]:
            line = _build_line(view, entry, effect, by_kind[effect.kind])
            lines.append(line._replace(wordings=(_count_groups(counted[effect.kind]),), shared_wording=""))
    if entry.waiting:
        verb = pluralize(len(entry.waiting), "lacks", "lack")
        lines.append(_Line(Pick(entry.id), "now", (f"{list_nodes(view, entry.waiting)} {verb} it",), "○ ", ""))
    return lines


def _omit_implied(effects: list[Effect]) -> list[Effect]:
    """Omit what other lines imply. The start of an outage that has ended would also look current."""
    if any(each.kind is EffectKind.QUORUM_LOST for each in effects):
        effects = [each for each in effects if each.kind is not EffectKind.REQUESTS_STALLED]
    ends_us = [each.at_us for each in effects if each.outage_count or each.kind is EffectKind.REQUESTS_BACK]
    if not ends_us:
        return effects
    implied = (EffectKind.REQUESTS_STALLED, EffectKind.WRITES_BACK)
    return [each for each in effects if each.kind not in implied or each.at_us > ends_us[-1]]


def _build_line(view: ClusterView, entry: Entry, effect: Effect, similar: Sequence[Effect]) -> _Line:
    glyph, style, rank = _LOOKS[effect.kind]
    if effect.kind is EffectKind.REQUESTS_BACK and not effect.duration_us:  # an old recording has only the recovery
        glyph, style = "✓", "good"
    is_suspicion = effect.subjects and effect.kind is not EffectKind.CLEARED
    if is_suspicion and any(len(other.nodes) > len(effect.nodes) for other in similar):
        style = "dim"  # a minority's view of a partition
        rank = _MINOR
    elif not effect.subjects and not effect.text and effect is not similar[-1]:
        rank = _MINOR  # superseded, as by a later election
    is_alone = entry.kind is ActionKind.NONE
    topic = "leader" if effect.kind is EffectKind.ELECTED else effect.kind
    wordings = [describe_effect(view, effect, limit) for limit in _NAME_LIMITS]
    shared_wording = abbreviate_effect(view, effect)
    return _Line(
        pick=Pick(entry.id, effect.kind, effect.at_us, effect.subjects),
        time=_format_time(view, effect.at_us) if is_alone else describe_delay(view, entry, effect.at_us),
        wordings=(*wordings, shared_wording or shorten_elections(wordings[-1])),
        glyph=f"{glyph} ",
        style=style,
        rank=rank,
        keywords=" ".join([topic, *map(view.name_of, effect.nodes + effect.subjects)]),
        shared_wording=shared_wording,
        is_figure=bool(shared_wording) and not effect.subjects,
        is_duration=bool(effect.duration_us),
    )


def _count_groups(groups: Sequence[Effect]) -> str:
    total = sum(group.decision_count for group in groups)
    if groups[0].kind is EffectKind.CLEARED:
        return count_decisions(EffectKind.CLEARED, total)
    return count(total, "other suspicion")


def _select_counted(groups: Sequence[Effect]) -> Sequence[Effect]:
    """Return the groups of observers that share one line, the oldest first."""
    if groups[0].kind is EffectKind.CLEARED:
        return groups if len(groups) > 1 else ()
    largest = sorted(groups, key=lambda group: len(group.nodes))[1 - _GROUPS_MAX :]
    return [group for group in groups if group not in largest] if len(groups) > _GROUPS_MAX else ()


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
    recent = [index for index in newest_first if blocks[index].is_action][:_RECENT_BLOCKS]
    featured = dict.fromkeys([*pinned[:1], newest_first[0], *recent[:1], *pinned[:_RECENT_BLOCKS], *active, *recent])
    shown: dict[int, Sequence[Row]] = {}
    has_gaps = False

    def show(index: int, form: int) -> bool:
        """Give a block one of its forms, if that fits."""
        drawn = _draw_forms(blocks[index], width)[form]
        if len(_join(blocks, {**shown, index: drawn}, has_gaps=has_gaps)) > height:
            return False
        shown[index] = drawn
        return True

    for form in (_ESSENTIAL, _MAJOR, _USEFUL):
        for index in featured:
            show(index, form)
    if width < _SHARED_ROW_WIDTH_MIN:
        for index in featured:
            show(index, _MINOR)
        has_gaps = len(_join(blocks, shown, has_gaps=True)) <= height
    for index in newest_first:
        if index not in shown and not any(show(index, form) for form in (_USEFUL, _MAJOR, _ESSENTIAL)):
            break
    for index in list(shown):
        show(index, _MINOR)
    if not shown:
        return list(_draw_forms(blocks[-1], width)[_ESSENTIAL])
    return _join(blocks, shown, has_gaps=has_gaps)


def _join(blocks: Sequence[_Block], shown: dict[int, Sequence[Row]], *, has_gaps: bool) -> list[Row]:
    """Return the shown blocks in time order. `has_gaps` puts blank rows around each action."""
    joined: list[Row] = []
    follows_action = False
    for index, following in pairwise([*sorted(shown), len(blocks)]):
        if joined and has_gaps and (follows_action or blocks[index].is_action):
            joined.append(())
        joined += shown[index]
        follows_action = blocks[index].is_action
        if omitted := following - index - 1 + sum(block.evicted_count for block in blocks[index:following]):
            joined.append((Span(f"     … {count(omitted, 'event')} not shown", "dim"),))
    return joined


@lru_cache(maxsize=128)
def _draw_forms(block: _Block, width: int) -> list[list[Row]]:
    """Return a form for each rank. The last has a row for every effect."""
    heading = _draw_heading(block, width)
    if width >= _SHARED_ROW_WIDTH_MIN:
        aligned = block._replace(lines=tuple(line._replace(time=line.time.rjust(_DELAY_WIDTH)) for line in block.lines))
        shared = [_share_rows(aligned, width - 4, row_count) for row_count in (1, 2)]
        forms = [
            [_draw_in_one_row(block, width)],
            *(heading + _add_branches([[row] for row in each]) for each in shared),
        ]
        return [*forms, heading + _draw_tree(block, block.lines, width)]
    best = min(block.lines, key=lambda line: line.rank, default=None)
    return [
        heading + _draw_tree(block, [line for line in block.lines if line.rank <= rank or line is best], width)
        for rank in (_ESSENTIAL, _MAJOR, _USEFUL, _MINOR)
    ]


def _mark_omitted(drawn: list[Row], block: _Block, shown_count: int, width: int) -> list[Row]:
    """End the last row with the number of the block's effects that are not shown, if there are any."""
    omitted = block.dropped_count + len(block.lines) - shown_count
    if not omitted:
        return drawn
    *earlier, last = drawn or [()]
    mark = f" ({omitted:,} more)"
    if width_of(last) + len(mark) > width:
        mark = _MORE
    return [*earlier, (*clip(last, width - len(mark)), Span(mark, "dim"))]


def _draw_line(line: _Line, time: str, width: int) -> list[Row]:
    prefix = f"{time} {line.glyph}"
    text = _SPACE_BEFORE_NUMBER.sub("\N{NO-BREAK SPACE}", line.choose_text(width - len(prefix)))
    first, *others = wrap_to_rows(text, width, line.style, prefix)
    return [(Span(f"{time} ", "dim"), Span(line.glyph, line.style), first[1]), *others]


def _draw_heading(block: _Block, width: int) -> list[Row]:
    text_width = width - len(_ACTIVE) if block.is_active else width
    first, *others = _draw_line(block.heading, f" {block.heading.time}", text_width)
    return [_add_status(first, block, width), *others]


def _add_status(row: Row, block: _Block, width: int) -> Row:
    room = width - width_of(row)
    return (*row, Span(_ACTIVE.rjust(room), "dim")) if block.is_active and room >= len(_ACTIVE) else row


def _draw_in_one_row(block: _Block, width: int) -> Row:
    line = block.heading
    row: Row = (
        Span(f" {line.time} ", "dim"),
        Span(line.glyph + line.choose_text(width // 2 if block.lines else width - 8), line.style),
    )
    if block.lines:
        row = (*clip(row, width // 2 + 4), Span(" → ", "line"))
        text_width = width - len(_ACTIVE) if block.is_active else width
        row += _share_rows(block, text_width - width_of(row), 1)[0]
    return _add_status(row, block, width)


def _draw_tree(block: _Block, lines: Sequence[_Line], width: int) -> list[Row]:
    time_width = max([_DELAY_WIDTH, *(len(line.time) for line in lines)])
    items = [_draw_line(line, line.time.rjust(time_width), width - 4) for line in lines]
    if lines and (len(lines) < len(block.lines) or block.dropped_count):
        items[-1] = _draw_line(lines[-1], lines[-1].time.rjust(time_width), width - 4 - len(_MORE))
    return _mark_omitted(_add_branches(items), block, len(lines), width)


def _add_branches(items: Sequence[Sequence[Row]]) -> list[Row]:
    drawn: list[Row] = []
    for number, (first, *others) in enumerate(items, 1):
        branch, stem = ("  └ ", "    ") if number == len(items) else ("  ├ ", "  │ ")
        drawn += [(Span(branch, "line"), *first), *((Span(stem, "line"), *row) for row in others)]
    return drawn


def _share_rows(block: _Block, width: int, row_count: int) -> list[Row]:
    """Put the most important lines that fit into `row_count` rows, in their order."""
    lines = block.lines
    short = {line: _shorten(line) for line in lines}
    is_complete = not block.dropped_count and len(_pack([short[line] for line in lines], width)) <= row_count
    text_width = width if is_complete else width - len(_MORE)
    kept: list[_Line] = []
    # Within a rank, the clients' figure comes first, because the nodes' cards show the suspicions too.
    for candidate in sorted(lines, key=lambda line: (line.rank, not line.is_figure)):
        extended = [line for line in lines if line in kept or line is candidate]
        if len(_pack([short[line] for line in extended], text_width)) <= row_count:
            kept = extended
    # Who suspects is worth more than the other details, so the suspicions are shortened last.
    mixed = [line if line.shared_wording and not line.is_figure else short[line] for line in kept]
    choices = [_pack(each, text_width) for each in (kept, mixed, [short[line] for line in kept])]
    packed = next((each for each in choices if len(each) <= row_count), choices[-1])
    return _mark_omitted(packed, block, len(kept), width)


def _shorten(line: _Line) -> _Line:
    if line.is_duration:
        line = line._replace(time="")
    if line.shared_wording:
        return line._replace(wordings=(line.shared_wording,))
    return line._replace(wordings=tuple(map(shorten_elections, line.wordings)))


def _pack(lines: Sequence[_Line], width: int) -> list[Row]:
    packed: list[Row] = []
    for line in lines:
        text = line.choose_text(width - len(f"{line.time} {line.glyph}"))
        time = f"{line.time} " if line.time else ""
        spans: Row = (Span(time, "dim"), Span(line.glyph + text, line.style))
        following: Row = (Span(time.lstrip(), "dim"), spans[1])  # only a row's first delay is aligned
        if packed and width_of(packed[-1]) + 2 + width_of(following) <= width:
            packed[-1] += (Span("  "), *following)
        else:
            packed.append(spans)
    return packed
