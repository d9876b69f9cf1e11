"""`CellStory`: explains a failed cell by how its requests differ from those of the baseline.

If the check names an ID, the story compares the units about that ID:

      worker to bank: POST /charges {"ref": "R1059"} → 201 Created
    ✖ the response is lost
    + worker to bank: POST /charges {"ref": "R1059"} → 201 Created

Otherwise it compares the next units of the program that was struck, the *victim*. Units are equal if their shapes are.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from typing import Final, Literal, NamedTuple

import msgspec

from cluster.causes.own.diagnosis import Diagnosis
from cluster.causes.own.failure_story.builder import build_failure_story
from cluster.causes.own.failure_story.model import FailureStory
from cluster.causes.own.failure_story.request_ids import contains_id, find_trail, list_similar_ids
from cluster.causes.own.failure_story.request_wording import describe_exchange, describe_fate
from cluster.external.app.plan import Cell
from cluster.external.app.runs import Run
from cluster.external.app.units import Unit, list_units
from cluster.server_file.model import ServerFile
from cluster.telemetry.events import UnexpectedExit
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count

Mark = Literal["same", "fault", "added", "missing"]

_NEXT_UNITS_MAX: Final = 6  # enough for a retry of the victim's whole task, and too few for the task after it
_ADDED_MAX: Final = 3
_EARLIER_MAX: Final = 2


class Line(msgspec.Struct, frozen=True):
    mark: Mark
    text: str


class CellStory(msgspec.Struct, frozen=True):
    headline: str
    lines: tuple[Line, ...]
    advice: tuple[str, ...] = ()


class _Difference(NamedTuple):
    """The units before the fault, and those after it that only the cell has, that only the baseline has, or both."""

    earlier: list[Unit]
    added: list[Unit]
    missing: list[Unit]
    shared: list[Unit]


def tell_story(file: ServerFile, baseline: Run, cell: Cell, run: Run, diagnosis: Diagnosis) -> CellStory:
    story = build_failure_story(run.records, diagnosis)
    assert story is not None, "the cell has violated this check"
    teller = _Teller(file, baseline, cell, run, story)
    return CellStory(story.headline, tuple(teller.list_lines()), story.advice)


class _Teller:
    def __init__(self, file: ServerFile, baseline: Run, cell: Cell, run: Run, story: FailureStory) -> None:
        assert run.strike is not None
        self._servers = {server.node: server for server in file.servers}
        self._baseline = baseline
        self._cell = cell
        self._run = run
        self._strike = run.strike
        self._id = story.followed_id
        self._is_own_check = any(check.name == story.check for check in file.checks)
        self._units = list_units(run.requests)
        self._usual_units = list_units(baseline.requests)
        struck_ids = [crash.request for crash in run.records.crashes if crash.request]
        self._struck = next((unit for unit in self._units if any(map(unit.contains, struck_ids))), None)

    def list_lines(self) -> Iterator[Line]:
        difference = self._compare()
        added = self._choose_added(difference.added)
        for unit in self._choose_earlier(difference, added):
            yield Line("same", self._describe(unit))
        if self._struck:
            yield Line("same", self._describe(self._struck))
        yield Line("fault", self._describe_fault())
        yield from self._list_exits()
        yield from self._list_rival_writes(difference)
        for unit in added:
            yield Line("added", self._describe(unit))
        yield from self._list_missing(difference.missing)
        if not difference.missing:  # it shows what the victim went on to do, perhaps with stale data
            for unit in _select_writes(difference.shared)[:1]:
                yield Line("same", self._describe(unit))

    # ---- the comparison ---------------------------------------------------------------------------------------------

    def _compare(self) -> _Difference:
        if not self._is_own_check:  # an exit or a dead service speaks for itself
            return _Difference([], [], [], [])
        return self._compare_trails() if self._id else self._compare_next_units()

    def _compare_trails(self) -> _Difference:
        units = _select_trail(self._units, self._run, self._id)
        usual = _select_trail(self._usual_units, self._baseline, self._choose_usual_id())
        difference = self._diff(usual, units)
        if not (units and usual):
            return difference
        # The baseline lasts longer, so its drivers may have done more with this ID, such as return an order.
        span_us = self._run.ended_us - units[0].sent_us
        missing = [unit for unit in difference.missing if unit.sent_us - usual[0].sent_us <= span_us]
        return difference._replace(missing=missing)

    def _choose_usual_id(self) -> str:
        """Return the same ID if the baseline has it, and else one of the same form."""
        if any(contains_id(request, self._id) for request in self._baseline.requests):
            return self._id
        named = [request for request in self._run.requests if contains_id(request, self._id)]
        return next(iter(list_similar_ids(self._id, named, self._baseline.requests)), "")

    def _compare_next_units(self) -> _Difference:
        aimed = next((unit for unit in self._usual_units if unit.contains(self._cell.request)), None)
        if self._struck is None or aimed is None:
            return _Difference([], [], [], [])
        earlier = [
            unit for unit in self._units[: self._units.index(self._struck)] if unit.source == self._struck.source
        ]
        usual = _list_next(self._usual_units, aimed)
        units = _list_next(self._units, self._struck)
        # Compare only up to the baseline's next write. What follows it belongs to other work in one of the runs.
        next_write = next(iter(_select_writes(usual)), None)
        for index, unit in enumerate(units):
            if next_write and self._identify(unit) == self._identify(next_write):
                return _Difference(earlier[-1:], self._omit_usual(units[:index], usual, next_write), [], [unit])
        return _Difference(earlier[-1:], [], [next_write] if next_write else [], [])

    def _omit_usual(self, units: list[Unit], usual: list[Unit], end: Unit) -> list[Unit]:
        known = {self._identify(unit) for unit in usual[: usual.index(end)]}
        return [unit for unit in units if self._identify(unit) not in known]

    def _diff(self, usual: list[Unit], units: list[Unit]) -> _Difference:
        earlier = [unit for unit in units if unit is self._struck or unit.sent_us < self._strike.at_us]
        later = [unit for unit in units if unit not in earlier]
        # Take the past out of both first. Otherwise a retry could count as the original, and the original as added.
        remaining = list(usual)
        for unit in earlier:
            twin = next((each for each in remaining if self._identify(each) == self._identify(unit)), None)
            if twin:
                remaining.remove(twin)
        difference = _Difference([unit for unit in earlier if unit is not self._struck], [], [], [])
        keys = (list(map(self._identify, remaining)), list(map(self._identify, later)))
        for kind, usual_start, usual_end, start, end in SequenceMatcher(None, *keys, autojunk=False).get_opcodes():
            if kind == "equal":
                difference.shared.extend(later[start:end])
            else:
                difference.missing.extend(remaining[usual_start:usual_end])
                difference.added.extend(later[start:end])
        # A unit that has only moved is not missing.
        missing = [unit for unit in difference.missing if self._identify(unit) not in keys[1]]
        return difference._replace(missing=missing, added=difference.added if usual else [])

    def _identify(self, unit: Unit) -> tuple[str, str, tuple[str, ...]]:
        tables = [self._servers[node].group if node in self._servers else node for node in (unit.source, unit.target)]
        return tables[0], tables[1], unit.shapes

    # ---- the lines --------------------------------------------------------------------------------------------------

    def _has_id(self, unit: Unit) -> bool:
        return bool(self._id) and any(contains_id(request, self._id) for request in unit.requests)

    def _choose_added(self, added: list[Unit]) -> list[Unit]:
        """Prefer a repetition of the struck unit, and then the writes with the ID to a queue's bookkeeping."""
        writes = _select_writes(added)
        struck = self._struck and self._identify(self._struck)
        ranked = sorted(writes, key=lambda unit: (self._identify(unit) != struck, not self._has_id(unit)))
        return sorted(ranked[:_ADDED_MAX], key=writes.index)

    def _choose_earlier(self, difference: _Difference, added: list[Unit]) -> list[Unit]:
        """Return the writes that were done again or, without any, the victim's previous unit."""
        repeated = set(map(self._identify, added))
        originals = [unit for unit in difference.earlier if self._identify(unit) in repeated]
        if originals:
            return originals[-_EARLIER_MAX:]
        victims = [unit for unit in difference.earlier if self._struck is None or unit.source == self._struck.source]
        is_struck_repeated = self._struck and self._identify(self._struck) in repeated
        return [] if is_struck_repeated else _select_writes(victims)[-1:]

    def _list_missing(self, missing: list[Unit]) -> Iterator[Line]:
        writes = _select_writes(missing)
        if not writes:
            return
        text = self._describe(writes[0], shows_result=False)
        if others := len(missing) - 1:
            text += f", and {format_count(others, 'more request')}"
        yield Line("missing", text)

    def _list_exits(self) -> Iterator[Line]:
        exits = (event for event in self._run.records.context if isinstance(event, UnexpectedExit))
        failed = {each.process: each for each in exits if each.exit_code != 0 and each.at_us >= self._strike.at_us}
        for node, exit in failed.items():
            last_words = f": {exit.log_tail[-1]}" if exit.log_tail else ""
            yield Line("added", f"{self._name(node)} exits{last_words}")

    def _list_rival_writes(self, difference: _Difference) -> Iterator[Line]:
        """During a pause, other programs can change what the victim is about to overwrite."""
        stale = next(iter(_select_writes(difference.shared)), None)
        if self._cell.column != "pause" or self._id or stale is None:
            return
        rivals = []
        for unit in _select_writes(self._units):
            is_meanwhile = self._strike.at_us < unit.sent_us < stale.sent_us
            if is_meanwhile and unit.source != stale.source and self._identify(unit) == self._identify(stale):
                rivals.append(unit)
        if rivals:
            yield Line("same", f"{self._describe(rivals[-1])} (the last of {len(rivals):,} during the pause)")

    def _describe_fault(self) -> str:
        victim = self._name(self._strike.targets[0])
        if not self._cell.row.caller:
            return f"{victim} is killed, and starts again"
        if self._cell.column == "request lost":
            return f"the {(self._struck and self._struck.ending) or 'request'} is lost, so it has no effect"
        if self._cell.column == "response lost":
            return f"the response is lost, so {victim} cannot know the result"
        if self._cell.column == "crash":
            return f"{victim} is killed before it reads the response"
        moment = "after the first statement" if self._cell.is_inside else "before it reads the response"
        return f"{victim} is paused for {format_duration(self._cell.fault.for_us)} {moment}"

    def _describe(self, unit: Unit, *, shows_result: bool = True) -> str:
        named = [each for each in unit.statements if self._id and contains_id(each, self._id)]
        request = unit.main
        if named and request not in named:
            request = ([each for each in named if each.may_write] or named)[-1]
        if not shows_result:
            request = msgspec.structs.replace(request, result="", loss="")
        text = describe_exchange(request, self._id, shows_duration=False)
        if request.fate != "committed" and request.loss != "request" and (fate := describe_fate(request)):
            text += f", {fate}"
        elif unit.ending:
            text += f"; {unit.ending}"
        return f"{self._name(unit.source)} to {self._name(unit.target)}: {text}"

    def _name(self, node: str) -> str:
        return self._servers[node].name if node in self._servers else node


def _select_writes(units: Sequence[Unit]) -> list[Unit]:
    return [unit for unit in units if unit.may_write]


def _select_trail(units: list[Unit], run: Run, word: str) -> list[Unit]:
    related = {request.id for request in find_trail(word, run.requests).related}
    return [unit for unit in units if any(request.id in related for request in unit.requests)]


def _list_next(units: list[Unit], struck: Unit) -> list[Unit]:
    later = units[units.index(struck) + 1 :]
    return [unit for unit in later if unit.source == struck.source][:_NEXT_UNITS_MAX]
