"""Charts and gauges in a run panel, and the large chart of a picture."""

import pytest
from msgspec.structs import replace

from scenarios.spec.picture import PictureSpec, StepRule
from scenarios.spec.view import Column, Curve, View
from scenarios.watch.messages import Clock, RecordLines
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import ObservedFault, RunView
from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.panes import broken, fixed
from tui.modes.incidents.panes.drawings.picture import render_picture
from tui.modes.incidents.view import IncidentView
from tui.state import UiState

SECOND = 1_000_000_000
VIEW = View(
    title="user",
    rows="user",
    column=(Column(title="bucket", of="trace/gateway:level", show="tokens", gauge=6_000),),
    curve=(Curve(title="tokens:", of="trace/gateway:level", show="tokens", full=6_000, bad="> 200"),),
)


def run(levels: dict[int, int], ends_s: int, *, reverse: bool = False, view: View = VIEW) -> RunView:
    """Build a run from a mapping of seconds to tokens."""
    opened = incidents_at().runs["broken"].description
    assert opened is not None
    told = [
        RecordLines(
            "trace/gateway.jsonl",
            number,
            ({"mono_ns": at * SECOND, "event": "level", "user": "mallory", "tokens": tokens},),
        )
        for number, (at, tokens) in enumerate(levels.items(), 1)
    ]
    running = RecordLines("phases.jsonl", 1, ({"mono_ns": SECOND, "phase": "running"},))
    news = [
        replace(opened, view_spec=view, initial_row_ids=("mallory",)),
        running,
        *(reversed(told) if reverse else told),
        Clock(ends_s * SECOND, 0),
    ]
    return apply_updates(RunView(), news)


def drawn(
    side: str, left: RunView, right: RunView, width: int = 42, height: int = 8, *, ascii: bool = False
) -> list[str]:
    module = {"broken": broken, "canonical": fixed}[side]
    return [
        "".join(text for text, _ in row)
        for row in module.rows(playing(left, right), UiState(ascii=ascii), width, height)
    ]


def playing(left: RunView, right: RunView) -> IncidentView:
    return IncidentView(runs={"broken": left, "canonical": right}, running_variants=("broken", "canonical"))


RISES, FLAT = run({1: 0, 6: 3_000, 11: 6_000, 12: 0}, 21), run({1: 0, 3: 200}, 11)


def test_sawtooth_is_visible_and_both_sides_share_a_scale() -> None:
    lines = drawn("broken", RISES, FLAT)
    assert lines[3] == " tokens: peak 6000 ✖ in 20.0 s"
    assert lines[4:] == [
        " " + " " * 20 + "██" + " " * 18,
        " " + " " * 20 + "██" + " " * 18,
        " " + " " * 10 + "█" * 12 + " " * 18,
        " " + " " * 10 + "█" * 12 + " " * 18,
    ]
    assert drawn("canonical", RISES, FLAT)[-1] == " " + " " * 4 + "▁" * 16
    assert " tokens: peak 200 in 10.0 s" in drawn("canonical", RISES, FLAT)  # its own duration, not the other side's


def test_negative_values_hang_from_the_zero_line() -> None:
    shop = replace(VIEW, curve=(replace(VIEW.curve[0], title="stock:", full=20, depth=10, bad="< 0"),))
    sold = run({1: 20, 6: 10, 11: 0, 16: -10}, 21, view=shop)
    assert drawn("broken", sold, sold)[3:] == [
        " stock: peak 20, last -10 ✖ in 20.0 s",
        " " + "█" * 10 + " " * 30,
        " " + "█" * 10 + "▄" * 10 + " " * 20,
        " " + "█" * 20 + " " * 20,
        " " + "▔" * 30 + "✖" + "█" * 9,
    ]
    halfway = run({1: 20, 16: -3}, 21, view=shop)
    assert drawn("broken", halfway, halfway)[-1] == " " + "▔" * 30 + "✖" + "▀" * 9
    assert drawn("broken", halfway, halfway, height=10, ascii=True)[-2:] == [" " + "-" * 30 + "x" + "*" * 9, " " * 41]
    styles = dict(broken.rows(playing(sold, sold), UiState(), 42, 8)[-1])
    assert (styles["▔" * 30], styles["✖" + "█" * 9]) == ("dim", "bad")


def test_gauge_is_shown_beside_its_value() -> None:
    half = run({1: 0, 6: 3_000}, 21)
    assert drawn("broken", half, half)[2] == " mallory  3000 █████     "
    assert drawn("broken", half, half, ascii=True)[2] == " mallory  3000 #####     "


def test_curve_is_independent_of_file_read_order() -> None:
    levels = {1: 5, 2: 7, 9: 1}
    assert run(levels, 10).curves == run(levels, 10, reverse=True).curves


@pytest.mark.parametrize("height", range(9))
@pytest.mark.parametrize("width", [1, 2, 3, 41])
def test_chart_adapts_to_the_available_space(width: int, height: int) -> None:
    for ascii in (False, True):
        lines = drawn("broken", RISES, FLAT, width, height, ascii=ascii)
        assert len(lines) <= height
        assert all(len(line) <= width for line in lines)
        assert not ascii or all(line.isascii() for line in lines)


