"""Lists incidents and loads them by slug: for example, `load_incident("stale-lock-holder")`.

An incident is either built in or a pack. *Registering* a pack's directory makes the pack available by slug and allows
its code to run.

Invariants:
- The workload module and the oracle are found by directory name; no incident is hard-coded here.
- An invalid spec disables only its own incident.
- Loading a built-in incident reads no other incident's spec, and a process parses each spec text once.
- Listing incidents runs no pack code.
- Loading by slug never registers a pack, so a slug from an untrusted result file cannot run unknown code.
- Packs never change the numbers of the built-in incidents, or which incident an on-call drill picks at random.
"""

from collections.abc import Iterable
from pathlib import Path

import msgspec

from cluster.commands.normalization import match_name
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.catalog.files import builtin_slug as builtin_slug
from scenarios.catalog.files import (
    builtin_spec_files,
    directory_name,
    find_builtin_spec_files,
    package_name,
    read_builtin_spec,
    summarize_errors,
)
from scenarios.catalog.files import builtin_summaries as builtin_summaries
from scenarios.catalog.files import read_spec_text as read_spec_text
from scenarios.catalog.listing import CatalogEntry as CatalogEntry
from scenarios.catalog.loading import Incident as Incident
from scenarios.catalog.loading import Oracle as Oracle
from scenarios.catalog.loading import WorkloadModule as WorkloadModule
from scenarios.catalog.loading import load_builtin, load_pack
from scenarios.catalog.pack_scan import command_argument as command_argument
from scenarios.catalog.pack_scan import load_pack_specs as load_pack_specs
from scenarios.catalog.pack_scan import pack_directory as pack_directory
from scenarios.catalog.pack_scan import register_pack as register_pack
from scenarios.catalog.pack_scan import reserved_slug_error as reserved_slug_error
from scenarios.catalog.pack_scan import scan_packs as scan_packs
from scenarios.original_reports import IncidentSummary, load_incident_summaries
from scenarios.packs.discovery import SPEC_FILE as SPEC_FILE
from scenarios.packs.discovery import incident_directory, looks_like_path
from scenarios.packs.registry import REGISTRY, missing_directory_errors
from scenarios.spec.model import IncidentSpec


class UnknownIncident(UsageError):
    """No built-in incident or pack has the requested slug."""


class SpecScan(msgspec.Struct, frozen=True):
    """The result of reading the specs of all incidents.

    Attributes:
        builtin_specs: The valid specs of the built-in incidents.
        builtin_errors: A one-line error for each invalid built-in spec, by directory name.
        packs: The entry of each pack, even if its spec is invalid.
        pack_errors: The errors that belong to no pack, such as a missing directory or a duplicate slug.
    """

    builtin_specs: tuple[IncidentSpec, ...]
    builtin_errors: dict[str, str]
    packs: tuple[CatalogEntry, ...] = ()
    pack_errors: tuple[str, ...] = ()

    @property
    def has_errors(self) -> bool:
        return bool(self.builtin_errors or self.pack_errors) or any(entry.error for entry in self.packs)


def list_entries(scan: SpecScan | None = None) -> list[CatalogEntry]:
    """Return an entry for every built-in incident, even one without a valid spec, followed by the packs."""
    scan = scan or scan_specs()
    return [_build_entry(row, scan) for row in builtin_summaries()] + list(scan.packs)


def _build_entry(row: IncidentSummary, scan: SpecScan) -> CatalogEntry:
    return CatalogEntry(
        row,
        next((spec for spec in scan.builtin_specs if spec.slug == row.slug), None),
        scan.builtin_errors.get(directory_name(row.slug), ""),
    )


def errors_without_entry(scan: SpecScan) -> list[str]:
    """Return the errors that the incident list cannot show, because they belong to none of its entries."""
    reported = {directory_name(row.slug) for row in builtin_summaries()}
    return [error for folder, error in scan.builtin_errors.items() if folder not in reported] + list(scan.pack_errors)


