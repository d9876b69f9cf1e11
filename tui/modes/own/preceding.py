"""Lists the faults and observations that preceded a server's suspicion or a new leader, for the `W` key.

faultline does not decode the traffic of servers, so the text states an order in time, and never a cause.
"""

from collections.abc import Sequence
from typing import Final

from cluster.commands import display_command
from cluster.core.types import SECOND, Micros
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.reducers.log_lines import KIND_FAILED, LogLine, display_tag
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.view import ClusterView, SuspicionCause
from cluster.text.durations import format_duration
from tui.modes.lab.panes.events import KIND_STYLES
from tui.modes.lab.panes.log_groups import group_lines
from tui.modes.lab.panes.log_lines import filtered_groups, selected_index
from tui.modes.lab.state import LabState
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import format_clock, join_names, wrap_to_rows

_WINDOW_US: Final[Micros] = 30 * SECOND
_GROUPS_MAX: Final = 40
_SUSPICION_KINDS: Final = ("SUSPECT", KIND_FAILED)
_OBSERVATION_KINDS: Final = (*_SUSPICION_KINDS, "CLEAR", "LEADER", "RESIGN", "DOWN", "PAUSE", "UP")
_CAVEAT: Final = (
    "This is an order in time, not a cause: faultline does not decode the servers' traffic. Roles and suspicions are "
    "dated when a probe saw them, so close events may have occurred in another order."
)


def list_explainable_lines(view: ClusterView) -> list[LogLine]:
    """Return the log lines of the new leaders and the suspicions, oldest first. `view` has server names."""
    return [line for line in view.log if line.kind in ("LEADER", *_SUSPICION_KINDS)]


def choose_line(view: ClusterView, ui: UiState, pane: str) -> LogLine | None:
    """Return the selected event, or else the most notable recent one. `pane` is the focused pane."""
    lines = list_explainable_lines(view)
    if not ui.follow and (groups := filtered_groups(view, ui)):
        group = groups[selected_index(groups, ui)]
        first = (group.first_us, group.kind, group.nodes[0], group.subject)
        return next((line for line in lines if (line.at_us, line.kind, line.node, line.subject) == first), None)
    if pane == "phi":
        preferred = [line for line in lines if line.subject == ui.mode_state(LabState).selected_node]
        preferred = preferred or [line for line in lines if line.subject]
    else:
        fault_us = max((line.at_us for line in view.log if line.kind == "FAULT"), default=0)
        preferred = [line for line in lines if line.kind == "LEADER" and line.at_us >= fault_us]
    return next(reversed(preferred or lines), None)


def render_preceding(view: ClusterView, line: LogLine, width: int) -> list[Row]:
    """Describe the event of `line`, and list what preceded it."""
    window = f"the {_WINDOW_US // SECOND} s before"
    none: list[Row] = [(Span("  none", "dim"),)]
    return [
        *wrap_to_rows(_describe_event(view, line), width, "title", lines_max=5),
        *wrap_to_rows(_CAVEAT, width, "dim", lines_max=5),
        (),
        (Span(f"Faults in {window}", "heading"),),
        *(_render_faults(view, line.at_us, width) or none),
        (),
        (Span(f"Observations in {window}", "heading"),),
        *(_render_observations(view, line, width) or none),
    ]


def _format_time(view: ClusterView, at_us: Micros) -> str:
    return format_clock(at_us, view.lab.at_us if view.lab else 0)


def _describe_event(view: ClusterView, line: LogLine) -> str:
    time = _format_time(view, line.at_us)
    if line.kind == "LEADER":
        return f"{line.node} reported itself as the leader at {time}."
    subject = view.name_of(line.subject)
    text = f"{line.node} reported {subject} as {'failed' if line.kind == KIND_FAILED else 'suspect'} at {time}."
    for verdict in view.verdicts:
        if (verdict.at_us, view.name_of(verdict.observer), verdict.subject) == (line.at_us, line.node, line.subject):
            if verdict.previous_probe_us:
                text += f" The previous probe, at {_format_time(view, verdict.previous_probe_us)}, did not show that."
            if verdict.cause is SuspicionCause.FALSE:
                return f"{text} The suspicion was false: {subject} was running, and no partition separated them."
            state = display_cause(verdict.cause)
            return f"{text} Real state: {state}, which began {format_duration(verdict.detection_us)} earlier."
    return text


def _render_faults(view: ClusterView, at_us: Micros, width: int) -> list[Row]:
    faults = [(past.fault, past.ended_us) for past in view.past_faults]
    faults += [(active.fault, at_us + 1) for active in view.faults.values()]
    rows: list[Row] = []
    for fault, ended_us in sorted(faults, key=lambda pair: pair[0].at_us):
        if fault.at_us <= at_us and lab_duration_us(view, ended_us, at_us) <= _WINDOW_US:
            end = "still active" if ended_us > at_us else f"ended at {_format_time(view, ended_us)}"
            text = f"{display_command(fault.text)}  #{fault.id}, {end}"
            rows += wrap_to_rows(text, width, "warn", f"  {_format_time(view, fault.at_us)} ")
    return rows


def _render_observations(view: ClusterView, line: LogLine, width: int) -> list[Row]:
    groups = group_lines(_list_observations(view, line))
    omitted = len(groups) - _GROUPS_MAX
    rows: list[Row] = [(Span(f"  {omitted} earlier ones are in EVENTS", "dim"),)] if omitted > 0 else []
    for group in groups[-_GROUPS_MAX:]:
        times = "–".join(dict.fromkeys(_format_time(view, at_us) for at_us in (group.first_us, group.last_us)))
        text = f"{join_names(group.nodes, 6)} {display_tag(group.kind)} {group.text}"
        rows += wrap_to_rows(text, width, KIND_STYLES[group.kind], f"  {times} ")
    return rows


def _list_observations(view: ClusterView, line: LogLine) -> Sequence[LogLine]:
    """Return the earlier changes of roles and processes, and of suspicions. For a suspicion, only of its subject."""
    return [
        earlier
        for earlier in view.log
        if earlier.kind in _OBSERVATION_KINDS
        and earlier.at_us < line.at_us
        and (earlier.kind != "UP" or earlier.at_us > view.traffic.started_us)
        and lab_duration_us(view, earlier.at_us, line.at_us) <= _WINDOW_US
        and (earlier.subject in ("", line.subject) or line.kind == "LEADER")
    ]
