"""When the alerts of a card would have paged somebody during a run, and what they would have said: from its records alone.

Law 1: records are taken in the order of their times, as somebody would have seen them who looked ten times a second.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from heapq import merge
from typing import Any

import msgspec

from scenarios.card.alerts import Alert, ConditionedSource, Term, terms
from scenarios.card.view import KINDS, Source, field, holds, words
from scenarios.records import Records, RecordsBroken
from scenarios.records.outcome import AlertFired

LOOK_NS = 100_000_000
NS = 1_000_000_000
Value = float | None


class SourceRecord(msgspec.Struct, frozen=True):
    """One record: `file` is `ledger/payd`."""

    at_ns: int
    folder: str
    process: str
    kind: str
    line: dict[str, Any]


class Figure:
    """One term, as it grows. `value(now_ns)` is None while there is nothing to say."""

    def __init__(self, term: Term, began_ns: int) -> None:
        self.term = term
        self.began_ns = began_ns

    def take(self, said: SourceRecord) -> None:
        if is_of(self.term.of, said):
            self.own(said)
        for other in self.term.others:
            if is_of(other, said):
                self.another(said)

    def own(self, said: SourceRecord) -> None:
        raise NotImplementedError

    def another(self, said: SourceRecord) -> None:
        raise NotImplementedError

    def value(self, now_ns: int) -> Value:
        raise NotImplementedError

    def key(self, said: SourceRecord) -> str:
        return " ".join(words(field(said.line, name)) for name in self.term.by)


class _Count(Figure):
    """count, sum, newest, silence and share."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.count = 0
        self.others = 0
        self.sum = 0.0
        self.last_ns = began_ns
        self.newest: Value = None

    def own(self, said: SourceRecord) -> None:
        self.count += 1
        self.last_ns = max(self.last_ns, said.at_ns)
        found = field(said.line, self.term.field) if self.term.field else None
        if isinstance(found, int | float):
            self.sum += found
            self.newest = found

    def another(self, said: SourceRecord) -> None:
        self.others += 1

    def value(self, now_ns: int) -> Value:
        match self.term.verb:
            case "sum":
                return self.sum
            case "newest":
                return self.newest
            case "silence":
                return (now_ns - self.last_ns) / NS
            case "share":
                return 100 * self.count / self.others if self.others else None
        return self.count


class _GroupCounts(Figure):
    """most and surplus."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.counts: Counter[str] = Counter()

    def own(self, said: SourceRecord) -> None:
        self.counts[self.key(said)] += 1

    def value(self, now_ns: int) -> Value:
        if self.term.verb == "most":
            return max(self.counts.values(), default=0)
        return self.counts.total() - len(self.counts)


class _Distinct(Figure):
    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.newest: dict[str, dict[str, str]] = defaultdict(dict)

    def own(self, said: SourceRecord) -> None:
        found = field(said.line, self.term.field)
        self.newest[self.key(said)][words(field(said.line, "by") or said.process)] = words(found)

    def value(self, now_ns: int) -> Value:
        return sum(len({*values.values()}) > 1 for values in self.newest.values())


class _Unfollowed(Figure):
    """lacking and oldest: what came, and what has not followed."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.since: dict[str, int] = {}
        self.followed: set[str] = set()

    def own(self, said: SourceRecord) -> None:
        if (key := self.key(said)) not in self.followed:
            self.since.setdefault(key, said.at_ns)

    def another(self, said: SourceRecord) -> None:
        self.followed.add(self.key(said))
        self.since.pop(self.key(said), None)

    def value(self, now_ns: int) -> Value:
        if self.term.verb == "oldest":
            return (now_ns - min(self.since.values(), default=now_ns)) / NS
        return sum(now_ns - at_ns >= self.term.after_s * NS for at_ns in self.since.values())


class _Stale(Figure):
    """What was known when it was asked for counts: an answer may be overtaken on its way."""

    def __init__(self, term: Term, began_ns: int) -> None:
        super().__init__(term, began_ns)
        self.known: dict[str, float] = {}
        self.asked: dict[tuple[str, Any], dict[str, float]] = {}
        self.count = 0

    def take(self, said: SourceRecord) -> None:
        if said.folder == "history" and said.kind == "invoke":
            self.asked[said.process, said.line.get("index")] = dict(self.known)
        super().take(said)

    def own(self, said: SourceRecord) -> None:
        found = field(said.line, self.term.field)
        known = self.asked.pop((said.process, said.line.get("index")), self.known)
        self.count += isinstance(found, int | float) and found < known.get(self.key(said), found)

    def another(self, said: SourceRecord) -> None:
        found = field(said.line, self.term.field)
        if isinstance(found, int | float):
            self.known[self.key(said)] = max(found, self.known.get(self.key(said), found))

    def value(self, now_ns: int) -> Value:
        return self.count


_FIGURES: dict[str, Callable[[Term, int], Figure]] = {
    "count": _Count,
    "sum": _Count,
    "newest": _Count,
    "silence": _Count,
    "share": _Count,
    "most": _GroupCounts,
    "surplus": _GroupCounts,
    "distinct": _Distinct,
    "lacking": _Unfollowed,
    "oldest": _Unfollowed,
    "stale": _Stale,
}


