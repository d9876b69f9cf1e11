"""Stores on-call drills, one JSON file each, and schedules when each incident is due for practice again.

The schedule uses spaced repetition: each success lengthens the interval (`REVIEW_INTERVAL_DAYS`). Consecutive drills
also alternate between families, the groups of incidents on one topic.

A checkpoint is the file of a drill that is still running or was interrupted. The drill can be resumed from it.

Invariant: a saved drill stays readable in every later version of faultline (see `FORMAT`). A file from a newer version
is rejected with a one-line error, never partly read.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Literal

import msgspec

from cluster.core.errors import EnvironmentFailed, NewerFormat, UsageError
from cluster.runtime.platform import is_running
from cluster.text.documents import DocumentError, decode_json
from cluster.text.input_files import read_json, read_text
from cluster.text.input_limits import DRILL_BYTES_MAX
from scenarios.drill.effects import Effects, load_effects
from scenarios.drill.lab.faults import LAB
from scenarios.drill.log import DrillLog
from scenarios.drill.plan import LEVELS
from scenarios.drill.score import MAX_POINTS, PART_NAMES, Score
from scenarios.drill.scoring import CURRENT_RULES_VERSION, score_drill
from scenarios.drill.team import Team
from scenarios.record_writer import write_atomically
from scenarios.spec.model import IncidentSpec

FORMAT = 3  # the newest version of the file format; only team drills need it
SOLO_FORMAT = 2  # the version in which a drill without a team is saved
SAVED_DRILLS_MAX = 1_000
# The checkpoint of a running drill. The name omits the incident, because the trainee may look in the directory.
CHECKPOINT_NAME = "{stamp}-open-{pid}.json"
_CHECKPOINT_SUFFIX = re.compile(r"-open-(\d{1,9})\.json\Z")
# Days until an incident is due again after 1, 2, 3, ... consecutive successes. After a failure it is due the next day.
REVIEW_INTERVAL_DAYS = (1, 3, 7, 21, 60)
DUE_MAX = 3  # a longer list of due incidents discourages practice
DAY_S = 86_400
RESUMABLE_S = 600.0  # how long an interrupted drill can be resumed
_UNIX_TIME_MAX_S = 2**35  # the year 3058: later dates overflow the time functions of some platforms


class SavedDrill(msgspec.Struct, frozen=True):
    """A drill as stored on disk.

    Attributes:
        format: The version of the file format.
        at_s: When it ended, as Unix time.
        blind: Whether the incident's name was hidden from the trainee until the debrief.
        ended: False if it was interrupted; the log then holds the batches completed until then.
        trainee: The trainee's name; empty if none was given.
        spec: The incident spec at the time of the drill, so that reports need not load the incident. None in format 1.
        effects: The incident's measured effects at that time, if it had any.
    """

    format: int
    at_s: float
    blind: bool
    log: DrillLog
    score: Score
    ended: bool = True
    trainee: str = ""
    spec: IncidentSpec | None = None
    effects: Effects | None = None

    @property
    def has_final_score(self) -> bool:
        """Whether the drill reflects the trainee's performance: it was finished and has a valid score."""
        return self.ended and not self.score.unscored_reason

    @property
    def is_own_practice(self) -> bool:
        """Whether the drill counts toward the practice schedule: it has a final score and is not a team drill."""
        return self.has_final_score and not self.log.responders

    @property
    def responder_label(self) -> str:
        """Who responded: the trainee's name, `Ann + Bob` for a team, or "" if no name was given.

        A name that was given to a whole team comes first: `Blue (Ann + Bob)`.
        """
        responders = " + ".join(self.log.responders)
        return (
            f"{self.trainee} ({responders})" if self.trainee and self.log.is_team_effort else responders or self.trainee
        )

    @property
    def succeeded(self) -> bool:
        """Whether the trainee finished, restored the service and found the root cause and any detail asked for."""
        score = self.score
        return self.ended and score.recovered and score.is_diagnosis_correct and score.is_detail_correct is not False


class ResumeState(msgspec.Struct, frozen=True):
    """The state needed to resume a drill, besides its log: the time scale and the baseline of each alert's metric."""

    scale: float
    alert_baselines: dict[str, float] = msgspec.field(name="quiet")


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
    """A checkpoint that this process has claimed. `file` is where further checkpoints are written."""

    file: Path
    log: DrillLog
    resume_state: ResumeState
    blind: bool
    trainee: str = ""
    result_file: str = ""


