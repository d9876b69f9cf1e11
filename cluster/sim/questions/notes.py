"""Lists what a reader must know beside an answer, so as not to draw a wrong conclusion from it."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import product
from typing import Final

from cluster.check.availability import OUTAGE_MIN_US
from cluster.core.types import MS, Micros
from cluster.sim.questions import measures as m
from cluster.sim.questions.answer import CLIENTS_ADDED, DIFFERS_FROM_LIVE, Note
from cluster.sim.questions.measures import Measure
from cluster.sim.questions.observation import Observation
from cluster.sim.questions.pair import Pair, has_unequal_faults, list_chance_differences, list_missing_effects
from cluster.sim.questions.question import Question
from cluster.sim.questions.real_run import RealRun, is_moved
from cluster.telemetry.display.check_names import display_check
from cluster.text.durations import format_duration
from cluster.text.phrases import join_words

# A client sends only every 100 ms, so an outage can look that much longer or shorter. The share allows for the few
# reruns, whose range is narrower than the true one.
_OUTAGE_TOLERANCE_US: Final[Micros] = 100 * MS
_OUTAGE_TOLERANCE_SHARE: Final = 0.25
_RECOVERY_MAX_US: Final[Micros] = 250 * MS  # a client that is free to ask finds a new leader within this time
_EVENTS: Final = {
    m.ELECTIONS: ("an", "election"),
    m.SUSPICIONS: ("a", "suspicion"),
    m.VIOLATIONS: ("a", "failed check"),
}
_NOUNS: Final = {
    m.ELECTIONS: "elections",
    m.TERM: "terms",
    m.OUTAGE: "outages",
    m.SLOW: "slow periods",
    m.TWO_LEADERS: "leaders",
    m.SUSPICIONS: "suspicions",
    m.DETECTION: "suspicions",
    m.VIOLATIONS: "checks",
    m.RUMOR: "rumors",
}


def list_notes(
    question: Question,
    pairs: Sequence[Pair],
    measures: dict[str, Measure],
    shown: int,
    real: RealRun,
    shortest: Observation,
) -> Iterator[Note]:
    """Yield the notes, the most important first. The chart draws the pair at `shown`, until `shortest` ends."""
    plan = question.setup.reenactment
    if plan is not None and not plan.is_faithful:
        yield Note(DIFFERS_FROM_LIVE, " ".join(plan.fidelity[:2]), is_warning=True)
    if is_moved(question):
        text = "Live, this fault began earlier. To ask about its start, select it on the faults screen."
        yield Note("fault_moved", text, is_warning=True)
    yield from _compare_with_real_run(question, pairs, shown, real)
    if names := list_chance_differences(measures, shown):
        text = f"The two lanes' {_list_nouns(names)} differ, but that may be chance."
        yield from (Note("lanes_differ_by_chance", text, name, is_warning=True) for name in names)
    if names := list_missing_effects(measures, shown):
        text = f"These two lanes do not show the effect on the {_list_nouns(names)}."
        yield from (Note("lanes_lack_effect", text, name, is_warning=True) for name in names)
    if unequal := sum(map(has_unequal_faults, pairs)):
        text = f"In {unequal} of {len(pairs)} pairs, one side lacks a later fault, because its target was missing."
        yield Note("unequal_faults", text, is_warning=has_unequal_faults(pairs[shown]))
    if shortest.stop_reason:
        length = format_duration(shortest.end_us - shortest.start_us)
        yield Note("stops_early", f"Only the first {length} are compared: {shortest.stop_reason}.")
    yield from _name_leader_zones(question, pairs)
    yield from _name_failed_checks(pairs, real, shortest.end_us)
    yield from _explain_late_recovery(pairs[shown])
    yield from _describe_conditions(question, pairs, shown, real)
    if any(seen.slow for seen in pairs[shown]) or real.values.get(m.SLOW) or m.SLOW in m.list_effects(measures):
        longer = "longer than their distance explains" if question.setup.zones else "or more"
        text = f"Slow responses: for how long requests took {format_duration(OUTAGE_MIN_US)} {longer}."
        yield Note("slow_threshold", text, m.SLOW)


def _list_nouns(names: Sequence[str]) -> str:
    return join_words(list(dict.fromkeys(_NOUNS[name] for name in names)))


def _compare_with_real_run(question: Question, pairs: Sequence[Pair], shown: int, real: RealRun) -> Iterator[Note]:
    """Say where the real run lies outside the unchanged reruns, or differs from the one that is drawn."""
    subject = "The live run" if real.is_live else "This run"
    reruns = [m.measure(original, real.end_us) for original, _ in pairs]
    is_outside = False
    for name, (article, noun) in _EVENTS.items():
        if name not in real.values:
            continue
        has_happened = real.values[name] > 0
        event = f"{article} {noun}" if has_happened else f"no {noun}"
        alike = sum((rerun[name] > 0) == has_happened for rerun in reruns)
        if not alike:
            is_outside = True
            yield Note("real_run_outside", f"{subject} had {event}, unlike every rerun of it.", name, is_warning=True)
        elif name == m.ELECTIONS and (reruns[shown][name] > 0) != has_happened:
            text = f"{subject} had {event}, which was chance: so did {alike} of {len(reruns)} reruns of it."
            yield Note("real_run_was_luck", text, name, is_warning=True)

    winners = m.list_winners(pairs[shown][0], real.end_us)
    if winners and real.winners and winners[0] != real.winners[0]:
        where = "Live" if real.is_live else "In this run"
        yield Note("other_winner", f"{where}, {real.winners[0]} won. Chance picks the winner of each rerun.")

    # Another election explains another outage, and so do other clients.
    if not is_outside and not question.adds_clients and _has_other_outage(pairs, real):
        real_us = real.values[m.OUTAGE]
        event = f"an outage of {format_duration(real_us)}" if real_us else "no outage"
        yield Note("real_run_outside", f"{subject} had {event}, unlike every rerun of it.", m.OUTAGE, is_warning=True)


def _has_other_outage(pairs: Sequence[Pair], real: RealRun) -> bool:
    """Return whether the real run's outage is clearly shorter or longer than that of every unchanged rerun."""
    real_us = real.values.get(m.OUTAGE)
    if real_us is None:
        return False
    lengths_us = [m.measure(original, real.end_us)[m.OUTAGE] for original, _ in pairs]
    tolerance_us = _OUTAGE_TOLERANCE_US + _OUTAGE_TOLERANCE_SHARE * real_us
    is_short = real_us < min(lengths_us) - tolerance_us and m.OUTAGE not in real.unfinished
    return is_short or real_us > max(lengths_us) + tolerance_us


