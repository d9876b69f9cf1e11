"""Finds and loads incidents by slug, their unique name: for example, `load_incident("stale-lock-holder")`.

An incident is a directory with a spec (`incident.toml`), a workload module (`play.py`) and an oracle (`oracle.py`).
There are two kinds:

- A built-in incident ships with faultline. Its row in `seed.toml` has its number and the failure report on which it is
  based (see `scenarios.original_reports`).
- A pack is an incident outside the installation (see `scenarios.packs`). The user either registers it by typing its
  path, or lists a directory that contains it in the configuration.

Invariants:
- The workload module and the oracle are found by directory name; no incident is hard-coded here.
- An invalid spec disables only its own incident.
- Loading a built-in incident reads no other incident's spec, and a process parses each spec text once.
- Listing incidents runs no pack code.
- A slug finds only built-in incidents and the user's own packs, so it is safe to load a slug from a result file.
- Packs never change which incident a number selects, or which one a training drill picks at random.
"""

from __future__ import annotations

import importlib
import random
import shlex
from collections.abc import Iterable, Iterator
from functools import lru_cache
from pathlib import Path
from types import ModuleType
from typing import Any, Protocol, cast

import msgspec

from cluster.commands.normalization import match_name
from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.input_files import read_input
from cluster.text.input_limits import SPEC_BYTES_MAX
from cluster.text.plaintext import TextDecodeError, decode_text
from scenarios.metamorphic import MetamorphicCase
from scenarios.original_reports import IncidentSummary, load_report_rows
from scenarios.packs.code import PackOracle, PackWorkload, check_process_module, is_builtin_module
from scenarios.packs.discovery import SPEC_FILE as SPEC_FILE
from scenarios.packs.discovery import find_incidents, incident_directory, looks_like_path
from scenarios.packs.importer import module_file
from scenarios.packs.locations import display_path
from scenarios.packs.registry import REGISTRY, missing_directory_errors
from scenarios.records import OracleResult, Records, RunParams
from scenarios.spec.incident import CUSTOM_FAMILY, IncidentSpec, OriginalReport
from scenarios.spec.parser import parse_spec
from scenarios.spec.parts import suggest_slug
from scenarios.spec.settings import resolve_settings

_SCENARIOS_DIR = Path(__file__).parent
_RESERVED_SLUGS = ("lab",)  # "lab" selects the training drill that runs on the Raft lab instead of an incident
_SPEC_CACHE_SIZE = 256


class UnknownIncident(UsageError):
    """No built-in incident or pack has the requested slug."""


