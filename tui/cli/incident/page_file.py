"""The file that `--export` names, for talks and incidents."""

from pathlib import Path

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.escaping import quote_path
from cluster.text.output_files import require_writable, write_atomically


def check_page_file(file: str) -> None:
    """Raise an error for a bad name or path, so that no rehearsal is wasted."""
    if not file.lower().endswith((".html", ".htm")):
        raise UsageError(f"--export: expected a file name that ends in .html, not {file!r}")
    try:
        require_writable(file)
    except OSError as error:
        raise UsageError(f"--export: cannot write {quote_path(file)}: {error.strerror}; choose another path") from None


def write_page_file(file: str, page: str, contents: str) -> None:
    """Write the page, and report it with its `contents`, such as "34 steps"."""
    data = page.encode()
    try:
        write_atomically(Path(file), data)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {quote_path(file)}: {error.strerror}") from None
    print(f"{quote_path(file)}: exported {contents} ({len(data) // 1000:,} kB)")