def is_of(of: ConditionedSource, said: SourceRecord) -> bool:
    source = of.source
    if (source.folder, source.kind) != (said.folder, said.kind) or source.name not in ("", said.process):
        return False
    return all(holds(condition.test, field(said.line, condition.field)) for condition in of.where)


class Watch:
    """One alert over one run. `quiet`: its figure at the end of a quiet run, for one that is measured against that."""

    def __init__(self, alert: Alert, began_ns: int, scale: float = 1.0, quiet: Value = None) -> None:
        self.alert = alert
        self._began_ns = began_ns
        self._scale = scale
        self._quiet = quiet
        self._figures = [_FIGURES[term.verb](term, began_ns) for term in terms(alert.measure)]
        self._since_ns = 0
        self.fired: AlertFired | None = None

    @property
    def sources(self) -> list[Source]:
        return [of.source for figure in self._figures for of in (figure.term.of, *figure.term.others)]

    def take(self, said: SourceRecord) -> None:
        for figure in self._figures:
            figure.take(said)

    def figure(self, now_ns: int) -> Value:
        """Its value; lengths of time as they would be without the scale of the run."""
        values = [figure.value(now_ns) for figure in self._figures]
        if any(value is None for value in values):
            return None
        first, *rest = [
            value / self._scale if term.verb in ("silence", "oldest") else value
            for value, term in zip(values, terms(self.alert.measure), strict=True)
            if value is not None
        ]
        return first - sum(rest)

    def value(self, now_ns: int) -> Value:
        """The figure, or what it is against a quiet day."""
        value = self.figure(now_ns)
        if value is None or not self.alert.against:
            return value
        return None if not self._quiet else 100 * (value - self._quiet) / self._quiet

    def look(self, now_ns: int, *, over: bool = False) -> AlertFired | None:
        """The alert, when it fires; it does so once. What is measured against a quiet day is known when the work is `over`."""
        if self.alert.against and not over:
            return None
        value = self.value(now_ns)
        if self.fired is not None or value is None or not holds(self.alert.when, value):
            self._since_ns = 0
            return None
        self._since_ns = self._since_ns or now_ns
        if now_ns - self._since_ns < self.alert.lasting_s * self._scale * NS:
            return None
        shown = f"{value:.1f}".removesuffix(".0")
        at_s = round((now_ns - self._began_ns) / NS, 1)
        self.fired = AlertFired(self.alert.name, at_s, value, self.alert.say.replace("{value}", shown))
        return self.fired


def fired(alerts: Iterable[Alert], records: Records) -> tuple[AlertFired, ...]:
    """In the order of their times; none over records that cannot be read: what that means is the judge's to say.

    What is measured against a quiet run has none to be measured against here.
    """
    try:
        watches = watched([alert for alert in alerts if not alert.against], records)
    except RecordsBroken:
        return ()
    return tuple(sorted((watch.fired for watch in watches if watch.fired is not None), key=lambda alert: alert.at_s))


def measured(measure: str, records: Records) -> float:
    """What a figure came to by the end of a run; 0 while there is nothing to say."""
    began_ns, ended_ns = records.worked_ns() or (0, 0)
    watch = Watch(Alert(name="", measure=measure, when="", say=""), began_ns, records.params().scale)
    for said in _records_in_order(records, watch.sources):
        watch.take(said)
    return watch.figure(ended_ns) or 0.0


def watched(alerts: Iterable[Alert], records: Records, quiet: Mapping[str, float] | None = None) -> list[Watch]:
    """The alerts of a card after a run: which fired, and when."""
    began_ns, ended_ns = records.worked_ns() or (0, 0)
    scale = records.params().scale
    watches = [Watch(alert, began_ns, scale, alert.baseline(quiet or {})) for alert in alerts]
    waiting = _records_in_order(records, [of for watch in watches for of in watch.sources])
    said = next(waiting, None)
    for look_ns in range(began_ns, ended_ns + LOOK_NS, LOOK_NS):
        while said is not None and said.at_ns <= look_ns:
            for watch in watches:
                watch.take(said)
            said = next(waiting, None)
        for watch in watches:
            watch.look(look_ns, over=look_ns >= ended_ns)
    return watches


def _records_in_order(records: Records, sources: Iterable[Source]) -> Iterator[SourceRecord]:
    """What the processes of these sources said, in the order of their clocks, which is one."""
    files = [(folder, name) for folder in KINDS for name in records.writers(folder)]
    asked = [
        (folder, name) for folder, name in files if any(source.is_of(f"{folder}/{name}.jsonl") for source in sources)
    ]
    return merge(*(_file(records, folder, name) for folder, name in asked), key=lambda said: said.at_ns)


def _file(records: Records, folder: str, name: str) -> Iterator[SourceRecord]:
    found = (read_record(folder, name, line.data) for line in records.said(folder, name))
    return iter(sorted(found, key=lambda said: said.at_ns))


def read_record(folder: str, process: str, line: dict[str, Any]) -> SourceRecord:
    """A record as it stands in its file."""
    return SourceRecord(
        line.get("mono_ns", line.get("time", 0)), folder, process, str(line.get(KINDS[folder], "")), line
    )
