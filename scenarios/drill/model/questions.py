"""The questions that a stakeholder asks during a drill, and the forms of their answers.

The form of an answer identifies its question: "yes", "120" and "1:20" each fit one topic. So `answer` needs no
question number, and a script can answer without knowing the order of the questions.
"""

# allow-file(prose): parses a trainee's free-text answer

import re
from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple
from zlib import crc32

import msgspec

from cluster.core.errors import UsageError
from scenarios.drill.model.batch_result import BatchResult

QUESTION_LEVEL_MIN = 2
ONGOING_QUESTION_BATCH = 4  # counted from the page; a clean batch prompts the question sooner


class Topic(StrEnum):
    AFFECTED = "affected"
    SINCE = "since"
    ONGOING = "ongoing"


_ANSWER_FORMS = {
    Topic.AFFECTED: "a number",
    Topic.SINCE: "a time such as 1:20",
    Topic.ONGOING: "yes or no",
}
_UNITS = "one two three four five six seven eight nine"
_TEENS = "ten eleven twelve thirteen fourteen fifteen sixteen seventeen eighteen nineteen"
_TENS = "twenty thirty forty fifty sixty seventy eighty ninety"
_NUMBER_WORDS = dict(zip(f"zero {_UNITS} {_TEENS} {_TENS}".split(), (*range(20), *range(20, 100, 10)), strict=True))
_MULTIPLIERS = {"dozen": 12, "hundred": 100, "thousand": 1_000, "k": 1_000}
_NUMBER = r"[0-9]{1,15}(?:\.[0-9]+)?"
_YES_OR_NO = re.compile(
    r"(?P<yes>y|yes|yeah|yep|yup|still|ongoing)\b|(?:n|no|nope|not any ?more|not now)\b(?! idea| more than)"
)
_BATCH = re.compile(r"\bbatch ?([0-9]{1,4})\b")
_CLOCK = re.compile(r"(?<![0-9:])([0-9]{1,4}):([0-5][0-9])(?![0-9:])")
_DURATION = re.compile(rf"({_NUMBER}) ?(?:(m|mins?|minutes?)|s|secs?|seconds?)(?![a-z])")
_DURATION_REST = re.compile(r"(?: and)? ([0-5]?[0-9])\b(?! ?[sm])")  # the 20 of "1 minute 20"
_COUNT = re.compile(rf"(?<![\w.:-])({_NUMBER})(?:(?:-| to | or )({_NUMBER}))?(?![\w:%]|\.[0-9]| %| percent| ms)")
_TIME_AGO = re.compile(r"\b(?:ago|for|last|past)\b")
# Saved drills were scored with "45 s" as a time on the clock, so that form cannot also be an age.
_CLOCK_ONLY = re.compile(r"\b(?:since|at|from|in|into|after)\b|[0-9] ?s\b")
_COUNT_IN_PERIOD = re.compile(rf"^[a-z~ ]*{_NUMBER}(?! ?(?:m|s|mins?|secs?|minutes?|seconds?)\b)[a-z ]* (?:in|since) ")


class Question(msgspec.Struct, frozen=True):
    """A question, asked `at_s` seconds after the drill started."""

    at_s: float
    topic: Topic
    text: str

    @property
    def prompt(self) -> str:
        """The question, followed by the form of its answer."""
        return f"{self.text} Answer with {_ANSWER_FORMS[self.topic]}."


class Answer(NamedTuple):
    """A parsed answer. `value` is a count, seconds, a batch number if `is_batch`, or 1 and 0 for yes and no.

    Attributes:
        is_clock_time: Whether the seconds may be a time on the drill's clock.
        is_age: Whether they may be the time since the incident began. "45 seconds" can mean either.
    """

    topic: Topic
    value: float
    is_batch: bool = False
    is_clock_time: bool = True
    is_age: bool = False


def parse_answer(text: str) -> Answer:
    """Parse the argument of the `answer` command, which may be a sentence. Raise `UsageError` if it fits no topic."""
    words = _spell_with_digits(" ".join(text.lower().split()))
    if match := _YES_OR_NO.match(re.sub(r"^(?:(?:about|roughly|around|since|at) |~)*", "", words)):
        return Answer(Topic.ONGOING, 1 if match["yes"] else 0)
    if match := _COUNT_IN_PERIOD.match(words):  # such as "120 orders in the last minute"
        words = match[0]
    if match := _BATCH.search(words):
        return Answer(Topic.SINCE, int(match[1]), is_batch=True)
    is_age = bool(_TIME_AGO.search(words))
    if match := _CLOCK.search(words):
        is_age = words.startswith(" ago", match.end()) or words[: match.start()].endswith("for ")
        return Answer(Topic.SINCE, 60 * int(match[1]) + int(match[2]), is_clock_time=not is_age, is_age=is_age)
    if durations := [*_DURATION.finditer(words)]:
        seconds = sum(float(each[1]) * (60 if each[2] else 1) for each in durations)
        if durations[-1][2] and (rest := _DURATION_REST.match(words, durations[-1].end())):
            seconds += int(rest[1])
        return Answer(Topic.SINCE, seconds, is_clock_time=not is_age, is_age=is_age or not _CLOCK_ONLY.search(words))
    if match := _COUNT.search(words):
        return Answer(Topic.AFFECTED, (float(match[1]) + float(match[2] or match[1])) / 2)
    raise UsageError(f"answer: expected yes, no, a number, or a time such as 1:20, not {text!r}")


def _spell_with_digits(text: str) -> str:
    """Rewrite each number as plain digits, such as "forty-five", "a dozen", "1,200", "1.2k" or "half a minute"."""
    text = text.replace("half a minute", "30 seconds").replace("a minute and a half", "90 seconds")
    text = re.sub(r"\ba couple(?: of)?\b", "2", re.sub(r"^none\b", "0", text))
    text = re.sub(r"\ba (?=minute|second|dozen|hundred|thousand)", "1 ", text)
    text = re.sub(r"(?<=[0-9]),+(?=[0-9])|(?<=[0-9]) (?=[0-9]{3}\b)", "", text)
    text = re.sub(
        rf"\b(?:({_TENS.replace(' ', '|')})[ -](?={_UNITS.replace(' ', '|')}))?({'|'.join(_NUMBER_WORDS)})\b",
        lambda match: str(_NUMBER_WORDS.get(match[1], 0) + _NUMBER_WORDS[match[2]]),
        text,
    )
    return re.sub(
        rf"({_NUMBER}) ?({'|'.join(_MULTIPLIERS)})\b(?: and ([0-9]{{1,3}})\b)?",
        lambda match: f"{float(match[1]) * _MULTIPLIERS[match[2]] + int(match[3] or 0):.0f}",
        text,
    )


def next_question(
    asked: Sequence[Question], batches: Sequence[BatchResult], impact_unit: str, seed: int
) -> Question | None:
    """Return the question to ask now that a batch has ended, if any.

    `batches` are the valid batches that ended after the page. The first one with impact prompts a question about the
    size or the start of the incident, depending on `seed`. The second question is whether the incident is over.
    """
    if not batches or len(asked) > 1:
        return None
    last = batches[-1]
    if asked:
        is_due = last.clean or len(batches) >= ONGOING_QUESTION_BATCH
        return Question(last.ended_s, Topic.ONGOING, "Is it still happening?") if is_due else None
    if last.clean:
        return None
    if impact_unit and last.truth.impact and crc32(f"{seed}/question".encode()) % 2 == 0:
        return Question(last.ended_s, Topic.AFFECTED, f"Roughly how many {impact_unit} so far?")
    return Question(last.ended_s, Topic.SINCE, "Since when has this been going on?")
