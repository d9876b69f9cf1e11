"""`CellStory`: explains a failed cell by how its requests differ from those of the baseline.

If the check names an ID, the story compares the units about that ID:

      worker to bank: POST /charges {"ref": "R1059"} → 201 Created
    ✖ the response is lost
    + worker to bank: POST /charges {"ref": "R1059"} → 201 Created

Otherwise it compares the next units of the program that was struck, the *victim*. Units are equal if their shapes are.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import takewhile
from typing import Final, Literal, NamedTuple

import msgspec

from cluster.causes.own.diagnosis import Diagnosis
from cluster.causes.own.failure_story.builder import build_failure_story
from cluster.causes.own.failure_story.model import FailureStory
from cluster.causes.own.failure_story.request_ids import contains_id, find_trail, has_id, list_similar_ids
from cluster.causes.own.failure_story.request_wording import abridge, describe_fate
from cluster.external.app.plan import Cell, Column
from cluster.external.app.runs import Run, format_length
from cluster.external.app.units import Unit, list_units
from cluster.server_file.model import ServerFile
from cluster.telemetry.events import UnexpectedExit
from cluster.telemetry.traffic import RequestRecord
from cluster.text.phrases import format_count

Mark = Literal["same", "fault", "added", "missing"]
_Kind = tuple[str, str, tuple[str, ...]]  # of a unit: the tables at both ends, and the shapes

_NEXT_UNITS_MAX: Final = 6  # enough for a retry of the victim's whole task, and too few for the task after it
_ADDED_MAX: Final = 3
_EARLIER_MAX: Final = 2
# With the programs' names, most lines then fit in 80 columns, and the others in twice that.
_TEXT_CHARS_MAX: Final = 64
_RESULT_CHARS_MAX: Final = 26


class Line(msgspec.Struct, frozen=True):
    mark: Mark
    text: str


class CellStory(msgspec.Struct, frozen=True):
    """The lines of a failure.

    Attributes:
        is_draining: Whether the check's output was still shrinking when its time ran out.
        clarity: How many of the struck request and the differences are about the check's ID, from 0 to 2.
        effect: The kinds of write that the fault has added or removed.
    """

    headline: str
    lines: tuple[Line, ...]
    advice: tuple[str, ...] = ()
    is_draining: bool = False
    clarity: int = 0
    effect: frozenset[tuple[Mark, _Kind]] = frozenset()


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
    output = run.records.violations[diagnosis.check].output
    is_draining = output is not None and output.decline is not None
    lines = tuple(teller.list_lines())
    has_named_difference = any(has_id(line.text, story.followed_id) for line in lines if line.mark != "same")
    clarity = sum((teller.has_struck_trail, has_named_difference))
    return CellStory(story.headline, lines, story.advice, is_draining, clarity, teller.summarize_effect())


class _Teller:
    def __init__(self, file: ServerFile, baseline: Run, cell: Cell, run: Run, story: FailureStory) -> None:
        assert run.strike is not None
        self._servers = {server.node: server for server in file.servers}
        self._baseline = baseline
        self._cell = cell
        self._run = run
        self._strike = run.strike
        self._id = story.followed_id
        self._usual_id = self._choose_usual_id()
        self._is_own_check = any(check.name == story.check for check in file.checks)
        self._units = list_units(run.requests)
        self._usual_units = list_units(baseline.requests)
        struck_ids = [crash.request for crash in run.records.crashes if crash.request]
        self._struck = next((unit for unit in self._units if any(map(unit.contains, struck_ids))), None)
        self._repeated_texts = self._find_repeated_texts() if self._id else set()
        self._trail = self._select_trail(run, self._units, self._id)
        self._usual_trail = self._select_trail(baseline, self._usual_units, self._usual_id)
        self._difference = self._compare()
        self._missing = self._choose_missing(self._difference.missing)
        self._added = self._choose_added(self._difference.added)

    def _select_trail(self, run: Run, units: list[Unit], word: str) -> dict[Unit, list[RequestRecord]]:
        """Return the units about an ID, each with those of its statements that are."""
        if not word:
            return {}
        related = {request.id for request in find_trail(word, run.requests).related}
        trail = {}
        for unit in units:
            if found := [each for each in unit.statements if each.id in related or each.text in self._repeated_texts]:
                trail[unit] = found
        return trail

    def _find_repeated_texts(self) -> set[str]:
        """Return the victim's last writes that it later sent again. They may name the work only by a row's number."""
        if self._struck is None:
            return set()
        past = self._units[: self._units.index(self._struck) + 1]
        writes = [unit for unit in _select_writes(past) if unit.source == self._struck.source]
        counts = Counter(unit.main.text for unit in self._units)
        usual_counts = Counter(unit.main.text for unit in self._usual_units)
        texts = {unit.main.text for unit in writes[-_EARLIER_MAX:]}
        return {text for text in texts if counts[text] > 1 and usual_counts[text] == 1}

    @property
    def has_struck_trail(self) -> bool:
        return self._struck is not None and self._struck.main in self._trail.get(self._struck, ())

    def summarize_effect(self) -> frozenset[tuple[Mark, _Kind]]:
        if self._missing:
            return frozenset([("missing", self._identify(self._missing))])
        return frozenset(("added", self._identify(unit)) for unit in self._added)

    def list_lines(self) -> Iterator[Line]:
        difference = self._difference
        missing = self._missing
        added = self._added[:1] if missing else self._added  # lost work needs only the retry that did not make it up
        for unit in self._choose_earlier(difference.earlier, [] if missing else added):
            yield Line("same", self._describe(unit))
        if self._struck:
            yield Line("same", self._describe(self._struck))
        yield Line("fault", self._describe_fault())
        yield from self._list_exits()
        yield from self._list_rival_writes(difference)
        for unit in added:
            yield Line("added", self._describe(unit))
        if missing:
            yield Line("missing", self._describe_missing(missing, len(difference.missing) - 1))
        elif not (added and self._id):  # show what the victim went on to write, perhaps from stale data
            for unit in _select_writes(difference.shared)[:1]:
                yield Line("same", self._describe(unit))

    # ---- the comparison ---------------------------------------------------------------------------------------------

    def _compare(self) -> _Difference:
        if not self._is_own_check:  # an exit or a dead service speaks for itself
            return _Difference([], [], [], [])
        return self._compare_trails() if self._id else self._compare_next_units()

    def _compare_trails(self) -> _Difference:
        difference = self._diff(list(self._usual_trail), list(self._trail))
        return difference._replace(missing=list(takewhile(self._is_consequence, difference.missing)))

    def _is_consequence(self, missing: Unit) -> bool:
        """The baseline lasts longer, so a driver may have begun more work with the ID, such as returning an order."""
        server = self._servers.get(missing.source)
        return server is not None and (not server.is_driver or server.group == self._cell.row.caller)

    def _choose_usual_id(self) -> str:
        """Return the same ID if the baseline has it, and else one of the same form."""
        if not self._id or any(contains_id(request, self._id) for request in self._baseline.requests):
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

    def _identify(self, unit: Unit) -> _Kind:
        tables = [self._servers[node].group if node in self._servers else node for node in (unit.source, unit.target)]
        return tables[0], tables[1], unit.shapes

    # ---- the lines --------------------------------------------------------------------------------------------------

    def _has_id(self, unit: Unit) -> bool:
        word = self._usual_id if unit in self._usual_trail else self._id
        return bool(word) and any(contains_id(request, word) for request in unit.requests)

    def _choose_added(self, added: list[Unit]) -> list[Unit]:
        """Prefer a repetition of the struck unit, and the writes with the ID, to a queue's bookkeeping."""
        writes = _select_writes(added)
        if not self._id:
            return writes[:_ADDED_MAX]
        repetitions = [unit for unit in writes if self._repeats_struck(unit) or unit.main.text in self._repeated_texts]
        named = [unit for unit in writes if self._has_id(unit) and unit not in repetitions]
        chosen = [*repetitions[:_EARLIER_MAX], *named][:_ADDED_MAX]
        return sorted(chosen, key=writes.index)

    def _repeats_struck(self, unit: Unit) -> bool:
        return self._struck is not None and self._identify(unit) == self._identify(self._struck)

    def _choose_earlier(self, earlier: list[Unit], added: list[Unit]) -> list[Unit]:
        """Return the writes that were done again or, if the struck unit has no effect of its own, the one before."""
        struck = self._struck
        repeated = set(map(self._identify, added))
        victims = [unit for unit in earlier if struck is None or unit.source == struck.source]
        if originals := [unit for unit in victims if self._identify(unit) in repeated]:
            return originals[-_EARLIER_MAX:]
        if any(map(self._repeats_struck, added)):
            return []
        if struck and struck.may_write and struck.last.loss != "request" and self.has_struck_trail:
            return []
        return _select_writes(victims)[-1:]

    def _choose_missing(self, missing: list[Unit]) -> Unit | None:
        """Return the write that says most: one with the ID, and of the victim's own table if possible."""
        caller = self._cell.row.caller
        writes = _select_writes(missing)
        writes.sort(key=lambda unit: (not self._has_id(unit), self._identify(unit)[0] != caller))
        return next(iter(writes), None)

    def _describe_missing(self, unit: Unit, other_count: int) -> str:
        request = self._choose_statement(unit)
        # The values of another ID's request would look like a part of this story.
        shown = request.text if self._id and self._usual_id == self._id else request.shape
        text = f"{self._name_route(unit)}: {self._shorten(shown, request)}"
        return f"{text}, and {format_count(other_count, 'more request')}" if other_count else text

    def _list_exits(self) -> Iterator[Line]:
        exits = (event for event in self._run.records.context if isinstance(event, UnexpectedExit))
        failed = {each.process: each for each in exits if each.exit_code != 0 and each.at_us >= self._strike.at_us}
        for node, exit in failed.items():
            last_words = f": {exit.log_tail[-1]}" if exit.log_tail else ""
            yield Line("added", f"{self._name(node)} exits{last_words}")

    def _list_rival_writes(self, difference: _Difference) -> Iterator[Line]:
        """During a pause, other programs can change what the victim is about to overwrite."""
        stale = next(iter(_select_writes(difference.shared)), None)
        if self._cell.column is not Column.PAUSE or self._id or stale is None:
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
        if self._cell.column is Column.REQUEST_LOST:
            ending = self._struck.ending if self._struck else ""
            return f"the {ending or 'request'} is lost, so it has no effect"
        if self._cell.column is Column.RESPONSE_LOST:
            return f"the response is lost, so {victim} cannot know the result"
        if self._cell.column is Column.CRASH:
            return f"{victim} is killed before it reads the response"
        moment = "after the first statement" if self._cell.is_inside else "before it reads the response"
        return f"{victim} is paused for {format_length(self._cell.fault.for_us)} {moment}"

    def _choose_statement(self, unit: Unit) -> RequestRecord:
        """Return the main statement, unless only another is about the check's ID or, without one, the struck table."""
        if self._id or self._struck is None:
            related = self._trail.get(unit) or self._usual_trail.get(unit, [])
        else:
            related = [each for each in unit.statements if each.subject == self._struck.statements[0].subject]
        if not related or unit.main in related:
            return unit.main
        return ([each for each in related if each.may_write] or related)[-1]

    def _describe(self, unit: Unit) -> str:
        request = self._choose_statement(unit)
        text = f"{self._name_route(unit)}: {self._shorten(request.text, request)}"
        if unit.ending:
            text += f"; {unit.ending}"
        if unit.last.loss == "request":  # the fault's line says so
            return text
        if request.fate != "committed" and (fate := describe_fate(request)):
            return f"{text}, {fate}"
        if (unit.ending or len(unit.statements) > 1) and not (request.is_error or unit.last.is_error):
            return text  # one statement's result would look like that of the whole unit
        # Inside `MULTI`, only `EXEC` has the results.
        result = unit.last.result if request.result == "QUEUED" or unit.last.is_error else request.result
        return f"{text} → {abridge(result, _RESULT_CHARS_MAX, self._id) or 'no response'}"

    def _shorten(self, text: str, request: RequestRecord) -> str:
        if request.subject:  # an ORM repeats the table's name before each column
            text = re.sub(rf"(?<=[ (]){re.escape(request.subject)}\.(?=\w)", "", text)
        return abridge(text, _TEXT_CHARS_MAX, self._id)

    def _name_route(self, unit: Unit) -> str:
        return f"{self._name(unit.source)} to {self._name(unit.target)}"

    def _name(self, node: str) -> str:
        return self._servers[node].name if node in self._servers else node


def _select_writes(units: Sequence[Unit]) -> list[Unit]:
    return [unit for unit in units if unit.may_write]


def _list_next(units: list[Unit], struck: Unit) -> list[Unit]:
    later = units[units.index(struck) + 1 :]
    return [unit for unit in later if unit.source == struck.source][:_NEXT_UNITS_MAX]
