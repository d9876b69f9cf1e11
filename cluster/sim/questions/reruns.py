"""Answers a question by rerunning both of its sides with several seeds.

All reruns share the run up to the fork. So the answer is about this state of the cluster, with its leader, its logs and
what its detectors have learned.
"""

from collections.abc import Callable, Sequence
from functools import partial

from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger.debug_commands import QUESTION_SEEDS_MIN
from cluster.sim.questions.answer import Answer
from cluster.sim.questions.measures import compare_sides, compare_zones, is_close_call
from cluster.sim.questions.notes import list_notes
from cluster.sim.questions.observation import Observation, Observer
from cluster.sim.questions.pair import choose_pair
from cluster.sim.questions.question import Question
from cluster.sim.questions.real_run import find_live_writes, find_real_run
from cluster.sim.questions.sentence import build_sentence
from cluster.sim.scripting.overrides import AddLabClients, Prolong, Reseed
from cluster.text.durations import format_duration

# All reruns together get about two CPU seconds, and twice that for a close call. The budget is in steps, so that every
# machine gives the same answer.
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
    original: list[Observation] = []
    changed: list[Observation] = []

    def add_pair(seeds: int) -> None:
        shared = _list_shared_overrides(question, len(changed))
        on_progress(2 * len(changed), 2 * seeds)
        original.append(observe(shared))
        on_progress(2 * len(changed) + 1, 2 * seeds)
        changed.append(observe([*shared, question.change]))
        _check_change_is_reached(question, min(original[-1], changed[-1], key=_get_end))

    seeds = question.seeds or _choose_seed_count(actual)
    while len(changed) < seeds:
        add_pair(seeds)
        seeds = question.seeds or min(seeds, _choose_seed_count(original[0]), _choose_seed_count(changed[0]))
    if not question.seeds and _needs_more_seeds(original, changed):
        seeds *= 2
        while len(changed) < seeds:
            add_pair(seeds)

    shortest = min([*original, *changed], key=_get_end)
    measures = compare_sides(original, changed, shortest.end_us)
    real = find_real_run(question, actual, shortest.end_us)
    pairs = list(zip(original, changed, strict=True))
    shown = choose_pair(pairs, measures, real)
    shared = _list_shared_overrides(question, shown)
    live_writes = find_live_writes(question)
    # The run's own clients are not those of the reruns.
    real_writes = live_writes or ({} if question.adds_clients else actual.write_us)
    zones = compare_zones(question.setup.zones.names, original, changed, real_writes)
    return Answer(
        sentence=build_sentence(
            question.premise, measures, shown, pairs, real=real.values, shortest=shortest, zones=zones
        ),
        notes=tuple(list_notes(question, pairs, measures, shown, real, shortest)),
        premise=question.premise,
        fault=question.fault.text if question.fault else "",
        startup_us=question.startup_us,
        seeds=seeds,
        start_us=question.start_us,
        end_us=shortest.end_us,
        stop_reason=shortest.stop_reason,
        measures=measures,
        zones=zones,
        writes_until_us=min(question.writes_until_us, shortest.end_us),
        are_zones_live=bool(live_writes),
        real=real.values,
        real_end_us=real.end_us,
        real_unfinished=real.unfinished,
        is_live=real.is_live,
        is_reenactment=question.setup.reenactment is not None,
        original=actual,
        unchanged=original[shown],
        changed=changed[shown],
        unchanged_overrides=question.build_setup(shared).overrides,
        overrides=question.build_setup([*shared, question.change]).overrides,
    )


def _get_end(seen: Observation) -> Micros:
    return seen.end_us


def _replay_and_observe(question: Question, overrides: Sequence[str]) -> Observation:
    return Observer(question).observe(overrides)


def _check_change_is_reached(question: Question, seen: Observation) -> None:
    """Raise `UsageError` if the comparison stops so early that "no effect" would be a misleading answer."""
    if seen.end_us <= question.differs_from_us:
        elapsed = format_duration(seen.end_us - seen.start_us)
        raise UsageError(
            f"nothing to compare: the reruns stop after {elapsed} ({seen.stop_reason}), before this change can matter"
        )


def _choose_seed_count(seen: Observation) -> int:
    affordable = _STEPS_BUDGET // (2 * max(1, seen.steps))
    return max(QUESTION_SEEDS_MIN, min(affordable, _DEFAULT_SEEDS_MAX))


def _needs_more_seeds(original: Sequence[Observation], changed: Sequence[Observation]) -> bool:
    end_us = min(map(_get_end, [*original, *changed]))
    measures = compare_sides(original, changed, end_us)
    return any(is_close_call(name, measure) for name, measure in measures.items())


def _list_shared_overrides(question: Question, index: int) -> list[str]:
    """Return the overrides of both sides in the pair of reruns at `index`."""
    lines = [question.format_override(AddLabClients())] if question.adds_clients else []
    lines.append(question.format_override(Reseed(index + 1)))
    return [*lines, *question.later, question.format_override(Prolong(question.end_us - question.fork_us))]
