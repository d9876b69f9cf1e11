"""`Comparison`: the units in which a failed cell differs from the baseline.

If the check names an ID, the *trails* of both runs are compared: their units about that ID. Otherwise it is the next
units of the program that was struck, the *victim*. Two units are equal if they are of the same `Kind`.
"""

from collections import Counter
from collections.abc import Iterable
from difflib import SequenceMatcher
from itertools import takewhile
from typing import Final, NamedTuple

from cluster.failure_story.applications.request_ids import contains_id, find_trail, list_similar_ids
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.user_systems.app_cells.plan import Cell
from cluster.user_systems.app_cells.runs import Run
from cluster.user_systems.app_cells.units import Unit, list_units

_NEXT_UNITS_MAX: Final = 6  # enough for a retry of the victim's whole task, and too few for the task after it
_RECENT_WRITES: Final = 2  # the struck write, and the one before it


class Kind(NamedTuple):
    caller: str
    target: str
    shapes: tuple[str, ...]


class Difference(NamedTuple):
    """The units before the fault, and those after it that only the cell has, that only the baseline has, or both."""

    earlier: list[Unit]
    added: list[Unit]
    missing: list[Unit]
    shared: list[Unit]


NO_DIFFERENCE: Final = Difference([], [], [], [])


def select_writes(units: Iterable[Unit]) -> list[Unit]:
    return [unit for unit in units if unit.may_write]


