"""Comparing two runs, using the incident spec's conditions for good and bad values."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.records.outcome import Outcome, ViolationSummary
from scenarios.spec.view import Column, ColumnStage, View
from scenarios.watch.cells import format_cell
from scenarios.watch.differences import FinalTexts, compare_runs
from scenarios.watch.messages import RunDescription
from scenarios.watch.ratings import Rating, bad_in_both_runs
from scenarios.watch.run_pair import Change, RatedValue
from scenarios.watch.run_view import Cell, RunView
from scenarios.watch.table_summary import SummaryRow
from tests.tui.golden.recorded_runs import incidents_at

VIEW = View(
    title="orders",
    column=(
        Column(title="charges", of="ledger:charged", bad="> 1"),
        Column(title="refused", of="ledger:refused", good="> 0"),
    ),
    counter=(Column(title="sent", of="ledger:sent"), Column(title="charged", of="ledger:charged", bad="> 2")),
)


def _scene(
    rows: dict[str, tuple[object, ...]], counters: tuple[object, ...], verdict: str, violations: int, **toggles: str
) -> RunView:
    opened = RunDescription(
        slug="x",
        variant="",
        settings=toggles,
        seed=1,
        scale=1.0,
        run_dir="",
        duration_s=1.0,
        processes=(),
        planned_faults=(),
        live_settings={},
        view_spec=VIEW,
        window=None,
        initial_row_ids=(),
        failpoints=(),
    )
    outcome = Outcome("x", "", toggles, 1, 1.0, verdict, ViolationSummary(violations, {}, ()), {}, {}, 1.0, "")
    cells = {
        name: {i: Cell(value, 0) for i, value in enumerate(values) if value is not None}
        for name, values in rows.items()
    }
    return RunView(
        description=opened,
        settings=toggles,
        rows=cells,
        counters=tuple(Cell(value, 0) for value in counters),
        outcome=outcome,
    )


BROKEN = _scene({"a": (2, None), "b": (2, None), "c": (1, None)}, (3, 5), "FAIL", 2, lock="redis", ttl="1")
CANONICAL = _scene({"a": (1, 1), "b": (1, 1), "c": (1, None)}, (4, 2), "PASS", 0, lock="raft", ttl="1")


def test_improved_rows_come_first_and_equal_rows_are_merged() -> None:
    found = compare_runs(BROKEN, CANONICAL)
    assert found.columns == ("charges", "refused")
    assert found.rows == (
        SummaryRow(
            ("a", "b"),
            (Change(RatedValue("2", Rating.BAD), RatedValue("1")), Change(RatedValue(), RatedValue("1", Rating.GOOD))),
        ),
    )
    assert found.table_row_count == 3
    assert found.settings == {"lock": ("redis", "raft")}


def test_fix_is_shown_only_for_a_passing_run() -> None:
    both = replace(CANONICAL, settings={"lock": "raft", "ttl": "2"})
    assert compare_runs(BROKEN, CANONICAL).sufficient_settings == ("lock",), "nothing else is different"
    assert compare_runs(BROKEN, both).sufficient_settings == ()
    assert compare_runs(BROKEN, both, ("ttl=2",)).sufficient_settings == ("ttl",)
    assert compare_runs(BROKEN, both, ("ttl=3",)).sufficient_settings == ()
    came_to_nothing = replace(both, outcome=replace(both.outcome, verdict="VACUOUS"))
    assert compare_runs(BROKEN, came_to_nothing, ("ttl=2",)).sufficient_settings == ()


def test_unaffected_rows_are_omitted_when_others_are_affected() -> None:
    struck_elsewhere = replace(CANONICAL, rows={**CANONICAL.rows, "c": {0: Cell(1, 0), 1: Cell(1, 0)}})
    assert [row.names for row in compare_runs(BROKEN, struck_elsewhere).rows] == [("a", "b")]
    unharmed = replace(BROKEN, rows={name: {0: Cell(1, 0)} for name in BROKEN.rows})
    assert [row.names for row in compare_runs(unharmed, struck_elsewhere).rows] == [("a", "b", "c")]


def test_column_is_shown_with_the_column_it_must_equal() -> None:
    reads = (
        Column(title="Europe reads", of="ledger:eu"),
        Column(title="America reads", of="ledger:us", same_as="Europe reads"),
    )
    sides = (
        replace(
            run,
            description=replace(run.description, view_spec=replace(VIEW, column=reads, counter=())),
            rows={"k": {0: Cell(europe, 0), 1: Cell("u", 0)}},
        )
        for run, europe in ((BROKEN, "e"), (CANONICAL, "u"))
    )
    found = compare_runs(*sides)
    assert found.columns == ("Europe reads", "America reads")
    assert found.rows[0].changes == (
        Change(RatedValue("e"), RatedValue("u")),
        Change(RatedValue("u", Rating.BAD), RatedValue("u", Rating.GOOD)),
    )


def test_key_collision_shows_confirmed_and_charged_payments() -> None:
    view = load_incident("idempotency-key-collision").spec.view
    sides = (
        replace(
            run,
            description=replace(run.description, view_spec=view),
            counters=(),
            rows={"u-01": {i: Cell(value, 0) for i, value in enumerate(values)}},
        )
        for run, values in ((BROKEN, (3, 1, 2)), (CANONICAL, (3, 3)))
    )
    found = compare_runs(*sides)
    assert found.columns == ("confirmed", "charges", "replayed")
    assert found.rows[0].changes[1] == Change(RatedValue("1", Rating.BAD), RatedValue("3", Rating.GOOD))


def test_rows_differing_only_in_numbers_are_merged_into_a_range() -> None:
    def told(numbers: range) -> tuple[SummaryRow, ...]:
        rows = {f"a{number}": {0: Cell(number, 0)} for number in numbers}
        return compare_runs(
            replace(BROKEN, rows=rows), replace(CANONICAL, rows={name: {0: Cell(1, 0)} for name in rows})
        ).rows

    assert [row.changes[0].broken.text for row in told(range(4, 9))] == ["8", "7", "6", "5", "4"]
    assert told(range(4, 13)) == (
        SummaryRow(
            tuple(f"a{number}" for number in range(12, 3, -1)),
            (Change(RatedValue("4 to 12", Rating.BAD), RatedValue("1")),),
        ),
    )


def test_deciding_counters_come_first() -> None:
    totals = compare_runs(BROKEN, CANONICAL).counters
    assert list(totals) == ["violations", "charged", "sent"]
    assert totals["violations"] == Change(RatedValue("2", Rating.BAD), RatedValue("0"))


def test_column_that_is_worse_in_any_row_is_not_deciding() -> None:
    worse = replace(CANONICAL, rows={**CANONICAL.rows, "c": {0: Cell(3, 0)}})
    assert compare_runs(BROKEN, worse).columns == ("refused",)


def test_passing_run_has_no_values_marked_bad() -> None:
    few = replace(CANONICAL, outcome=replace(CANONICAL.outcome, violations=ViolationSummary(3, {}, ())))
    assert compare_runs(BROKEN, few).counters["violations"].fixed == RatedValue("3")


def test_values_bad_in_both_runs_are_attributed_to_the_fault() -> None:
    handled = replace(
        CANONICAL, rows={**CANONICAL.rows, "a": {0: Cell(2, 0), 1: Cell(1, 0)}}, counters=(Cell(4, 0), Cell(3, 0))
    )
    assert bad_in_both_runs(BROKEN, handled) == {("a", 0), ("", 1)}
    assert bad_in_both_runs(BROKEN, CANONICAL) == frozenset()


def test_recorded_pair_is_summarized_in_one_row() -> None:
    found = incidents_at().differences
    assert found is not None
    assert [len(row.names) for row in found.rows] == [10]
    assert found.settings == {"fencing": ("off", "on"), "lock": ("redis", "raft")}


def test_diverged_texts_are_shown_with_the_typed_input() -> None:
    columns = (
        Column(title="text", of="trace:shown", show="text"),
        Column(title="typed", of="history:invoke", show="words word"),
    )
    view = View(title="text of", rows="process", texts="text", column=columns)
    torn, whole = (
        {"alice": "GO the OD night ", "bob": "GOOD the night "},
        dict.fromkeys(("alice", "bob"), "GOOD the night "),
    )

    def ended(run: RunView, texts: dict[str, str], alice: str) -> RunView:
        rows = {
            name: {0: Cell(text, 0), 1: Cell(alice if name == "alice" else "night", 0)} for name, text in texts.items()
        }
        return replace(run, description=replace(run.description, view_spec=view), rows=rows, counters=())

    assert compare_runs(ended(BROKEN, torn, "GOOD"), ended(CANONICAL, whole, "GOOD")).texts == FinalTexts(
        {"alice": "GOOD", "bob": "night"}, torn, whole
    )
    other = compare_runs(ended(BROKEN, torn, "GOOD"), ended(CANONICAL, whole, "MORE")).texts
    assert other is not None
    assert other.typed == {"bob": "night"}
    assert compare_runs(ended(BROKEN, whole, "GOOD"), ended(CANONICAL, whole, "GOOD")).texts is None
    assert compare_runs(BROKEN, CANONICAL).texts is None


def test_violated_rules_have_descriptions() -> None:
    broken = replace(
        BROKEN, outcome=replace(BROKEN.outcome, violations=ViolationSummary(5, {"lost_write": 2, "paid_twice": 3}, ()))
    )
    rules = compare_runs(broken, CANONICAL).violations_by_rule
    assert list(rules) == ["paid twice", "lost write"]
    assert rules["paid twice"] == Change(RatedValue("3", Rating.BAD), RatedValue("0"))
    named = replace(
        broken,
        description=replace(broken.description, view_spec=replace(VIEW, rules={"lost_write": "writes that are gone"})),
    )
    assert compare_runs(named, CANONICAL).rule_names == {"lost write": "writes that are gone"}


def test_bad_counter_is_not_marked_in_a_passing_run() -> None:
    late = replace(CANONICAL, counters=(Cell(4, 0), Cell(3, 0)))
    calm = replace(BROKEN, counters=(Cell(3, 0), Cell(2, 0)))
    assert compare_runs(calm, late).counters["charged"] == Change(RatedValue("2"), RatedValue("3"))


@pytest.mark.parametrize(
    ("before", "after", "told"),
    [("0 %", "8 %", []), ("", "0 %", []), ("8 %", "0 %", ["sent on"]), ("8 %", "9 %", ["sent on"])],
)
def test_state_that_is_worse_in_the_fixed_run_or_missing_is_not_a_total(
    before: str, after: str, told: list[str]
) -> None:
    sent_on = Column(title="sent on", bad="!= 0 %", stage=(ColumnStage(of="trace:redirects", text="{percent} %"),))
    broken, canonical = (
        replace(
            run,
            description=replace(run.description, view_spec=replace(VIEW, counter=(sent_on,))),
            counters=(Cell(value, 0),),
        )
        for run, value in ((BROKEN, before), (CANONICAL, after))
    )
    assert [title for title in compare_runs(broken, canonical).counters if title != "violations"] == told


@pytest.mark.parametrize(
    ("value", "said"), [(0.758301, "0.758"), (45_125.7, "45126"), (0.00106266, "0.00106"), (3.0, "3"), (12.34, "12.3")]
)
def test_numbers_are_rounded_for_comparison(value: float, said: str) -> None:
    assert format_cell(value) == said