class _FormatHeader(msgspec.Struct, frozen=True):
    format: int


def format_version(log: DrillLog) -> int:
    """Return the file format version in which to save a drill.

    A team drill gets the newer version, so that earlier faultline releases reject it instead of reading it as solo.
    """
    return FORMAT if log.members else SOLO_FORMAT


def save(folder: Path, drill: SavedDrill) -> Path:
    """Save a drill, prune the history to `SAVED_DRILLS_MAX`, and return the path.

    Raise `EnvironmentFailed` if the file cannot be written.
    """
    path = folder / f"{time.strftime('%Y%m%d-%H%M%S', time.localtime(drill.at_s))}-{drill.log.plan.slug}.json"
    write(path, drill)
    for old in sorted(folder.glob("*-*-*.json"))[:-SAVED_DRILLS_MAX]:
        old.unlink(missing_ok=True)
    return path


def write(path: Path, drill: SavedDrill) -> None:
    """Write a drill atomically, creating its directory. Raise `EnvironmentFailed` on error."""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    except OSError as error:
        raise EnvironmentFailed(f"cannot create {path.parent}: {error.strerror}") from error
    write_atomically(path, msgspec.json.format(msgspec.json.encode(drill), indent=1) + b"\n")


def score_and_save(
    log: DrillLog, spec: IncidentSpec, folder: Path | None, *, blind: bool, trainee: str = ""
) -> SavedDrill:
    """Score a finished drill, and save it unless `folder` is None."""
    effects = None if spec.slug == LAB else load_effects(None, spec.slug)
    score = score_drill(log, spec.drill)
    drill = SavedDrill(format_version(log), time.time(), blind, log, score, trainee=trainee, spec=spec, effects=effects)
    if folder is not None:
        save(folder, drill)
    return drill


def read(path: Path) -> SavedDrill:
    """Read a saved drill. Raise `UsageError` if the file is invalid or from a newer version of faultline."""
    text = read_text(str(path), DRILL_BYTES_MAX)
    try:
        version = decode_json(text, _FormatHeader).format
        if version > FORMAT:
            raise NewerFormat(str(path), "drill", version, FORMAT)
        drill = decode_json(text, SavedDrill)
    except DocumentError as error:
        raise UsageError(f"{error.location(str(path))}: not a saved drill: {error.reason}") from None
    if problem := validate(drill):
        raise UsageError(f"{path}: not a saved drill: {problem}")
    return drill


def validate(drill: SavedDrill) -> str:
    """Describe the first field that has the right type but an impossible value. Return "" if there is none."""
    if not 0 <= drill.at_s <= _UNIX_TIME_MAX_S:
        return f"at_s is {drill.at_s:g}: expected a Unix timestamp in seconds"
    if drill.log.plan.level not in LEVELS:
        return f"log.plan.level is {drill.log.plan.level}: expected one of {', '.join(map(str, LEVELS))}"
    if drill.log.target_multiplier <= 0:
        return f"log.pars is {drill.log.target_multiplier:g}: expected a positive number"
    if not 1 <= drill.log.rules_version <= CURRENT_RULES_VERSION:
        return f"log.rules is {drill.log.rules_version}: expected a version from 1 to {CURRENT_RULES_VERSION}"
    if drill.spec is not None and sum(diagnosis.right for diagnosis in drill.spec.drill.diagnoses) != 1:
        return "spec.drill.diagnosis: expected exactly one right diagnosis"
    try:
        Team(drill.log.members)
    except UsageError as error:
        return f"log.team: {error}"
    return _describe_invalid_score_field(drill.score, len(drill.log.actions))


def _describe_invalid_score_field(score: Score, action_count: int) -> str:
    for part, points in score.max_points.items():
        if part not in PART_NAMES or points <= 0:
            return f"score.max_points[{part!r}] is {points}: expected a known score part and a positive number"
    for index in (*(item.action for item in score.deductions), *(item.action for item in score.changes)):
        if index is not None and not 0 <= index < action_count:
            return f"score refers to action {index}, but log.deeds has {action_count} actions"
    required = (*MAX_POINTS, *score.max_points)
    return next((f"score.parts is missing {part!r}" for part in required if part not in score.parts), "")


