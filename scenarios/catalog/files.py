"""Locates the files of the built-in incidents, and reads spec files.

A built-in incident lives in `scenarios/incidents/FAMILY/NAME/`.
"""

from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.text.input_files import read_input
from cluster.text.input_limits import SPEC_BYTES_MAX
from cluster.text.plaintext import TextDecodeError, decode_text
from scenarios.original_reports import IncidentSummary, load_incident_summaries
from scenarios.packs.discovery import SPEC_FILE
from scenarios.packs.importer import INCIDENTS_PACKAGE
from scenarios.packs.locations import display_path
from scenarios.spec.model import IncidentSpec
from scenarios.spec.parser import parse_spec

_SCENARIOS_DIR = Path(__file__).parents[1]
_SPEC_CACHE_SIZE = 256


def builtin_spec_files(name: str = "*") -> list[Path]:
    """Return the spec files of all incidents, or of the one in a directory `name`, ordered by family and name."""
    return sorted((_SCENARIOS_DIR / INCIDENTS_PACKAGE).glob(f"*/{name}/{SPEC_FILE}"))


def package_name(directory: Path) -> str:
    """Return the name under which the directory of a built-in incident is imported."""
    return ".".join(("scenarios", *directory.relative_to(_SCENARIOS_DIR).parts))


def builtin_summaries() -> tuple[IncidentSummary, ...]:
    """Return the rows of `seed.toml` and a row for each valid incident that a user has added, by family."""
    rows = list(load_incident_summaries())
    listed = {directory_name(row.slug) for row in rows}
    for file in builtin_spec_files():
        if file.parent.name not in listed:
            with suppress(UsageError):  # `find_entry` and `errors_without_entry` report an invalid spec
                rows.append(summarize_spec(read_builtin_spec(file)))
                listed.add(file.parent.name)
    families = [row.family for row in rows]
    return tuple(sorted(rows, key=lambda row: families.index(row.family)))


def summarize_spec(spec: IncidentSpec) -> IncidentSummary:
    info = spec.scenario
    return IncidentSummary(info.number, info.slug, info.family, info.mechanism, spec.report)


def find_builtin_spec_files(slug: str) -> list[Path]:
    """Return the spec files of the built-in incident `slug`: normally one, or none if there is no such incident."""
    name = directory_name(slug)
    # Reject paths, and spellings that only a case-insensitive file system would find.
    if not (name.isidentifier() and name.islower()):
        return []
    return builtin_spec_files(name)


def builtin_slug(directory: Path) -> str | None:
    """Return the slug of the built-in incident in `directory`, or None if it is any other directory."""
    if directory.parent.parent != (_SCENARIOS_DIR / INCIDENTS_PACKAGE).resolve():
        return None
    return next((row.slug for row in builtin_summaries() if directory_name(row.slug) == directory.name), None)


def directory_name(slug: str) -> str:
    """Convert a slug to its directory name, which must be an identifier: `2pc-in-doubt` to `_2pc_in_doubt`."""
    name = slug.replace("-", "_")
    return f"_{name}" if name[:1].isdigit() else name


def module_path(module: str) -> Path:
    """Return the path of a module or package under `scenarios`, without a suffix."""
    return _SCENARIOS_DIR.joinpath(*module.split(".")[1:])


def display_file(file: Path) -> str:
    """Format a path for an error message. A built-in file is shown relative to the installation."""
    return (
        file.relative_to(_SCENARIOS_DIR.parent).as_posix()
        if file.is_relative_to(_SCENARIOS_DIR)
        else display_path(file)
    )


def read_builtin_spec(file: Path) -> IncidentSpec:
    spec = parse_cached(read_spec_text(file), display_file(file))
    if directory_name(spec.slug) != file.parent.name:
        raise UsageError(
            f"{display_file(file)}: scenario.slug: {spec.slug!r} does not match the directory name {file.parent.name}"
        )
    return spec


def read_spec_text(file: Path) -> str:
    """Read and decode a spec file. Raise `UsageError` if it is unreadable, too large or not text."""
    try:
        return decode_text(read_input(str(file), SPEC_BYTES_MAX))
    except TextDecodeError as error:
        raise UsageError(f"{display_file(file)}:{error.line}: {error.reason}") from None
    except OSError as error:
        raise UsageError(f"{display_file(file)}: {error.strerror}") from None


@lru_cache(_SPEC_CACHE_SIZE)
def parse_cached(text: str, file: str) -> IncidentSpec:
    return parse_spec(text, file)


def summarize_errors(error: UsageError) -> str:
    first, *more = str(error).splitlines()
    return first + (f" (and {len(more)} more)" if more else "")
