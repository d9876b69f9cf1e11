"""`CellStory`: explains a failed cell by the few requests that differ most from the baseline's (see `comparison`).

  worker to bank: POST /charges {"ref": "R1059"} → 201 Created
✖ the response is lost, so worker cannot know the result
+ worker to bank: POST /charges {"ref": "R1059"} → 201 Created
"""

import re
from collections.abc import Iterator
from typing import Final, Literal

import msgspec

from cluster.failure_story.applications.recovery import advise_on_outage
from cluster.failure_story.applications.request_ids import has_id
from cluster.failure_story.applications.request_wording import abridge, describe_fate
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.diagnosis import Diagnosis
from cluster.failure_story.model import FailureStory
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.events import FaultEnded, UnexpectedExit
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count
from cluster.user_systems.app_cells.comparison import NO_DIFFERENCE, Comparison, Difference, Kind, select_writes
from cluster.user_systems.app_cells.plan import Cell, Column
from cluster.user_systems.app_cells.runs import Run, format_length
from cluster.user_systems.app_cells.units import Unit
from cluster.user_systems.checking.problems import RECOVERY

Mark = Literal["same", "fault", "added", "missing"]

_ADDED_MAX: Final = 3
_EARLIER_MAX: Final = 2
_WAITS: Final = {Column.PAUSE: "pause", Column.RESPONSE_LATE: "delay"}
# With the programs' names, most lines then fit in 80 columns, and the others in twice that.
_TEXT_CHARS_MAX: Final = 64
_RESULT_CHARS_MAX: Final = 26
_LOG_CHARS_MAX: Final = 100  # also for an error, whose reason often comes late


class Line(msgspec.Struct, frozen=True):
    mark: Mark
    text: str


class CellStory(msgspec.Struct, frozen=True):
    """The lines of a failure.

    Attributes:
        is_draining: Whether the check's output was still shrinking when its time ran out.
        clarity: How many of the struck request and the differences are about the check's ID, from 0 to 2.
        repeated: The kinds of write that the fault has added, if it has removed none.
    """

    headline: str
    lines: tuple[Line, ...]
    advice: tuple[str, ...] = ()
    is_draining: bool = False
    clarity: int = 0
    repeated: frozenset[Kind] = frozenset()


def tell_story(file: ServerFile, baseline: Run, cell: Cell, run: Run, diagnosis: Diagnosis) -> CellStory:
    story = build_failure_story(run.records, diagnosis)
    assert story is not None, "the cell has violated this check"
    teller = _Teller(file, baseline, cell, run, story)
    status = run.records.violations[diagnosis.check]
    is_draining = status.output is not None and status.output.decline is not None
    advice = story.advice
    lines = tuple(teller.list_lines())
    if status.check_name == RECOVERY:
        lines += tuple(Line("added", line.text) for line in story.lines if line.is_final)
        advice += (advise_on_outage(status),)
    elif status.detail and status.detail.hint:  # how to allow an exit
        advice += (f"Hint: {status.detail.hint}.",)
    has_named_difference = any(has_id(line.text, story.followed_id) for line in lines if line.mark != "same")
    clarity = sum((teller.has_struck_trail, has_named_difference))
    return CellStory(story.headline, lines, advice, is_draining, clarity, teller.list_repeated())


