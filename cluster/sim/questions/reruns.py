"""Answers a question by rerunning both of its sides with several seeds.

All reruns share the run up to the fork, including the timers that are running and the messages in flight. So the answer
is about this moment of this run, and not about such faults in general.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from cluster.causes.debug_commands import QUESTION_SEEDS_MIN, ResizeFault
from cluster.core.errors import UsageError
from cluster.sim.overrides import Prolong, Reseed
from cluster.sim.questions.answer import Answer
from cluster.sim.questions.faults import format_duration
from cluster.sim.questions.measures import compare_sides, find_typical_rerun
from cluster.sim.questions.observation import RUN_ENDS, Observation, Observer
from cluster.sim.questions.question import Question
from cluster.sim.questions.sentence import build_sentence

# All reruns together get about two CPU seconds. The budget is in steps, so that every machine gives the same answer.
_STEPS_BUDGET = 55_000
_DEFAULT_SEEDS_MAX = 10

Observe = Callable[[Sequence[str]], Observation]  # continues from the fork with these overrides


def answer_question(
    question: Question,
    observe: Observe | None = None,
    on_progress: Callable[[int, int], None] = lambda done, total: None,
) -> Answer:
    """Rerun both sides and compare them. By default, each rerun is simulated from step 0."""
    observe = observe or partial(_replay_and_observe, question)
    actual = observe([line for line in question.setup.overrides if line not in question.earlier])
    if actual.stop_reason != RUN_ENDS:
        _check_change_is_reached(question, actual)
    seeds = question.seeds or _choose_seed_count(actual)
    original = []
    changed = []
    for index in range(seeds):
        shared = _list_shared_overrides(question, actual, index)
        on_progress(2 * index, 2 * seeds)
        changed.append(observe([*shared, question.change]))
        on_progress(2 * index + 1, 2 * seeds)
        original.append(observe(shared))
    shortest = min([*original, *changed], key=lambda seen: seen.end_us)
    _check_change_is_reached(question, shortest)
    measures = compare_sides(original, changed, shortest.end_us)
    typical = find_typical_rerun(measures)
    setup = question.build_setup([*_list_shared_overrides(question, actual, typical), question.change])
    return Answer(
        sentence=build_sentence(question.premise, measures, changed, actual=actual, shortest=shortest),
        premise=question.premise,
        fault=question.fault.text if question.fault else "",
        seeds=seeds,
        start_us=question.start_us,
        end_us=shortest.end_us,
        stop_reason=shortest.stop_reason,
        measures=measures,
        original=actual,
        changed=changed[typical],
        overrides=setup.overrides,
    )


def _replay_and_observe(question: Question, overrides: Sequence[str]) -> Observation:
    return Observer(question).observe(overrides)


def _check_change_is_reached(question: Question, seen: Observation) -> None:
    """Raise `UsageError` if the comparison stops so early that "no effect" would be a misleading answer."""
    if seen.end_us <= question.differs_from_us:
        elapsed = format_duration(seen.end_us - seen.start_us)
        raise UsageError(
            f"nothing to compare: {seen.stop_reason} after {elapsed}, before this change can matter; "
            "try a shorter duration, or remove a later fault with 'drop fault N'"
        )


def _choose_seed_count(actual: Observation) -> int:
    affordable = _STEPS_BUDGET // (2 * max(1, actual.steps))
    return max(QUESTION_SEEDS_MIN, min(affordable, _DEFAULT_SEEDS_MAX))


def _list_shared_overrides(question: Question, actual: Observation, index: int) -> list[str]:
    """Return the overrides of both sides in the pair of reruns at `index`."""
    lines = [
        question.format_override(Reseed(index + 1)),
        *question.later,
        question.format_override(Prolong(question.end_us - question.fork_us)),
    ]
    fault = question.fault
    if fault is not None and actual.stop_reason == RUN_ENDS and fault.at_us + fault.duration_us >= actual.end_us:
        # The run's final heal ended the fault. A rerun is prolonged, so it must end the fault itself.
        lines.append(question.format_override(ResizeFault(fault.id, max(1, fault.duration_us))))
    return lines
