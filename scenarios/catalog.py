"""Discovers and loads incidents.

An incident is a directory with a spec (`incident.toml`), a workload module (`play.py`) and an oracle (`oracle.py`).
Each incident also has a row in `seed.toml`, the file of original reports (see `scenarios.original_reports`).

Invariants:
- The workload module and the oracle are found by directory name; this module names no incident.
- An invalid spec disables only its own incident.
- Loading one incident reads only its spec, and a process parses each spec text once.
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
from cluster.text.plaintext import TextDecodeError, decode_text
from scenarios.metamorphic import MetamorphicCase
from scenarios.original_reports import ReportRow, load_report_rows
from scenarios.records import OracleResult, Records, RunParams
from scenarios.spec.model import IncidentSpec, parse_spec, resolve_settings

_HERE = Path(__file__).parent
SPEC_FILE = "incident.toml"
_SPEC_CACHE_SIZE = 256


class WorkloadModule(Protocol):
    """An incident's `play.py`: its workload, generated from the run's seed, and its metamorphic cases."""

    METAMORPHIC: tuple[MetamorphicCase, ...]

    def workload(self, rng: random.Random) -> list[dict[str, Any]]: ...


class Oracle(Protocol):
    """An incident's `oracle.py`: finds the violations in a run's records and checks that the failure was exercised."""

    def judge(self, records: Records, params: RunParams) -> OracleResult: ...


class Incident(msgspec.Struct, frozen=True):
    """A loaded incident.

    Attributes:
        spec: The incident spec.
        workload_module: The module with the workload and the metamorphic cases.
        oracle: The module that finds violations in the records.
    """

    spec: IncidentSpec
    workload_module: WorkloadModule
    oracle: Oracle


class CatalogEntry(msgspec.Struct, frozen=True):
    """One row of the incident list.

    Attributes:
        spec: The incident spec; None if the incident is unimplemented or its spec is invalid.
        error: The validation error of an invalid spec.
    """

    row: ReportRow
    spec: IncidentSpec | None
    error: str = ""

    @property
    def title(self) -> str:
        return self.spec.scenario.title if self.spec is not None else self.row.report.issue


class SpecScan(msgspec.Struct, frozen=True):
    """The result of reading specs.

    Attributes:
        specs: The valid specs.
        errors: A one-line error for each invalid spec, by directory name.
    """

    specs: tuple[IncidentSpec, ...]
    errors: dict[str, str]


def list_entries(scan: SpecScan | None = None) -> list[CatalogEntry]:
    """Return an entry for every row of `seed.toml`, in order, whether or not its incident is implemented."""
    scan = scan or scan_specs()
    return [_entry(row, scan) for row in load_report_rows()]


def _entry(row: ReportRow, scan: SpecScan) -> CatalogEntry:
    return CatalogEntry(
        row,
        next((spec for spec in scan.specs if spec.slug == row.slug), None),
        scan.errors.get(_directory_name(row.slug), ""),
    )


def errors_of_unlisted(scan: SpecScan) -> list[str]:
    """Return the errors of invalid specs whose directory matches no row of `seed.toml`."""
    reported = {_directory_name(row.slug) for row in load_report_rows()}
    return [error for folder, error in scan.errors.items() if folder not in reported]


def find_entry(slug: str) -> CatalogEntry:
    """Return one incident's entry. Raise `UsageError` for an unknown slug."""
    rows_by_slug = {row.slug: row for row in load_report_rows()}
    if slug not in rows_by_slug:
        raise UsageError(
            f"unknown incident {slug!r}{did_you_mean(slug, rows_by_slug)} (run `faultline incidents` for a list)"
        )
    return _entry(
        rows_by_slug[slug], _read_files(file for file in _spec_files() if file.parent.name == _directory_name(slug))
    )


def load_specs() -> list[IncidentSpec]:
    """Return all specs, ordered by incident number. Raise `UsageError` if any is invalid."""
    scan = scan_specs()
    for error in scan.errors.values():
        raise UsageError(error)
    return list(scan.specs)


