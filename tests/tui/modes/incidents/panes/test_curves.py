"""Charts and gauges in a run panel."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from scenarios.spec.view import Column, Curve, View
from scenarios.watch.messages import Clock, RecordLines
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tests.tui.golden.recorded_runs import incidents_at
from tui.modes.incidents.panes import broken, fixed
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
