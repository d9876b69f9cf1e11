"""How a drill went: a pure function of what was played and done, so it comes out the same whenever it is asked for again.

Law 1: what nobody could have prevented is not held against anybody: batches that began before the page could have been read.
Law 2: a strained batch (the machine was too busy for it) does not count; where a third of them were, there is no score.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import takewhile
from math import log2

import msgspec
from msgspec.structs import force_setattr

from scenarios.card.model import Drill
from scenarios.drill.deeds import Deed, command_name
from scenarios.drill.plan import Plan
from scenarios.records.outcome import AlertFired

CLEAN_IN_A_ROW = 2
STRAINED_SHARE_MAX = 1 / 3
HARM_MAX = 2.0
SERVED_MIN = 0.9  # of what the service does for people in a run that is cured
# What each part is worth at most.
WORTH = {"harm": 45, "recovered": 25, "diagnosis": 15, "evidence": 10, "taken": 5}
# Display names of the parts; the keys are stored in saved drills.
PART_NAMES = {
    "harm": "impact",
    "recovered": "recovery",
    "diagnosis": "diagnosis",
    "evidence": "evidence",
    "taken": "ack",
}
# Of each hint that was asked for. An instructor's cost nothing.
HINT_COSTS = 4


class Played(msgspec.Struct, frozen=True):
    """A batch that is over. Times are seconds since the drill began.

    `shown_by`: how the files begin whose records show the cause. `served`: what was done for people, of what a cured run does (0…1).
    `busy`: this machine had no time for it, whatever came of it.
    """

    number: int
    struck: bool
    began_s: float
    ended_s: float
    verdict: str
    violations: int
    toggles: dict[str, str]
    run_dir: str
    shown_by: tuple[str, ...] = ()
    served: float = 1.0
    busy: bool = False

    @property
    def clean(self) -> bool:
        """Also when the trouble had lost its ground: who takes that away has mended it. But who stops the service has not."""
        return self.served >= SERVED_MIN and self.unharmed

    @property
    def unserved(self) -> float:
        """The share of what was not done for people; a little may always be missing."""
        return 0.0 if self.served >= SERVED_MIN else 1 - self.served

    @property
    def unharmed(self) -> bool:
        return self.verdict == "PASS" or (self.verdict == "VACUOUS" and not self.violations)

    @property
    def strained(self) -> bool:
        return self.busy or self.verdict == "ERROR" or (not self.struck and not self.clean)


def violations(count: int) -> str:
    """`1 violation`, `10 violations`."""
    return f"{count} violation{'' if count == 1 else 's'}"


def state_of(batch: Played) -> str:
    if batch.busy:
        return "not scored (host overloaded)"
    if batch.strained:
        return "not scored (no valid result)"
    if batch.violations or batch.clean:
        return violations(batch.violations) if batch.violations else "clean"
    return f"no violations, but only {batch.served:.0%} of requests served"


class Done(msgspec.Struct, frozen=True):
    """A deed, when it was done, and what came of it. `since_s`: when that was in force, if it took a while."""

    at_s: float
    deed: Deed
    effect: str = ""
    since_s: float = 0.0

    @property
    def in_force_s(self) -> float:
        return max(self.at_s, self.since_s)

    @property
    def description(self) -> str:
        """Describe the action for a timeline: `mitigate fencing=on (applied immediately)`."""
        return " ".join(
            filter(None, (command_name(self.deed.verb), self.deed.what, self.effect and f"({self.effect})"))
        )


class Remark(msgspec.Struct, frozen=True):
    """Of an instructor. `kind`: "hint" | "note" | "inject", a fault of their own."""

    at_s: float
    kind: str
    text: str


class Log(msgspec.Struct, frozen=True):
    """All that a drill is judged by. `untouched`: the violations of a struck batch that nobody does anything about."""

    plan: Plan
    batches: tuple[Played, ...]
    deeds: tuple[Done, ...]
    alerts: tuple[AlertFired, ...]  # `at_s` since the drill began
    untouched: int
    pars: float = 1.0  # of the level, and of the scale
    remarks: tuple[Remark, ...] = ()

    @property
    def lasted_s(self) -> float:
        """Until the last thing that is known of it."""
        told = (
            *(done.at_s for done in self.deeds),
            *(alert.at_s for alert in self.alerts),
            *(remark.at_s for remark in self.remarks),
        )
        return max([0.0, *(batch.ended_s for batch in self.batches), *told])

    @property
    def injected(self) -> bool:
        """An instructor did something of their own: its score compares with no other."""
        return any(remark.kind == "inject" for remark in self.remarks)


class Times(msgspec.Struct, frozen=True):
    """Seconds; None for what never happened. `take`, `diagnose` and `recover` count from the page, `diagnose` from the taking."""

    page: float | None = None
    take: float | None = None
    diagnose: float | None = None
    recover: float | None = None


class Harm(msgspec.Struct, frozen=True):
    """`count` violations in all; `share`: of what would have happened in the batches that could be prevented."""

    count: int
    untouched: int
    share: float


class Score(msgspec.Struct, frozen=True):
    """`unscored` is empty, or says why there is no score. `hints`: how many were asked for; each costs `HINT_COSTS` of the total."""

    total: int
    parts: dict[str, float]
    times: Times
    harm: Harm
    diagnosis: str
    right: bool
    recovered: bool
    unscored: str = ""
    hints: int = 0
    diagnosis_id: str = ""

    def __post_init__(self) -> None:
        if not self.diagnosis_id:  # saved before answers had ids: the stored text serves as the id
            force_setattr(self, "diagnosis_id", self.diagnosis)


def last_diagnosis(deeds: Sequence[Done]) -> Done | None:
    """Return the diagnosis that counts: the last one given."""
    return next((done for done in reversed(deeds) if done.deed.verb == "diagnose"), None)


def scored(log: Log, drill: Drill) -> Score:
    counted = [batch for batch in log.batches if not batch.strained]
    struck = [batch for batch in counted if batch.struck]
    page_s = log.alerts[0].at_s if log.alerts else None
    since_s = recovered_since(struck)
    last = last_diagnosis(log.deeds)
    right = last is not None and last.deed.answer_id == log.plan.right_id
    times = _times(log, page_s, _recovered_at(log, struck), last.at_s if last and right else None)
    late = preventable(log, drill)
    harm = _harm(log, struck, late)
    shown_by = tuple({file for batch in struck for file in batch.shown_by})
    shares = {
        "harm": 1 - min(1.0, harm.share) if late or since_s is not None else 0.0,  # nothing came to be prevented
        "recovered": _score_for_time(times.recover, 4 * drill.par_recover_s * log.pars),
        "diagnosis": float(right),
        "evidence": float(any(done.deed.verb == "pin" and done.deed.what.startswith(shown_by) for done in log.deeds)),
        "taken": _score_for_time(times.take, drill.par_detect_s * log.pars),
    }
    parts = {name: WORTH[name] * share for name, share in shares.items()}
    hints = sum(done.deed.verb == "hint" for done in log.deeds)
    return Score(
        total=max(0, round(sum(parts.values())) - HINT_COSTS * hints),
        parts={name: round(part, 1) for name, part in parts.items()},
        times=times,
        harm=harm,
        diagnosis=last.deed.what if last else "",
        right=right,
        recovered=since_s is not None,
        unscored=_unscored(log, struck),
        hints=hints,
        diagnosis_id=last.deed.answer_id if last else "",
    )


def recovered_since(struck: Sequence[Played]) -> float | None:
    """When the first of the clean batches began with which it has ended; one alone may be luck."""
    clean = _clean_at_last(struck)
    return clean[0].began_s if len(clean) >= CLEAN_IN_A_ROW else None


def _clean_at_last(struck: Sequence[Played]) -> list[Played]:
    return [*takewhile(lambda batch: batch.clean, reversed(struck))][::-1]


def _recovered_at(log: Log, struck: Sequence[Played]) -> float | None:
    """By the last setting that was changed before or in the first clean batch; without any, as that began."""
    if recovered_since(struck) is None:
        return None
    first = _clean_at_last(struck)[0]
    return max(
        (done.at_s for done in log.deeds if done.deed.verb == "set" and done.at_s <= first.ended_s),
        default=first.began_s,
    )


def _times(log: Log, page_s: float | None, mended_s: float | None, diagnosed_s: float | None) -> Times:
    if page_s is None:
        return Times()
    taken = next((done.at_s for done in log.deeds if done.deed.verb == "take"), None)
    return Times(
        page=round(page_s, 1),
        take=_seconds_since(taken, page_s),
        diagnose=_seconds_since(diagnosed_s, page_s if taken is None else taken),
        recover=_seconds_since(mended_s, page_s),
    )


def _seconds_since(at_s: float | None, since_s: float) -> float | None:
    return None if at_s is None else round(max(0.0, at_s - since_s), 1)


def preventable(log: Log, drill: Drill) -> list[Played]:
    """The struck batches that began once the page could have been read; where nobody was paged, all of them."""
    from_s = log.alerts[0].at_s + drill.par_detect_s * log.pars if log.alerts else 0.0
    return [batch for batch in log.batches if batch.struck and not batch.strained and batch.began_s >= from_s]


def _harm(log: Log, struck: Sequence[Played], late: Sequence[Played]) -> Harm:
    """Of each batch that could be prevented: its violations beside those of one that nobody touches, or whom it did not serve."""
    shares = [max(min(HARM_MAX, batch.violations / max(1, log.untouched)), batch.unserved) for batch in late]
    count = sum(batch.violations for batch in struck)
    return Harm(count, log.untouched, round(sum(shares) / len(shares), 3) if shares else 0.0)


def _score_for_time(took_s: float | None, par_s: float) -> float:
    """1 up to the par, and half of it less for each time as long again."""
    if took_s is None:
        return 0.0
    return 1.0 if took_s <= par_s else max(0.0, 1 - log2(took_s / par_s) / 2)


def _unscored(log: Log, struck: Sequence[Played]) -> str:
    strained = sum(batch.strained for batch in log.batches)
    none_counts = not struck and any(batch.struck for batch in log.batches)
    if none_counts or strained > len(log.batches) * STRAINED_SHARE_MAX:
        return f"the host was overloaded ({strained} of {len(log.batches)} batches had no valid result)"
    return "" if struck else "the drill ended before the incident started"