class _Teller:
    def __init__(self, file: ServerFile, baseline: Run, cell: Cell, run: Run, story: FailureStory) -> None:
        assert run.strike is not None
        self._servers = {server.node: server for server in file.servers}
        self._cell = cell
        self._run = run
        self._strike = run.strike
        self._id = story.followed_id
        self._comparison = Comparison(file, baseline, cell, run, story.followed_id)
        self._struck = self._comparison.struck
        # An exit or a dead service speaks for itself.
        is_own_check = any(check.name == story.check for check in file.checks)
        self._difference = self._comparison.compare() if is_own_check else NO_DIFFERENCE
        self._missing = self._choose_missing(self._difference.missing)
        self._added = self._choose_added(self._difference.added)

    @property
    def has_struck_trail(self) -> bool:
        return self._struck is not None and self._struck.main in self._comparison.list_related(self._struck)

    def list_repeated(self) -> frozenset[Kind]:
        return frozenset() if self._missing else frozenset(map(self._comparison.identify, self._added))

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
            for unit in select_writes(difference.shared)[:1]:
                yield Line("same", self._describe(unit))

    def _choose_added(self, added: list[Unit]) -> list[Unit]:
        """Prefer a repetition of the struck unit, and the writes with the ID, to a queue's bookkeeping."""
        writes = select_writes(added)
        if not self._id:
            return writes[:_ADDED_MAX]
        repetitions = list(filter(self._comparison.is_repetition, writes))
        named = [unit for unit in writes if self._comparison.has_id(unit) and unit not in repetitions]
        chosen = [*repetitions[:_EARLIER_MAX], *named][:_ADDED_MAX]
        return sorted(chosen, key=writes.index)

    def _choose_earlier(self, earlier: list[Unit], added: list[Unit]) -> list[Unit]:
        """Return the writes that were done again or, if the struck unit has no effect of its own, the one before."""
        struck = self._struck
        repeated = set(map(self._comparison.identify, added))
        victims = [unit for unit in earlier if struck is None or unit.source == struck.source]
        if originals := [unit for unit in victims if self._comparison.identify(unit) in repeated]:
            return originals[-_EARLIER_MAX:]
        if any(map(self._comparison.repeats_struck, added)):
            return []
        if struck and struck.may_write and struck.last.loss != "request" and self.has_struck_trail:
            return []
        return select_writes(victims)[-1:]

    def _choose_missing(self, missing: list[Unit]) -> Unit | None:
        """Return the write that says most: one with the ID, and of the victim's own table if possible."""
        comparison = self._comparison
        caller = self._cell.row.caller
        writes = select_writes(missing)
        writes.sort(key=lambda unit: (not comparison.has_id(unit), comparison.identify(unit).caller != caller))
        return next(iter(writes), None)

    def _describe_missing(self, unit: Unit, other_count: int) -> str:
        request = self._choose_statement(unit)
        # The values of another ID's request would look like a part of this story.
        shown = request.text if self._id and self._comparison.usual_id == self._id else request.shape
        text = f"{self._name_route(unit)}: {self._shorten(shown, request)}"
        return f"{text}, and {format_count(other_count, 'more request')}" if other_count else text

    def _list_exits(self) -> Iterator[Line]:
        exits = (event for event in self._run.records.context if isinstance(event, UnexpectedExit))
        first_exits: dict[str, UnexpectedExit] = {}
        for exit in exits:
            server = self._servers.get(exit.process)
            is_expected = server is None or (exit.exit_code == 0 and (server.is_driver or server.on_exit == "finish"))
            if exit.at_us >= self._strike.at_us and not is_expected:
                first_exits.setdefault(exit.process, exit)
        for node, exit in first_exits.items():
            status = f"is killed by {exit.signal}" if exit.signal else f"exits with {exit.exit_code}"
            last_words = f": {abridge(exit.log_tail[-1], _LOG_CHARS_MAX, self._id)}" if exit.log_tail else ""
            yield Line("added", f"{self._name(node)} {status}{last_words}")

    def _list_rival_writes(self, difference: Difference) -> Iterator[Line]:
        """While the victim waits, other programs can change what it is about to overwrite."""
        stale = next(iter(select_writes(difference.shared)), None)
        if self._cell.column not in _WAITS or self._id or stale is None:
            return
        rivals = []
        for unit in select_writes(self._comparison.units):
            is_meanwhile = self._strike.at_us < unit.sent_us < stale.sent_us
            is_same_kind = self._comparison.identify(unit) == self._comparison.identify(stale)
            if is_meanwhile and is_same_kind and unit.source != stale.source:
                rivals.append(unit)
        if rivals:
            count = f"the last of {len(rivals):,} during the {_WAITS[self._cell.column]}"
            yield Line("same", f"{self._describe(rivals[-1])} ({count})")

    def _describe_fault(self) -> str:
        victim = self._name(self._strike.targets[0])
        if not self._cell.row.caller:
            return f"{victim} is killed, and starts again"
        if self._cell.column is Column.REQUEST_LOST:
            ending = self._struck.ending if self._struck else ""
            return f"the {ending or 'request'} is lost, so it has no effect"
        if self._cell.column is Column.RESPONSE_LOST:
            return f"the response is lost, so {victim} cannot know the result"
        if self._cell.column is Column.RESPONSE_LATE:
            return self._describe_delay(victim)
        if self._cell.opening:
            return f"the connection is reset just after {self._cell.opening}"
        if self._cell.column is Column.RESET:
            return "the connection is reset before the next statement"
        if self._cell.column is Column.CRASH:
            return f"{victim} is killed before it reads the response"
        moment = "after the first statement" if self._cell.is_inside else "before it reads the response"
        return f"{victim} is paused for {format_length(self._cell.fault.for_us)} {moment}"

    def _describe_delay(self, victim: str) -> str:
        ends = (event for event in self._run.items if isinstance(event, FaultEnded) and event.id == self._strike.id)
        end = next(ends, None)
        if end and end.reason == "done":
            waited = format_duration(end.at_us - self._strike.at_us)
            return f"the response is late, and {victim} stops waiting after {waited}"
        return f"the response reaches {victim} {format_length(self._cell.fault.for_us)} late"

    def _choose_statement(self, unit: Unit) -> RequestRecord:
        """Return the main statement, unless only another is about the check's ID or, without one, the struck table."""
        if self._id or self._struck is None:
            related = self._comparison.list_related(unit)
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
        if self._has_left_transaction(request):
            return f"{text}, outside any transaction"
        if request.fate != "committed" and (fate := describe_fate(request)):
            return f"{text}, {fate}"
        if (unit.ending or len(unit.statements) > 1) and not (request.is_error or unit.last.is_error):
            return text  # one statement's result would look like that of the whole unit
        # Inside `MULTI`, only `EXEC` has the results.
        result = unit.last.result if request.result == "QUEUED" or unit.last.is_error else request.result
        chars_max = _LOG_CHARS_MAX if request.is_error or unit.last.is_error else _RESULT_CHARS_MAX
        return f"{text} → {abridge(result, chars_max, self._id) or 'no response'}"

    def _has_left_transaction(self, request: RequestRecord) -> bool:
        """Return whether a write of the struck transaction has taken effect by itself, on a new connection."""
        if self._cell.column is not Column.RESET or request.source not in self._strike.targets:
            return False
        is_alone = request.fate == "committed" and not request.transaction
        return is_alone and request.sent_us >= self._strike.at_us and request.shape in self._cell.row.shapes

    def _shorten(self, text: str, request: RequestRecord) -> str:
        if request.subject:  # an ORM repeats the table's name before each column
            text = re.sub(rf"(?<=[ (]){re.escape(request.subject)}\.(?=\w)", "", text)
        return abridge(text, _TEXT_CHARS_MAX, self._id)

    def _name_route(self, unit: Unit) -> str:
        return f"{self._name(unit.source)} to {self._name(unit.target)}"

    def _name(self, node: str) -> str:
        return self._servers[node].name if node in self._servers else node
