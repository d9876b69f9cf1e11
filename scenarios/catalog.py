"""Which incidents there are: a folder with an `incident.toml` is one, and has its row in the report (`seed_rows`).

Law 1: `play` and `oracle` are loaded by the folder's name; this file names no incident.
Law 2: a card that is wrong costs its own incident and no other.
Law 3: who asks for one incident reads one card, and a text that was read once in this process is not taken apart again.
"""

from __future__ import annotations

import importlib
import random
from collections.abc import Iterable, Iterator
from functools import lru_cache
from pathlib import Path
from types import ModuleType
from typing import Any, Protocol, cast

import msgspec

from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.input_files import read_input
from cluster.text.input_limits import SPEC_BYTES_MAX
from cluster.text.plaintext import NotText, text_of
from scenarios.card.model import Card, choose, read_card
from scenarios.model import Metamorphic
from scenarios.records import Judgement, Params, Records
from scenarios.seed_rows import Reported, rows

_HERE = Path(__file__).parent
FILE = "incident.toml"
_CARDS_KEPT_MAX = 256


class Play(Protocol):
    """`play.py`: the workload, drawn from the run's seed, and the cases that follow from the mechanism."""

    METAMORPHIC: tuple[Metamorphic, ...]

    def workload(self, rng: random.Random) -> list[dict[str, Any]]: ...


class Oracle(Protocol):
    """`oracle.py`: records and what was asked for -> what is wrong with them, and whether the run was a trial at all."""

    def judge(self, records: Records, params: Params) -> Judgement: ...


class Incident(msgspec.Struct, frozen=True):
    card: Card
    play: Play
    oracle: Oracle


class Entry(msgspec.Struct, frozen=True):
    """A line of the list of all incidents. `card` is None while only the report has it, or while it cannot be used: `wrong` says why."""

    row: Reported
    card: Card | None
    wrong: str = ""

    @property
    def title(self) -> str:
        return self.card.scenario.title if self.card is not None else self.row.seed.issue


class CardsRead(msgspec.Struct, frozen=True):
    """All folders that hold a card. `wrong`: folder -> what is wrong with its card, in one line."""

    cards: tuple[Card, ...]
    wrong: dict[str, str]


def entries(known: CardsRead | None = None) -> list[Entry]:
    """All that were reported, built or not, in the report's order."""
    known = known or read_all()
    return [_entry(row, known) for row in rows()]


def _entry(row: Reported, known: CardsRead) -> Entry:
    return Entry(
        row, next((card for card in known.cards if card.slug == row.slug), None), known.wrong.get(_folder(row.slug), "")
    )


def errors_of_unlisted(known: CardsRead) -> list[str]:
    """What is wrong with cards of which nobody can say whose they are: no line of the list is theirs."""
    reported = {_folder(row.slug) for row in rows()}
    return [why for folder, why in known.wrong.items() if folder not in reported]


def entry(slug: str) -> Entry:
    """Raises `UsageError` when nobody ever heard of it."""
    known = {row.slug: row for row in rows()}
    if slug not in known:
        raise UsageError(f"unknown incident {slug!r}{did_you_mean(slug, known)} (faultline incidents lists them)")
    return _entry(known[slug], _read_files(file for file in _files() if file.parent.name == _folder(slug)))


def cards() -> list[Card]:
    """Every incident's card, by number. Raises `UsageError` for a file that is wrong."""
    known = read_all()
    for why in known.wrong.values():
        raise UsageError(why)
    return list(known.cards)


def read_all() -> CardsRead:
    """Law 2: what can be used, by number, beside what cannot."""
    return _read_files(_files())


def _read_files(files: Iterable[Path]) -> CardsRead:
    found: list[Card] = []
    wrong: dict[str, str] = {}
    for file in files:
        try:
            found.append(_read(file))
        except UsageError as error:
            first, *more = str(error).splitlines()
            wrong[file.parent.name] = first + (f" (and {len(more)} more)" if more else "")
    return CardsRead(tuple(sorted(found, key=lambda card: card.scenario.n)), wrong)


def _read(file: Path) -> Card:
    data = read_input(str(file), SPEC_BYTES_MAX)
    try:
        text = text_of(data)
    except NotText as error:
        raise UsageError(f"{_shown(file)}:{error.line}: {error.reason}") from None
    card = _card(text, _shown(file))
    if _folder(card.slug) != file.parent.name:
        raise UsageError(
            f"{_shown(file)}: scenario.slug: {card.slug!r} does not match the directory name {file.parent.name}"
        )
    return card


@lru_cache(_CARDS_KEPT_MAX)
def _card(text: str, file: str) -> Card:
    """Law 3."""
    return read_card(text, file)


def load(slug: str) -> Incident:
    """Raises `UsageError` when there is no such incident, or a part of it is wrong."""
    found = entry(slug)
    if found.wrong:
        raise UsageError(found.wrong)
    if (card := found.card) is None:
        raise UsageError(f"{slug} is not implemented yet (faultline show {slug} prints its report)")
    module = _module(slug)
    play = cast(Play, _import_part(f"{module}.play", ("METAMORPHIC", "workload")))
    oracle = cast(Oracle, _import_part(f"{module}.oracle", ("judge",)))
    for case in play.METAMORPHIC:
        choose(card, case.base, (f"{name}={value}" for name, value in case.overrides.items()))
    return Incident(card, play, oracle)


def _import_part(name: str, required: tuple[str, ...]) -> ModuleType:
    """Import a module of an incident. Raise `UsageError` if the import fails or a required name is missing."""
    file = _HERE.parent.joinpath(*name.split(".")).with_suffix(".py")
    try:
        module = importlib.import_module(name)
    except EnvironmentFailed:
        raise
    except (Exception, SystemExit) as error:  # the incident's own code runs here, and may raise anything
        raise UsageError(_import_error(file, error)) from error
    for attribute in required:
        if not hasattr(module, attribute):
            raise UsageError(f"{_shown(file)}: does not define `{attribute}`")
    return module


def _import_error(file: Path, error: BaseException) -> str:
    """Describe a failed import in one line, at the innermost location inside the incident's folder."""
    from traceback import extract_tb

    locations = [(frame.filename, frame.lineno) for frame in extract_tb(error.__traceback__)]
    message = str(error)
    if isinstance(error, SyntaxError):
        locations.append((error.filename or "", error.lineno))
        message = error.msg
    inside = [f"{_shown(Path(name))}:{line}" for name, line in locations if Path(name).is_relative_to(file.parent)]
    return (
        f"{inside[-1] if inside else _shown(file)}: import failed: {type(error).__name__}: {' '.join(message.split())}"
    )


def beside(slug: str, name: str) -> Path:
    """A file in the folder of an incident; it may not be there."""
    return _HERE.joinpath(*_module(slug).split(".")[1:], name)


def _files() -> Iterator[Path]:
    return (file for file in sorted(_HERE.glob(f"*/*/{FILE}")) if file.is_file())


def _folder(slug: str) -> str:
    """`2pc-in-doubt` is in `_2pc_in_doubt`: a package's name is an identifier."""
    name = slug.replace("-", "_")
    return f"_{name}" if name[0].isdigit() else name


def _module(slug: str) -> str:
    folder = next(file.parent for file in _files() if file.parent.name == _folder(slug))
    return f"scenarios.{folder.parent.name}.{folder.name}"


def _shown(file: Path) -> str:
    return file.relative_to(_HERE.parent).as_posix()
