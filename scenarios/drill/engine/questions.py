"""The questions that a stakeholder asks during a drill, and the forms of their answers.

The form of an answer identifies its question: "yes", "120" and "batch 3" each fit one topic. So `answer` needs no
question number, and a script can answer without knowing the order of the questions.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple
from zlib import crc32

import msgspec

from cluster.core.errors import UsageError
from scenarios.drill.engine.batch_result import BatchResult

QUESTION_LEVEL_MIN = 2
ONGOING_QUESTION_BATCH = 4  # counted from the page; a clean batch prompts the question sooner


class Topic(StrEnum):
    AFFECTED = "affected"
    SINCE = "since"
    ONGOING = "ongoing"


_ANSWER_FORMS = {
    Topic.AFFECTED: "a number",
    Topic.SINCE: "a time such as 1:20, or `batch N`",
    Topic.ONGOING: "yes or no",
}
_ANSWER = re.compile(
    r"(?:(?:about|roughly|around|since|at) |~)*"
    r"(?:(?P<yes>y|yes)|(?P<no>n|no)|batch ?(?P<batch>[0-9]{1,4})|(?P<minutes>[0-9]{1,4}):(?P<rest>[0-5][0-9])"
    r"|(?P<seconds>[0-9]{1,6}(?:\.[0-9]+)?) ?s|(?P<count>[0-9][0-9,]{0,14}))[.!]?"
)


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
    """A parsed answer. `value` is a count, seconds, a batch number if `is_batch`, or 1 and 0 for yes and no."""

    topic: Topic
    value: float
    is_batch: bool = False


def parse_answer(text: str) -> Answer:
    """Parse the argument of the `answer` command. Raise `UsageError` if it fits no topic."""
    match = _ANSWER.fullmatch(" ".join(text.lower().split()))
    if match is None:
        raise UsageError(f"answer: expected yes, no, a number, a time such as 1:20, or `batch N`, not {text!r}")
    if match["count"]:
        return Answer(Topic.AFFECTED, int(match["count"].replace(",", "")))
    if match["batch"]:
        return Answer(Topic.SINCE, int(match["batch"]), is_batch=True)
    if match["minutes"]:
        return Answer(Topic.SINCE, 60 * int(match["minutes"]) + int(match["rest"]))
    if match["seconds"]:
        return Answer(Topic.SINCE, float(match["seconds"]))
    return Answer(Topic.ONGOING, 1 if match["yes"] else 0)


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
