"""Selects the few requests of an application that explain a failed check, and describes them.

They come from two sources. A check that prints an ID, as in "order 5ae301 was charged twice", selects the requests that
contain it. A fault selects those around it, as in this story of a lock:

    worker1 to redis: SET lock 7f NX PX 2000 → OK      before the fault
    worker1 to db: SELECT balance FROM account → 10    the request at which it struck
    worker1 is paused for 3.0 s before it reads the response
    worker2 to redis: SET lock 9c NX PX 2000 → OK      another program gets the same result meanwhile
    worker2 to db: UPDATE account SET balance = 30     the last such write meanwhile
    worker1 resumes
    worker1 to db: UPDATE account SET balance = 20     the next write
"""

from __future__ import annotations

import re
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from msgspec.structs import replace

from cluster.causes.own.failure_story.model import StoryLine
from cluster.causes.own.failure_story.records import StoryRecords
from cluster.causes.own.failure_story.suspects import Fault
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.traffic import RequestRecord
from cluster.text.durations import format_duration

REQUESTS_MAX: Final = 8  # most take two rows, and the story must fit on a screen
_ID_REQUESTS_MAX = 6
_POLLS_MIN = 3  # equal results in a row, after which another result is news
_SIBLINGS_MAX = 3
_WRITES_MAX = 2  # on one side of a fault
_SLOW_US: Micros = SECOND  # such a response has waited for something, as for a row's lock
_SAME_SHAPE_MAX = 12  # a word in more requests of one shape is a constant, as in `LIMIT 1`
_NEARBY_US: Micros = 3 * SECOND  # an earlier or later request belongs to other work
_ROUND_TRIPS_US: Micros = 100 * MS  # the end of a partition lets all of its programs continue at once
_TEXT_CHARS_MAX = 90
_RESULT_CHARS_MAX = 50
_LABEL_CHARS_MAX = 30
_ID_CHARS_MIN = 3  # a shorter number in a result is usually a count, as in `INSERT 0 1`
_HASH_CHARS = 6  # enough to tell tokens apart
_LONG_ID = re.compile(r"\b(?=\d*[a-f-])[0-9a-f]{8}[0-9a-f-]{12,}\b")
_WORD = re.compile(r"\w+(?:[-.:@]\w+)*")
# "The balance is 120" and "ran 2 times" state quantities. The parentheses are faultline's own additions.
_NOT_AN_ID = re.compile(
    r"\b(?:is|are|was|were|to|of|has|have|by|but|than|not|only|got)\s-?[\d.]+\b|\b\d+\stimes|\s\(.*\)$"
)
_READ = re.compile(
    r"(?i)(?:select|begin|start|commit|end|rollback|head|options|[hm]?get\w*|exists|p?ttl|\w?scan|\w(?:len|card|range\w*)"
    r"|smembers|sismember|zrevrange\w*|zscore|watch|multi|p?subscribe|publish)\b"
)
_TABLE = re.compile(r"(?i)(?:^update|\sinto|\sfrom)\s(\S+)")
_COLUMNS = re.compile(r"(?i)^select\s.*?\sfrom\b")
_BEGIN = re.compile(r"(?i)(?:begin|start\stransaction)\b[^;]*;?")
_END = re.compile(r"(?i)(?:commit|end|rollback);?")


