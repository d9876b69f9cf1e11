"""What each mitigation of an incident alone comes to, and the least that cures it: measured by `faultline matrix SLUG --save`.

Law 1: nothing is guessed from the card: what was not measured is not told.
Law 2: what was saved opens in every later release (`format`).
Law 3: what was measured on this machine is told rather than what came with the incident (`effects.json` beside its card, the same file).
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import msgspec

from cluster.core.errors import NewerFormat, UsageError
from cluster.text.input_files import read_json
from cluster.text.input_limits import STATE_BYTES_MAX
from scenarios.card.model import Card
from scenarios.catalog import beside
from scenarios.drill.impact import Impact
from scenarios.drill.scoring import SERVED_MIN
from scenarios.lines import write_whole
from scenarios.records import Records
from scenarios.records.outcome import Outcome
from scenarios.verdict.figures import measured

FORMAT = 1
SHIPPED = "effects.json"
CHANGED = 0.2  # a fifth more or less is told
SAME = 0.03

Settings = tuple[str, ...]  # `TOGGLE=VALUE` on top of the broken variant
Warn = Callable[[str], None]


class _Version(msgspec.Struct, frozen=True):
    format: int


class Measured(msgspec.Struct, frozen=True):
    """`served`: what was done for people, of what a cured run does (0…1)."""

    settings: Settings
    verdict: str
    violations: int
    served: float

    @property
    def cures(self) -> bool:
        return self.verdict == "PASS" and self.served >= SERVED_MIN


class Effects(msgspec.Struct, frozen=True):
    """`untouched`: the broken variant. `cure`: the least that cures it; empty where nothing did. `here`: on this machine.

    `harmless`: what alone is not noticed, and does not stand in the way of the cure. `again`: the violations of further runs of the broken
    variant, for where they are not the same each time: what lies among them is chance.
    """

    format: int
    slug: str
    seed: int
    untouched: Measured
    alone: tuple[Measured, ...]
    cure: Settings
    here: bool = True
    harmless: Settings = ()
    again: tuple[int, ...] = ()

    @property
    def unnoticed(self) -> Settings:
        """What may be set alone, and neither those it harms nor those it serves tell a difference; no other value of what cures."""
        curing = {setting.partition("=")[0] for setting in self.cure}
        alone = (one for one in self.alone if self.of(one) is Impact.NONE and self._same(one))
        return tuple(one.settings[0] for one in alone if one.settings[0].partition("=")[0] not in curing)

    def _same(self, one: Measured) -> bool:
        least, most = self._by_chance
        before = self.untouched
        return (
            one.verdict == before.verdict
            and least <= one.violations <= most
            and abs(one.served - before.served) <= SAME
        )

    @property
    def _by_chance(self) -> tuple[int, int]:
        """The fewest and the most violations when nothing is changed."""
        untouched = (self.untouched.violations, *self.again)
        return min(untouched), max(untouched)

    def of(self, one: Measured) -> Impact:
        """Classify the effect of a single setting."""
        if one.cures:
            return Impact.FIXES
        if {*one.settings} & {*self.cure}:
            return Impact.PART_OF_FIX
        least, most = self._by_chance
        if one.violations >= (1 + CHANGED) * max(1, most) or one.served <= (1 - CHANGED) * self.untouched.served:
            return Impact.WORSENS
        return Impact.MITIGATES if one.violations <= (1 - CHANGED) * max(1, least) else Impact.NONE

    def why(self, one: Measured) -> str:
        """What violations do not tell of that: "71% served, 41% without it"; "" where as many were served, or nothing came of it."""
        if self.of(one) is Impact.NONE or abs(one.served - self.untouched.served) <= SAME:
            return ""
        return f"{one.served:.0%} served, {self.untouched.served:.0%} unmitigated"


def served(card: Card, outcome: Outcome) -> float:
    """What a run did for people, of what a cured one does (0…1). Of one that could not be judged nothing is said against it."""
    wanted = card.drill.served
    if wanted is None or outcome.verdict == "ERROR":
        return 1.0
    return round(min(1.0, measured(wanted.measure, Records(Path(outcome.run_dir))) / wanted.cured), 3)


def measured_of(card: Card, settings: Settings, outcome: Outcome) -> Measured:
    return Measured(settings, outcome.verdict, outcome.violations.count, served(card, outcome))


def canonical_settings(card: Card) -> Settings:
    """What somebody on call would set to have the canonical variant."""
    return tuple(f"{one.name}={one.canonical}" for one in card.toggle if one.canonical != one.broken and not one.staged)


def smallest_cure(settings: Settings, cures: Callable[[Settings], bool]) -> Settings:
    """One that cures it alone; else one after another is left out, for as long as the rest still cures it."""
    if not cures(settings):
        return ()
    for setting in reversed(settings):
        if cures((setting,)):
            return (setting,)
    for setting in settings:
        rest = tuple(one for one in settings if one != setting)
        if rest and cures(rest):
            settings = rest
    return settings


def save(folder: Path, effects: Effects) -> Path:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    path = folder / f"{effects.slug}.json"
    write_whole(path, msgspec.json.format(msgspec.json.encode(effects), indent=1) + b"\n")
    return path


def known(folder: Path | None, slug: str, warn: Warn | None = None) -> Effects | None:
    """Return the effects measured on this machine, or else the shipped ones. A file that cannot be used is skipped, with a warning."""
    return _or_warning(lambda: read(folder, slug), warn) or _or_warning(lambda: shipped(slug), warn)


def least_cure(slug: str, warn: Warn | None = None) -> Settings:
    """Return the minimal fix from the shipped effects, or nothing if none was measured."""
    found = known(None, slug, warn)
    return found.cure if found is not None else ()


def shipped(slug: str) -> Effects | None:
    """Read the effects that come with the incident, which are the same on every machine. Raise `UsageError` for an unusable file."""
    found = _read(beside(slug, SHIPPED))
    return msgspec.structs.replace(found, here=False) if found is not None else None


def read(folder: Path | None, slug: str) -> Effects | None:
    """Read the effects measured on this machine, if any. Raise `UsageError` for a file that is damaged or too new."""
    return _read(folder / f"{slug}.json") if folder is not None else None


def _or_warning(load: Callable[[], Effects | None], warn: Warn | None) -> Effects | None:
    try:
        return load()
    except UsageError as error:
        if warn is not None:
            warn(f"{error} (the file is ignored)")
        return None


def _read(path: Path) -> Effects | None:
    try:
        version = read_json(path, _Version, STATE_BYTES_MAX).format
        if version > FORMAT:
            raise NewerFormat(str(path), "effects file", version, FORMAT)
        return read_json(path, Effects, STATE_BYTES_MAX)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise UsageError(f"{path}: {error.strerror}") from None
