"""Finds the drills that are still running or can be resumed, by reading their checkpoints.

`checkpoints` writes these files, and takes one over to resume its drill. A `folder` parameter is the directory of the
checkpoints. Where a field has `name=`, that name is its key in the file.
"""

import os
import re
import time
from pathlib import Path
from typing import Any, Literal

import msgspec

from cluster.core.errors import UsageError
from cluster.runtime.platform.processes import is_running
from cluster.text.input_files import read_json
from cluster.text.input_limits import DRILL_BYTES_MAX
from scenarios.drill.model.log import DrillLog
from scenarios.drill.saved.saved_drill import SavedDrill, from_document

# The checkpoint of a running drill. The name omits the incident, because the trainee may look in the directory.
CHECKPOINT_NAME = "{stamp}-open-{pid}.json"
_CHECKPOINT_SUFFIX = re.compile(r"-open-(\d{1,9})\.json\Z")
# If even the checkpoint cannot be written, its name gets the error number instead: renaming needs no disk space.
UNWRITABLE_MARK = "-errno{errno}-open-"
_UNWRITABLE_MARK = re.compile(r"-errno(\d{1,3})-open-")
DAY_S = 86_400
RESUMABLE_S = 600.0  # how long an interrupted drill can be resumed


class ResumeState(msgspec.Struct, frozen=True):
    """The state needed to resume a drill, besides its log: the time scale, each alert's baseline and the pace."""

    scale: float
    alert_baselines: dict[str, float] = msgspec.field(name="quiet")
    is_responsive: bool = False


class Checkpoint(SavedDrill, frozen=True):
    """The checkpoint of a running drill. `resume_state` is None if the drill cannot be resumed.

    `result_file` is where the trainee asked for a copy of the result, or "".
    """

    resume_state: ResumeState | None = msgspec.field(default=None, name="rest")
    result_file: str = ""

    @property
    def resumable_until_s(self) -> float:
        """The Unix time until which the drill can be resumed; 0 if it cannot."""
        return self.at_s + RESUMABLE_S if self.resume_state is not None else 0.0


class ClaimedCheckpoint(msgspec.Struct, frozen=True):
    """A checkpoint that this process has taken over to resume the drill. Updates are written to `file`."""

    file: Path
    log: DrillLog
    resume_state: ResumeState
    blind: bool
    trainee: str = ""
    result_file: str = ""


def is_active_checkpoint(path: Path) -> bool:
    """Return whether a file is the checkpoint of a running or resumable drill, whose answers must stay hidden."""
    return _is_in_progress(path) or _read_resumable(path) is not None


def describe_write_error(path: Path) -> str:
    """Return the error that the name of a checkpoint records, or ""."""
    found = _UNWRITABLE_MARK.search(path.name)
    return f"cannot write to {path.parent}: {os.strerror(int(found[1]))}" if found else ""


def list_resumable(folder: Path | None) -> list[tuple[Path, Checkpoint]]:
    """Return the interrupted drills that can still be resumed, oldest first."""
    paths = sorted(folder.glob("*.json")) if folder is not None else []
    found = [
        (path, drill) for path in paths if not _is_in_progress(path) and (drill := _read_resumable(path)) is not None
    ]
    return sorted(found, key=lambda item: item[1].at_s)


def find_expired(folder: Path | None, seed: int | None) -> Checkpoint | None:
    """Return the newest drill of the last 24 hours that is too old to resume, or None.

    If `seed` is given, consider only the drills with that seed.
    """
    paths = folder.glob("*.json") if folder is not None else ()
    found = [
        drill
        for path in paths
        if _CHECKPOINT_SUFFIX.search(path.name)
        and not _is_in_progress(path)
        and (drill := _read_checkpoint(path)) is not None
    ]
    expired = [
        drill
        for drill in found
        if drill.resume_state is not None and drill.resumable_until_s <= time.time() < drill.at_s + DAY_S
    ]
    return max(
        (drill for drill in expired if seed in (None, drill.log.plan.seed)), key=lambda drill: drill.at_s, default=None
    )


def drill_state(folder: Path | None, seed: int) -> Literal["running", "resumable", "ended"]:
    """Return the state of the drill with `seed`, according to the checkpoints in `folder`."""
    for path in folder.glob("*.json") if folder is not None else ():
        if _is_in_progress(path) and (drill := _read_checkpoint(path)) is not None and drill.log.plan.seed == seed:
            return "running"
    return "resumable" if any(drill.log.plan.seed == seed for _, drill in list_resumable(folder)) else "ended"


def _read_resumable(path: Path) -> Checkpoint | None:
    drill = _read_checkpoint(path) if _CHECKPOINT_SUFFIX.search(path.name) is not None else None
    return drill if drill is not None and time.time() < drill.resumable_until_s else None


def _read_checkpoint(path: Path) -> Checkpoint | None:
    try:
        return from_document(read_json(path, dict[str, Any], DRILL_BYTES_MAX), Checkpoint, str(path))
    except OSError, UsageError:
        return None


def _is_in_progress(path: Path) -> bool:
    """Return whether `path` is the checkpoint of a drill whose process is alive."""
    found = _CHECKPOINT_SUFFIX.search(path.name)
    return found is not None and is_running(int(found[1]))
