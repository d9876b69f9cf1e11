"""`Debrief`: the immutable data of the review screen that follows a drill."""

import msgspec

from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.report.attempt_table import Attempt
from scenarios.drill.report.review_model import Review
from scenarios.drill.scoring.rating import Rating
from scenarios.drill.scoring.score import AssessedPin


class LostPoints(msgspec.Struct, frozen=True):
    """A deduction from the score. `points` is positive."""

    points: float
    reason: str


class ScorePart(msgspec.Struct, frozen=True):
    """One component of the score: `points` out of `max_points`, and the reason, which explains any lost points."""

    name: str
    points: float
    max_points: int
    reason: str


class Mitigation(msgspec.Struct, frozen=True):
    """A setting that the trainee changed.

    Attributes:
        result: The result, such as "7 violations (batch 3) → clean (batch 4)".
        helped: True if the change reduced customer impact, and False if it made things worse. None if it made no
            difference or its effect is unknown.
    """

    setting: str
    help: str
    result: str
    helped: bool | None


class SettingEffect(msgspec.Struct, frozen=True):
    """The effect of one setting change, as measured in a separate run with only that change.

    `served_note` describes how the change affected the share of requests that were served.
    """

    setting: str
    rating: Rating
    violations: int
    was_applied: bool  # whether the trainee applied it
    served_note: str = ""


class DetailReview(msgspec.Struct, frozen=True):
    """The trainee's answer to a question that only the logs can settle, such as which order was affected.

    `answer` is "" if there was none. `accepted_text` lists the correct answers for display.
    """

    question: str
    answer: str
    is_correct: bool
    accepted_text: str


class EffectsSummary(msgspec.Struct, frozen=True):
    """What each setting change does on its own, as measured by `faultline matrix` outside the drill."""

    settings: tuple[SettingEffect, ...] = ()  # empty if the incident has not been measured
    unmitigated_violations: int = 0  # of a run without any change
    minimal_fix: tuple[str, ...] = ()  # the fewest changes that fix the incident; empty if none was found
    measured_locally: bool = False  # false for the measurements that ship with the incident
    warnings: tuple[str, ...] = ()  # why stored measurements could not be loaded


class Debrief(msgspec.Struct, frozen=True):
    slug: str
    title: str
    seed: int
    recovered: bool
    review: Review
    events: tuple[tuple[float, str], ...]  # the timeline, as (seconds since the start, text)

    total: int  # out of 100
    parts: tuple[ScorePart, ...]
    unscored_reason: str  # why the drill has no score at all; "" if it has one

    root_cause: str  # the true one
    diagnosis: str  # the root cause that the trainee chose
    is_diagnosis_correct: bool
    counter_evidence: str  # what rules out a wrong diagnosis
    key_signal: str  # the observation that identifies the root cause
    evidence: str  # a sentence that lists what the trainee marked as evidence, and the relevant log files

    mitigations: tuple[Mitigation, ...]
    lesson: str
    action_items: tuple[str, ...]  # for the post-mortem
    # None in the drill on a plain Raft cluster, where the right mitigation depends on the injected fault.
    effects: EffectsSummary | None = None

    penalties: tuple[LostPoints, ...] = ()  # subtracted from the sum of `parts`, for example for using a hint
    incomparable_reason: str = ""  # why a valid score cannot be compared with other trainees' scores
    pins: tuple[AssessedPin, ...] = ()  # the lines marked as evidence; empty under version 1 of the scoring rules
    detail_review: DetailReview | None = None  # None if no detail question was scored
    severity: int | None = None  # the declared one that was scored
    expected_severities: tuple[int, ...] = ()
    summary: str = ""  # written by the trainee
    cause: str = ""  # the value of `--cause` that repeats the drill
    command_argument: str = ""  # the slug or path that selects the incident in a suggested command
    servers: ServerOutcome | None = None  # set only in a server drill
    repair_facts: tuple[tuple[str, str], ...] = ()  # a server drill's labels and texts, in place of `mitigations`
    attempts: tuple[Attempt, ...] = ()  # see `list_attempts`