def scan_specs() -> SpecScan:
    """Read all specs, ordered by incident number, and collect the errors of invalid ones instead of raising."""
    return _read_files(_spec_files())


def _read_files(files: Iterable[Path]) -> SpecScan:
    specs: list[IncidentSpec] = []
    errors: dict[str, str] = {}
    for file in files:
        try:
            specs.append(_read_spec(file))
        except UsageError as error:
            first, *more = str(error).splitlines()
            errors[file.parent.name] = first + (f" (and {len(more)} more)" if more else "")
    return SpecScan(tuple(sorted(specs, key=lambda spec: spec.scenario.n)), errors)


def _read_spec(file: Path) -> IncidentSpec:
    data = read_input(str(file), SPEC_BYTES_MAX)
    try:
        text = decode_text(data)
    except TextDecodeError as error:
        raise UsageError(f"{_display_path(file)}:{error.line}: {error.reason}") from None
    spec = _parse_cached(text, _display_path(file))
    if _directory_name(spec.slug) != file.parent.name:
        raise UsageError(
            f"{_display_path(file)}: scenario.slug: {spec.slug!r} does not match the directory name {file.parent.name}"
        )
    return spec


@lru_cache(_SPEC_CACHE_SIZE)
def _parse_cached(text: str, file: str) -> IncidentSpec:
    return parse_spec(text, file)


def load_incident(slug: str) -> Incident:
    """Load an incident's spec, workload and oracle. Raise `UsageError` if it is unknown or any part is invalid."""
    listed = find_entry(slug)
    if listed.error:
        raise UsageError(listed.error)
    if (spec := listed.spec) is None:
        raise UsageError(f"{slug} is not implemented yet (run `faultline show {slug}` to read its original report)")
    module = _package_name(slug)
    play = cast(WorkloadModule, _import_incident_module(f"{module}.play", ("METAMORPHIC", "workload")))
    oracle = cast(Oracle, _import_incident_module(f"{module}.oracle", ("judge",)))
    for case in play.METAMORPHIC:
        resolve_settings(spec, case.base, (f"{name}={value}" for name, value in case.overrides.items()))
    return Incident(spec, play, oracle)


def _import_incident_module(name: str, required: tuple[str, ...]) -> ModuleType:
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
            raise UsageError(f"{_display_path(file)}: does not define `{attribute}`")
    return module


def _import_error(file: Path, error: BaseException) -> str:
    """Describe a failed import in one line, at the innermost location inside the incident's folder."""
    from traceback import extract_tb

    locations = [(frame.filename, frame.lineno) for frame in extract_tb(error.__traceback__)]
    message = str(error)
    if isinstance(error, SyntaxError):
        locations.append((error.filename or "", error.lineno))
        message = error.msg
    inside = [
        f"{_display_path(Path(name))}:{line}" for name, line in locations if Path(name).is_relative_to(file.parent)
    ]
    location = inside[-1] if inside else _display_path(file)
    return f"{location}: import failed: {type(error).__name__}: {' '.join(message.split())}"


def incident_file(slug: str, name: str) -> Path:
    """Return the path of a file in an incident's directory. The file need not exist."""
    return _HERE.joinpath(*_package_name(slug).split(".")[1:], name)


def _spec_files() -> Iterator[Path]:
    return (file for file in sorted(_HERE.glob(f"*/*/{SPEC_FILE}")) if file.is_file())


def _directory_name(slug: str) -> str:
    """Convert a slug to its directory name, which must be an identifier: `2pc-in-doubt` to `_2pc_in_doubt`."""
    name = slug.replace("-", "_")
    return f"_{name}" if name[0].isdigit() else name


def _package_name(slug: str) -> str:
    folder = next(file.parent for file in _spec_files() if file.parent.name == _directory_name(slug))
    return f"scenarios.{folder.parent.name}.{folder.name}"


def _display_path(file: Path) -> str:
    return file.relative_to(_HERE.parent).as_posix()
