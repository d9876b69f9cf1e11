"""The drills that somebody has had: a file for each, and when an incident is due again.

Law 1: what was saved opens in every later release (`format`); a newer one's is refused in one line, and never half read.
Law 2: practice that is spread over weeks and mixed lasts longer, so what went well waits longer each time, and families alternate.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Literal

import msgspec

from cluster.core.errors import EnvironmentFailed, NewerFormat, UsageError
from cluster.runtime.platform import is_running
from cluster.text.documents import DocumentError, decode_json
from cluster.text.input_files import read_json, read_text
from cluster.text.input_limits import DRILL_BYTES_MAX
from scenarios.card.model import Card
from scenarios.drill.plan import LEVELS
from scenarios.drill.scoring import WORTH, Log, Score, scored
from scenarios.lines import write_whole

FORMAT = 1
KEPT_MAX = 1_000
# Of a drill that goes on, without the incident's name: whoever is on call may look into the folder.
OPEN_NAME = "{stamp}-open-{pid}.json"
_OPEN = re.compile(r"-open-(\d{1,9})\.json\Z")
# After so many days, each time that it went well; after one that did not it is due the next day.
WAIT_DAYS = (1, 3, 7, 21, 60)
DUE_MAX = 3  # whoever is told of more does none of them
DAY_S = 86_400
RESTS_S = 600.0
_AT_S_MAX = 2**35  # the year 3058: later dates overflow the time functions of some platforms


class Saved(msgspec.Struct, frozen=True):
    """`at_s`: when it ended, in seconds since 1970. `blind`: nobody had said which incident it would be.

    `ended`: False for one that was broken off, by a lost machine say: it has the batches that were over by then.
    """

    format: int
    at_s: float
    blind: bool
    log: Log
    score: Score
    ended: bool = True

    @property
    def counts(self) -> bool:
        """Whether it says anything about whoever was on call: not when it was broken off, or the machine was too busy."""
        return self.ended and not self.score.unscored

    @property
    def well(self) -> bool:
        return self.ended and self.score.recovered and self.score.right


class Rest(msgspec.Struct, frozen=True):
    """What it takes to go on with a drill, beside its log. `quiet`: alert -> its figure in the last quiet batch."""

    scale: float
    quiet: dict[str, float]


class Unfinished(Saved, frozen=True):
    """As it is kept while it goes on. `rest`: None for one that nobody can go on with."""

    rest: Rest | None = None

    @property
    def rests_until_s(self) -> float:
        """Somebody whose terminal was lost sits down again by then."""
        return self.at_s + RESTS_S if self.rest is not None else 0.0


class TakenUp(msgspec.Struct, frozen=True):
    """A drill with which another process goes on. `file`: where it is kept meanwhile."""

    file: Path
    log: Log
    rest: Rest
    blind: bool


class _Form(msgspec.Struct, frozen=True):
    format: int


def save(folder: Path, drill: Saved) -> Path:
    """Raises `EnvironmentFailed`."""
    path = folder / f"{time.strftime('%Y%m%d-%H%M%S', time.localtime(drill.at_s))}-{drill.log.plan.slug}.json"
    write(path, drill)
    for old in sorted(folder.glob("*-*-*.json"))[:-KEPT_MAX]:
        old.unlink(missing_ok=True)
    return path


def write(path: Path, drill: Saved) -> None:
    """Raises `EnvironmentFailed`."""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    except OSError as error:
        raise EnvironmentFailed(f"cannot create {path.parent}: {error.strerror}") from error
    write_whole(path, msgspec.json.format(msgspec.json.encode(drill), indent=1) + b"\n")


def score_and_save(log: Log, card: Card, folder: Path | None, *, blind: bool) -> Saved:
    """A drill that is over, with its score; kept where there is a place for it."""
    drill = Saved(FORMAT, time.time(), blind, log, scored(log, card.drill))
    if folder is not None:
        save(folder, drill)
    return drill


def read(path: Path) -> Saved:
    """Raises `UsageError` for what is no drill, or a newer release's."""
    text = read_text(str(path), DRILL_BYTES_MAX)
    try:
        form = decode_json(text, _Form).format
        if form > FORMAT:
            raise NewerFormat(str(path), "drill", form, FORMAT)
        drill = decode_json(text, Saved)
    except DocumentError as error:
        raise UsageError(f"{error.location(str(path))}: not a saved drill: {error.reason}") from None
    if error_text := _invalid_field(drill):
        raise UsageError(f"{path}: not a saved drill: {error_text}")
    return drill


def _invalid_field(drill: Saved) -> str:
    """Describe the first field that has the right type but an impossible value. Return "" if there is none."""
    if not 0 <= drill.at_s <= _AT_S_MAX:
        return f"at_s is {drill.at_s:g}: expected seconds since 1970"
    if drill.log.plan.level not in LEVELS:
        return f"log.plan.level is {drill.log.plan.level}: expected one of {', '.join(map(str, LEVELS))}"
    if drill.log.pars <= 0:
        return f"log.pars is {drill.log.pars:g}: expected more than 0"
    return next((f"score.parts has no {part!r}" for part in WORTH if part not in drill.score.parts), "")


