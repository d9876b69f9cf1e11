"""Creates a new incident from the template in `scenarios/template`.

Invariant: no existing file is overwritten.
"""

import os
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.text.output_files import write_new_file

TEMPLATE = Path(__file__).parents[1] / "template"
_TEMPLATE_SLUG = "my-incident"
# The template's files, each with the description that `faultline new` prints.
FILES = {
    "incident.toml": "processes, settings, faults and the drill",
    "checkout.py": "a client process",
    "orders.py": "a server process",
    "workload.py": "the input of a run",
    "oracle.py": "the correctness check for each run",
}


def create_incident(directory: Path, slug: str) -> None:
    """Copy the template to `directory`, which may exist. Raise `UsageError` if it has one of the template's files."""
    if os.path.lexists(directory) and not os.path.isdir(directory):
        raise UsageError(f"{directory} exists and is not a directory; choose another path")
    if existing := [name for name in FILES if os.path.lexists(directory / name)]:
        raise UsageError(f"{directory} already contains {', '.join(existing)}; choose another directory")
    created = []
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for name in FILES:
            text = (TEMPLATE / name).read_text(encoding="utf-8")
            write_new_file(directory / name, text.replace(_TEMPLATE_SLUG, slug).encode())
            created.append(directory / name)
    except OSError as error:
        for path in created:
            path.unlink()
        if isinstance(error, NotADirectoryError | FileExistsError):
            raise UsageError(f"cannot create {directory}: {error.strerror}; choose another path") from None
        raise
