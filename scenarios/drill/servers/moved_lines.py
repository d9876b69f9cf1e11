"""Finds the log lines that a script of faultline 0.6.0 to 0.8.0 means by its pins.

Those versions logged all changes at the start of the first affected batch, the *onset batch*, in a shuffled order.
Changes with times of their own give two logs another numbering:

- `changes`. For example, the trigger was `3:trace/changes:2`, and is `3:trace/changes:1`. A phrase that occurs in
  several entries selects the last of them, so it depends on the order too.
- `app`, if the cause has several changes. The requests between them come before the first failure.

A script does not name its version, so the old numbering applies only where it gives better evidence. A pin is recorded
under its current ID, so neither scoring nor saved drills know of the old numbering.
"""

import random
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from scenarios.drill.servers.changes import plan_changes
from scenarios.drill.servers.loading.definition import BASELINE_BATCHES, ServerDrill
from scenarios.drill.servers.observer import format_for_console
from scenarios.drill.servers.orders.application import APPLICATION
from scenarios.drill.servers.outcome.measurements import CHANGE_LOG, is_evidence
from scenarios.drill.trainee.actions import DrillAction, LineId, Verb
from scenarios.drill.trainee.log_lines import ObservedLine

_ONSET_BATCH = BASELINE_BATCHES + 1
_CHANGE_FILE = f"trace/{CHANGE_LOG}"
_APPLICATION_FILE = f"trace/{APPLICATION}"
_OLD_CHANGES_SHOWN = 3


def list_old_changes(drill: ServerDrill) -> list[str]:
    """Return the change log of 0.8.0. Scripts depend on each call of the rng."""
    rng = random.Random(f"{drill.seed}/{drill.cause_name}/changes")
    deployments = [release.change for release in drill.cause.releases]
    own = [text for text in dict.fromkeys([drill.cause.change, *deployments]) if text]
    history = [release.change for release in drill.file.releases] if deployments else []
    others = [text for text in drill.file.other_changes if text not in (*history, *deployments)]
    texts = [*own, *rng.sample(others, len(others))][: max(_OLD_CHANGES_SHOWN, len(own))]
    rng.shuffle(texts)
    in_order = iter(deployments)
    return [next(in_order) if text in deployments else text for text in texts]


class _ChangeLog(NamedTuple):
    """The entries before the onset batch, and those in it."""

    baseline: list[str]
    onset: list[str]

    def find(self, argument: str) -> str | None:
        """Return the entry that the argument of a `pin` names."""
        for number, text in enumerate(self.onset, 1):
            if argument == str(LineId(_ONSET_BATCH, _CHANGE_FILE, number)):
                return text
        return _find_phrase(argument, [*self.baseline, *self.onset])

    def share_of_pins(self, entry: str, script: Sequence[DrillAction]) -> float:
        """Return an entry's share of the changes that are pinned at the end of a script."""
        pinned: list[str] = []
        for action in script:
            text = self.find(action.argument)
            if action.verb == Verb.PIN and text and text not in pinned:
                pinned.append(text)
            elif action.verb == Verb.UNPIN:
                removed = _find_phrase(action.argument, pinned) or text
                if removed in pinned:
                    pinned.remove(removed)
        return pinned.count(entry) / max(1, len(pinned))


def _find_phrase(argument: str, entries: Sequence[str]) -> str | None:
    file, _, phrase = argument.partition(" ")
    if file != _CHANGE_FILE or not phrase:
        return None
    return next((text for text in reversed(entries) if phrase.lower() in text.lower()), None)


class MovedLines:
    """Translates the pins of one script."""

    def __init__(self, drill: ServerDrill, script: Sequence[DrillAction]) -> None:
        self._cause = drill.cause
        plan = plan_changes(drill)
        self._own_changes = _format_all(plan.own)
        self._current = _ChangeLog(_format_all(plan.earlier), _format_all([*plan.own, *plan.later]))
        self._old = _ChangeLog([], _format_all(list_old_changes(drill)))
        # One order applies to the whole script. Otherwise two guesses could both become the trigger, and the wrong
        # one would cost nothing.
        trigger = format_for_console(drill.cause.change)
        self._uses_old_order = self._old.share_of_pins(trigger, script) > self._current.share_of_pins(trigger, script)
        self._application_pins: dict[LineId, tuple[str, str] | None] = {}

    def find(self, action: DrillAction, batches: Mapping[int, Sequence[ObservedLine]]) -> tuple[str, str] | None:
        """Return the current ID and the text of the line that a `pin` or `unpin` means; None if it has not moved."""
        if _ONSET_BATCH not in batches:
            return None
        line_id = LineId.parse(action.argument)
        if line_id is None and action.verb == Verb.UNPIN:
            return None  # its phrase is looked up among the pins, and not in the log
        if line_id and (line_id.batch, line_id.file) == (_ONSET_BATCH, _APPLICATION_FILE):
            if action.verb == Verb.PIN:  # an `unpin` must mean the same line, although the log has grown
                self._application_pins[line_id] = self._find_application_line(line_id.number, batches[_ONSET_BATCH])
            return self._application_pins.get(line_id)
        if self._uses_old_order and (text := self._old.find(action.argument)):
            return str(self._locate_change(text, batches)), text
        return None

    def _locate_change(self, text: str, batches: Mapping[int, Sequence[ObservedLine]]) -> LineId:
        for batch, lines in batches.items():
            for line in lines:
                if (line.file, line.text) == (_CHANGE_FILE, text):
                    return LineId(batch, line.file, line.number)
        # The entry is still to come. Rejecting the pin would spare the script the cost of an irrelevant one.
        expected = [*self._current.onset, *self._old.onset]
        return LineId(_ONSET_BATCH, _CHANGE_FILE, expected.index(text) + 1)

    def _find_application_line(self, number: int, onset: Sequence[ObservedLine]) -> tuple[str, str] | None:
        """Return the line with this old number, if it is evidence and the line with this current number is not."""
        changes = [line for line in onset if line.file == _CHANGE_FILE and line.text in self._own_changes]
        lines = [line for line in onset if line.file == _APPLICATION_FILE]
        lines.sort(key=lambda line: line.number)
        added: set[int] = set()
        for change, following in pairwise(changes):
            between = [line.number for line in lines if change.at_ns <= line.at_ns < following.at_ns]
            # Each change but the last is a release. The first line reports its deployment, as it did in 0.8.0.
            added.update(between[1:])
        old_lines = [line for line in lines if line.number not in added]
        if not 1 <= number <= len(old_lines):
            return None
        old = old_lines[number - 1]
        if is_evidence(self._cause, lines[number - 1]) or not is_evidence(self._cause, old):
            return None
        return str(LineId(_ONSET_BATCH, old.file, old.number)), old.text


def _format_all(texts: Sequence[str]) -> list[str]:
    return [format_for_console(text) for text in texts]
