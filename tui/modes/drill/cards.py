"""Describes each process and component of a drill's service as a card, with what monitoring would report.

Invariant: a card shows only a process's state and role, and what its log lines, the charts or the alerts also show.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from cluster.telemetry.queries.memoize import memoize_last
from scenarios.drill.lab.observer import DISK_LATENCY, PEER_RTT, REPLICATION_LAG
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.trainee.observations import ERRORS, LATENCY, TRAFFIC, ObservedProcess
from scenarios.drill.trainee.trends import BatchState
from scenarios.spec.drill import Component
from tui.modes.drill.series import find_failing_operation, list_series
from tui.modes.drill.view import BatchView, DrillView
from tui.widgets.cluster_picture.scene import Label, Node, label_role
from tui.widgets.cursor import NodeSelection
from tui.widgets.drawing.node_glyphs import node_glyph
from tui.widgets.drawing.spans import count, format_number

UNUSUAL_GAP_FACTOR = 3.0  # a silence is unusual from this multiple of the baseline's longest one
UNUSUAL_GAP_MIN_S = 1.0  # a busy host causes shorter ones
USUAL_GAP_MAX_S = 4.0  # a process that logs less often, such as an idle database, may be silent for any time
GAUGE_MIN = 50  # ms or log entries; a healthy lab node stays far below this
_LOOP_RESTARTS_MIN = 2  # within seconds; a single one is a deploy or a repair
_GAUGE_FORMATS = {DISK_LATENCY: "disk {:.0f} ms", PEER_RTT: "RTT {:.0f} ms", REPLICATION_LAG: "{:.0f} behind"}
_STATES_BY_URGENCY = ("dead", "warn", "leader", "candidate", "follower", "observer")


class RestartCount(Label):
    """The note with a process's restarts, for which a card widens. Its style is "bad" while they go on."""


class ProcessReport(NamedTuple):
    """A process with its usual longest silence, its state (one of `_STATES_BY_URGENCY`) and its symptoms."""

    process: ObservedProcess
    usual_gap_s: float | None
    state: str
    symptoms: tuple[Label, ...]

    @property
    def glyph(self) -> str:
        return "▲" if self.state == "warn" else node_glyph(self.state, ascii=False)


def report_processes(view: DrillView, batch_number: int) -> dict[str, ProcessReport]:
    """Report on the processes of a batch, in the order of the service overview. The number 0 means the present."""
    batch = view.shown_batch(batch_number) if batch_number else None
    return _report_present(view) if batch is None else _report(view, [batch], batch.began_s)


@memoize_last
def _report_present(view: DrillView) -> dict[str, ProcessReport]:
    return _report(view, view.batches[-2 if view.is_batch_running else -1 :], view.recent_from_s)


def _report(view: DrillView, batches: Sequence[BatchView], from_s: float) -> dict[str, ProcessReport]:
    # An incident's batch starts its processes one by one. Until then, they keep their state from the previous batch.
    processes = {process.name: (process, batch) for batch in batches for process in batch.observation.processes}
    # With steady traffic, a silence carries over from batch to batch, and a short one may be too short to show it all.
    baseline = view.baseline_batches if view.has_steady_traffic else view.baseline_batches[:1]
    by_gap = sorted((each for batch in baseline for each in batch.observation.processes), key=_get_gap_s)
    usual = {process.name: process for process in by_gap}
    lines = _list_notable_lines(view, batches, from_s)
    reports = {}
    for name in (name for component in view.service.components for name in component.processes if name in processes):
        process, batch = processes[name]
        usual_gap_s = usual[name].longest_gap_s if name in usual else None
        symptoms = (*_describe_process(process, usual_gap_s, batch, view), *_describe_lines(lines.get(name, ())))
        if process.up:
            role = process.role if process.role in ("leader", "candidate") else "follower"
            state = "warn" if symptoms and role != "leader" else role
        else:  # an incident's clients exit when their work is done
            state = "dead" if view.has_steady_traffic or (name in usual and usual[name].up) else "observer"
        reports[name] = ProcessReport(process, usual_gap_s, state, symptoms)
    return reports


def _get_gap_s(process: ObservedProcess) -> float:
    return process.longest_gap_s or 0.0


def _list_notable_lines(view: DrillView, batches: Sequence[BatchView], from_s: float) -> dict[str, list[ObservedLine]]:
    """Return each process's gauge samples, and its warnings and errors that the baseline did not have."""
    routine = view.routine_patterns
    lines: dict[str, list[ObservedLine]] = {}
    for observation in (batch.observation for batch in batches):
        for line in observation.lines:
            is_notable = line.kind in _GAUGE_FORMATS or (
                line.level in ("WARN", "ERROR") and line.pattern not in routine
            )
            if is_notable and observation.at_s(line) >= from_s:
                lines.setdefault(line.process, []).append(line)
    return lines


def _describe_process(
    process: ObservedProcess, usual_gap_s: float | None, batch: BatchView, view: DrillView
) -> Iterator[Label]:
    if _keeps_restarting(process):  # first, because a low card has one note, and this one explains the errors
        yield _label_restarts(process, "bad")
    gap_s = process.longest_gap_s
    if process.silent_s is not None and batch is view.batches[-1]:  # a silence that has ended is no present symptom
        gap_s = process.silent_s
    if process.up and usual_gap_s is not None and usual_gap_s <= USUAL_GAP_MAX_S * (batch.observation.scale or 1):
        if gap_s is None and batch.state != BatchState.RUNNING:
            yield Label(("no output",), "warn")
        elif gap_s is not None and gap_s > max(UNUSUAL_GAP_MIN_S, UNUSUAL_GAP_FACTOR * usual_gap_s):
            seconds = f"{gap_s:.1f}" if gap_s < 10 else f"{gap_s:.0f}"
            yield Label((f"silent {seconds} s", f"silent {gap_s:.0f}s", "silent"), "warn")