def _name_leader_zones(question: Question, pairs: Sequence[Pair]) -> Iterator[Note]:
    """Explain a wide range of write latencies, if chance puts the changed side's last leader in different zones."""
    zones = question.setup.zones
    counts = Counter(zones.zone_of(changed.winners[-1]) for _, changed in pairs if changed.winners)
    if len(counts) > 1:
        shares = join_words([f"{zone} in {count}" for zone, count in counts.most_common()])
        yield Note("leader_zones", f"The new leader's zone sets the latency: {shares} reruns.")


def _name_failed_checks(pairs: Sequence[Pair], real: RealRun, end_us: Micros) -> Iterator[Note]:
    names = {name for pair in pairs for seen in pair for name in m.list_failed_checks(seen, end_us)}
    if checks := [display_check(name) for name in sorted(names.union(real.failed_checks))]:
        yield Note("failed_checks", f"Checks that fail: {', '.join(checks)}.", m.VIOLATIONS)


def _explain_late_recovery(pair: Pair) -> Iterator[Note]:
    """Say why the chart has an outage long after an election, if the clients were waiting for the old leader."""
    for lane, seen in zip(("As it was", "With the change"), pair, strict=True):
        for outage, leader in product(seen.client_outages, seen.leaders):
            is_early = outage.start_us < leader.start_us < outage.end_us - _RECOVERY_MAX_US
            if not is_early or leader.end_us < outage.end_us:
                continue
            for timeout in seen.timeouts:
                if timeout.node != leader.node and 0 <= outage.end_us - timeout.start_us < _RECOVERY_MAX_US:
                    text = f"{lane}, the outage outlasts the election: clients keep waiting for {timeout.node}."
                    yield Note("clients_wait", text, m.OUTAGE)
                    return


def _describe_conditions(question: Question, pairs: Sequence[Pair], shown: int, real: RealRun) -> Iterator[Note]:
    pair = pairs[shown]
    if real.end_us < min(seen.end_us for seen in pair):
        subject = "The live run is known" if real.is_live else "This run lasts"
        yield Note("real_run_is_shorter", f"{subject} only up to +{format_duration(real.end_us - question.start_us)}.")
    if question.is_in_force:
        yield Note("already_in_force", "The run already has this setting.", is_warning=True)
    if question.startup_us and question.changes_duration:
        text = (
            f"Both sides add {format_duration(question.startup_us)} to the crash, the time that the live restart took."
        )
        yield Note("startup_included", text)
    elif question.fault is not None and question.fault.kind == "crash" and question.changes_duration:
        yield Note("startup_omitted", "A real crash lasts a little longer, until the node has started again.")
    if question.adds_clients:
        yield Note(CLIENTS_ADDED, "This run's clients are mostly idle, so the reruns add steady ones.")
        if _has_other_outage(pairs, real):
            yield Note("idle_clients_differ", "Idle clients can miss an outage, or see a longer one.", m.OUTAGE)
    elif not any(seen.requests for seen in pair):
        yield Note("no_requests", "The clients are stopped, so they cannot notice an outage.", m.OUTAGE)