class WorkloadModule(Protocol):
    """An incident's `play.py`: its workload, generated from the run's seed, and its metamorphic cases.

    A metamorphic case reruns the incident with other settings and predicts the verdict.
    """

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
        pack: The directory of an incident that is not built in.
    """

    spec: IncidentSpec
    workload_module: WorkloadModule
    oracle: Oracle
    pack: Path | None = None


class CatalogEntry(msgspec.Struct, frozen=True):
    """One row of the incident list.

    Attributes:
        row: The incident's number, slug, family and original report.
        spec: The incident spec; None if the incident is unimplemented or its spec is invalid.
        error: The validation error of an invalid spec.
        pack: The directory of an incident that is not built in.
    """

    row: IncidentSummary
    spec: IncidentSpec | None
    error: str = ""
    pack: Path | None = None

    @property
    def title(self) -> str:
        return self.spec.scenario.title if self.spec is not None else self.row.report.issue


class SpecScan(msgspec.Struct, frozen=True):
    """The result of reading the specs of all incidents.

    Attributes:
        specs: The valid specs of the built-in incidents.
        errors: A one-line error for each invalid built-in spec, by directory name.
        packs: An entry for each pack, even if its spec is invalid.
        pack_errors: The errors that belong to no entry of `packs`: missing directories, and duplicate slugs.
    """

    specs: tuple[IncidentSpec, ...]
    errors: dict[str, str]
    packs: tuple[CatalogEntry, ...] = ()
    pack_errors: tuple[str, ...] = ()

    @property
    def has_errors(self) -> bool:
        return bool(self.errors or self.pack_errors) or any(entry.error for entry in self.packs)


def list_entries(scan: SpecScan | None = None) -> list[CatalogEntry]:
    """Return an entry for every row of `seed.toml`, implemented or not, followed by the packs."""
    scan = scan or scan_specs()
    return [_build_entry(row, scan) for row in load_report_rows()] + list(scan.packs)


def _build_entry(row: IncidentSummary, scan: SpecScan) -> CatalogEntry:
    return CatalogEntry(
        row,
        next((spec for spec in scan.specs if spec.slug == row.slug), None),
        scan.errors.get(_directory_name(row.slug), ""),
    )


def errors_of_unlisted(scan: SpecScan) -> list[str]:
    """Return the errors that the incident list cannot show, because they belong to none of its entries."""
    reported = {_directory_name(row.slug) for row in load_report_rows()}
    return [error for folder, error in scan.errors.items() if folder not in reported] + list(scan.pack_errors)


def find_entry(slug: str) -> CatalogEntry:
    """Return one incident's entry. Raise `UsageError` for an unknown slug."""
    rows_by_slug = {row.slug: row for row in load_report_rows()}
    if slug not in rows_by_slug:
        packs = {entry.row.slug: entry for entry in scan_packs()[0]}
        if slug in packs:
            return packs[slug]
        suggestion = did_you_mean(slug, [*rows_by_slug, *packs])
        message = f"unknown incident {slug!r}{suggestion} (run `faultline incidents` for a list)"
        raise UnknownIncident("; ".join([message, *missing_directory_errors(REGISTRY.search_path())]))
    return _build_entry(
        rows_by_slug[slug],
        _read_spec_files(file for file in _builtin_spec_files() if file.parent.name == _directory_name(slug)),
    )


def load_specs() -> list[IncidentSpec]:
    """Return the built-in specs, ordered by incident number. Raise `UsageError` if any is invalid."""
    scan = _read_spec_files(_builtin_spec_files())
    for error in scan.errors.values():
        raise UsageError(error)
    return list(scan.specs)


def scan_specs() -> SpecScan:
    """Read all specs, ordered by incident number, and collect the errors of invalid ones instead of raising."""
    packs, pack_errors = scan_packs()
    return msgspec.structs.replace(_read_spec_files(_builtin_spec_files()), packs=packs, pack_errors=pack_errors)


def _read_spec_files(files: Iterable[Path]) -> SpecScan:
    specs: list[IncidentSpec] = []
    errors: dict[str, str] = {}
    for file in files:
        try:
            specs.append(_read_spec(file))
        except UsageError as error:
            errors[file.parent.name] = _summarize_errors(error)
    return SpecScan(tuple(sorted(specs, key=lambda spec: spec.scenario.n)), errors)


def _summarize_errors(error: UsageError) -> str:
    first, *more = str(error).splitlines()
    return first + (f" (and {len(more)} more)" if more else "")


def read_spec_text(file: Path) -> str:
    """Read and decode a spec file. Raise `UsageError` if it is unreadable, too large or not text."""
    try:
        return decode_text(read_input(str(file), SPEC_BYTES_MAX))
    except TextDecodeError as error:
        raise UsageError(f"{_display_path(file)}:{error.line}: {error.reason}") from None
    except OSError as error:
        raise UsageError(f"{_display_path(file)}: {error.strerror}") from None


def _read_spec(file: Path) -> IncidentSpec:
    spec = _parse_cached(read_spec_text(file), _display_path(file))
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
    if listed.pack is not None:
        return _load_pack(listed.pack, spec)
    module = _package_name(slug)
    play = cast(WorkloadModule, _import_incident_module(f"{module}.play", ("METAMORPHIC", "workload")))
    oracle = cast(Oracle, _import_incident_module(f"{module}.oracle", ("judge",)))
    for case in play.METAMORPHIC:
        resolve_settings(spec, case.base, (f"{name}={value}" for name, value in case.overrides.items()))
    return Incident(spec, play, oracle)


