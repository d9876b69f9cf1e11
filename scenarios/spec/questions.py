"""Multiple-choice questions for the audience of a demo, built from an incident spec: outcome, root cause and fix.

Invariants:
- An answer's text excludes its explanation, because the explanation would reveal whether the answer is correct.
- Answers are ordered by a hash of their text, so the order is stable and does not reveal the right one.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING
from zlib import crc32

import msgspec

from scenarios.spec.diagnoses import split_reason

if TYPE_CHECKING:  # the dashboard imports this module before its first frame, and must not load the spec parser
    from scenarios.spec.model import IncidentSpec

HARMFUL_MAX = 2  # harmful actions offered as wrong answers to the question about the fix
CAUSES_MAX = 4  # root causes offered, including the right one
FIX_QUESTION = "Which change fixes the failure?"


class Answer(msgspec.Struct, frozen=True):
    """One possible answer to a question. `right` means correct. `explanation` is shown after the audience chooses."""

    text: str
    right: bool
    explanation: str = ""


class Questions(msgspec.Struct, frozen=True):
    """The questions about one incident.

    Attributes:
        headline: A short introduction to the incident. It is empty if the spec has no `[demo]` table.
        outcome_question: The question about the outcome. It is empty if the spec has no `[demo]` table.
        outcomes: The possible answers to `outcome_question`.
        objective: The goal that the affected service is meant to meet.
        alerts: The alerts that the on-call engineer saw.
        causes: The candidate root causes.
        fixes: The candidate fixes.
    """

    headline: str = ""
    outcome_question: str = ""
    outcomes: tuple[Answer, ...] = ()
    objective: str = ""
    alerts: tuple[str, ...] = ()
    causes: tuple[Answer, ...] = ()
    fixes: tuple[Answer, ...] = ()

    @property
    def opening(self) -> tuple[str, tuple[Answer, ...]]:
        """The question that precedes the broken run, and its answers."""
        return (self.outcome_question, self.outcomes) if self.headline else ("What is the root cause?", self.causes)


def letter_of(index: int) -> str:
    """Return the keyboard key for the answer at `index`: "a" for 0. It is lowercase, as `A` restarts the incident."""
    return "abcdefgh"[index]


def describe_right_answer(answers: Sequence[Answer]) -> str:
    """Return "Answer b: all ten", or "" if no answer is right."""
    return next((f"Answer {letter_of(i)}: {each.text}" for i, each in enumerate(answers) if each.right), "")


def build_questions(spec: IncidentSpec) -> Questions:
    """Build the questions.

    The candidate fixes are the correct fix, at most one partial mitigation, and up to `HARMFUL_MAX` harmful actions.
    """
    drill = spec.drill
    diagnoses = sorted(drill.diagnoses, key=lambda diagnosis: not diagnosis.right)[:CAUSES_MAX]
    causes = tuple(Answer(diagnosis.text, diagnosis.right, diagnosis.why_not) for diagnosis in diagnoses)
    fixes = (
        _parse_answer(next(iter(drill.fixing_actions), "") or _describe_fixed_variant(spec), right=True),
        *(
            _parse_answer(text, right=False)
            for text in (*drill.mitigating_actions[:1], *drill.harmful_actions[:HARMFUL_MAX])
        ),
    )
    questions = Questions(
        objective=spec.report.goal,
        alerts=drill.alert_descriptions or tuple(alert.name for alert in drill.alert_rules),
        causes=_sort_by_hash(causes),
        fixes=_sort_by_hash(fixes),
    )
    if spec.demo is None:
        return questions
    outcomes = (
        Answer(spec.demo.correct_answer, right=True),
        *(Answer(text, right=False) for text in spec.demo.wrong_answers),
    )
    return msgspec.structs.replace(
        questions, headline=spec.demo.summary, outcome_question=spec.demo.question, outcomes=_sort_by_hash(outcomes)
    )


def _describe_fixed_variant(spec: IncidentSpec) -> str:
    changes = [f"{setting.name}={setting.fixed}" for setting in spec.settings if setting.fixed != setting.broken]
    return f"Set {', '.join(changes)}"


def _parse_answer(entry: str, *, right: bool) -> Answer:
    text, explanation = split_reason(entry)
    return Answer(text, right, explanation)


def _sort_by_hash(answers: Iterable[Answer]) -> tuple[Answer, ...]:
    return tuple(sorted(answers, key=lambda answer: crc32(answer.text.encode())))
