"""The recordings that ship with faultline, so that every built-in incident has a fallback without a rehearsal.

Each ZIP file in this folder holds the directory of one real run, and is named after it. To replace the files, run
`python -m tests.tui.modes.demo.shipped_runs RUNS_DIR SLUG` after `faultline demo SLUG --rehearse`.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from zipfile import ZipFile

from tui.modes.incidents.state import VARIANTS

FOLDER = Path(__file__).parent


def find_shipped_pair(slug: str) -> tuple[Path, Path] | None:
    """Return the archives of an incident's broken and fixed runs, or None if none are shipped."""
    archives = {archive.stem.split("-", 2)[2]: archive for archive in FOLDER.glob("*-*-*.zip")}
    broken, fixed = (archives.get(f"{slug}-{variant}") for variant in VARIANTS)
    return (broken, fixed) if broken is not None and fixed is not None else None


def find_run_dir(run_dir: str) -> Path:
    """Return the path of a run that has been loaded. A shipped one is no longer unpacked."""
    archive = FOLDER / f"{Path(run_dir).name}.zip"
    return archive if archive.is_file() else Path(run_dir)


@contextmanager
def open_run_dir(path: Path) -> Iterator[Path]:
    """Yield the directory of a recorded run. A shipped archive is unpacked for the duration of the block."""
    if path.parent != FOLDER:
        yield path
        return
    with TemporaryDirectory(prefix="faultline-") as folder, ZipFile(path) as archive:
        run_dir = Path(folder, path.stem)
        archive.extractall(run_dir)
        yield run_dir