def _import_incident_module(name: str, required_names: tuple[str, ...]) -> ModuleType:
    """Import a module of an incident. Raise `UsageError` if the import fails or a required name is missing."""
    file = _SCENARIOS_DIR.parent.joinpath(*name.split(".")).with_suffix(".py")
    try:
        module = importlib.import_module(name)
    except EnvironmentFailed:
        raise
    except (Exception, SystemExit) as error:  # the incident's own code runs here, and may raise anything
        raise UsageError(_describe_import_error(file, error)) from error
    for attribute in required_names:
        if not hasattr(module, attribute):
            raise UsageError(f"{_display_path(file)}: does not define `{attribute}`")
    return module


def _describe_import_error(file: Path, error: BaseException) -> str:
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
    if (pack := pack_directory(slug)) is not None:
        return pack / name
    return _SCENARIOS_DIR.joinpath(*_package_name(slug).split(".")[1:], name)


def _builtin_spec_files() -> Iterator[Path]:
    return (file for file in sorted(_SCENARIOS_DIR.glob(f"*/*/{SPEC_FILE}")) if file.is_file())


def _directory_name(slug: str) -> str:
    """Convert a slug to its directory name, which must be an identifier: `2pc-in-doubt` to `_2pc_in_doubt`."""
    name = slug.replace("-", "_")
    return f"_{name}" if name[:1].isdigit() else name


def _package_name(slug: str) -> str:
    folder = next((file.parent for file in _builtin_spec_files() if file.parent.name == _directory_name(slug)), None)
    if folder is None:
        raise UnknownIncident(f"unknown incident {slug!r} (run `faultline incidents` for a list)")
    return f"scenarios.{folder.parent.name}.{folder.name}"


def _display_path(file: Path) -> str:
    return (
        file.relative_to(_SCENARIOS_DIR.parent).as_posix()
        if file.is_relative_to(_SCENARIOS_DIR)
        else display_path(file)
    )


# ---- packs


def resolve_incident(text: str) -> str:
    """Return the slug for a number, name or path that the user typed. A path is also registered as a pack.

    Never pass text from a file: registering a pack allows its code to run.
    """
    slug_by_number = {f"{row.n:02}": row.slug for row in load_report_rows()}
    # A known name takes precedence over a directory of that name.
    if "/" not in text:
        known = (
            slug_by_number.get(text.zfill(2))
            or match_name(text, slug_by_number.values())
            or match_name(text, [entry.row.slug for entry in scan_packs()[0]])
        )
        if known:
            return known
    # Unknown text is returned unchanged, and `find_entry` rejects it later.
    return register_pack(incident_directory(text)) if looks_like_path(text) else text


def register_pack(directory: Path) -> str:
    """Allow this process to load the pack in `directory`, and return its slug.

    The pack hides any pack with the same slug in the configured directories. Raise `UsageError` if its spec is invalid
    or its slug is taken.
    """
    if (builtin := builtin_slug(directory)) is not None:
        return builtin
    entry = _read_pack(directory)
    slug = entry.row.slug
    if error := entry.error or _slug_conflict_error(entry, REGISTRY.named):
        raise UsageError(error)
    REGISTRY.named[slug] = directory
    return slug


def builtin_slug(directory: Path) -> str | None:
    """Return the slug of the built-in incident in `directory`, or None if it is any other directory."""
    if directory.parent.parent != _SCENARIOS_DIR.resolve():
        return None
    return next((row.slug for row in load_report_rows() if _directory_name(row.slug) == directory.name), None)


def pack_directory(slug: str) -> Path | None:
    """Return the directory of a pack, or None if the slug is built in or unknown."""
    if any(row.slug == slug for row in load_report_rows()):
        return None
    return next((entry.pack for entry in scan_packs()[0] if entry.row.slug == slug), None)


