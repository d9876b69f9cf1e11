"""Deletes the oldest run directories when their number or total size exceeds a limit."""

import re
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.runtime.retention import list_results, remove_oldest
from scenarios.verdict.verdicts import read_verdict

# Of passed runs, and again of all others. That is a few days of heavy use, in space that a laptop can spare.
KEPT_MAX = 200
KEPT_BYTES_MAX = 1024**3
_RUN_DIR_NAME = re.compile(r"\d{8}-\d{6}\.\d{3}-[a-z0-9-]+-(broken|canonical)(-changed)?")


def prune(runs_dir: Path, kept_max: int = KEPT_MAX, kept_bytes_max: int = KEPT_BYTES_MAX) -> list[Path]:
    """Delete the oldest run directories until both limits are met, and return their paths."""
    run_dirs = filter(Path.is_dir, list_results(runs_dir, _RUN_DIR_NAME))
    return remove_oldest(run_dirs, _has_passed, kept_max, kept_bytes_max)


def _has_passed(run_dir: Path) -> bool:
    try:
        return read_verdict(run_dir).outcome.verdict == "PASS"
    except UsageError, OSError:  # the run was killed, or a later release wrote it
        return False
