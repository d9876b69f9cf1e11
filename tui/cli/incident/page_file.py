"""The file that `--export` names, for talks and incidents."""

from pathlib import Path

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.escaping import quote_path
from cluster.text.output_files import SHARED_MODE, check_output, save_output
from cluster.text.output_marks import OutputKind


def check_page_file(file: str) -> None:
    """Raise an error for a bad name or path, so that no rehearsal is wasted."""
    if not file.lower().endswith((".html", ".htm")):
        raise UsageError(f"--export: expected a file name that ends in .html, not {file!r}")
    check_output("--export", file, OutputKind.PAGE)


def write_page_file(file: str, page: str, contents: str) -> None:
    """Write the page, and report it with its `contents`, such as "34 steps"."""
    data = page.encode()
    try:
        saved = save_output(Path(file), data, SHARED_MODE)
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {quote_path(file)}: {error.strerror}") from None
    print(f"{quote_path(str(saved))}: exported {contents} ({len(data) // 1000:,} kB)")
