"""The systems for which faultline ships a server drill."""

from pathlib import Path
from typing import Final

import cluster

SYSTEMS: Final = ("postgres", "redis", "etcd", "patroni")
CAUSES_SUFFIX: Final = ".causes.toml"
SLUG_SUFFIX: Final = "-drill"


def normalize_system(source: str) -> str:
    """Return a system's name as `SYSTEMS` spells it, such as `postgres` for `PostgreSQL`."""
    return source.strip().lower().removesuffix(SLUG_SUFFIX).replace("postgresql", "postgres")


def find_shipped_files(system: str) -> tuple[str, str]:
    """Return the paths of a system's server file and causes file."""
    stem = Path(cluster.__file__).parent / "examples" / f"{system}{SLUG_SUFFIX}"
    return f"{stem}.toml", f"{stem}{CAUSES_SUFFIX}"