def find_entry(slug: str) -> CatalogEntry:
    """Return one incident's entry. Raise `UsageError` for an unknown slug."""
    rows_by_slug = {row.slug: row for row in load_incident_summaries()}
    if slug not in rows_by_slug:  # only then is it worth listing the directories
        rows_by_slug = {row.slug: row for row in builtin_summaries()}
    if slug not in rows_by_slug:
        packs = {entry.row.slug: entry for entry in scan_packs().entries}
        if slug in packs:
            return packs[slug]
        for file in find_builtin_spec_files(slug):
            read_builtin_spec(file)  # raises the error that kept a copied incident out of the list
        suggestion = did_you_mean(slug, [*rows_by_slug, *packs])
        message = f"unknown incident {slug!r}{suggestion} (run `faultline incidents` for a list)"
        raise UnknownIncident("; ".join([message, *missing_directory_errors(REGISTRY.search_path())]))
    return _build_entry(rows_by_slug[slug], _read_spec_files(find_builtin_spec_files(slug)))


def load_specs() -> list[IncidentSpec]:
    """Return the built-in specs, ordered by incident number. Raise `UsageError` if any is invalid."""
    scan = _read_spec_files(builtin_spec_files())
    for error in scan.builtin_errors.values():
        raise UsageError(error)
    return list(scan.builtin_specs)


def scan_specs() -> SpecScan:
    """Read all specs, ordered by incident number, and collect the errors of invalid ones instead of raising."""
    packs, pack_errors = scan_packs()
    return msgspec.structs.replace(_read_spec_files(builtin_spec_files()), packs=packs, pack_errors=pack_errors)


def _read_spec_files(files: Iterable[Path]) -> SpecScan:
    specs: list[IncidentSpec] = []
    errors: dict[str, str] = {}
    for file in files:
        try:
            specs.append(read_builtin_spec(file))
        except UsageError as error:
            errors[file.parent.name] = summarize_errors(error)
    return SpecScan(tuple(sorted(specs, key=lambda spec: spec.scenario.number)), errors)


def load_incident(slug: str) -> Incident:
    """Load an incident's spec, workload and oracle. Raise `UsageError` if it is unknown or any part is invalid."""
    listed = find_entry(slug)
    if listed.error:
        raise UsageError(listed.error)
    if (spec := listed.spec) is None:
        raise UsageError(f"{slug} is not implemented yet (run `faultline show {slug}` to read its original report)")
    if listed.pack is not None:
        return load_pack(listed.pack, spec)
    return load_builtin(package_name(_find_directory(slug)), spec)


def incident_file(slug: str, name: str) -> Path:
    """Return the path of a file in an incident's directory. The file need not exist."""
    if (pack := pack_directory(slug)) is not None:
        return pack / name
    return _find_directory(slug) / name


def _find_directory(slug: str) -> Path:
    folder = next((file.parent for file in find_builtin_spec_files(slug)), None)
    if folder is None:
        raise UnknownIncident(f"unknown incident {slug!r} (run `faultline incidents` for a list)")
    return folder


def resolve_incident(text: str) -> str:
    """Return the slug for a number, name or path that the user typed. A path is also registered as a pack.

    Never pass text from a file: registering a pack allows its code to run.
    """
    rows = builtin_summaries()
    # If a copied incident reuses a number, the shipped incident keeps it.
    slug_by_number = {f"{row.number:02}": row.slug for row in (*rows, *load_incident_summaries())}
    # A known name takes precedence over a directory of that name.
    if "/" not in text:
        known = (
            slug_by_number.get(text.zfill(2))
            or match_name(text, [row.slug for row in rows])
            or match_name(text, [entry.row.slug for entry in scan_packs().entries])
        )
        if known:
            return known
    # Unknown text is returned unchanged, and `find_entry` rejects it later.
    return register_pack(incident_directory(text)) if looks_like_path(text) else text