def command_argument(slug: str) -> str:
    """Return the shell argument that selects an incident: the path of a registered pack, or else the slug."""
    if slug not in REGISTRY.named:
        return slug
    path = display_path(REGISTRY.named[slug])
    return shlex.quote(path if "/" in path or path == "." else f"./{path}")


def load_pack_specs() -> list[IncidentSpec]:
    """Return the valid specs of all packs."""
    return [entry.spec for entry in scan_packs()[0] if entry.spec is not None]


def reserved_slug_error(slug: str) -> str:
    """Return why a pack cannot use a slug, or "" if it can."""
    if any(row.slug == slug for row in load_report_rows()):
        return f"{slug!r} is the slug of a built-in incident; choose another"
    if slug in _RESERVED_SLUGS or slug.isdigit():
        return f"{slug!r} is reserved; choose another"
    return ""


def _slug_conflict_error(entry: CatalogEntry, directory_by_slug: dict[str, Path]) -> str:
    assert entry.pack is not None
    slug = entry.row.slug
    reason = reserved_slug_error(slug)
    if not reason and directory_by_slug.get(slug, entry.pack) != entry.pack:
        reason = f"{slug!r} is already used by {display_path(directory_by_slug[slug])}; choose another"
    return f"{display_path(entry.pack / SPEC_FILE)}: scenario.slug: {reason}" if reason else ""


def scan_packs() -> tuple[tuple[CatalogEntry, ...], tuple[str, ...]]:
    """Read the specs of the registered packs and of the packs in the configured directories.

    Return their entries, sorted by family and slug, and the errors that belong to no entry.
    """
    roots = REGISTRY.search_path()
    errors = [f"{error} (see `faultline config`)" for error in missing_directory_errors(roots)]
    directories = list(REGISTRY.named.values())
    for root in roots:
        directories += [found for found in find_incidents(root) if builtin_slug(found) is None]
    taken: dict[str, Path] = {}
    entries = []
    # Valid specs come first, because the slug of an invalid one is only a guess.
    for entry in sorted(map(_read_pack, dict.fromkeys(directories)), key=lambda entry: entry.spec is None):
        assert entry.pack is not None
        if REGISTRY.named.get(entry.row.slug, entry.pack) != entry.pack:
            continue
        if error := _slug_conflict_error(entry, taken):
            errors.append(entry.error or error)
        else:
            taken[entry.row.slug] = entry.pack
            entries.append(entry)
    return tuple(sorted(entries, key=lambda entry: (entry.row.family, entry.row.slug))), tuple(errors)


def _read_pack(directory: Path) -> CatalogEntry:
    """Read a pack's spec. If the spec is invalid, the entry holds the error and its slug is a guess."""
    file = directory / SPEC_FILE
    try:
        spec = _parse_cached(read_spec_text(file), display_path(file))
    except UsageError as error:
        named = (slug for slug, path in REGISTRY.named.items() if path == directory)  # edited since it was named
        row = IncidentSummary(
            0, next(named, suggest_slug(directory.name)), CUSTOM_FAMILY, "", OriginalReport(display_path(directory))
        )
        hint = (
            f"; run `faultline validate {shlex.quote(display_path(directory))}`"
            if len(str(error).splitlines()) > 1
            else ""
        )
        return CatalogEntry(row, None, _summarize_errors(error) + hint, directory)
    # Packs have no incident number.
    info = msgspec.structs.replace(spec.scenario, n=0)
    row = IncidentSummary(0, info.slug, info.family, info.mechanism, spec.report)
    return CatalogEntry(row, msgspec.structs.replace(spec, scenario=info), pack=directory)


def _load_pack(directory: Path, spec: IncidentSpec) -> Incident:
    """Import all modules of a pack, so that an error in one is reported before a run starts."""
    for module in dict.fromkeys(proc.module for proc in spec.processes):
        if module_file(directory, module) is not None or not is_builtin_module(module):
            check_process_module(directory, module)
    return Incident(spec, PackWorkload(directory, spec), PackOracle(directory), directory)
