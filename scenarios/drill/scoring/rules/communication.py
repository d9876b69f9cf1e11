"""Scores what the trainee communicated, and when.

Invariant: a statement is checked only against what the console had shown when the trainee made it.
"""

import re
from collections.abc import Iterator, Sequence

from cluster.text.durations import format_minutes
from scenarios.drill.model.action_records import ActionRecord, answers_to
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.ground_truth import total_impact
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.questions import Answer, Question, Topic, parse_answer
from scenarios.drill.scoring.rules.assessment import mitigation_time_s
from scenarios.drill.scoring.rules.timeliness import late_deduction, longest_update_gap_s
from scenarios.drill.scoring.score import COMMUNICATION_PART, Deduction, Reason, ResponseTimes
from scenarios.drill.scoring.severity import list_severities
from scenarios.drill.scoring.targets import target_times
from scenarios.drill.trainee.overview import format_severities

ANSWER_POINTS = 4  # shared by the questions, if there are any. The severity and the updates share the other points.
COUNT_TOLERANCE_FACTOR = 2  # a count is roughly right from half of the true count to twice that

# An update is free text, so only a plain claim that the incident is over counts as one. The claim must be the first
# clause of a sentence: "not resolved yet", "once it is fixed" and "checked the database, all fine" claim nothing.
_ALL_CLEAR = re.compile(
    r"(?:^(?:update:|status:)?\s*|[.;!]\s+)(?P<claim>"  # allow(prose): a trainee's free-text update
    r"(?:all|everything|it|all systems|(?:the )?(?:service|incident|issue|problem))"
    r"(?:['’]s| is| are| looks| was| has| has been)?(?: now| all| fully)?"
    r" (?:fine|good|well|ok|okay|clear|healthy|normal|back to normal|fixed|resolved|recovered|over)"
    r"|resolved|recovered|back to normal|false alarm|nothing is wrong"
    r"|(?P<no_impact>no (?:customer |user )?impact|no (?:customers|users) (?:are |were )?affected)"
    r")(?: now| again| here)?\s*(?:[.,;!]|$)",
    re.IGNORECASE,
)
_UNNOTICED_SEVERITY = 3  # by the policy, no customer notices such an incident


def communication_deductions(log: DrillLog, max_points: float, times: ResponseTimes) -> Iterator[Deduction]:
    """Yield the deductions for a missing, late or wrong severity, status update or answer."""
    if not log.alerts:
        return
    # A question is scored if it was answered, or if the drill went on for another batch.
    questions = [
        question
        for question in log.questions
        if answers_to(log.actions, question) or any(batch.began_s > question.at_s for batch in log.batches)
    ]
    points = (max_points - (ANSWER_POINTS if questions else 0)) / 2
    yield from _severity_deductions(log, points, times)
    yield _update_deduction(log, points, times)
    for question in questions:
        yield _answer_deduction(log, question, ANSWER_POINTS / len(questions))


def find_declared_severity(log: DrillLog, severities: Sequence[int]) -> int | None:
    """Return the declared severity that the score compares with the right `severities`. Every report shows this one."""
    index = _find_scored_declaration(log, severities)
    return None if index is None else int(log.actions[index].action.argument)


def _find_scored_declaration(log: DrillLog, severities: Sequence[int]) -> int | None:
    declared = [index for index, record in enumerate(log.actions) if record.action.verb == Verb.SEVERITY]
    # Lowering the severity after the recovery is not a mistake, so the one in force at that time counts too.
    mitigated_s = mitigation_time_s(log) or log.duration_s
    before = [index for index in declared if log.actions[index].at_s <= mitigated_s]
    candidates = [*before[-1:], *declared[-1:]]
    return min(candidates, key=lambda index: _measure_error(log.actions[index], severities), default=None)


def _measure_error(declaration: ActionRecord, severities: Sequence[int]) -> int:
    return min(abs(int(declaration.action.argument) - severity) for severity in severities)


def _severity_deductions(log: DrillLog, points: float, times: ResponseTimes) -> Iterator[Deduction]:
    severities = list_severities(log.rubric.severity, log)
    index = _find_scored_declaration(log, severities)
    if index is None or times.severity_s is None:
        yield Deduction(Reason.NO_SEVERITY, points, "no severity set", COMMUNICATION_PART)
        return
    error = _measure_error(log.actions[index], severities)
    lost = points * error / 2
    level = log.actions[index].action.argument
    text = f"declared SEV{level}, but the policy makes this {format_severities(severities)}"
    yield Deduction(Reason.WRONG_SEVERITY, lost, text, COMMUNICATION_PART, index)
    yield late_deduction(
        Reason.LATE_SEVERITY,
        COMMUNICATION_PART,
        points - lost,
        "severity set after",
        times.severity_s,
        target_times(log).severity_s,
    )