class Comparison:
    """`followed_id` is the ID that the check names, or "".

    Attributes:
        usual_id: The same ID if the baseline has it, and else one of the same form, or "".
        units: All those of the cell.
        struck: The unit at which the fault has struck. A restart has none.
    """

    def __init__(self, file: ServerFile, baseline: Run, cell: Cell, run: Run, followed_id: str) -> None:
        assert run.strike is not None
        self._servers = {server.node: server for server in file.servers}
        self._baseline = baseline
        self._cell = cell
        self._run = run
        self._struck_us = run.strike.at_us
        self.id = followed_id
        self.usual_id = self._choose_usual_id()
        self.units = list_units(run.requests)
        self._usual_units = list_units(baseline.requests)
        struck_ids = [crash.request for crash in run.records.crashes if crash.request]
        self.struck = next((unit for unit in self.units if any(map(unit.contains, struck_ids))), None)
        self._repeated_texts = self._find_repeated_texts()
        self._trail = self._select_trail(run, self.units, self.id)
        self._usual_trail = self._select_trail(baseline, self._usual_units, self.usual_id)

    def _choose_usual_id(self) -> str:
        if not self.id or any(contains_id(request, self.id) for request in self._baseline.requests):
            return self.id
        named = [request for request in self._run.requests if contains_id(request, self.id)]
        return next(iter(list_similar_ids(self.id, named, self._baseline.requests)), "")

    def _find_repeated_texts(self) -> set[str]:
        """Return the victim's last writes that it later sent again. They may name the work only by a row's number."""
        if self.struck is None:
            return set()
        writes = select_writes([*self._list_before(self.struck), self.struck])
        counts = Counter(unit.main.text for unit in self.units)
        usual_counts = Counter(unit.main.text for unit in self._usual_units)
        texts = {unit.main.text for unit in writes[-_RECENT_WRITES:]}
        return {text for text in texts if counts[text] > 1 and usual_counts[text] == 1}

    def _list_before(self, struck: Unit) -> list[Unit]:
        past = self.units[: self.units.index(struck)]
        return [unit for unit in past if unit.source == struck.source]

    def _select_trail(self, run: Run, units: list[Unit], word: str) -> dict[Unit, list[RequestRecord]]:
        if not word:
            return {}
        related = {request.id for request in find_trail(word, run.requests).related}
        trail = {}
        for unit in units:
            if found := [each for each in unit.statements if each.id in related or each.text in self._repeated_texts]:
                trail[unit] = found
        return trail

    # ---- facts about one unit ---------------------------------------------------------------------------------------

    def identify(self, unit: Unit) -> Kind:
        # A transaction that the fault has cut short still stands for the whole one of the baseline.
        shapes = self._cell.row.shapes if unit is self.struck and self._cell.is_inside else unit.shapes
        return Kind(self._name_table(unit.source), self._name_table(unit.target), shapes)

    def _name_table(self, node: str) -> str:
        return self._servers[node].group if node in self._servers else node

    def list_related(self, unit: Unit) -> list[RequestRecord]:
        """Return the statements that put a unit of either run on its trail."""
        return self._trail.get(unit) or self._usual_trail.get(unit, [])

    def has_id(self, unit: Unit) -> bool:
        """Return whether a unit contains the ID itself, and not only another name for it."""
        word = self.usual_id if unit in self._usual_trail else self.id
        return bool(word) and any(contains_id(request, word) for request in unit.requests)

    def repeats_struck(self, unit: Unit) -> bool:
        return self.struck is not None and self.identify(unit) == self.identify(self.struck)

    def is_repetition(self, unit: Unit) -> bool:
        return self.repeats_struck(unit) or unit.main.text in self._repeated_texts

    # ---- the difference ---------------------------------------------------------------------------------------------

    def compare(self) -> Difference:
        difference = self._compare_trails() if self.id else self._compare_next_units()
        # Above a rate limit, a request that a run has no record of may still have been sent.
        if self._run.records.lacks_requests:
            difference = difference._replace(missing=[])
        if self._baseline.records.lacks_requests:
            difference = difference._replace(added=list(filter(self.is_repetition, difference.added)))
        return difference

    def _compare_trails(self) -> Difference:
        past = [unit for unit in self._trail if unit is self.struck or unit.sent_us < self._struck_us]
        later = [unit for unit in self._trail if unit not in past]
        usual = self._omit_past(list(self._usual_trail), past)
        usual_kinds = list(map(self.identify, usual))
        kinds = list(map(self.identify, later))
        added: list[Unit] = []
        missing: list[Unit] = []
        shared: list[Unit] = []
        matcher = SequenceMatcher(None, usual_kinds, kinds, autojunk=False)
        for operation, usual_start, usual_end, start, end in matcher.get_opcodes():
            if operation == "equal":
                shared += later[start:end]
            else:
                missing += usual[usual_start:usual_end]
                added += later[start:end]
        missing = [unit for unit in missing if self.identify(unit) not in kinds]  # the others have only moved
        return Difference(
            earlier=[unit for unit in past if unit is not self.struck],
            added=added if self._usual_trail else [],
            missing=list(takewhile(self._is_consequence, missing)),
            shared=shared,
        )

    def _omit_past(self, usual: list[Unit], past: list[Unit]) -> list[Unit]:
        """Match the past first. Otherwise a retry could count as the original, and the original as added."""
        unmatched = Counter(map(self.identify, past))
        rest = []
        for unit in usual:
            if unmatched[self.identify(unit)]:
                unmatched[self.identify(unit)] -= 1
            else:
                rest.append(unit)
        return rest

    def _is_consequence(self, missing: Unit) -> bool:
        """The baseline lasts longer, so a driver may have begun more work with the ID, such as returning an order."""
        server = self._servers.get(missing.source)
        return server is not None and (not server.is_driver or server.group == self._cell.row.caller)

    def _compare_next_units(self) -> Difference:
        """Compare up to the baseline's next write. What follows it belongs to other work in one of the runs."""
        aimed = next((unit for unit in self._usual_units if unit.contains(self._cell.request)), None)
        if self.struck is None or aimed is None:
            return NO_DIFFERENCE
        unchanged = NO_DIFFERENCE._replace(earlier=self._list_before(self.struck)[-1:])
        usual = _list_next(self._usual_units, aimed)
        next_write = next(iter(select_writes(usual)), None)
        if next_write is None:
            return unchanged
        usual_kinds = set(map(self.identify, usual[: usual.index(next_write)]))
        added: list[Unit] = []
        for unit in _list_next(self.units, self.struck):
            if self.identify(unit) == self.identify(next_write):
                return unchanged._replace(added=added, shared=[unit])
            if self.identify(unit) not in usual_kinds:
                added.append(unit)
        later = self.units[self.units.index(self.struck) + 1 :]
        is_only_late = any(unit.main.text == next_write.main.text for unit in later)
        return unchanged if is_only_late else unchanged._replace(missing=[next_write])


def _list_next(units: list[Unit], struck: Unit) -> list[Unit]:
    later = units[units.index(struck) + 1 :]
    return [unit for unit in later if unit.source == struck.source][:_NEXT_UNITS_MAX]
