"""What is worth a line of its own, for whoever hears the lab or reads it in braille: what changed since the last one.

Law 1: what is over within a moment is told once, afterwards: whoever listens must not be talked to without end.
Law 2: figures that only grow are no news.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable

from cluster.commands import display_command, verb_at
from cluster.core.types import MS, SECOND, Micros
from cluster.telemetry.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, Event
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.narrator import sentence_and_hint, sentence_for_listener, situation
from tui.modes.lab.panes.plain_text import ended, plain
from tui.modes.lab.panes.recent_events import just_now

SETTLED_US: Micros = 300 * MS  # for so long a sentence must have been true
LATE_US: Micros = 2 * SECOND  # where it changes all the time: what is true by then
OUTCOME_LABELS: dict[str, str] = {
    CommandOutcome.MISSED: "Missed",
    CommandOutcome.FAILED: "Failed",
    CommandOutcome.NEEDLESS: "No effect",
}


def answers(batch: Iterable[Event], seat: str) -> list[str]:
    """What became of this seat's commands; of faults that begin the announcer tells."""
    lines = []
    for done in (event for event in batch if isinstance(event, CommandDone) and event.seat == seat):
        verb = verb_at(done.text)
        command = display_command(done.text)
        if done.outcome in OUTCOME_LABELS:
            lines.append(f"{OUTCOME_LABELS[done.outcome]}: {command}: {done.answer}.")
        elif not done.ok:
            lines.append(f"Rejected: {done.answer or command}.")
        elif verb is None or not verb.lasts:
            lines.append(f"Done: {command}{f': {done.answer}' if done.answer else ''}.")
    return [plain(line) for line in lines]


class Announcer:
    """`news(view, at_us)`: sentences, mostly none. `at_us` is any clock that goes on, given after every change.

    `advises`: whoever listens can give commands, and is told which one helps.
    """

    def __init__(self, *, advises: bool = False) -> None:
        self._advises = advises
        self._said: Hashable = None  # the situation that was announced last
        self._next: Hashable = None  # the situation that has not settled yet
        self._last_just_now = ""
        self._since_us = self._unsaid_us = 0
        self._begun = self._ended = 0  # the newest fault that was told
        self._told: list[int] = []  # ids of the faults announced since the last sentence

    def news(self, view: ClusterView, at_us: Micros) -> list[str]:
        lines = self._fault_news(view)
        if (past := just_now(view)) and past != self._last_just_now:
            lines.append(f"Just now: {past}.")
        self._last_just_now = past or self._last_just_now
        return [plain(line) for line in [*lines, *self._settled_sentence(view, at_us)]]

    def told(self, view: ClusterView) -> None:
        """Somebody has asked, and knows the sentence of the moment."""
        self._said = situation(view)
        self._next = None

    def _fault_news(self, view: ClusterView) -> list[str]:
        held = [fault.fault for fault in view.faults.values()]
        over = sorted(
            (past for past in view.past_faults if past.ended_us > self._ended), key=lambda past: past.ended_us
        )
        begun = sorted({f.id: f for f in (*held, *(past.fault for past in over)) if f.id > self._begun}.items())
        lines = [f"Fault {number}: {display_command(fault.text)}." for number, fault in begun]
        self._told += [number for number, _ in begun]
        lines += [
            f"Fault {past.fault.id} ended: {past.why}{f', {past.residue}' if past.residue else ''}." for past in over
        ]
        self._begun = max([self._begun, *(number for number, _ in begun)])
        self._ended = max([self._ended, *(past.ended_us for past in over)])
        return lines

    def _settled_sentence(self, view: ClusterView, at_us: Micros) -> list[str]:
        """The sentence of the moment, once it has settled."""
        current = situation(view)
        if current == self._said:
            self._next = None
            return []
        if self._next is None:
            self._unsaid_us = at_us
        if current != self._next:
            self._next = current
            self._since_us = at_us
        last = view.frozen or view.closed  # nothing will come that could settle it
        if not last and at_us - self._since_us < SETTLED_US and at_us - self._unsaid_us < LATE_US:
            return []
        self._said = current
        self._next = None
        text = sentence_for_listener(view, self._told)
        _, hint = sentence_and_hint(view)
        self._told = []
        return [f"{ended(text)} {hint.command}" if hint is not None and self._advises else ended(text)]
