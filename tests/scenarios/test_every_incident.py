"""Runs every incident in the catalog with real processes, so a new incident is covered automatically.

Under the same faults, the broken variant fails with enough violations and the fixed variant passes. A run without
faults or workload is vacuous, every metamorphic case holds, and verification succeeds only on unmodified files.

The pairs of the shortest incidents run with the ordinary tests, for at most a minute; the rest is slow.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.card.model import Card
from scenarios.catalog import cards, load
from scenarios.drill.scoring import SERVED_MIN
from scenarios.model import Metamorphic
from scenarios.records import Records
from scenarios.verdict.figures import measured, watched
from scenarios.verdict.judging import VERDICT, digests, judge, verify
from scenarios.verdict.report import case, pair
from scenarios.watch.demo import number_of, sentences_due
from scenarios.watch.fold import fold_all
from scenarios.watch.opening import told_of
from scenarios.watch.run_view import RunView
from tests.scenarios.real_runs import RealRuns
from tests.scenarios.touched import rechained, touched

QUICK_S = 60.0
VARIANTS = ("broken", "canonical")
CARDS = cards()

pytestmark = [pytest.mark.processes, pytest.mark.timeout(900)]


def _quick() -> set[str]:
    """The incidents that are over soonest, for as long as both their variants fit, at their longest."""
    left_s, found = QUICK_S, set()
    for card in sorted(
        (card for card in CARDS if not card.scenario.alone),
        key=lambda card: (card.scenario.duration_s, card.scenario.n),
    ):
        left_s -= card.scenario.duration_s * len(VARIANTS)
        if left_s < 0:
            break
        found.add(card.slug)
    return found


def _marks(slug: str, *, quick: Iterable[str] = ()) -> list[pytest.MarkDecorator]:
    return [] if slug in quick else [pytest.mark.slow]


each_pair = pytest.mark.parametrize(
    "card", [pytest.param(card, id=card.slug, marks=_marks(card.slug, quick=_quick())) for card in CARDS]
)
each_card = pytest.mark.parametrize(
    "card", [pytest.param(card, id=card.slug, marks=_marks(card.slug)) for card in CARDS]
)


def _cases() -> Iterator[object]:
    for card in CARDS:
        for wanted in load(card.slug).play.METAMORPHIC:
            yield pytest.param(card, wanted, id=f"{card.slug}-{wanted.name.replace(' ', '-')}", marks=_marks(card.slug))


@each_pair
def test_broken_fails_by_enough_and_cured_it_passes(card: Card, real_runs: RealRuns) -> None:
    broken, canonical = (real_runs.outcome(card.slug, variant) for variant in VARIANTS)
    assert (broken.verdict, canonical.verdict) == ("FAIL", "PASS"), (broken, canonical)
    assert broken.violations.count >= card.verdict.at_least
    assert canonical.violations.count <= card.verdict.max_violations
    assert all(broken.coverage.values()), broken
    assert all(canonical.coverage.values()), canonical
    found = pair(card, broken, canonical)
    assert found.same_faults, "see faults.jsonl of both"
    assert found.good
    workloads = [Records(Path(outcome.run_dir)).truth() for outcome in (broken, canonical)]
    assert workloads[0] == workloads[1]
    assert workloads[0]["workload"]


@each_pair
def test_it_works_no_shorter_than_its_card_says(card: Card, real_runs: RealRuns) -> None:
    """Longer it may: a busy machine can do that."""
    for variant, usual_s in zip(VARIANTS, card.scenario.usual_s, strict=True):
        outcome = real_runs.outcome(card.slug, variant)
        began_ns, ended_ns = Records(Path(outcome.run_dir)).worked_ns() or (0, 0)
        assert 0 < 0.7 * usual_s < (ended_ns - began_ns) / 1e9 / outcome.scale, variant


@each_pair
def test_somebody_is_paged_by_the_broken_run_and_nobody_by_the_cured_one(card: Card, real_runs: RealRuns) -> None:
    """By each alert. What is measured against a quiet day is measured against the cured run here."""
    broken, cured = (Records(Path(real_runs.outcome(card.slug, variant).run_dir)) for variant in VARIANTS)
    assert card.drill.alert
    plain = [replace(alert, against="") for alert in card.drill.alert]
    usual = {watch.alert.name: watch.value(cured.ended_ns()) or 0 for watch in watched(plain, cured)}
    assert [watch.alert.name for watch in watched(card.drill.alert, broken, usual) if watch.fired is None] == []
    assert [watch.fired for watch in watched(card.drill.alert, cured, usual) if watch.fired is not None] == []


@each_card
def test_nobody_is_paged_on_a_quiet_day(card: Card, real_runs: RealRuns) -> None:
    """Run the same workload with the baseline settings. An alert is correct if an overloaded host caused violations."""
    if card.drill.before == "broken":
        quiet = real_runs.outcome(card.slug, "broken", without=("faults",))
        assert quiet.alerts == () or quiet.violations.count


@each_pair
def test_a_cured_run_serves_what_its_card_says(card: Card, real_runs: RealRuns) -> None:
    assert _served(card, real_runs.outcome(card.slug, "canonical").run_dir) >= SERVED_MIN


@each_card
def test_who_stops_the_work_has_cured_nothing(card: Card, real_runs: RealRuns) -> None:
    assert _served(card, real_runs.outcome(card.slug, "broken", without=("workload",)).run_dir) < SERVED_MIN


def _served(card: Card, run_dir: str) -> float:
    """Of what the card says that a cured run does."""
    assert card.drill.served is not None, "each card says it"
    return measured(card.drill.served.measure, Records(Path(run_dir))) / card.drill.served.cured


@each_pair
def test_a_room_is_told_both_sides_apart(card: Card, real_runs: RealRuns) -> None:
    """By the number and by the last sentence; and no sentence waits for a moment that never comes."""
    if card.demo is None:
        return
    runs = [
        fold_all(RunView(), told_of(card, Path(real_runs.outcome(card.slug, variant).run_dir))) for variant in VARIANTS
    ]
    broken, canonical = (number_of(run, card.demo.counter) for run in runs)
    assert None not in (broken, canonical)
    assert broken != canonical
    come = [sentences_due(run, card.demo) for run in runs]
    assert come[0][-1] != come[1][-1]
    assert {*come[0], *come[1]} == {*card.demo.say}


@each_pair
def test_the_verdict_comes_again_from_the_files(card: Card, real_runs: RealRuns) -> None:
    for variant in VARIANTS:
        outcome = real_runs.outcome(card.slug, variant)
        again = verify(Path(outcome.run_dir))
        assert (again.verdict, again.violations, again.coverage, again.metrics) == (
            outcome.verdict,
            outcome.violations,
            outcome.coverage,
            outcome.metrics,
        )


@each_pair
def test_no_record_can_be_touched_unnoticed(card: Card, real_runs: RealRuns, tmp_path: Path) -> None:
    """Whichever file, whichever line: gone, twice, or in another place."""
    run_dir = _copy(real_runs.outcome(card.slug, "canonical").run_dir, tmp_path)
    unnoticed = []
    for name in digests(run_dir):
        whole = (run_dir / name).read_bytes()
        for what, changed in touched(run_dir / name):
            (run_dir / name).write_bytes(changed)
            if verify(run_dir).verdict != "ERROR":
                unnoticed.append(f"{name}: {what}")
        (run_dir / name).write_bytes(whole)
    assert unnoticed == []
    assert verify(run_dir).verdict == "PASS"  # it was the touch


@each_pair
def test_books_that_tell_nothing_or_everything_twice_do_not_pass(
    card: Card, real_runs: RealRuns, tmp_path: Path
) -> None:
    """Not by their chains, which are made anew, and without the seal: the oracle itself reads every book, and counts.

    The books are the ledgers of what is protected; where nothing is, what the clients asked and heard.
    """
    incident = load(card.slug)
    run_dir = _copy(real_runs.outcome(card.slug, "canonical").run_dir, tmp_path)
    (run_dir / VERDICT).unlink()
    books = {
        file: file.read_bytes()
        for file in sorted((run_dir / "ledger").glob("*.jsonl")) or sorted((run_dir / "history").glob("*.jsonl"))
    }
    assert books
    for file, whole in books.items():
        file.write_bytes(b"")
        assert judge(incident, run_dir, 0.0).verdict != "PASS", f"{file.name} is empty"
        file.write_bytes(whole)
    assert judge(incident, run_dir, 0.0).verdict == "PASS"
    for file, whole in books.items():
        twice = [line for line in whole.splitlines(keepends=True) for _ in range(2)]
        file.write_bytes(rechained(twice) if file.parent.name == "ledger" else b"".join(twice))
    assert judge(incident, run_dir, 0.0).verdict != "PASS", "everything is there twice"


@each_card
@pytest.mark.parametrize(("variant", "without"), [("canonical", "faults"), ("broken", "workload")])
def test_for_nothing_it_proves_nothing(card: Card, variant: str, without: str, real_runs: RealRuns) -> None:
    assert real_runs.outcome(card.slug, variant, without=(without,)).verdict == "VACUOUS"


@pytest.mark.parametrize(("card", "wanted"), list(_cases()))
def test_what_must_follow_from_the_mechanism_does_follow(card: Card, wanted: Metamorphic, real_runs: RealRuns) -> None:
    found = case(wanted, real_runs.case(card.slug, wanted))
    assert found.good, found


def _copy(run_dir: str, to: Path) -> Path:
    return Path(shutil.copytree(run_dir, to / "run"))
