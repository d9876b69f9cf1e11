"""Reads the drill results that people share: the files that `drill --out`, `drill --json` and `drills --json` write.

Invariants:
- Reading a result only parses JSON. It needs no installed incident and runs no incident code.
- A drill that occurs in several files, or several times in one, is returned once.
"""

import hashlib
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import msgspec

from cluster.core.errors import UsageError
from cluster.text.documents import DocumentError, decode_json
from cluster.text.input_files import input_name, read_text
from cluster.text.input_limits import DRILL_BYTES_MAX
from scenarios.catalog import find_entry
from scenarios.drill.lab.spec import build_spec
from scenarios.drill.model.plan import LAB
from scenarios.drill.saved.resumable import is_active_checkpoint
from scenarios.drill.saved.saved_drill import SavedDrill, from_document
from scenarios.spec.drill import DrillSpec
from scenarios.spec.model import IncidentSpec, ScenarioInfo


class Result(msgspec.Struct, frozen=True):
    """A drill and the person or team that ran it.

    `person` is the name saved with the drill. If no name was saved, the name of the result file is used.
    """

    person: str
    drill: SavedDrill


class ResultSet(msgspec.Struct, frozen=True):
    """The results that were read from a set of files.

    Attributes:
        results: One result per distinct drill.
        duplicates: For each skipped copy of a drill, the name of the file that contained the copy.
    """

    results: tuple[Result, ...]
    duplicates: tuple[str, ...] = ()


class _DocumentHeader(msgspec.Struct, frozen=True):
    """The top-level fields of a result file, which holds either one drill or a list of drills.

    Attributes:
        drills: The drills of a list; None for a single drill.
        names: The person who ran each drill of the list.
    """

    drills: list[dict[str, Any]] | None = None
    names: list[str] = []


def read_results(arguments: Sequence[str]) -> ResultSet:
    """Read files, and the `*.json` files of directories. Raise `UsageError` if one is invalid or there are none."""
    paths = [path for name in arguments for path in _list_files(Path(name))]
    if not paths:
        raise UsageError(f"{', '.join(arguments)}: no saved drills (*.json) found")
    stems = Counter(path.stem for path in set(paths))
    distinct: dict[bytes, Result] = {}
    duplicates: list[str] = []
    for path in paths:
        for result in _read_file(str(path), path.stem if stems[path.stem] == 1 else str(path)):
            identity = _drill_digest(result.drill)
            if identity in distinct:
                duplicates.append(input_name(str(path)))
            else:
                distinct[identity] = result
    return ResultSet(tuple(distinct.values()), tuple(duplicates))


def _list_files(path: Path) -> list[Path]:
    return sorted(file for file in path.glob("*.json") if not is_active_checkpoint(file)) if path.is_dir() else [path]


def find_spec(drill: SavedDrill) -> IncidentSpec | None:
    """Return the spec that was saved with a drill.

    Version 1 of the file format has no spec, so the installed incident's spec is used. Return None if that incident is
    not installed.
    """
    plan = drill.log.plan
    if drill.spec is not None:
        return drill.spec
    if plan.slug == LAB:
        return build_spec(plan.seed)
    try:
        return find_entry(plan.slug).spec
    except UsageError:
        return None


def spec_for_reports(drill: SavedDrill) -> IncidentSpec:
    """Return the result of `find_spec`. If that is None, return a placeholder spec with only the incident's name."""
    slug = drill.log.plan.slug
    return find_spec(drill) or IncidentSpec(
        scenario=ScenarioInfo(slug, title=slug), processes=(), settings=(), drill=DrillSpec()
    )


def _drill_digest(drill: SavedDrill) -> bytes:
    """Return a digest that is equal for copies of one drill, even if the person's name or the score was edited."""
    return hashlib.sha256(msgspec.json.encode((drill.at_s, drill.log), order="deterministic")).digest()


def _read_file(path: str, default_person: str) -> Iterator[Result]:
    name = input_name(path)
    text = read_text(path, DRILL_BYTES_MAX)
    envelope = _decode_document(text, _DocumentHeader, name)
    if envelope.drills is None:
        drill = from_document(_decode_document(text, dict[str, Any], name), SavedDrill, name)
        yield Result(drill.responder_label or default_person, drill)
        return
    names = dict(enumerate(envelope.names))
    for index, item in enumerate(envelope.drills):
        drill = from_document(item, SavedDrill, f"{name}: drills[{index}]")
        yield Result(drill.responder_label or names.get(index) or default_person, drill)


def _decode_document[T](text: str, kind: type[T], name: str) -> T:
    try:
        return decode_json(text, kind)
    except DocumentError as error:
        raise UsageError(f"{error.location(name)}: not a saved drill: {error.reason}") from None
