"""What a run came to: values that judges make, files hold, and fronts show.

Law 1: nothing here judges, reads or writes; it is the one form in which a verdict travels.
"""

from __future__ import annotations

from collections import Counter
from typing import Literal

import msgspec
from msgspec.structs import force_setattr

from scenarios.records.coverage_labels import by_label

EVIDENCE_MAX = 50
Status = Literal["PASS", "FAIL", "VACUOUS", "ERROR"]
_FAULT_NAMES = {"cut": "partition", "slow": "latency"}


def variant_name(variant: str) -> str:
    """Return the display name of a variant. Specs, run directories and JSON store the fixed variant as `canonical`."""
    return "fixed" if variant == "canonical" else variant


def fault_name(do: str) -> str:
    """Return the display name of a fault's stored `do` value."""
    return _FAULT_NAMES.get(do, do)


class Evidence(msgspec.Struct, frozen=True):
    """One violation: the rule, the records that show it (`ledger/payd.jsonl:12`), and a sentence.

    `subjects`: identifiers of what it concerns, the most specific first. The first that names a row of the incident's table keeps that row
    on screen. Verdicts and oracles that predate the field name them at the start of `text`, and they are taken from there.
    """

    rule: str
    records: tuple[str, ...]
    text: str
    subjects: tuple[str, ...] | None = None

    def __post_init__(self) -> None:
        if self.subjects is None:
            force_setattr(self, "subjects", _legacy_subjects(self.text))


def _legacy_subjects(text: str) -> tuple[str, ...]:
    """Return the words before the first colon, each followed by its parts: `hold:sku3.u1: …` concerns `sku3.u1`."""
    words = text.partition(": ")[0].split()
    return tuple(dict.fromkeys(part for word in words for part in (word, *word.replace("@", ":").split(":"))))


class Violations(msgspec.Struct, frozen=True):
    """`count` is of all; `evidence` holds the first few."""

    count: int
    by_rule: dict[str, int]
    evidence: tuple[Evidence, ...]


class UnexpectedExit(msgspec.Struct, frozen=True):
    """A process that ended though neither the card nor somebody at a keyboard had asked for it, so long after the run began.

    `how` in words: "SIGKILL from outside". `exit_code` is null after a signal. `by_itself`: nobody else ended it.
    """

    process: str
    pid: int
    at_ms: float
    how: str
    signal: str | None
    exit_code: int | None
    last_words: tuple[str, ...]
    by_itself: bool

    @property
    def told(self) -> str:
        return f"{self.process} exited unexpectedly {self.at_ms / 1_000:.1f} s into the run: {self.how}"


class AlertFired(msgspec.Struct, frozen=True):
    """Somebody on call would have been paged, so long after the work of the run began, by this figure."""

    name: str
    at_s: float
    value: float
    says: str


class Outcome(msgspec.Struct, frozen=True):
    """What a run came to. `why` is empty unless the verdict is ERROR; `by_hand` is what somebody did to it while it went on.

    `unwritten`: why the verdict does not lie beside its records: it stands, and cannot be verified later.
    """

    slug: str
    variant: str
    toggles: dict[str, str]
    seed: int
    scale: float
    verdict: Status
    violations: Violations
    coverage: dict[str, bool]
    metrics: dict[str, int | float]
    duration_s: float
    run_dir: str
    why: str = ""
    by_hand: tuple[str, ...] = ()
    unwritten: str = ""
    unexpected_exits: tuple[UnexpectedExit, ...] = ()
    alerts: tuple[AlertFired, ...] = ()

    def conditions(self) -> dict[str, bool]:
        """Return `coverage` with the labels that people read instead of the stored keys."""
        return by_label(self.slug, self.coverage)

    def troubles(self) -> tuple[str, ...]:
        """Why there is no verdict, or none on disk, and who ended without having been asked to, in lines for people."""
        return (*filter(None, [self.why, self.unwritten]), *(exit.told for exit in self.unexpected_exits))

    def deeds(self) -> tuple[str, ...]:
        """`by_hand` for people: what was done several times stands there once, with how often."""
        actions = (
            fault_name(do) + space + target for do, space, target in (action.partition(" ") for action in self.by_hand)
        )
        return tuple(f"{action} ×{times}" if times > 1 else action for action, times in Counter(actions).items())


def not_begun(slug: str, variant: str, toggles: dict[str, str], seed: int, scale: float, why: str) -> Outcome:
    """Of a run whose servers could not be used: it has no directory and no records."""
    return Outcome(
        slug, variant, toggles, seed, scale, "ERROR", Violations(0, {}, ()), {}, {}, 0.0, run_dir="", why=why
    )
