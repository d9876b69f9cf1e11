"""Checkpoints a running drill, so that it can be resumed after its terminal, process or machine is lost.

A checkpoint is a file with the state of the drill so far. An interrupted drill stays resumable for a few minutes
(`resumable.list_resumable`). After that, the drill history lists it as unfinished, with the batches that it completed.

Invariants:
- A drill that ends normally, or that the trainee quits, leaves no checkpoint.
- Only one terminal can claim a checkpoint.
"""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from cluster.core.errors import EnvironmentFailed, FaultlineError
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.saved.resumable import (
    CHECKPOINT_NAME,
    UNWRITABLE_MARK,
    Checkpoint,
    ClaimedCheckpoint,
    list_resumable,
)
from scenarios.drill.saved.saved_drill import FORMAT, write
from scenarios.drill.scoring.scorer import score_drill
from scenarios.spec.model import IncidentSpec


def claim_checkpoint(folder: Path | None, seed: int | None) -> ClaimedCheckpoint | None:
    """Claim the newest resumable drill (with `seed`, if given) by renaming its checkpoint file.

    `folder` is the directory that holds the checkpoints. Return None if no drill can be resumed.
    """
    for path, drill in reversed(list_resumable(folder)):
        if seed in (None, drill.log.plan.seed) and drill.resume_state is not None:
            claimed = _checkpoint_path(path.parent)
            with suppress(FileNotFoundError):  # another terminal claimed it first
                path.rename(claimed)
                return ClaimedCheckpoint(
                    claimed, drill.log, drill.resume_state, drill.blind, drill.trainee, drill.result_file
                )
    return None


@contextmanager
def checkpointing(
    folder: Path | None,
    session: DrillSession,
    spec: IncidentSpec,
    *,
    blind: bool,
    resumed: ClaimedCheckpoint | None = None,
    trainee: str = "",
    result_file: str = "",
) -> Iterator[Path | None]:
    """Write a checkpoint after each drill event and yield its path, or yield None if `folder` is None.

    The file is removed when the block ends normally or with `KeyboardInterrupt`. Any other exception keeps the file, so
    that the drill can be resumed. If the caller uses another exception to end the drill for good, the caller must
    remove the file.

    Args:
        blind: Whether the incident's name is hidden from the trainee until the debrief.
        resumed: The checkpoint of the drill that is being resumed, if any.
        result_file: Where the trainee asked for a copy of the result, or "".
    """
    if folder is None:
        yield None
        return
    path = resumed.file if resumed is not None else _checkpoint_path(folder)
    if resumed is not None:
        trainee = trainee or resumed.trainee
        result_file = result_file or resumed.result_file

    def build_checkpoint(stop_reason: str = "") -> Checkpoint:
        log = session.log()
        return Checkpoint(
            FORMAT,
            time.time(),
            blind,
            log,
            score_drill(log),
            ended=False,
            trainee=trainee,
            result_file=result_file,
            spec=spec,
            stop_reason=stop_reason,
            resume_state=session.build_resume_state(),
        )

    def write_checkpoint(_: str = "") -> None:
        with suppress(EnvironmentFailed):  # a full disk is reported when the drill ends
            write(path, build_checkpoint())

    write_checkpoint()
    session.listeners.insert(0, write_checkpoint)  # an event that the trainee has seen must survive a crash
    try:
        yield path
    except KeyboardInterrupt:
        path.unlink(missing_ok=True)
        raise
    except BaseException as error:
        if stop_reason := _describe_failure(error):
            _write_after_failure(path, build_checkpoint(stop_reason))
        else:
            write_checkpoint()
        raise
    else:
        path.unlink(missing_ok=True)
    finally:
        session.listeners.remove(write_checkpoint)


def _describe_failure(error: BaseException) -> str:
    """Return the message of faultline's own error, even inside a group, or "" for any other, such as a cancellation."""
    if isinstance(error, BaseExceptionGroup):
        return next(filter(None, map(_describe_failure, error.exceptions)), "")
    return str(error) if isinstance(error, FaultlineError) else ""


def _write_after_failure(path: Path, checkpoint: Checkpoint) -> None:
    """Write the last checkpoint. If that fails too, keep the previous one and record the cause in its name."""
    try:
        write(path, checkpoint)
    except EnvironmentFailed as error:
        if isinstance(cause := error.__cause__, OSError) and cause.errno:
            with suppress(OSError):  # no checkpoint was ever written, or the directory is read-only
                path.rename(path.with_name(path.name.replace("-open-", UNWRITABLE_MARK.format(errno=cause.errno))))


def _checkpoint_path(folder: Path) -> Path:
    return folder / CHECKPOINT_NAME.format(stamp=time.strftime("%Y%m%d-%H%M%S"), pid=os.getpid())
