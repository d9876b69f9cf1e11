"""Multiple-choice questions for the audience of a demo, built from an incident spec: outcome, root cause and fix.

Invariants:
- An answer's text excludes its explanation, because the explanation would reveal whether the answer is correct.
- Answers are ordered by a hash of their text, so the order is stable and does not reveal the right one.
"""

from collections.abc import Iterable, Iterator, Sequence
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
    """One possible answer to a question. `right` means correct. `explanation` is shown after the audience chooses.

    A wrong fix that can be run has the `settings` to apply to the broken variant, and the `rule` that it then violates.
    """

    text: str
    right: bool
    explanation: str = ""
    settings: tuple[str, ...] = ()
    rule: str = ""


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


def describe_wrong_answers(answers: Sequence[Answer]) -> list[str]:
    """Return a line such as "Not a (Increase the TTL): A pause can outlast any TTL." for each wrong answer."""
    lines = []
    for position, answer in enumerate(answers):
        if not answer.right:
            lines.append(f"Not {letter_of(position)} ({answer.text}): {answer.explanation}")
    return lines


def build_questions(spec: IncidentSpec) -> Questions:
    """Build the questions about the outcome, the root cause and the fix."""
    drill = spec.drill
    diagnoses = sorted(drill.diagnoses, key=lambda diagnosis: not diagnosis.right)[:CAUSES_MAX]
    causes = tuple(Answer(diagnosis.text, diagnosis.right, diagnosis.why_not) for diagnosis in diagnoses)
    fixes = (
        _parse_answer(next(iter(drill.fixing_actions), "") or _describe_fixed_variant(spec), right=True),
        *_list_wrong_fixes(spec),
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


def _list_wrong_fixes(spec: IncidentSpec) -> Iterator[Answer]:
    """Yield the demo's wrong fixes. If it has none, borrow one mitigation and the harmful actions from the drill."""
    if spec.demo is not None and spec.demo.wrong_fixes:
        for fix in spec.demo.wrong_fixes:
            rule = fix.rule or spec.verdict.violation_rule
            yield Answer(fix.text, right=False, explanation=fix.why_not, settings=fix.settings, rule=rule)
        return
    for entry in spec.drill.mitigating_actions[:1]:
        yield _parse_answer(entry, right=False, default_explanation="That limits the damage, but the cause remains.")
    for entry in spec.drill.harmful_actions[:HARMFUL_MAX]:
        yield _parse_answer(entry, right=False, default_explanation="That does more harm, and the cause remains.")


def _describe_fixed_variant(spec: IncidentSpec) -> str:
    changes = [f"{setting.name}={setting.fixed}" for setting in spec.settings if setting.fixed != setting.broken]
    return f"Set {', '.join(changes)}"


def _parse_answer(entry: str, *, right: bool, default_explanation: str = "") -> Answer:
    text, explanation = split_reason(entry)
    return Answer(text, right, explanation or default_explanation)


def _sort_by_hash(answers: Iterable[Answer]) -> tuple[Answer, ...]:
    return tuple(sorted(answers, key=lambda answer: crc32(answer.text.encode())))
