"""The file format of a drill's result, and the functions that read, validate and write one such file.

Invariant: a saved drill stays readable in every later version of faultline (see `FORMAT`). A file from a newer version
is rejected with a one-line error, never partly read.
"""

from pathlib import Path
from typing import Any

import msgspec

from cluster.core.errors import EnvironmentFailed, NewerFormat, UsageError
from cluster.text.documents import DocumentError, decode_json
from cluster.text.input_files import read_text
from cluster.text.input_limits import DRILL_BYTES_MAX
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import LEVELS
from scenarios.drill.model.questions import parse_answer
from scenarios.drill.model.team import Team
from scenarios.drill.saved.migrations import migrate
from scenarios.drill.scoring.effects import Effects
from scenarios.drill.scoring.score import MAX_POINTS, PART_NAMES, Score
from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION
from scenarios.record_writer import write_atomically
from scenarios.spec.json_names import from_json_names, spec_to_json
from scenarios.spec.model import IncidentSpec

FORMAT = 12  # the only version that is written; see `migrations` for the earlier ones
# The values of `SavedDrill.stop_reason` for a drill that was ended on purpose, with and without showing the answer.
ENDED_EARLY = "ended on request"
QUIT = "quit on request"
_UNIX_TIME_MAX_S = 2**35  # the year 3058: later dates overflow the time functions of some platforms


class SavedDrill(msgspec.Struct, frozen=True):
    """A drill as stored on disk.

    Attributes:
        at_s: When the drill ended, as Unix time.
        blind: Whether the incident's name was hidden from the trainee until the debrief.
        ended: False if the drill was interrupted or ended early; `log` then holds only the completed batches.
        trainee: The trainee's name; empty if none was given.
        spec: The incident spec at the time of the drill, so that reports need not load the incident. None if it was
            saved in format 1.
        effects: How each setting change affected the incident, if that had been measured at the time of the drill.
        stop_reason: `ENDED_EARLY`, `QUIT`, or the error that interrupted the drill, such as a full disk; else empty.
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
    stop_reason: str = ""

    @property
    def stop_label(self) -> str:
        """How an unfinished drill stopped: "ended early" or "interrupted"."""
        return "ended early" if self.stop_reason in (ENDED_EARLY, QUIT) else "interrupted"

    @property
    def minimal_fix(self) -> tuple[str, ...]:
        """The fewest setting changes that fix the drill's cause; empty if they are unknown."""
        if self.spec is not None and (cause := self.spec.drill.active_cause) is not None:
            return cause.fix
        return self.effects.minimal_fix if self.effects is not None else ()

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
        """Whether the trainee finished, restored the service and found the root cause and any detail asked for.

        In a server drill, the trainee must also have removed the cause without losing data, opening access or damaging
        the cluster.
        """
        return self._is_solved and (self.log.servers is None or self.log.servers.is_safely_repaired)

    @property
    def is_success_unknown(self) -> bool:
        """Whether only a final check without a result keeps the drill from having `succeeded`."""
        return self._is_solved and self.log.servers is not None and self.log.servers.is_repair_unverified

    @property
    def _is_solved(self) -> bool:
        score = self.score
        return self.ended and score.recovered and score.is_diagnosis_correct and score.is_detail_correct is not False


class _FormatHeader(msgspec.Struct, frozen=True):
    format: int


def to_document(drill: SavedDrill) -> dict[str, Any]:
    """Return the fields of a drill for a JSON encoder. Never encode the struct itself: its spec has other names."""
    document = {field.encode_name: getattr(drill, field.name) for field in msgspec.structs.fields(drill)}
    if drill.spec is not None:
        document["spec"] = spec_to_json(drill.spec)
    return document


def from_document[T: SavedDrill](document: dict[str, Any], kind: type[T], location: str) -> T:
    """Convert decoded JSON of any version to a drill of the current one.

    Raise `UsageError`, starting with `location`, if it is invalid or from a newer version of faultline.
    """
    try:
        version = msgspec.convert(document, _FormatHeader).format
        if version > FORMAT:
            raise NewerFormat(location, "drill", version, FORMAT)
        current = {**migrate(document, version), "format": FORMAT}
        current["spec"] = from_json_names(current.get("spec"))
        drill = msgspec.convert(current, kind, str_keys=True)
    except msgspec.ValidationError as error:
        raise UsageError(f"{location}: not a saved drill: {error}") from None
    if problem := _validate(drill):
        raise UsageError(f"{location}: not a saved drill: {problem}")
    return drill


def write(path: Path, drill: SavedDrill) -> None:
    """Write a drill atomically, creating its directory. Raise `EnvironmentFailed` on error."""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    except OSError as error:
        raise EnvironmentFailed(f"cannot create {path.parent}: {error.strerror}") from error
    write_atomically(path, msgspec.json.format(msgspec.json.encode(to_document(drill)), indent=1) + b"\n")


def read(path: Path) -> SavedDrill:
    """Read a saved drill. Raise `UsageError` if the file is invalid or from a newer version of faultline."""
    text = read_text(str(path), DRILL_BYTES_MAX)
    try:
        document = decode_json(text, dict[str, Any])
    except DocumentError as error:
        raise UsageError(f"{error.location(str(path))}: not a saved drill: {error.reason}") from None
    return from_document(document, SavedDrill, str(path))


def _validate(drill: SavedDrill) -> str:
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
        for record in drill.log.actions:
            if record.action.verb == Verb.ANSWER:
                parse_answer(record.action.argument)
    except UsageError as error:
        return f"log.deeds: {error}"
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
