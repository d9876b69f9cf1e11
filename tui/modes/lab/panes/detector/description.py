"""Describes the failure detector chart in sentences, for the text below the chart and for screen readers.

For example: "n2 is partitioned and has been silent for 3.0 s. Suspected by timeout after 1.0 s."
"""

from __future__ import annotations

from cluster.core.detect.phi import DETECTORS
from cluster.core.types import Micros
from cluster.telemetry.freeze import lab_us
from cluster.telemetry.heartbeat_reports import NO_HEARTBEAT
from cluster.telemetry.suspicions import CAUSE_BY_OUTAGE, display_cause
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes import narrator
from tui.modes.lab.panes.detector.advice import advise
from tui.modes.lab.panes.detector.pair import FOLLOW_AFTER_END_US, NodePair, selected_pair
from tui.modes.lab.panes.detector.silences import PairHistory, Silence, build_history, find_overlapping_outage
from tui.modes.lab.panes.detector.window import select_window
from tui.modes.lab.panes.hints import ADVICE_STEPS, build_hints
from tui.state import Row, UiState
from tui.widgets.drawing.spans import duration

# The names of the four failure detectors, from the first to convict to the last under the default settings.
DETECTOR_ORDER = ("akka", "normal", "timeout", "cassandra")


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Describe the selected peer's latest notable silence (see `is_notable_silence`), or how to tolerate it.

    Describe the whole cluster instead if the chart has no such silence, or if there is something more important.
    """
    pair = selected_pair(view, ui)
    if pair is None or narrator.overrides_screen_narration(view):
        return narrator.rows(view, ui, width, height)
    window = select_window(view, ui)
    since_us = window.end_us - FOLLOW_AFTER_END_US
    history = build_history(window.view, pair, since_us)
    silence = latest_notable_silence(history, since_us)
    if silence is None:
        return narrator.rows(view, ui, width, height)
    advice = advise(view)
    if advice is not None and advice.node == pair.peer and silence.start_us < lab_us(view, advice.pause.ended_us):
        hints = build_hints(ADVICE_STEPS, view, ui)
        return narrator.render_sentence((advice.describe(), "accent"), hints, view, ui, width, height)
    return narrator.render_sentence((describe_silence(history, pair, silence), "warn"), (), view, ui, width, height)


def is_notable_silence(history: PairHistory, silence: Silence) -> bool:
    """Return whether any detector suspected the peer, or an outage of the peer made the silence unusually long."""
    if silence.convictions:
        return True
    # Relayed heartbeats still arrive just after an outage begins, so ignore silences of the usual length.
    is_unusual = silence.length_us > 2 * silence.segments[-1].sample.mean_us
    return is_unusual and find_overlapping_outage(history.peer_outages, silence.start_us, silence.end_us) is not None


def latest_notable_silence(history: PairHistory, since_us: Micros = 0) -> Silence | None:
    """Return the newest notable silence that ended after `since_us`, if any."""
    recent = (silence for silence in reversed(history.silences) if silence.end_us >= since_us)
    return next((silence for silence in recent if is_notable_silence(history, silence)), None)


def describe_silence(history: PairHistory, pair: NodePair, silence: Silence) -> str:
    """Describe a silence, its cause, and how long each detector took to suspect the peer (active detector first)."""
    is_ongoing = silence is history.silences[-1]
    outage = find_overlapping_outage(history.peer_outages, silence.start_us, silence.end_us)
    state = display_cause(CAUSE_BY_OUTAGE[outage.kind]) if outage is not None else "running"
    length = duration(silence.length_us)
    if is_ongoing:
        cause = f"{pair.peer} is {state} and has been silent for {length}."
    else:
        cause = f"{pair.peer} was {state} and silent for {length}."
    active_detector = silence.segments[-1].sample.tuning.detector
    if outage is None and active_detector in silence.convictions:
        cause = f"False suspicion: {cause}"
    convicted = sorted(silence.convictions.items(), key=lambda item: item[1].silence_us)
    if not convicted:
        return f"{cause} No detector on {pair.observer} {'suspects it yet' if is_ongoing else 'suspected it'}."
    times = {detector: duration(conviction.silence_us) for detector, conviction in convicted}
    if active_detector in times:
        verdict = f"Suspected by {active_detector} after {times.pop(active_detector)}."
    else:
        verdict = f"Not suspected by {active_detector}{' yet' if is_ongoing else ''}."
    others = ", ".join(f"{detector} {time}" for detector, time in times.items())
    return f"{cause} {verdict}" + (f" Would suspect after: {others}." if others else "")


def describe_chart(view: ClusterView, pair: NodePair) -> list[str]:
    """Describe everything that the chart shows for a pair, one sentence or two per line."""
    observer, peer = pair
    history = build_history(view, pair)
    if not history.samples:
        return [explain_missing_data(view, pair)]
    sample = history.samples[-1]
    tuning = sample.tuning
    process = view.nodes[observer].process
    lines = [] if process == "up" else [f"{observer} is {process}, so these values are from its last report."]
    verdict = f"{observer} {'does not suspect' if sample.alive else 'suspects'} {peer}"
    if sample.silence_us == NO_HEARTBEAT:
        lines.append(f"{verdict}, and has not received a heartbeat from it yet.")
    else:
        lines.append(
            f"{verdict}: φ is {sample.phi_tenths / 10:.1f} and the threshold is {tuning.format_value('threshold')}."
        )
        lines.append(
            f"The last heartbeat arrived {duration(sample.silence_us)} ago. The mean interval is "
            f"{duration(sample.mean_us)}, with a standard deviation of {duration(sample.std_us)}."
        )
    limits = sorted(zip(sample.silence_limits_us, DETECTORS, strict=True))
    lines.append(
        f"Time without a heartbeat until suspicion: {', '.join(f'{name} {duration(limit)}' for limit, name in limits)}."
    )
    if (silence := latest_notable_silence(history)) is not None:
        lines.append(describe_silence(history, pair, silence))
    if (advice := advise(view)) is not None and advice.node == peer:
        lines.append(advice.describe())
    return [*lines, f"Settings: {tuning.describe()}."]


def explain_missing_data(view: ClusterView, pair: NodePair) -> str:
    """Explain why there are no samples for a pair."""
    if view.tuning is None:
        return "No heartbeat data: this lab used an older faultline release that does not report it."
    return f"No heartbeat data yet: {pair.observer} has not reported on {pair.peer}."
