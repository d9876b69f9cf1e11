"""Finds incidents on disk."""

import os
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.text.documents import has_toml_suffix
from scenarios.packs.locations import display_path

SPEC_FILE = "incident.toml"


def looks_like_path(text: str) -> bool:
    """Return whether to treat a command-line argument as a path, given that no known incident has that name."""
    return (
        "/" in text or text in (".", "..") or has_toml_suffix(text) or (bool(text) and os.path.isdir(text))
    ) and "\0" not in text


def incident_directory(text: str) -> Path:
    """Resolve the path of an incident's directory or spec file. Raise `UsageError` if it is neither."""
    path = Path(os.path.expanduser(text))
    if not os.path.exists(path):
        raise UsageError(f"{text}: no such directory (run `faultline new DIR` to create an incident)")
    if not os.path.isdir(path):
        if path.name != SPEC_FILE:
            raise UsageError(f"{text}: expected an incident directory or its {SPEC_FILE}")
        path = path.parent
    directory = Path(os.path.realpath(path))
    if not os.path.isfile(directory / SPEC_FILE):
        inside = ", ".join(map(display_path, find_incidents(directory)[:3]))
        hint = (
            f"specify one of the incidents that it contains, such as {inside}"
            if inside
            else "see `faultline new --help`"
        )
        raise UsageError(f"{text}: not an incident directory: it has no {SPEC_FILE} ({hint})")
    return directory


def find_incidents(directory: Path) -> list[Path]:
    """Return the directory if it is an incident, or else the incidents one or two levels below it."""
    return _find_within_depth(directory, depth=2)


def _find_within_depth(directory: Path, depth: int) -> list[Path]:
    if os.path.isfile(directory / SPEC_FILE):
        return [Path(os.path.realpath(directory))]
    try:
        names = sorted(os.listdir(directory)) if depth else []
    except OSError:
        return []
    return [
        found for name in names if not name.startswith(".") for found in _find_within_depth(directory / name, depth - 1)
    ]
