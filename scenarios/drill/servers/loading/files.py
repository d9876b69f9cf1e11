"""Finds the server file and the causes file that a value of `--servers` names."""

import glob
import os
import re
from pathlib import Path

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.text.documents import has_toml_suffix
from scenarios.drill.servers.loading.causes_file import (
    CausesFile,
)
from scenarios.drill.servers.loading.systems import (
    CAUSES_SUFFIX,
    SLUG_SUFFIX,
    SYSTEMS,
    find_shipped_files,
    normalize_system,
)


def find_files(source: str) -> tuple[str, str]:
    """Return the paths of the server file and of the causes file, which need not exist. `source` may name either."""
    name = normalize_system(source)
    if name in SYSTEMS:
        return find_shipped_files(name)
    if not has_toml_suffix(source):
        raise UsageError(
            f"--servers: expected {', '.join(SYSTEMS)} or a .toml file{did_you_mean(name[:40], SYSTEMS)}; "
            "a drill runs only on servers that faultline starts"
        )
    path = os.path.expanduser(source)
    if path.lower().endswith(CAUSES_SUFFIX):
        return _find_with_suffix(path[: -len(CAUSES_SUFFIX)], ".toml"), require_causes_file(path)
    return path, _find_with_suffix(path[: -len(".toml")], CAUSES_SUFFIX)


def _find_with_suffix(stem: str, suffix: str) -> str:
    """Return the path of the file that has this stem, and this suffix in any letter case. It need not exist."""
    if os.path.exists(stem + suffix):
        return stem + suffix
    matches = (path for path in sorted(glob.glob(f"{glob.escape(stem)}.*")) if path[len(stem) :].lower() == suffix)
    return next(matches, stem + suffix)


def require_causes_file(path: str) -> str:
    if not os.path.exists(path):
        raise UsageError(f"{path} does not exist; a drill's causes must be in a file named NAME{CAUSES_SUFFIX}")
    return path


def has_causes_file(source: str) -> bool:
    return os.path.exists(find_files(source)[1])


def choose_server_file(path: str, file: CausesFile) -> str:
    if os.path.exists(path):
        return path
    if not file.extends:
        raise UsageError(
            f"{path} does not exist; a drill needs NAME.toml beside NAME{CAUSES_SUFFIX}, "
            'unless that file begins with a line such as extends = "postgres"'
        )
    return find_shipped_files(normalize_system(file.extends))[0]


def choose_slug(server_path: str, *, is_application: bool) -> str:
    path = Path(server_path).absolute()
    is_unnamed = is_application and path.stem == "app"  # each application must have a history of its own
    name = re.sub("[^a-z0-9]+", "-", (path.parent.name if is_unnamed else path.stem).lower())
    return (name.strip("-")[:40] or "server").removesuffix(SLUG_SUFFIX) + SLUG_SUFFIX