def test_count_curve_is_cumulative(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("scenarios.watch.reducer.SAMPLES_MAX", 3)
    counted = Curve(title="arrived:", of="ledger/payd:served", show="count", full=10)
    opened = replace(RISES.description, view_spec=View(curve=(counted,)), initial_row_ids=())  # type: ignore[arg-type]
    lines = [{"mono_ns": (1 + number) * SECOND, "kind": "served"} for number in range(10)]
    running = RecordLines("phases.jsonl", 1, ({"mono_ns": SECOND, "phase": "running"},))
    news = [
        RecordLines("ledger/payd.jsonl", 1, tuple(lines[:7])),
        RecordLines("ledger/payd.jsonl", 8, tuple(lines[7:])),
        Clock(11 * SECOND, 0),
    ]
    whole = apply_updates(RunView(), [opened, running, *news])
    assert len(whole.curves[0]) == 3
    assert " arrived: peak 10 in 10.0 s" in drawn("broken", whole, whole)


# ---- the large chart ------------------------------------------------------------------------------------------------

CHART = replace(VIEW, picture=PictureSpec(form="chart"))


def draw_large(
    left: RunView,
    right: RunView,
    width: int = 48,
    height: int = 8,
    moment: RunView | None = None,
    *,
    ascii: bool = False,
) -> list[str]:
    """Return the rows of the left run's picture, without the row of answers."""
    rows = render_picture(playing(left, right), "broken", UiState(ascii=ascii), width, height + 1, moment)
    return ["".join(text for text, _ in row).rstrip() for row in rows[1:]]


def serve(gateways: list[str]) -> RunView:
    """Build a run of 10 s, in whose sixth second each of `gateways` serves a request."""
    curve = Curve(title="served", of="ledger/payd:served", show="count", by="gateway", full=8)
    lines = tuple({"mono_ns": 6 * SECOND, "kind": "served", "gateway": name} for name in gateways)
    return apply_updates(run({}, 11, view=replace(CHART, curve=(curve,))), [RecordLines("ledger/payd.jsonl", 1, lines)])


def test_only_a_value_above_the_limit_crosses_its_line() -> None:
    levels = run({1: 200, 6: 201, 11: 6_000, 16: 0}, 21, view=CHART)
    assert draw_large(levels, levels) == [
        " tokens  (not to scale below the limit)",
        " 6,000" + " " * 21 + "█" * 10,
        " " * 27 + "█" * 10,
        " " * 27 + "█" * 10,
        "   200 limit " + "▁" * 14 + "▂" * 10 + "▁" * 10,
        "     0 " + "█" * 30,
        "       0 s ───── 5 s ───── 10 s ──── 15 s ─ 20 s",
        "",
    ]
    rows = render_picture(playing(levels, levels), "broken", UiState(), 48, 9)
    assert ("▂" * 10, "bad+inverse") in rows[5]


def test_time_axis_is_shared_by_runs_of_different_speeds_and_by_earlier_moments() -> None:
    long = run({1: 200}, 21, view=CHART)
    slow = run({1: 200}, 31, view=CHART)
    assert slow.description is not None
    slow = replace(slow, description=replace(slow.description, scale=3))
    axis = draw_large(long, slow)[-2]
    assert draw_large(slow, long)[-3:-1] == ["     0 " + "█" * 20, axis]
    assert draw_large(long, slow, moment=run({1: 200}, 6, view=CHART))[-3:-1] == ["     0 " + "█" * 10, axis]


def test_faults_and_steps_are_marked_once_they_have_happened() -> None:
    rule = StepRule(source="trace/gateway:level", where={"tokens": "6000"}, text="full", tone="harm")
    view = replace(CHART, picture=PictureSpec(form="chart", step=(rule,)))
    cut = ObservedFault(0, "cut", "a | b", "time", 4_000, 4 * SECOND, 8 * SECOND)
    whole = replace(run({1: 0, 16: 6_000}, 21, view=view), faults=(cut,))
    assert draw_large(whole, whole)[-2:] == [
        "       0 s ──━━━ 5 s ━──── 10 s ──── 15 s ─ 20 s",
        "             ▲ partition             ▲ ✖ full",
    ]
    assert draw_large(whole, whole, moment=run({1: 0}, 3, view=view))[-1] == ""


def test_count_is_stacked_by_a_field() -> None:
    both = serve(["b"] * 6 + ["a"] * 2)
    lines = draw_large(both, both, height=6, ascii=True)
    assert lines[0] == " served  # a  % b  @ mixed"
    assert [line[-1] for line in lines[1:5]] == ["%", "%", "%", "#"]
    # A group has the same glyph in both runs.
    assert [line[-1] for line in draw_large(serve(["b"] * 8), both, height=6, ascii=True)[1:5]] == ["%"] * 4


def test_groups_beyond_the_legend_share_a_layer() -> None:
    many = serve(list("abcdefgh"))
    lines = draw_large(many, many, height=12, ascii=True)
    assert lines[0] == " served  # a  % b  o c  = d  + e  : other"
    assert "".join(line[-1] for line in lines[1:9]) == ":::+=o%#"


def test_bar_too_low_for_its_groups_is_not_split() -> None:
    low = serve(["a", "b"])
    assert draw_large(low, serve(list("abcde")), height=6, ascii=True)[4].endswith("@@@")


@pytest.mark.parametrize("size", [(1, 1), (9, 4), (17, 5), (58, 6), (120, 24)])
@pytest.mark.parametrize("changes", [{}, {"depth": 1e6}, {"bad": "< 6000"}, {"bad": "> 1e9"}, {"bad": "== 0"}])
def test_large_chart_fits_and_is_ascii_safe(size: tuple[int, int], changes: dict[str, object]) -> None:
    view = replace(CHART, curve=(replace(VIEW.curve[0], **changes),))
    levels = run({1: -5, 6: 9_000}, 21, view=view)
    levels = replace(levels, faults=(ObservedFault(0, "cut", "a | b", "time", None, 4 * SECOND),))
    lines = draw_large(levels, levels, *size, ascii=True)
    assert all(line.isascii() for line in lines)
    assert size[0] <= 17 or any("partition" in line for line in lines)
