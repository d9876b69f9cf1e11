"""The METRICS pane: sparklines, active faults and check results.

Invariants:
- All sparklines cover the same period, and end at the current time.
- Violated checks are listed before passing ones. The check for lost writes is the first of the violated checks.
"""

import re
from collections.abc import Callable, Iterable, Sequence

from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.violation_text import describe_check
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.run_story.wording import name_zones
from cluster.telemetry.view import ClusterView, FaultView, Sample
from cluster.text.phrases import shorten
from tui.modes.lab.connectivity import fault_remaining_us
from tui.modes.lab.panes.suspicion import format_phi
from tui.state import Row, Span, UiState
from tui.widgets.drawing.glyphs import BARS, BARS_ASCII
from tui.widgets.drawing.spans import clip, duration, fit, pack_into_lines, wrap_to_rows

LABEL_WIDTH = 9
VALUE_WIDTH = 7
# Sparklines are dropped from the bottom to make room for faults and checks, but this many always remain.
SPARKLINES_MIN = 3
# A fault that expires within this time is highlighted.
EXPIRES_SOON_US = 3_000_000
# The checks whose violation a client can notice: no acknowledged write is lost, and the history is linearizable.
_CLIENT_VISIBLE_CHECKS = ("acked", "linearizable")


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the sparklines, the active faults and the check results."""
    checks = _render_check_rows(view, ui, width, height - SPARKLINES_MIN - (2 if view.faults else 1))
    faults = _render_fault_rows(view, ui, width, max(2, height - SPARKLINES_MIN - len(checks)))
    sparklines = _render_sparklines(view, ui, width)[: max(SPARKLINES_MIN, height - len(faults) - len(checks))]
    blank: list[Row] = [()] if height - len(sparklines) - len(faults) - len(checks) >= 2 else []
    return fit([*sparklines, *blank, *faults, *blank, *checks], width, height)


def _render_sparklines(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    sparkline_width = max(4, width - LABEL_WIDTH - VALUE_WIDTH - 2)
    series = view.series[-sparkline_width:]
    if not series:
        return [(Span(" waiting for the first sample", "dim"),)]
    last = series[-1]
    tenths = 10 * (view.lab.threshold if view.lab else 8.0)
    phi_label = "phi max" if ui.ascii else "φ max"
    phi_full_scale = max(1.25 * tenths, 1.0)
    return [
        _render_sparkline(
            ui, "writes/s", series, lambda s: s.commit_per_s, f"{last.commit_per_s:.0f}", sparkline_width, "good"
        ),
        _render_sparkline(
            ui, "ops/s", series, lambda s: s.ops_per_s, f"{last.ops_per_s:.0f}", sparkline_width, "accent"
        ),
        _render_leader_line(view, ui, series, sparkline_width),
        _render_sparkline(
            ui,
            phi_label,
            series,
            lambda s: s.phi_max_tenths,
            format_phi(last.phi_max_tenths),
            sparkline_width,
            "warn",
            phi_full_scale,
        ),
        _render_sparkline(
            ui, "drops/s", series, lambda s: s.dropped_per_s, f"{last.dropped_per_s:.0f}", sparkline_width, "bad"
        ),
        _render_sparkline(
            ui, "gossip/s", series, lambda s: s.gossip_per_s, f"{last.gossip_per_s:.0f}", sparkline_width, "dim"
        ),
    ]


def _render_sparkline(
    ui: UiState,
    label: str,
    series: Sequence[Sample],
    value_of: Callable[[Sample], float],
    value_text: str,
    width: int,
    style: str,
    full_scale: float = 0.0,
) -> Row:
    """Draw a labelled sparkline. `full_scale` is the value of a full bar; 0 scales to the largest sample."""
    bars = BARS_ASCII if ui.ascii else BARS
    values = [value_of(sample) for sample in series]
    scale = full_scale or max(*values, 1.0)
    text = "".join(bars[min(8, max(1 if v > 0 else 0, round(8 * v / scale)))] for v in values)
    return (
        Span(f" {label:<{LABEL_WIDTH}}", "dim"),
        Span(text.rjust(width), style),
        Span(value_text.rjust(VALUE_WIDTH)),
    )


def _render_leader_line(view: ClusterView, ui: UiState, series: Sequence[Sample], width: int) -> Row:
    """Draw a line that is solid while the cluster has a leader and broken while it has none."""
    leader_glyph, gap_glyph = ("=", " ") if ui.ascii else ("━", "╍")
    text = "".join(leader_glyph if sample.has_leader else gap_glyph for sample in series)
    leader_term = next((r for r in reversed(view.leader_terms) if not r.ended_us), None)
    value = f"{leader_term.node}/{leader_term.term}" if leader_term is not None else "none"
    spans: list[Span] = [Span(f" {'leader':<{LABEL_WIDTH}}", "dim"), Span(" " * (width - len(text)))]
    run = ""
    for cell in text:
        if run and cell != run[-1]:
            spans.append(Span(run, "leader" if run[0] == leader_glyph else "bad"))
            run = ""
        run += cell
    spans.append(Span(run, "leader" if run and run[0] == leader_glyph else "bad"))
    return (*spans, Span(value.rjust(VALUE_WIDTH), "" if leader_term is not None else "bad"))


def _render_fault_rows(view: ClusterView, ui: UiState, width: int, max_rows: int) -> list[Row]:
    active = sorted(view.faults.values(), key=lambda fault: fault.fault.id)
    if not active:
        return [(Span(" no active faults", "dim"),)]
    keys = "  u undo last, H heal all" if width >= 42 else "  u undo, H heal all"
    head: Row = (Span(" FAULTS", "heading"), Span("" if ui.observer else keys, "dim"))
    shown = active[-max(1, max_rows - 1) :]
    lines = [clip(_render_fault_row(view, fault, width), width) for fault in shown]
    if len(shown) < len(active):
        hidden = f"and {len(active) - len(shown) + 1} more" if len(shown) > 1 else f"{len(active)} active"
        lines[0] = (Span(f" {hidden} (press 6 to list)", "dim"),)
    return [head, *lines]


def _render_fault_row(view: ClusterView, fault: FaultView, width: int) -> Row:
    began = fault.fault
    left_us = fault_remaining_us(view, began)
    number = f" #{began.id:<2} "
    text = name_zones(view, began.text)
    time_text = f"{duration(left_us)} left" if began.until_us else f"for {duration(lab_age_us(view, began.at_us))}"
    if began.until_us and len(number + text + time_text) + 1 > width:
        time_text = duration(left_us)
    text_width = max(8, width - len(number) - len(time_text) - 1)
    if began.until_us and len(text) > text_width:
        # allow(prose): a fault in its canonical command form
        text = re.sub(r" for \S+$", "", text)  # the remaining time is shown next to it
    text = shorten(text, text_width)
    return (
        Span(number, "dim"),
        Span(text.ljust(text_width), "warn"),
        Span(f" {time_text}", "bad" if began.until_us and left_us < EXPIRES_SOON_US else "dim"),
    )


def _render_check_rows(view: ClusterView, ui: UiState, width: int, max_rows: int) -> list[Row]:
    """Return violated and inconclusive checks with their evidence, then a summary of the passing ones."""
    marks = {"violated": Span("x" if ui.ascii else "✖", "bad"), "unknown": Span("?", "warn")}
    failing = [
        check for state in marks for check in _sort_client_visible_first(view.checks.values()) if check.state == state
    ]
    if not failing:
        return _render_passing_checks(view, ui, width, max(1, max_rows)) or [(Span(" not checked yet", "dim"),)]
    spare = max(0, max_rows - len(failing))
    lines: list[Row] = []
    for index, check in enumerate(failing):
        mark, style = marks[check.state]
        if len(lines) >= max_rows - 1 > 0 and index < len(failing) - 1:
            return [*lines, (Span(f" {mark} and {len(failing) - index} more (press 6 to list)", style),)]
        status = f"{display_check(check.check_name)} {check.state}"
        detail = f"{status}: {describe_check(check)}"
        rows_max = 2 if spare > 0 or not index else 1
        if rows_max == 1 and len(detail) > width - 4:
            detail = status  # truncated evidence is not useful
        rows = wrap_to_rows(detail, width - 1, style, f" {mark} ", style, lines_max=rows_max)
        spare -= len(rows) - 1
        lines += rows
    return [*lines, *_render_passing_checks(view, ui, width, max_rows - len(lines))]


def _sort_client_visible_first(checks: Iterable[CheckStatusChanged]) -> list[CheckStatusChanged]:
    """Sort client-visible checks first, and keep the others in reported order."""
    return sorted(
        checks,
        key=lambda check: (
            _CLIENT_VISIBLE_CHECKS.index(check.check_name) if check.check_name in _CLIENT_VISIBLE_CHECKS else 9
        ),
    )


def _render_passing_checks(view: ClusterView, ui: UiState, width: int, max_rows: int) -> list[Row]:
    """Return a summary of the passing checks, with a breakdown if it fits in `max_rows` rows."""
    passing = {check.check_name for check in view.checks.values() if check.state == "ok"}
    if not passing or max_rows < 1:
        return []
    parts = ["invariants"] if passing - {*_CLIENT_VISIBLE_CHECKS} else []
    parts += ["linearizable"] if "linearizable" in passing else []
    if "acked" in passing:
        parts.append(f"{view.acked.acked:,} writes kept" if view.acked is not None else "no lost writes")
    mark = "ok" if ui.ascii else "✓"
    # No total is shown, because it grows as each check meets its first case.
    total = "all checks pass" if len(passing) == len(view.checks) else "the other checks pass"
    lines = pack_into_lines([f"{total}:", *(f"{part}," for part in parts[:-1]), parts[-1]], width - len(mark) - 2, " ")
    if len(lines) > max_rows:
        lines = [total]
    return [
        (Span(f" {mark if not index else ' ' * len(mark)} ", "good"), Span(text, "good"))
        for index, text in enumerate(lines)
    ]
