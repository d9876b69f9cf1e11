"""The runs of a settings matrix, and its table layout."""

from pathlib import Path

import pytest

import scenarios
from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.records.outcome import Outcome, ViolationSummary
from scenarios.spec.model import IncidentSpec
from scenarios.spec.parser import parse_spec
from scenarios.verdict.matrix import (
    RunResult,
    build_run_result,
    build_table,
    format_matrix,
    name_of_run,
    skip_reason_by_run,
)

pytestmark = pytest.mark.exhaustive

TEXT = (Path(scenarios.__file__).parent / "incidents/election/stale_lock_holder/incident.toml").read_text("utf-8")


def with_matrix(rows: str, columns: str, more: str = "") -> IncidentSpec:
    return parse_spec(
        TEXT.replace("[verdict]", f'[matrix]\nrows = "{rows}"\ncolumns = "{columns}"\n{more}\n[verdict]', 1), "f"
    )


def row(
    changed: str, verdict: str, count: int = 0, coverage: dict[str, bool] | None = None, **metrics: int
) -> RunResult:
    outcome = Outcome(
        slug="s",
        variant="broken",
        seed=1,
        scale=1.0,
        settings={},
        verdict=verdict,
        coverage=coverage or {},
        metrics=metrics,
        duration_s=1.0,
        run_dir="",
        violations=ViolationSummary(count, {"stale": count} if count else {}, ()),
    )
    return build_run_result(changed, outcome)


def all_runs(card: IncidentSpec, verdict: str, count: int, **metrics: int) -> list[RunResult]:
    return [
        row(name, verdict, count, **metrics)
        for name in ("broken", *map(name_of_run, skip_reason_by_run(card)), "canonical")
    ]


def test_every_combination_is_run_once() -> None:
    card = load_incident("one-quorum-stale").spec
    table = build_table(card, [])
    assert table is not None
    cells = {(cell.row_value, cell.column_value): cell.run_name for cell in table.cells}
    assert len(set(cells.values())) == len(cells) == 9
    assert set(cells.values()) <= {"broken", *map(name_of_run, skip_reason_by_run(card))}
    assert (cells["ONE", "ONE"], cells["ONE", "QUORUM"]) == ("read_level=ONE", "broken")
    assert cells["ALL", "ONE"] == "write_level=ALL read_level=ONE"


def test_quorum_cells_are_starred_when_r_plus_w_exceeds_n() -> None:
    table = build_table(load_incident("one-quorum-stale").spec, [])
    assert table is not None
    replicas = {"ONE": 1, "QUORUM": 2, "ALL": 3}
    assert all(cell.starred == (replicas[cell.row_value] + replicas[cell.column_value] > 3) for cell in table.cells)


def test_invalid_combination_is_skipped_with_a_reason() -> None:
    skipped = {settings: why for settings, why in skip_reason_by_run(with_matrix("lock", "fencing")).items() if why}
    assert list(skipped) == [("lock=redlock5", "fencing=on")]
    assert load_incident("stale-lock-holder").spec.conflicts[0].reason in skipped["lock=redlock5", "fencing=on"]


def test_spec_without_a_matrix_has_no_combinations() -> None:
    card = load_incident("stale-lock-holder").spec
    assert {len(settings) for settings in skip_reason_by_run(card)} == {1}
    assert build_table(card, []) is None


@pytest.mark.parametrize(
    ("rows", "columns", "more", "said"),
    [
        (
            "lock",
            "lock",
            "",
            "matrix: `rows` and `columns` must name two different settings in this spec, not 'lock' and 'lock'",
        ),
        (
            "lock",
            "lok",
            "",
            "matrix: `rows` and `columns` must name two different settings in this spec, not 'lock' and 'lok'",
        ),
        (
            "lock",
            "fencing",
            'starred = { raft = ["of"] }',
            "matrix.starred: 'of' is not a value of fencing (did you mean 'off'?",
        ),
    ],
)
def test_matrix_must_name_two_settings_and_valid_values(rows: str, columns: str, more: str, said: str) -> None:
    with pytest.raises(UsageError) as refused:
        with_matrix(rows, columns, more)
    assert said in str(refused.value)


def test_table_shows_verdicts_in_cells_and_metrics_below() -> None:
    card = with_matrix(
        "lock",
        "fencing",
        'caption = "Who."\nmetrics = ["late", "none"]\nstarred = { raft = ["on"] }\nfootnote = "no harm"',
    )
    rows = [row("broken", "FAIL", 9, late=0), row("fencing=on", "PASS", late=9), row("lock=raft", "FAIL", 10)]
    rows += [row("lock=raft fencing=on", "PASS", late=12), row("canonical", "PASS")]
    assert format_matrix(rows, {"lock=redlock5 fencing=on": "no numbers"}, build_table(card, rows)).splitlines() == [
        "Broken variant with one setting changed at a time:",
        "run                      verdict violations",
        "broken                   FAIL             9  9 × stale",
        "fencing=on               PASS             0",
        "lock=raft                FAIL            10  10 × stale",
        "fixed                    PASS             0",
        "lock=redlock5 fencing=on skipped: no numbers",
        "",
        "Who.",
        "",
        "          fencing",
        "lock      off        on",
        "redis     FAIL (9)   PASS",
        "          0 late     9 late",
        "redlock5  –          –",
        "raft      FAIL (10)  PASS *",
        "                     12 late",
        "* no harm",
    ]


def test_combination_without_a_verdict_shows_the_reason() -> None:
    card = with_matrix("lock", "fencing")
    rows = [
        row("broken", "FAIL", 9),
        row("lock=raft fencing=on", "VACUOUS", coverage={"somebody paused": False, "all ran": True}),
    ]
    lines = format_matrix(rows, {}, build_table(card, rows)).splitlines()
    assert lines[3] == "lock=raft fencing=on VACUOUS          0  conditions not met: somebody paused"


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)
def test_widest_table_fits_80_columns(card: IncidentSpec) -> None:
    rows = all_runs(card, "FAIL", 9_999, **dict.fromkeys(card.matrix.metrics if card.matrix is not None else (), 9_999))
    skipped = {name_of_run(settings): why for settings, why in skip_reason_by_run(card).items() if why}
    assert max(map(len, format_matrix(rows, skipped, build_table(card, rows)).splitlines())) <= 80
