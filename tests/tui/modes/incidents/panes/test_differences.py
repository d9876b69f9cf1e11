"""The comparison pane: attribution to settings, and priorities when space is short."""

import pytest
from msgspec.structs import replace

from scenarios.watch.differences import Differences
from scenarios.watch.ratings import Rating
from scenarios.watch.run_pair import Change, RatedValue
from scenarios.watch.table_summary import SummaryRow
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.row_text import joined_text, lines
from tui.modes.incidents.details import IncidentDetails, SettingInfo
from tui.modes.incidents.panes.differences import preferred_height, render_plain_text, rows
from tui.modes.incidents.view import IncidentView
from tui.state import UiState

SETTINGS = {"fencing": ("off", "on")}


@pytest.mark.parametrize(("broken", "said"), [("10", "fixed by"), ("0", "settings")])
def test_settings_are_credited_only_if_results_differ(broken: str, said: str) -> None:
    found = Differences(
        "orders",
        (),
        (),
        10,
        {"violations": Change(RatedValue(broken), RatedValue("0"))},
        SETTINGS,
        sufficient_settings=("fencing",),
    )
    assert [line.split("  ")[1] for line in render_plain_text(found, 80)] == ["totals", said]


@pytest.mark.parametrize(
    ("cure", "said"),
    [(("fencing",), ["fixed by    fencing off → on", "also set    lock redis → raft"]), ((), ["settings"])],
)
def test_only_the_minimal_fix_is_credited(cure: tuple[str, ...], said: list[str]) -> None:
    settings = {"fencing": ("off", "on"), "lock": ("redis", "raft")}
    found = Differences(
        "orders",
        (),
        (),
        10,
        {"violations": Change(RatedValue("10"), RatedValue("0"))},
        settings,
        sufficient_settings=cure,
    )
    told = [line.strip() for line in render_plain_text(found, 80)[1:]]
    assert all(line.startswith(start) for line, start in zip(told, said, strict=True)), told


def test_rule_uses_its_display_name() -> None:
    rules = {"apart": Change(RatedValue("9", Rating.BAD), RatedValue("0"))}
    found = Differences(
        "keys",
        (),
        (),
        10,
        {"violations": rules["apart"]},
        {},
        violations_by_rule=rules,
        rule_names={"apart": "keys that differ"},
    )
    assert render_plain_text(found, 80) == ["  totals      keys that differ 9 ✖ → 0"]


def test_large_numbers_use_the_common_format() -> None:
    found = Differences("slots", (), (), 10, {"mails": Change(RatedValue("4035", Rating.BAD), RatedValue("2020"))}, {})
    assert render_plain_text(found, 80) == ["  totals      mails 4,035 ✖ → 2,020"]


def _compared() -> IncidentView:
    """Build a comparison with four distinct rows, two settings and a two-line lesson."""
    changes = [Change(RatedValue(str(n), Rating.BAD), RatedValue("1")) for n in range(2, 6)]
    found = Differences(
        "slots",
        ("sent",),
        tuple(SummaryRow((f"slot{n}",), (change,)) for n, change in enumerate(changes)),
        10,
        {"violations": Change(RatedValue("10"), RatedValue("0"))},
        {"lock": ("redis", "raft"), "fencing": ("off", "on")},
        sufficient_settings=("lock",),
    )
    card = IncidentDetails(
        "made-up", 1, "", implemented=True, sections=(), lesson="Let the resource refuse the past. " * 4
    )
    return IncidentView(incident=card, differences=found)


def test_setting_descriptions_are_shown_only_if_all_fit() -> None:
    view = _compared()
    fencing = SettingInfo("lock", ("redis", "raft"), "redis", "raft", is_live=False, help="where the lock lives")
    assert view.incident is not None
    view = replace(view, incident=replace(view.incident, settings=(fencing,)))
    wanted = preferred_height(view, 40)
    assert "lock redis → raft: where the lock lives" in joined_text(rows(view, UiState(), 40, wanted))
    assert "where the lock lives" in joined_text(rows(view, UiState(), 40, wanted - 1))  # blank lines are dropped first
    assert "where the lock lives" not in joined_text(rows(view, UiState(), 40, wanted - 2))


@pytest.mark.parametrize(("by_hand", "told"), [((), True), (("pause w1",), False)])
def test_root_cause_is_shown_only_for_the_original_faults(by_hand: tuple[str, ...], told: bool) -> None:
    view = incidents_at()
    assert view.incident is not None
    runs = {
        side: replace(run, outcome=replace(run.outcome, manual_action_log=by_hand))
        for side, run in view.runs.items()
        if run.outcome
    }
    said = joined_text(rows(replace(view, runs=runs), UiState(), 100, 30))
    assert (view.incident.root_cause in said) == told


def test_decisive_rows_take_priority_over_blank_lines() -> None:
    view, width = _compared(), 100
    whole = preferred_height(view, width)
    told = lines(rows(view, UiState(), width, whole))
    assert len(told) == whole
    assert sum("slot" in line for line in told) == 5  # with the heading
    tight = lines(rows(view, UiState(), width, whole - 2))
    assert [line for line in told if line.strip()] == [line for line in tight if line.strip()]


def test_prose_wraps_at_a_readable_width_on_wide_terminals() -> None:
    view = _compared()
    least = preferred_height(view, 198)
    assert max(map(len, lines(rows(view, UiState(), 198, least)))) > 120
    assert max(map(len, lines(rows(view, UiState(), 198, least + 1)))) < 120


@pytest.mark.parametrize(
    ("names", "told"),
    [
        (("europe", "america"), "europe and america"),
        (("shard 1", "shard 2", "merged"), "shard 1, shard 2 and merged"),
        (("user-1", "user-2", "user-3", "user-4"), "user-1 and 3 more"),
        (("checkout-of-europe", "checkout-of-america"), "checkout-of-europe and 1 more"),
    ],
)
def test_small_group_of_equal_rows_lists_all_names(names: tuple[str, ...], told: str) -> None:
    change = Change(RatedValue("-15", Rating.BAD), RatedValue("0", Rating.NEUTRAL))
    found = Differences("shop", ("stock",), (SummaryRow(names, (change,)),), len(names), {}, {})
    assert render_plain_text(found, 80)[1].strip().startswith(f"{told}  -15 ✖ → 0")