def kept(folder: Path | None) -> tuple[list[Saved], list[str]]:
    """All that can be read of a user's drills, the newest last, and why each other cannot: one damaged file does not hide the rest."""
    found = list[Saved]()
    wrong = list[str]()
    for path in sorted(folder.glob("*.json")) if folder is not None else ():
        if _goes_on(path) or _rests(path) is not None:
            continue
        try:
            found.append(read(path))
        except UsageError as error:
            wrong.append(str(error))
    return sorted((drill for drill in found if drill.ended or drill.log.batches), key=lambda drill: drill.at_s), wrong


def resting(folder: Path | None) -> list[tuple[Path, Unfinished]]:
    """Drills whose terminal was lost, and that can be taken up again: the newest last."""
    paths = sorted(folder.glob("*.json")) if folder is not None else []
    found = [(path, drill) for path in paths if not _goes_on(path) and (drill := _rests(path)) is not None]
    return sorted(found, key=lambda one: one[1].at_s)


def missed(folder: Path | None, seed: int | None) -> Unfinished | None:
    """The newest drill of the last day that somebody could have gone on with, and whose time for that is over."""
    paths = folder.glob("*.json") if folder is not None else ()
    found = [
        drill
        for path in paths
        if _OPEN.search(path.name) and not _goes_on(path) and (drill := _unfinished(path)) is not None
    ]
    over = [
        drill for drill in found if drill.rest is not None and drill.rests_until_s <= time.time() < drill.at_s + DAY_S
    ]
    return max(
        (drill for drill in over if seed in (None, drill.log.plan.seed)), key=lambda drill: drill.at_s, default=None
    )


def state_of(folder: Path | None, seed: int) -> Literal["goes on", "rests", "over"]:
    """Of the drill with a seed, as far as it is kept here."""
    for path in folder.glob("*.json") if folder is not None else ():
        if _goes_on(path) and (drill := _unfinished(path)) is not None and drill.log.plan.seed == seed:
            return "goes on"
    return "rests" if any(drill.log.plan.seed == seed for _, drill in resting(folder)) else "over"


def _rests(path: Path) -> Unfinished | None:
    drill = _unfinished(path) if _OPEN.search(path.name) is not None else None
    return drill if drill is not None and time.time() < drill.rests_until_s else None


def _unfinished(path: Path) -> Unfinished | None:
    try:
        drill = read_json(path, Unfinished, DRILL_BYTES_MAX)
    except (OSError, UsageError):
        return None
    return drill if drill.format <= FORMAT and not _invalid_field(drill) else None


def _goes_on(path: Path) -> bool:
    """Whether it is the file of a drill that is played now."""
    found = _OPEN.search(path.name)
    return found is not None and is_running(int(found[1]))


def due_s(drills: Sequence[Saved]) -> float:
    """When an incident is due again, from all drills of it, in the order of their times. With hints it did not go well enough to wait."""
    well = 0
    for drill in drills:
        well = well + 1 if drill.well and not drill.score.hints else 0
    return drills[-1].at_s + WAIT_DAYS[min(max(well - 1, 0), len(WAIT_DAYS) - 1)] * DAY_S


def all_due_s(drills: Sequence[Saved]) -> dict[str, float]:
    """Incident -> when it is due again."""
    by_slug: dict[str, list[Saved]] = {}
    for drill in drills:
        if drill.counts:
            by_slug.setdefault(drill.log.plan.slug, []).append(drill)
    return {slug: due_s(had) for slug, had in by_slug.items()}


def due_now(cards: Iterable[Card], drills: Sequence[Saved], now_s: float) -> list[Saved]:
    """The last drill of each incident that is to be practised now: what has been due for longest first, and one of a family."""
    families = {card.slug: card.scenario.family for card in cards}
    last = {drill.log.plan.slug: drill for drill in drills if drill.counts}
    found: dict[str, Saved] = {}
    for slug, at_s in sorted(all_due_s(drills).items(), key=lambda one: one[1]):
        if at_s <= now_s:
            found.setdefault(families.get(slug, slug), last[slug])
    return [*found.values()][:DUE_MAX]


def next_due_incident(cards: Iterable[Card], drills: Sequence[Saved], now_s: float, draw: int) -> Card:
    """What is longest due, else one that was never practised, of another family than the last drill; `draw` decides between equals."""
    drills = [drill for drill in drills if drill.counts]
    by_slug = {card.slug: [drill for drill in drills if drill.log.plan.slug == card.slug] for card in cards}
    families = {card.slug: card.scenario.family for card in cards}
    last = families.get(drills[-1].log.plan.slug, "") if drills else ""

    def order(card: Card) -> tuple[bool, bool, float]:
        had = by_slug[card.slug]
        over_s = now_s - due_s(had) if had else 0.0
        return over_s < 0, families[card.slug] == last, -over_s

    ordered = sorted(cards, key=order)
    equals = [card for card in ordered if order(card) == order(ordered[0])]
    return equals[draw % len(equals)]
