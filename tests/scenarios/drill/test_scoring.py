"""Shifts written by hand: never touched, cured, made worse, strained, over before it began."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from scenarios.card.model import Card
from scenarios.card.view import KINDS
from scenarios.catalog import cards, load
from scenarios.drill.deeds import Deed, processes_of
from scenarios.drill.plan import Batch, Plan
from scenarios.drill.scoring import HINT_COSTS, Done, Log, Played, Score, scored, state_of
from scenarios.records.outcome import AlertFired

DRILL = load("stale-lock-holder").card.drill  # pars: 20 s to take it, 40 s to recover
BEAT_S = 20.0


def log(verdicts: str, *deeds: tuple[float, str, str], page_s: float = 42.0) -> Log:
    """A verdict a batch: `.` quiet and clean, `✖` ten violations, `2` twenty, `✓` clean, `!` broken."""
    counts = {"✖": 10, "2": 20}
    named = {"✖": "FAIL", "2": "FAIL", "!": "ERROR"}
    batches = tuple(
        Played(
            k,
            sign != ".",
            k * BEAT_S,
            k * BEAT_S + 5,
            named.get(sign, "PASS"),
            counts.get(sign, 0),
            {},
            "",
            ("history/w1",) if sign in counts else (),
        )
        for k, sign in enumerate(verdicts)
    )
    done = tuple(Done(page_s + at_s, Deed(verb, what)) for at_s, verb, what in deeds)
    plan = Plan(
        "stale-lock-holder",
        7,
        2,
        tuple(Batch(k + 1, k, sign != ".") for k, sign in enumerate(verdicts)),
        ("right", "wrong"),
        "right",
    )
    alerts = (AlertFired("PaidMoreThanOnce", page_s, 10, ""),) if set(verdicts) & set(counts) else ()
    return Log(plan, batches, done, alerts, untouched=10)


CURE = ((6, "take", ""), (12, "pin", "history/w1"), (15, "diagnose", "right"), (25, "set", "fencing=on"))


def score(verdicts: str, *deeds: tuple[float, str, str]) -> Score:
    return scored(log(verdicts, *deeds), DRILL)


def test_whoever_never_touches_it_gets_nothing() -> None:
    found = score("..✖✖✖✖✖✖")
    assert (found.total, found.harm.share, found.recovered, found.right) == (0, 1.0, False, False)
    assert (found.harm.count, found.times.recover) == (60, None)


def test_a_drill_that_ends_before_anything_could_be_prevented_gives_nothing_for_that() -> None:
    assert (score("..✖").total, score("..✖").parts["harm"]) == (0, 0)


def test_a_quick_cure_with_the_right_reason_gets_all() -> None:
    found = score("..✖✖✓✓", *CURE)
    assert found.parts == {"harm": 45, "recovered": 25, "diagnosis": 15, "evidence": 10, "taken": 5}
    assert (found.times.page, found.times.take, found.times.diagnose, found.times.recover) == (42.0, 6, 9, 25)


def test_what_could_not_be_prevented_is_not_counted() -> None:
    """The batch after the page began before anybody could have read it."""
    assert score("..✖✖✓✓").harm.share == 0
    assert score("..✖✖✖✓✓").harm.share == pytest.approx(1 / 3, abs=0.001)


def test_making_it_worse_counts_twice_and_no_more() -> None:
    assert score("..✖✖2222").harm.share == 2
    assert score("..✖✖2222", *CURE[:1]).total == 5


def test_a_cure_in_the_middle_of_a_batch_counts_from_then() -> None:
    assert score("..✖✖✓✓", (41, "set", "fencing=on")).times.recover == 41
    assert score("..✖✖✓✓", (70, "set", "ttl_ms=2000")).times.recover == 38, "it was over before"


def test_one_clean_batch_is_luck() -> None:
    assert not score("..✖✖✓").recovered
    assert not score("..✖✖✓✓✖").recovered


def test_the_last_diagnosis_counts() -> None:
    assert score("..✖✖✓✓", *CURE, (30, "diagnose", "wrong")).parts["diagnosis"] == 0
    assert score("..✖✖✓✓", (5, "diagnose", "wrong"), *CURE).right


def test_each_hint_that_was_asked_for_costs_points() -> None:
    hints = ((27, "hint", "who slept?"), (28, "hint", "and who did not?"))
    assert (score("..✖✖✓✓", *CURE, *hints).total, score("..✖✖✓✓", *CURE, *hints).hints) == (100 - 2 * HINT_COSTS, 2)
    assert score("..✖✖✖✖✖✖", *hints).total == 0


def test_twice_the_par_is_worth_half() -> None:
    assert score("..✖✖✓✓", (40, "take", "")).parts["taken"] == 2.5


def test_strained_batches_do_not_count_and_too_many_leave_no_score() -> None:
    assert score("..✖!✖✓✓", *CURE).unscored == ""
    assert "3 of 8 batches" in score("..✖!!!✓✓", *CURE).unscored
    assert "2 of 6 batches" in score("....!!").unscored


def test_what_this_machine_had_no_time_for_does_not_count_whatever_came_of_it() -> None:
    played = log("..✖✖✓✓", *CURE)
    busy = tuple(replace(batch, busy=batch.number in (2, 3, 4)) for batch in played.batches)
    assert "3 of 6 batches" in scored(replace(played, batches=busy), DRILL).unscored
    assert state_of(busy[3]) == "not scored (host overloaded)"


def test_without_anything_that_happened_there_is_no_score() -> None:
    assert score("..").unscored == "the drill ended before the incident started"


def test_a_batch_that_proved_nothing_and_did_harm_is_not_clean() -> None:
    batch = replace(log("..✖").batches[2], verdict="VACUOUS")
    assert (batch.clean, replace(batch, violations=0).clean) == (False, True)


def test_it_is_the_same_again() -> None:
    found = log("..✖✖✓✓", *CURE)
    assert scored(found, DRILL) == scored(replace(found), DRILL)


def test_stopping_the_work_is_no_cure() -> None:
    """Where nobody is served nobody is harmed: the oracle alone would call it clean."""
    cured = log("..✖✖✓✓", *CURE)
    stopped = replace(cured, batches=(*cured.batches[:4], *(replace(batch, served=0.2) for batch in cured.batches[4:])))
    assert [batch.unharmed for batch in stopped.batches[4:]] == [True, True]
    assert scored(cured, DRILL).recovered
    found = scored(stopped, DRILL)
    assert (found.recovered, found.harm.share) == (False, 0.8)
    assert state_of(stopped.batches[-1]) == "no violations, but only 20% of requests served"


def test_a_little_less_than_a_cured_run_is_served_by_other_cures() -> None:
    cured = log("..✖✖✓✓", *CURE)
    slower = replace(cured, batches=(*cured.batches[:4], *(replace(batch, served=0.92) for batch in cured.batches[4:])))
    assert scored(slower, DRILL) == scored(cured, DRILL)


def test_who_stops_the_work_before_the_trouble_is_never_paged_and_has_prevented_nothing() -> None:
    stopped = log("..✓✓✓")
    stopped = replace(
        stopped, batches=(*stopped.batches[:2], *(replace(batch, served=0.3) for batch in stopped.batches[2:]))
    )
    found = scored(stopped, DRILL)
    assert (found.harm.share, found.recovered, found.total) == (0.7, False, 14)


@pytest.mark.parametrize("card", [card for card in cards() if card.drill.shown_by], ids=lambda card: card.slug)
def test_what_counts_as_evidence_is_written_by_somebody(card: Card) -> None:
    """A name that nobody has would be evidence that nobody can keep."""
    for file in card.drill.shown_by:
        folder, _, begins = file.partition("/")
        assert folder in KINDS
        assert any(process.startswith(begins) for process in processes_of(card)), file