def load_all(folder: Path | None) -> tuple[list[SavedDrill], list[str]]:
    """Return the readable drills, oldest first, and one error message per unreadable file.

    Drills that are running, still resumable, or were interrupted before their first batch are omitted.
    """
    found = list[SavedDrill]()
    errors = list[str]()
    for path in sorted(folder.glob("*.json")) if folder is not None else ():
        if is_active_checkpoint(path):
            continue
        try:
            found.append(read(path))
        except UsageError as error:
            errors.append(str(error))
    return sorted((drill for drill in found if drill.ended or drill.log.batches), key=lambda drill: drill.at_s), errors


def is_active_checkpoint(path: Path) -> bool:
    """Return whether a file is the checkpoint of a running or resumable drill, whose answers must stay hidden."""
    return _is_in_progress(path) or _read_resumable(path) is not None


def list_resumable(folder: Path | None) -> list[tuple[Path, Checkpoint]]:
    """Return the interrupted drills that can still be resumed, oldest first."""
    paths = sorted(folder.glob("*.json")) if folder is not None else []
    found = [
        (path, drill) for path in paths if not _is_in_progress(path) and (drill := _read_resumable(path)) is not None
    ]
    return sorted(found, key=lambda item: item[1].at_s)


def find_expired(folder: Path | None, seed: int | None) -> Checkpoint | None:
    """Return the newest drill of the last 24 hours whose time to resume has expired, optionally by seed."""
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
        drill = read_json(path, Checkpoint, DRILL_BYTES_MAX)
    except (OSError, UsageError):
        return None
    return drill if drill.format <= FORMAT and not validate(drill) else None


def _is_in_progress(path: Path) -> bool:
    """Return whether `path` is the checkpoint of a drill whose process is alive."""
    found = _CHECKPOINT_SUFFIX.search(path.name)
    return found is not None and is_running(int(found[1]))


def next_due_s(drills: Sequence[SavedDrill]) -> float:
    """Return when an incident is next due, given its drills in time order.

    The interval grows with each consecutive drill that succeeded without hints. Any other drill resets the interval.
    """
    successes = 0
    for drill in drills:
        successes = successes + 1 if drill.succeeded and not drill.score.hints else 0
    return drills[-1].at_s + REVIEW_INTERVAL_DAYS[min(max(successes - 1, 0), len(REVIEW_INTERVAL_DAYS) - 1)] * DAY_S


def due_times_by_slug(drills: Sequence[SavedDrill]) -> dict[str, float]:
    """Return the due time of each practised incident, by slug."""
    by_slug: dict[str, list[SavedDrill]] = {}
    for drill in drills:
        if drill.is_own_practice:
            by_slug.setdefault(drill.log.plan.slug, []).append(drill)
    return {slug: next_due_s(past_drills) for slug, past_drills in by_slug.items()}


def list_due_drills(specs: Iterable[IncidentSpec], drills: Sequence[SavedDrill], now_s: float) -> list[SavedDrill]:
    """Return the last drill of up to `DUE_MAX` due incidents: the most overdue first, and one per family."""
    families = {spec.slug: spec.scenario.family for spec in specs}
    last = {drill.log.plan.slug: drill for drill in drills if drill.is_own_practice}
    found: dict[str, SavedDrill] = {}
    for slug, at_s in sorted(due_times_by_slug(drills).items(), key=lambda item: item[1]):
        if at_s <= now_s:
            found.setdefault(families.get(slug, slug), last[slug])
    return [*found.values()][:DUE_MAX]


def next_due_incident(
    specs: Iterable[IncidentSpec], drills: Sequence[SavedDrill], now_s: float, tie_breaker: int
) -> IncidentSpec:
    """Pick the incident to practise next. `tie_breaker` selects among equally suitable incidents.

    Due and unpractised incidents come first. Among them, prefer a different family from the last drill, and then the
    most overdue.
    """
    drills = [drill for drill in drills if drill.is_own_practice]
    by_slug = {spec.slug: [drill for drill in drills if drill.log.plan.slug == spec.slug] for spec in specs}
    families = {spec.slug: spec.scenario.family for spec in specs}
    last_family = families.get(drills[-1].log.plan.slug, "") if drills else ""

    def order(spec: IncidentSpec) -> tuple[bool, bool, float]:
        past_drills = by_slug[spec.slug]
        overdue_s = now_s - next_due_s(past_drills) if past_drills else 0.0
        return overdue_s < 0, families[spec.slug] == last_family, -overdue_s

    ordered = sorted(specs, key=order)
    tied = [spec for spec in ordered if order(spec) == order(ordered[0])]
    return tied[tie_breaker % len(tied)]
