"""A run for Perfetto: a track for each node, an arrow for each message (Chrome's Trace Event Format).

Law 1: an arrow binds to the innermost slice that is open where it ends. So slices of one track nest and never cross, an arrow is told
       after its slice, and a loss, which is a slice without length there, after the arrows.
Law 2: ids of arrows are the numbers of the messages: they are never used twice.
Law 3: a turn takes no time. It is drawn until its node's next one, `_LONGEST_US` at most: so its name can be read beside a message.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from itertools import pairwise
from typing import Any, Final

import msgspec

from cluster.causes.export import Export
from cluster.causes.sentences import reason_of_loss, seconds, sentence_of_turn
from cluster.causes.story import Story
from cluster.commands import display_command
from cluster.core.types import Micros, NodeId, node_number, sorted_by_number
from cluster.telemetry.check_names import display_check
from cluster.telemetry.events import FaultBegan, FaultEnded, LightChanged
from cluster.telemetry.turns import GOSSIP, START, SentMessage, Turn
from cluster.text.escaping import escape_controls

Event = dict[str, Any]
_APART_US: Final = 0.001  # two turns of one node in the same microsecond
_LONGEST_US: Final = 100.0
_PROCESS: Final = 1_000  # no node's number: the track that has its process's number is called its main thread
_FAULTS: Final = _PROCESS + 1  # the first track of faults
_IN_ORDER: Final = ("X", "s", "f", "i")  # of what begins at once


class _Slice(msgspec.Struct, frozen=True, gc=False):
    begin: float
    end: float


def export_chrome(story: Story, first: int, last: int) -> Export:
    """Export steps `first` to `last` as one JSON document."""
    turns = [turn for turn in story.turns if first <= turn.step <= last]
    slices = _slices_of(turns)
    faults = list(_faults(story, turns[0].at_us, turns[-1].at_us)) if turns else []
    events = [
        *faults,
        *_reigns(turns, slices, story),
        *_turns(turns, slices, story),
        *_arrows(turns, slices),
        *_losses(turns, story),
    ]
    events.sort(
        key=lambda event: (float(event["ts"]), _IN_ORDER.index(event["ph"]))
    )  # otherwise in order: a reign before its turns
    tracks = {node_number(turn.node): turn.node for turn in turns} | {int(fault["tid"]): "faults" for fault in faults}
    document = json.dumps(
        {"traceEvents": [*_track_names(tracks), *events], "displayTimeUnit": "ms"}, ensure_ascii=False
    )
    return Export(escape_controls(document))


def _slices_of(turns: list[Turn]) -> list[_Slice]:
    """One for each turn (laws 1 and 3)."""
    places: dict[NodeId, list[int]] = {}
    begins: list[float] = []
    for place, turn in enumerate(turns):
        before = places.setdefault(turn.node, [])
        at = float(turn.at_us)
        begins.append(max(at, round(begins[before[-1]] + _APART_US, 3)) if before else at)
        before.append(place)
    ends = [begin + _LONGEST_US for begin in begins]
    for of_node in places.values():
        for place, following in pairwise(of_node):
            ends[place] = min(ends[place], begins[following])
    return [_Slice(begin, end) for begin, end in zip(begins, ends, strict=True)]


def _track_names(tracks: dict[int, str]) -> Iterator[Event]:
    yield {"ph": "M", "name": "process_name", "pid": _PROCESS, "args": {"name": "faultline"}}
    for number, name in sorted(tracks.items()):
        yield {"ph": "M", "name": "thread_name", "pid": _PROCESS, "tid": number, "args": {"name": name}}
        yield {"ph": "M", "name": "thread_sort_index", "pid": _PROCESS, "tid": number, "args": {"sort_index": number}}


def _slice(track: int, begin: float, end: float, name: str, kind: str) -> Event:
    return {
        "ph": "X",
        "name": name,
        "cat": kind,
        "ts": begin,
        "dur": round(end - begin, 3),
        "pid": _PROCESS,
        "tid": track,
    }


def _turns(turns: list[Turn], slices: list[_Slice], story: Story) -> Iterator[Event]:
    for turn, drawn in zip(turns, slices, strict=True):
        delivery = story.message(turn.trigger)
        changed = {changed.field: [changed.before, changed.after] for changed in turn.changed}
        said = sentence_of_turn(turn, None if delivery is None else delivery.sent)
        way = (
            {}
            if delivery is None
            else {"message": delivery.sent.number, "under_way_us": turn.at_us - delivery.sent.at_us}
        )
        # Perfetto counts time from the first event of a file, which may be a part of a run.
        args = {"step": turn.step, "at": seconds(turn.at_us), "told": said, **way, **changed}
        yield {**_slice(node_number(turn.node), drawn.begin, drawn.end, turn.took, turn.took), "args": args}


def _reigns(turns: list[Turn], slices: list[_Slice], story: Story) -> Iterator[Event]:
    """A slice around all turns in which a node leads a term, until the one in which it does no more, or the last before a crash."""
    reigns: dict[NodeId, tuple[int, _Slice]] = {}  # of each node so far: its term, 0 while it does not lead
    for turn, drawn in zip(turns, slices, strict=True):
        term = _term_led(story, turn)
        led, reign = reigns.get(turn.node, (0, drawn))
        if led == term:
            reigns[turn.node] = (led, _Slice(reign.begin, drawn.end))
            continue
        if led:
            yield _slice(
                node_number(turn.node),
                reign.begin,
                reign.end if turn.took == START else drawn.begin,
                f"leader of term {led}",
                "leader",
            )
        reigns[turn.node] = (term, drawn)
    for node, (led, reign) in reigns.items():
        if led:
            yield _slice(node_number(node), reign.begin, reign.end, f"leader of term {led}", "leader")


def _term_led(story: Story, turn: Turn) -> int:
    """0: its node does not lead after that step."""
    term = story.value(turn.node, "term", turn.step) if story.value(turn.node, "role", turn.step) == "leader" else 0
    assert isinstance(term, int)
    return term


def _arrows(turns: list[Turn], slices: list[_Slice]) -> Iterator[Event]:
    """One for each message that was taken; none for gossip."""
    taken = {
        turn.trigger: drawn for turn, drawn in zip(turns, slices, strict=True) if turn.sender and turn.took != GOSSIP
    }
    for turn, drawn in zip(turns, slices, strict=True):
        for sent in turn.sent:
            if sent.number in taken:
                common: Event = {"cat": "message", "name": sent.kind, "id": sent.number, "pid": _PROCESS}
                yield {**common, "ph": "s", "ts": drawn.begin, "tid": node_number(sent.sender)}
                yield {
                    **common,
                    "ph": "f",
                    "bp": "e",
                    "ts": taken[sent.number].begin,
                    "tid": node_number(sent.receiver),
                }


def _losses(turns: list[Turn], story: Story) -> Iterator[Event]:
    """A mark for all messages that a node loses at once: a process that ends may lose hundreds."""
    lost: dict[tuple[NodeId, Micros, str], list[SentMessage]] = {}
    for turn in turns:
        for sent in turn.sent:
            if sent.kind != GOSSIP and (end := story.message(sent.number)) is not None and end.lost is not None:
                node = sent.sender if end.lost.where == "sender" else sent.receiver
                lost.setdefault((node, end.lost.at_us, reason_of_loss(end.lost)), []).append(sent)
    for (node, at_us, why), alike in lost.items():
        kinds = {sent.kind for sent in alike}
        receivers = sorted_by_number({sent.receiver for sent in alike})
        what = (
            f"{kinds.pop()} to {', '.join(receivers)}"
            if len(alike) == len(receivers) and len(kinds) == 1
            else f"{len(alike)} messages"
        )
        mark = {"ph": "i", "s": "t", "cat": "message", "name": f"{what} lost: {why}"}
        args = {"messages": [f"m{sent.number}, {sent.kind} from {sent.sender}" for sent in alike]}
        yield {**mark, "ts": float(at_us), "pid": _PROCESS, "tid": node_number(node), "args": args}


def _faults(story: Story, begin_us: Micros, end_us: Micros) -> Iterator[Event]:
    """Those in force between, on as few tracks as they need; and where a law was seen broken, beside them."""
    ends = {one.event.id: one.event.at_us for one in story.happenings if isinstance(one.event, FaultEnded)}
    free_from: list[Micros] = []  # of each track
    for one in story.happenings:
        if isinstance(one.event, LightChanged) and begin_us <= one.event.at_us <= end_us:
            broken = {
                "ph": "i",
                "s": "t",
                "cat": "law",
                "name": f"'{display_check(one.event.light)}' violated",
                "args": {"told": one.event.evidence},
            }
            yield {**broken, "ts": float(one.event.at_us), "pid": _PROCESS, "tid": _FAULTS}
        if not isinstance(one.event, FaultBegan):
            continue
        began = max(one.event.at_us, begin_us)
        ended = min(ends.get(one.event.id, end_us), end_us)
        if began > ended:
            continue
        track = next((track for track, free in enumerate(free_from) if free <= began), len(free_from))
        free_from[track:] = [ended, *free_from[track + 1 :]]
        yield _slice(
            _FAULTS + track,
            float(began),
            float(ended),
            f"fault #{one.event.id}: {display_command(one.event.text)}",
            "fault",
        )
