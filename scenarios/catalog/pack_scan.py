"""Finds the user's incident packs and reads their specs. Runs no pack code.

A pack is known if the user has registered it by typing its path, or if it is in a directory that the configuration
lists. No two incidents can have the same slug.
"""

import shlex
from pathlib import Path
from typing import NamedTuple

import msgspec

from cluster.core.errors import UsageError
from scenarios.catalog.files import (
    builtin_slug,
    find_builtin_spec_files,
    parse_cached,
    read_spec_text,
    summarize_errors,
    summarize_spec,
)
from scenarios.catalog.listing import CatalogEntry
from scenarios.original_reports import IncidentSummary, load_incident_summaries
from scenarios.packs.discovery import SPEC_FILE, find_incidents
from scenarios.packs.locations import display_path
from scenarios.packs.registry import REGISTRY, missing_directory_errors
from scenarios.spec.model import CUSTOM_FAMILY, IncidentSpec, OriginalReport
from scenarios.spec.parts import suggest_slug

_RESERVED_SLUGS = ("lab",)  # "lab" selects the training drill that runs on the Raft lab instead of an incident


class PackScan(NamedTuple):
    entries: tuple[CatalogEntry, ...]  # sorted by family and slug, including packs with invalid specs
    errors: tuple[str, ...]  # errors that belong to no entry: missing directories and duplicate slugs


def scan_packs() -> PackScan:
    """Read the specs of the registered packs and of the packs in the configured directories."""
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
    return PackScan(tuple(sorted(entries, key=lambda entry: (entry.row.family, entry.row.slug))), tuple(errors))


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


def pack_directory(slug: str) -> Path | None:
    """Return the directory of a pack, or None if the slug is built in or unknown."""
    if _is_builtin(slug):
        return None
    return next((entry.pack for entry in scan_packs().entries if entry.row.slug == slug), None)


def command_argument(slug: str) -> str:
    """Return the shell argument that selects an incident: the path of a registered pack, or else the slug."""
    if slug not in REGISTRY.named:
        return slug
    path = display_path(REGISTRY.named[slug])
    return shlex.quote(path if "/" in path or path == "." else f"./{path}")


def load_pack_specs() -> list[IncidentSpec]:
    """Return the valid specs of all packs."""
    return [entry.spec for entry in scan_packs().entries if entry.spec is not None]


def reserved_slug_error(slug: str) -> str:
    """Return why a pack cannot use a slug, or "" if it can."""
    if _is_builtin(slug):
        return f"{slug!r} is the slug of a built-in incident; choose another"
    if slug in _RESERVED_SLUGS or slug.isdigit():
        return f"{slug!r} is reserved; choose another"
    return ""


def _is_builtin(slug: str) -> bool:
    return any(row.slug == slug for row in load_incident_summaries()) or bool(find_builtin_spec_files(slug))


def _slug_conflict_error(entry: CatalogEntry, directory_by_slug: dict[str, Path]) -> str:
    assert entry.pack is not None
    slug = entry.row.slug
    reason = reserved_slug_error(slug)
    if not reason and directory_by_slug.get(slug, entry.pack) != entry.pack:
        reason = f"{slug!r} is already used by {display_path(directory_by_slug[slug])}; choose another"
    return f"{display_path(entry.pack / SPEC_FILE)}: scenario.slug: {reason}" if reason else ""


def _read_pack(directory: Path) -> CatalogEntry:
    """Read a pack's spec. If the spec is invalid, the entry holds the error and its slug is a guess."""
    file = directory / SPEC_FILE
    try:
        spec = parse_cached(read_spec_text(file), display_path(file))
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
        return CatalogEntry(row, None, summarize_errors(error) + hint, directory)
    # Packs have no incident number.
    spec = msgspec.structs.replace(spec, scenario=msgspec.structs.replace(spec.scenario, number=0))
    return CatalogEntry(summarize_spec(spec), spec, pack=directory)