def _keeps_restarting(process: ObservedProcess) -> bool:
    return process.recent_restarts >= _LOOP_RESTARTS_MIN


def _label_restarts(process: ObservedProcess, style: str) -> RestartCount:
    return RestartCount((count(process.starts - 1, "restart"),), style)


def _describe_lines(lines: Sequence[ObservedLine]) -> Iterator[Label]:
    for kind, value in {line.kind: line.value for line in lines if line.kind in _GAUGE_FORMATS}.items():
        if value is not None and value >= GAUGE_MIN:
            text = _GAUGE_FORMATS[kind].format(value)
            if kind == DISK_LATENCY and value >= 1_000:  # a narrow card would cut off the last digits
                text = f"disk {value / 1_000:.0f} s"
            yield Label((text,), "warn")
    levels = Counter(line.level for line in lines)
    if levels["ERROR"]:
        yield Label((count(levels["ERROR"], "error"),), "bad")
    if levels["WARN"]:
        yield Label((count(levels["WARN"], "warning"), f"{levels['WARN']} warn"), "warn")


def build_process_card(report: ProcessReport, component: Component, selected: str) -> Node:
    """Build the card of one server. Its role has the words of the component's description."""
    process = report.process
    leader, follower = ("PRIMARY", "replica") if "primary" in component.role else ("LEADER", "follower")
    words = {"leader": leader, "follower": follower, "precandidate": "pre-vote"}
    word = words.get(process.role, process.role or "up") if process.up else "DOWN"
    wordings = ("restarting", word) if word == "up" and _keeps_restarting(process) else (word,)
    role = label_role(report.glyph, wordings, report.state)
    notes = _list_notes(report)
    return Node(
        process.name,
        process.name,
        report.state,
        role,
        notes=notes,
        cursor=NodeSelection(selected).cursor_at(process.name),
    )


def build_component_card(reports: Sequence[ProcessReport], component: Component, selected: str) -> Node:
    """Build one card for all processes of a component. It shows the selected one, or else the most urgent."""
    shown = min(reports, key=lambda each: (each.process.name != selected, _rank(each)))
    name = shown.process.name
    alike = [each.process.name for each in reports if _rank(each) == _rank(shown) and name != selected] or [name]
    state = {"dead": " DOWN", "observer": " done", "leader": " leads", "candidate": " candidate"}.get(shown.state, "")
    if shown.state in ("follower", "observer") and len(alike) > 1:
        words: tuple[str, ...] = (f"{' '.join(alike)}{state}", f"{len(alike)}{state or ' up'}")
    else:  # the notes are about this one process
        more = f" +{len(alike) - 1}" if len(alike) > 1 else ""
        words = (f"{name}{more}{state}", f"{name}{state}", name)
    role = label_role(shown.glyph, words, shown.state)
    border = "follower" if shown.state == "leader" else shown.state  # the component as a whole does not lead
    return Node(
        name, component.name, border, role, notes=_list_notes(shown), cursor=NodeSelection(selected).cursor_at(name)
    )


def _rank(report: ProcessReport) -> int:
    return _STATES_BY_URGENCY.index("warn" if report.symptoms and report.process.up else report.state)


def _list_notes(report: ProcessReport) -> tuple[Label, ...]:
    if report.process.starts <= 1 or _keeps_restarting(report.process):
        return report.symptoms
    return (*report.symptoms, _label_restarts(report.process, "warn"))


def build_client_card(view: DrillView, component: Component) -> Node:
    """Build the card of the component whose requests the charts measure. It has no process."""
    series = list_series(view)
    symptoms = []
    if missing := view.outcomes.missing_count:
        symptoms.append(Label((f"{format_number(missing)} missing", f"{format_number(missing)} lost"), "bad"))
    for name, direction, text in ((ERRORS, 1, "{} fail"), (LATENCY, 1, "p99 {}"), (TRAFFIC, -1, "only {}")):
        if (each := series.get(name)) is not None and each.direction == direction:
            wordings = [text.format(each.format(each.value))]
            if name == TRAFFIC and not each.value:
                wordings = ["no traffic"]
            if name == ERRORS and (operation := find_failing_operation(view)):
                is_total = view.outcomes.error_percents[operation] == 100
                wordings = [f"{operation}s fail", f"no {operation}s" if is_total else wordings[0]]
            symptoms.append(Label(tuple(wordings), "bad"))
    if not symptoms and view.is_work_stalled:  # the bar and the routes show that, and it is no symptom of a driver
        return Node("", component.name, "follower", Label(("● served",), "follower"))
    if not symptoms and view.is_alert_firing:  # requests can succeed and still do harm, such as a second charge
        return Node("", component.name, "warn", label_role("▲", ("alert firing", "alert"), "warn"))
    if not symptoms:
        return Node("", component.name, "follower", Label(("● ok" if series else "◌ starting",), "follower"))
    role = label_role("✖", symptoms[0].wordings, "bad")
    return Node("", component.name, "bad", role, notes=tuple(symptoms[1:]))