def find_id(evidence: str, requests: Sequence[RequestRecord]) -> tuple[str, list[RequestRecord]]:
    """Return the word of a check's output that best identifies some requests, and those requests."""
    totals = defaultdict[str, int](int)
    for request in requests:
        totals[request.shape] += 1
    words = dict.fromkeys(_WORD.findall(_NOT_AN_ID.sub(" ", evidence)))
    for word in sorted(words, key=lambda word: not _has_digit(word)):
        by_shape = defaultdict[str, list[RequestRecord]](list)
        for request in requests:
            if _contains(request, word):
                by_shape[request.shape].append(request)
        # A plain word in most requests of its shape is the name of a field, such as "order".
        limits = {shape: _SAME_SHAPE_MAX if _has_digit(word) else totals[shape] // 3 for shape in by_shape}
        found = [each for shape, group in by_shape.items() if len(group) <= limits[shape] for each in group]
        if found:
            return word, sorted(found, key=lambda each: each.id)
    return "", []


def _has_digit(word: str) -> bool:
    return any(map(str.isdigit, word))


def _contains(request: RequestRecord, word: str) -> bool:
    texts = (request.text, request.result) if len(word) >= _ID_CHARS_MIN else (request.text,)
    has_word = any(word in text and _find_word(_drop_other_ids(text, word), word) >= 0 for text in texts)
    return has_word and _find_word(request.shape, word) < 0


def _drop_other_ids(text: str, word: str) -> str:
    """A part of a UUID can look like a short ID."""
    return text if _LONG_ID.search(word) else _LONG_ID.sub("", text)


def _find_word(text: str, word: str) -> int:
    found = re.search(rf"(?<![^\W_])(?<!\d\.){re.escape(word)}(?![^\W_]|\.\d)", text)
    return found.start() if found else -1


def is_write(request: RequestRecord) -> bool:
    return not _READ.match(request.shape)


def _find_subject(request: RequestRecord) -> str:
    """Return a request's table, or else its key or path."""
    table = _TABLE.search(request.shape)
    return table[1] if table else request.shape.rpartition(" ")[2]


def _find_unit_of_work(requests: Sequence[RequestRecord]) -> list[RequestRecord]:
    """Return a program's last requests, since its longest rest in the last round of its loop."""
    shapes: set[str] = set()
    start = len(requests)
    while start and requests[start - 1].shape not in shapes:
        start -= 1
        shapes.add(requests[start].shape)

    def measure_rest_us(index: int) -> Micros:
        return requests[index].sent_us - requests[index - 1].sent_us if index else _NEARBY_US

    return list(requests[max(range(start, len(requests)), key=measure_rest_us, default=0) :])


def _find_stalled(requests: Sequence[RequestRecord], fault: Fault) -> RequestRecord | None:
    """Return the request that a fault has delayed with the most work before it, such as the taking of a lock."""
    stalled = (
        each
        for each in requests
        if each.result and min(each.ended_us, fault.ended_us) - max(each.sent_us, fault.line.at_us) >= _SLOW_US
    )

    def measure_work(request: RequestRecord) -> int:
        return len(
            _find_unit_of_work([each for each in requests if each.source == request.source and each.id <= request.id])
        )

    has_victim = fault.verb in ("pause", "crash") and any(each.source in fault.line.nodes for each in requests)
    return None if has_victim else max(islice(stalled, _SAME_SHAPE_MAX), key=measure_work, default=None)


class RequestStory:
    """The requests of a run, for the failure with this `evidence`. `names` has the name of each node."""

    def __init__(self, records: StoryRecords, evidence: str, names: Mapping[str, str]) -> None:
        self._is_complete = not records.lacks_requests  # otherwise the absence of a request proves nothing
        self._requests = sorted(records.requests.values(), key=lambda each: each.id)
        self._names = names
        self.followed_id, named = find_id(evidence, self._requests)
        self._all_named = named
        # A read after the last write only shows the damage again.
        last_us = max((max(each.sent_us, each.ended_us) for each in named if is_write(each)), default=sys.maxsize)
        # Writes say more than reads. A Lua script hides what it does, and a refused attempt has done nothing.
        ranked = sorted(
            (each for each in named if each.sent_us <= last_us),
            key=lambda each: (not is_write(each), each.shape.startswith("EVAL"), each.is_error),
        )
        self._named = sorted(ranked[:_ID_REQUESTS_MAX], key=lambda each: each.id)

    def describe_named(self) -> list[StoryLine]:
        """Describe the requests with the check's ID. Each line's period begins at the previous one."""
        lines: list[StoryLine] = []
        for request in self._named:
            lines.append(self._describe(request, self._named, lines[-1].at_us if lines else request.sent_us))
        return lines

    def is_interrupted_by(self, fault: Fault) -> bool:
        """Return whether the fault began between two of those requests."""
        return len({each.sent_us <= fault.line.at_us for each in self._named}) == 2

    def describe_all(self, faults: Sequence[Fault]) -> tuple[list[StoryLine], str]:
        """Describe those requests, and the ones around `faults`, of which the likeliest is first. Add a remark."""
        struck = {fault: self._find_struck(fault) for fault in faults}
        chosen = dict.fromkeys([*filter(None, struck.values()), *self._named])
        for fault in faults[:1]:
            chosen |= dict.fromkeys([*self._list_takeover(fault), *self._list_sequels(fault)])
            # Otherwise the requests with the ID already show what the fault did.
            if not self.is_interrupted_by(fault) and (fault.verb == "pause" or struck[fault] not in self._named):
                around = [each for each in self._list_around(fault, struck[fault]) if each not in chosen]
                chosen |= dict.fromkeys(around[: max(0, REQUESTS_MAX - len(chosen))])
        shown = sorted(chosen, key=lambda each: each.id)
        remark = ""
        if self._named:
            count = sum(_contains(each, self.followed_id) for each in shown)
            share = "all" if count >= len(self._all_named) else f"{count} of the {len(self._all_named)}"
            remark = f"These include {share} recorded requests with {self.followed_id}."
            remark += self._describe_missing() if self._is_complete else " Some requests were not recorded."
        began = {fault.line.at_us: fault.line.fault for fault in faults}  # a pause begins at the time of its request
        lines = (self._describe(each, shown, each.sent_us) for each in shown)
        return [replace(line, fault=began.get(line.at_us, 0)) for line in lines], remark

    def _describe_missing(self) -> str:
        """Name the write that similar IDs have, and the check's ID lacks."""
        first = self._all_named[0]
        digits = r"[0-9a-f]" if re.search(r"\d[a-f]", self.followed_id) else r"\d"
        pattern = re.compile(rf"\b{re.sub(digits, lambda _: digits, re.escape(self.followed_id))}\b")
        texts = (_drop_other_ids(each.text, self.followed_id) for each in self._requests if each.shape == first.shape)
        found = (word for text in texts for word in pattern.findall(text) if _find_word(first.text, word) < 0)
        siblings = list(dict.fromkeys(found))[:_SIBLINGS_MAX]
        shapes = {each.shape for each in self._all_named}
        writes = [each for each in self._requests if each.shape not in shapes and is_write(each)]
        matches = [{each.shape: each for each in writes if _contains(each, sibling)} for sibling in siblings]
        counts = Counter(shape for match in matches for shape in match)
        for sibling, match in zip(siblings, matches, strict=True):
            for shape, request in match.items():
                if 2 * counts[shape] > len(siblings):
                    source = self._names.get(request.source, request.source)
                    sent = f"{source} also sent `{self._abridge(shape, _RESULT_CHARS_MAX)}`"
                    return f" For similar IDs, such as {sibling}, {sent}, but not for {self.followed_id}."
        return ""

    def _list_takeover(self, fault: Fault) -> list[RequestRecord]:
        """Return the write with which a polling program succeeded during a fault, and the victim's last one there."""
        began_us, nodes = fault.line.at_us, fault.line.nodes
        writes = list(filter(is_write, self._requests))
        victims = {_find_subject(each): each for each in writes if each.source in nodes and each.sent_us <= began_us}
        polls: dict[tuple[str, str], tuple[str, int]] = {}  # the latest result, and how often in a row
        for each in writes:
            if each.source in nodes or not began_us < each.sent_us <= fault.ended_us or each.is_error or each.loss:
                continue
            result, count = polls.get((each.source, each.shape), ("", 0))
            if each.result != result and count >= _POLLS_MIN and _find_subject(each) in victims:
                return [victims[_find_subject(each)], each]
            polls[each.source, each.shape] = each.result, count + 1 if each.result == result else 1
        return []

    def _list_sequels(self, fault: Fault) -> list[RequestRecord]:
        """Return the first writes after a fault that name the same thing by another ID, such as a delivery tag."""
        aliases = {alias for each in self._named for alias in _LONG_ID.findall(each.text)}
        later = (each for each in self._requests if each.sent_us > fault.line.at_us and each not in self._named)
        found = [each for each in later if is_write(each) and not aliases.isdisjoint(_LONG_ID.findall(each.text))]
        return found[:_WRITES_MAX] if len(found) <= _SAME_SHAPE_MAX else []

    def _find_struck(self, fault: Fault) -> RequestRecord | None:
        ids = {crash.request for crash in fault.crashes}
        return next((each for each in self._requests if each.id in ids), None)

    def _list_around(self, fault: Fault, struck: RequestRecord | None) -> Iterator[RequestRecord]:
        """Yield the requests that show what a fault has interrupted, the most telling first."""
        began_us, ended_us = fault.line.at_us, fault.ended_us
        near = [each for each in self._requests if began_us - _NEARBY_US <= each.sent_us <= ended_us + _NEARBY_US]
        near = [each for each in near if not _BEGIN.fullmatch(each.shape)]
        victims = fault.line.nodes
        if struck is None and (stalled := _find_stalled(near, fault)):  # to its sender, the fault was like a pause
            struck, victims, began_us, ended_us = stalled, (stalled.source,), stalled.sent_us, stalled.ended_us
            yield stalled
        own = [each for each in near if each.source in victims]
        if not own:  # a database's callers show what it has lost
            writes = [each for each in near if each.target in fault.line.nodes and is_write(each)]
            yield from [each for each in writes if each.sent_us <= began_us][-_WRITES_MAX:]
            return
        earlier = [each for each in own if (each.id <= struck.id if struck else each.sent_us <= began_us)]
        work = _find_unit_of_work(earlier)
        if fault.verb == "crash":  # the next request belongs to new work
            yield from work
            return
        finish = [each for each in own[len(earlier) :] if is_write(each) or _END.fullmatch(each.shape)][:1]
        others = (each for each in near if each.source not in victims)
        during = [each for each in others if began_us < each.ended_us and each.sent_us <= ended_us + _ROUND_TRIPS_US]
        writes = list(filter(is_write, work + finish))
        yield from work[:1] + finish
        for write in writes[:1]:  # the first often takes a lock, which nobody else should get meanwhile
            yield from [each for each in during if (each.shape, each.result) == (write.shape, write.result)][:1]
        for write in writes[1:2]:  # and the second changes the data
            yield from [each for each in during if each.shape == write.shape and not each.is_error][-1:]
        yield from work[1:]

    def _describe(self, request: RequestRecord, shown: Sequence[RequestRecord], since_us: Micros) -> StoryLine:
        text = self._abridge(request.text, _TEXT_CHARS_MAX)
        if request.result == request.text:  # PostgreSQL's response to COMMIT
            text += " → done"
        elif request.result:
            text += f" → {self._abridge(request.result, _RESULT_CHARS_MAX)}"
        elif request.loss:
            text += " → no response"
        if request.result and not request.loss and request.ended_us - request.sent_us >= _SLOW_US:
            text += f" after {format_duration(request.ended_us - request.sent_us)}"
        if request.result and request.loss == "connection":  # as after a timeout
            text += ", never read"
        if ending := self._describe_ending(request, shown):
            text += f", {ending}"
        source, target = (self._names.get(end, end) for end in (request.source, request.target))
        line = f"{source} to {target}: {text}"
        ends, label = (request.source, request.target), self._label(request)
        return StoryLine(request.sent_us, "request", ends, line, requested_us=since_us, request=request, label=label)

    def _label(self, request: RequestRecord) -> str:
        """Name a request by its command, its table, key or path, and the ID if it has it."""
        words = request.text.split()[:2]
        if table := _TABLE.search(request.shape):
            words[1:] = [table[1]]
        label = self._abridge(" ".join(words), _LABEL_CHARS_MAX)
        lacks_id = self.followed_id and _find_word(request.text, self.followed_id) >= 0 > _find_word(
            label, self.followed_id
        )
        return f"{label} {self.followed_id}" if lacks_id else label

    def _describe_ending(self, request: RequestRecord, shown: Sequence[RequestRecord]) -> str:
        """Say how the transaction of a write has ended, unless a line shows that."""
        if not (self._is_complete and is_write(request)) or request.is_error:
            return ""
        marks = [
            each
            for each in self._requests
            if each.connection == request.connection and (_BEGIN.fullmatch(each.shape) or _END.fullmatch(each.shape))
        ]
        earlier = [each for each in marks if each.id < request.id]
        if not earlier or not _BEGIN.fullmatch(earlier[-1].shape):
            return ""
        end = next((each for each in marks if each.id > request.id), None)
        if end is None:
            return "never committed"
        if end in shown:
            return ""
        outcome = "a failed COMMIT" if end.is_error else end.result or f"{end.text} without a response"
        delay_us = end.sent_us - max(request.sent_us, request.ended_us)
        return f"then {outcome}" if delay_us < _SLOW_US else f"uncommitted for {format_duration(delay_us)}"

    def _abridge(self, text: str, chars_max: int) -> str:
        """Shorten a text, but keep the ID in it."""
        text = _LONG_ID.sub(
            lambda found: found[0] if found[0] == self.followed_id else f"{found[0][:_HASH_CHARS]}…", text
        )
        if len(text) > chars_max:
            text = _COLUMNS.sub("SELECT … FROM", text)
        if len(text) <= chars_max:
            return text
        index = _find_word(text, self.followed_id) if self.followed_id else -1
        if index + len(self.followed_id) < chars_max:
            return f"{text[: chars_max - 1]}…"
        half = chars_max // 2
        start = max(half, index - half // 2)
        end = index + len(self.followed_id) + half // 3
        return f"{text[: half - 1]}…{text[start:end]}" + "…" * (end < len(text))
