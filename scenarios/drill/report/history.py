"""The drill history: a directory with one JSON file for each of the most recent on-call drills."""

import re
import time
from pathlib import Path

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.runtime.retention import list_results, remove_oldest
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LAB
from scenarios.drill.saved.resumable import describe_write_error, is_active_checkpoint
from scenarios.drill.saved.saved_drill import ENDED_EARLY, FORMAT, SavedDrill, read, write
from scenarios.drill.scoring.effects import load_effects
from scenarios.drill.scoring.scorer import score_drill
from scenarios.spec.model import IncidentSpec

SAVED_DRILLS_MAX = 1_000  # years of practice; this many that succeeded are kept, and as many that did not
_NAME = re.compile(r"\d{8}-\d{6}-[a-z0-9-]+\.json")


def save(folder: Path, drill: SavedDrill) -> Path:
    """Save a drill, prune the history to `SAVED_DRILLS_MAX`, and return the path.

    Raise `EnvironmentFailed` if the file cannot be written.
    """
    path = folder / f"{time.strftime('%Y%m%d-%H%M%S', time.localtime(drill.at_s))}-{drill.log.plan.slug}.json"
    write(path, drill)
    saved = list_results(folder, _NAME)
    if len(saved) > SAVED_DRILLS_MAX:  # only then is it worth reading them all
        remove_oldest(saved, _has_succeeded, SAVED_DRILLS_MAX)
    return path


def _has_succeeded(path: Path) -> bool:
    try:
        return read(path).succeeded
    except UsageError:
        return False


def score_and_save(
    log: DrillLog, spec: IncidentSpec, folder: Path | None, *, blind: bool, trainee: str = "", stop_reason: str = ""
) -> SavedDrill:
    """Score a drill, and save it unless `folder` is None.

    `blind` records whether the incident's name was hidden from the trainee. A `stop_reason` marks it as unfinished.
    """
    effects = None if spec.slug == LAB or log.plan.cause else load_effects(None, spec.slug)
    score = score_drill(log)
    drill = SavedDrill(FORMAT, time.time(), blind, log, score, trainee=trainee, spec=spec, effects=effects)
    drill = replace(drill, ended=not stop_reason, stop_reason=stop_reason)
    if folder is not None:
        save(folder, drill)
    return drill


def load_all(folder: Path | None) -> tuple[list[SavedDrill], list[str]]:
    """Return the readable drills, oldest first, and one error message per unreadable file.

    Drills that are running or can still be resumed are omitted. So are drills that were interrupted before the first
    batch finished.
    """
    found = list[SavedDrill]()
    errors = list[str]()
    for path in sorted(folder.glob("*.json")) if folder is not None else ():
        if is_active_checkpoint(path):
            continue
        try:
            drill = read(path)
        except UsageError as error:
            errors.append(str(error))
        else:
            found.append(replace(drill, stop_reason=drill.stop_reason or describe_write_error(path)))
    shown = (drill for drill in found if drill.ended or drill.log.batches or drill.stop_reason == ENDED_EARLY)
    return sorted(shown, key=lambda drill: drill.at_s), errors