def _update_deduction(log: DrillLog, points: float, times: ResponseTimes) -> Deduction:
    if times.update_s is None:
        return Deduction(Reason.NO_UPDATE, points, "no status update", COMMUNICATION_PART)
    may_be_unnoticed = _UNNOTICED_SEVERITY in list_severities(log.rubric.severity, log)
    for index, record in enumerate(log.actions):
        claim = _ALL_CLEAR.search(record.action.argument) if record.action.verb == Verb.UPDATE else None
        if claim is None or (claim["no_impact"] and may_be_unnoticed):
            continue
        if not _may_be_over(log, record.at_s):
            text = f'a status update said "{claim["claim"]}" while the incident was going on'
            return Deduction(Reason.FALSE_UPDATE, points, text, COMMUNICATION_PART, index)
    return late_deduction(
        Reason.LATE_UPDATE,
        COMMUNICATION_PART,
        points,
        "no status update for",
        longest_update_gap_s(log),
        target_times(log).update_interval_s,
    )


def _last_completed_batch(log: DrillLog, at_s: float) -> BatchResult | None:
    """Return the last batch that ended between the page and `at_s`. An invalid one counts if it showed no problem."""
    completed = [batch for batch in log.batches if log.alerts[0].at_s <= batch.ended_s <= at_s]
    return next((batch for batch in reversed(completed) if batch.clean or not batch.invalid), None)


def _may_be_over(log: DrillLog, at_s: float) -> bool:
    """Return whether the last completed batch was clean, or had only the side effects of a stopgap."""
    is_measured = any(at_s <= batch.ended_s for batch in log.batches)
    if log.servers is not None and is_measured and not log.servers.is_in_outage(at_s):
        return True  # the console of a server drill shows each request at once
    last = _last_completed_batch(log, at_s)
    return last is not None and (last.clean or 0 < last.violations == last.truth.side_effect_count)


def _may_be_ongoing(log: DrillLog, at_s: float) -> bool:
    last = _last_completed_batch(log, at_s)
    if last is None or last.invalid or not last.clean:
        return True
    return any(last.ended_s < alert.at_s <= at_s for alert in log.alerts)


def _answer_deduction(log: DrillLog, question: Question, points: float) -> Deduction:
    """Check the last answer to a question, and the time until the first."""
    indexes = answers_to(log.actions, question)
    if not indexes:
        return Deduction(Reason.NO_ANSWER, points, f'no answer to "{question.text}"', COMMUNICATION_PART)
    record = log.actions[indexes[-1]]
    if truth := _find_correction(log, question, parse_answer(record.action.argument), record.at_s):
        text = f'answered {record.action.argument} to "{question.text}", but {truth}'
        return Deduction(Reason.WRONG_ANSWER, points, text, COMMUNICATION_PART, indexes[-1])
    return late_deduction(
        Reason.LATE_ANSWER,
        COMMUNICATION_PART,
        points,
        f'answered "{question.text}" after',
        log.elapsed_s(question.at_s, log.actions[indexes[0]].at_s),
        target_times(log).update_interval_s,
    )


def _find_correction(log: DrillLog, question: Question, answer: Answer, at_s: float) -> str:
    """Return the true fact if an answer given at `at_s` is wrong, and otherwise ""."""
    match question.topic:
        case Topic.ONGOING if answer.value:
            return "" if _may_be_ongoing(log, at_s) else "the impact had stopped"
        case Topic.ONGOING:
            ongoing = "customers were still affected" if log.servers is None else "requests or probes still failed"
            return "" if _may_be_over(log, at_s) else ongoing
        case Topic.AFFECTED:
            # The trainee may count distinct items, or add up the counts that the console shows for each batch.
            when_asked = total_impact([batch.truth for batch in _impacted_batches(log, question.at_s)])
            when_answered = sum(batch.truth.impact or 0 for batch in _impacted_batches(log, at_s))
            if when_asked / COUNT_TOLERANCE_FACTOR <= answer.value <= when_answered * COUNT_TOLERANCE_FACTOR:
                return ""
            return f"there were {when_asked:,} at the time of the question"
        case Topic.SINCE:
            impacted = _impacted_batches(log, question.at_s)
            return _correct_start(log, answer, at_s, impacted[0]) if impacted else ""


def _impacted_batches(log: DrillLog, until_s: float) -> list[BatchResult]:
    return [batch for batch in log.valid_affected_batches if not batch.clean and batch.began_s <= until_s]


def _correct_start(log: DrillLog, answer: Answer, at_s: float, first_impacted: BatchResult) -> str:
    """Accept any moment from the end of the last healthy batch to the end of the first batch with impact."""
    healthy = [batch for batch in log.batches if batch.number < first_impacted.number and not batch.affected]
    if answer.is_batch:
        is_right = max((batch.number for batch in healthy), default=0) < answer.value <= first_impacted.number
    else:
        from_s = max((batch.ended_s for batch in healthy), default=0.0)
        meanings_s = [answer.value] * answer.is_clock_time + [at_s - answer.value] * answer.is_age
        # The console shows whole seconds.
        is_right = any(int(from_s) <= began_s <= first_impacted.ended_s + 1 for began_s in meanings_s)
    period = f"{format_minutes(first_impacted.began_s)} and {format_minutes(first_impacted.ended_s)}"
    return "" if is_right else f"it began between {period}"
