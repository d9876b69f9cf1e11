"""Describes the Phi screen in sentences, for the text below it and for screen readers.

For example: "n2 is unreachable, and has been silent for 3.0 s. Suspected by timeout after 1.0 s."
"""

from collections.abc import Sequence

from cluster.core.detect.phi import DETECTORS
from cluster.core.types import Micros
from cluster.telemetry.queries.ground_truth import find_present_truth
from cluster.telemetry.queries.own_clock import is_misread
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.heartbeat_reports import NO_HEARTBEAT, latest_sample
from cluster.telemetry.view import ClusterView, SuspicionCause
from tui.modes.lab.panes import narrator
from tui.modes.lab.panes.detector.advice import Advice, advise
from tui.modes.lab.panes.detector.explanation import (
    explain_obstacle,
    explain_reading,
    explain_uncounted_time,
    has_active_cause,
    name_disturbances,
    name_states,
)
from tui.modes.lab.panes.detector.pair import FOLLOW_AFTER_END_US, NodePair, selected_pair
from tui.modes.lab.panes.detector.reading import (
    Reading,
    describe_length,
    is_outdated,
    list_present_causes,
    read_silence,
    take_reading,
)
from tui.modes.lab.panes.detector.silences import (
    PairHistory,
    Silence,
    build_history,
    is_notable_silence,
)
from tui.modes.lab.panes.detector.window import select_window
from tui.modes.lab.panes.hints import ADVICE_STEPS, HEAL, build_hints
from tui.modes.lab.panes.suspicion import name_phi
from tui.modes.lab.state import is_phi_chart_shown
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import duration
from tui.widgets.narration import fits_narration

# The names of the four failure detectors, from the first to convict to the last under the default settings.
DETECTOR_ORDER = ("akka", "normal", "timeout", "cassandra")


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Describe the silence on the screen, or how to tolerate it, unless the cluster has more important news."""
    pair = selected_pair(view, ui)
    if pair is None or narrator.overrides_screen_narration(view):
        return narrator.rows(view, ui, width, height)
    reading = take_reading(view, pair)
    if reading is None or (view.frozen and reading.is_ordinary):
        return narrator.rows(view, ui, width, height)
    has_obstacle = bool(explain_obstacle(view, reading))
    if is_phi_chart_shown(ui) and not has_obstacle:
        return _narrate_chart(view, ui, pair, width, height)
    advice = advise(view)
    if advice is not None and not has_obstacle and _is_about_pause(view, reading, advice):
        return _render_advice(advice, view, ui, width, height)
    hints = build_hints((HEAL,), view, ui) if has_active_cause(view, reading) else []
    sentences, style = explain_reading(view, reading)
    text = _join_sentences_that_fit(sentences, ui, width, height)
    return narrator.render_sentence(Span(text, style), hints, view, ui, width, height)


def _join_sentences_that_fit(sentences: Sequence[str], ui: UiState, width: int, height: int) -> str:
    text, *remarks = (sentence.replace("φ", name_phi(ascii=ui.ascii)) for sentence in sentences)
    for remark in remarks:
        if not fits_narration(f"{text} {remark}", ui, width, height):
            break
        text = f"{text} {remark}"
    return text


def _is_about_pause(view: ClusterView, reading: Reading, advice: Advice) -> bool:
    """Return whether the advised pause is still the latest thing that happened to the peer."""
    if advice.node != reading.pair.peer:
        return False
    if not reading.is_ordinary:
        return reading.cause is SuspicionCause.PAUSED
    has_later_fault = any(
        past.ended_us > advice.pause.ended_us for past in view.past_faults if past.fault.kind != "pause"
    )
    return not view.faults and not has_later_fault


def _render_advice(advice: Advice, view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    hints = build_hints(ADVICE_STEPS, view, ui)
    return narrator.render_sentence(Span(advice.describe(), "accent"), hints, view, ui, width, height)


def _narrate_chart(view: ClusterView, ui: UiState, pair: NodePair, width: int, height: int) -> list[Row]:
    """Describe the chart's latest notable silence, or the whole cluster if it has none."""
    window = select_window(view, ui)
    since_us = window.end_us - FOLLOW_AFTER_END_US
    history = build_history(window.view, pair, since_us)
    silence = latest_notable_silence(history, since_us)
    if silence is None:
        return narrator.rows(view, ui, width, height)
    advice = advise(view)
    if advice is not None and advice.node == pair.peer and silence.start_us < lab_us(view, advice.pause.ended_us):
        return _render_advice(advice, view, ui, width, height)
    return narrator.render_sentence(
        Span(describe_silence(view, history, pair, silence), "warn"), (), view, ui, width, height
    )


def latest_notable_silence(history: PairHistory, since_us: Micros = 0) -> Silence | None:
    """Return the newest notable silence that ended after `since_us`, if any."""
    recent = (silence for silence in reversed(history.silences) if silence.end_us >= since_us)
    return next((silence for silence in recent if is_notable_silence(history, silence)), None)


def describe_silence(view: ClusterView, history: PairHistory, pair: NodePair, silence: Silence) -> str:
    """Describe a silence, its cause, and how long each detector took to suspect the peer (active detector first)."""
    reading = read_silence(view, pair, silence)._replace(ended_us=silence.end_us + silence.unsampled_us)
    # A held chart ends in the past, and an observer that is not running reports nothing about the present.
    is_ongoing = silence is history.silences[-1] and history.samples[-1] == latest_sample(view, *pair)
    is_ongoing = is_ongoing and view.nodes[pair.observer].process == "up"
    if is_ongoing:
        reading = reading._replace(causes=list_present_causes(view, pair, reading.sample))
    length = describe_length(view, reading)
    if not reading.causes:
        length += name_disturbances(view, reading)
    if not is_ongoing:
        cause = f"{pair.peer} was {name_states(reading)}, and silent for {length}."
    elif reading.causes and not find_present_truth(view, *pair).outages:
        cause = f"{pair.peer} was {name_states(reading)}, and has been silent for {length}."
    else:
        cause = f"{pair.peer} is {name_states(reading)}, and has been silent for {length}."
    active_detector = reading.sample.tuning.detector
    if not reading.causes and active_detector in silence.convictions:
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
    if not history.samples or is_outdated(view, pair, history.samples[-1]):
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
        is_own_reading = is_misread(view, observer, sample.lab_us, sample.heartbeat_age_us)
        clock = f", by {observer}'s clock" if is_own_reading else ""
        lines.append(
            f"The last heartbeat arrived {duration(sample.heartbeat_age_us)} ago{clock}. The mean interval is "
            f"{duration(sample.mean_us)}, with a standard deviation of {duration(sample.std_us)}."
        )
    reading = take_reading(view, pair)
    if process == "up" and reading is not None and (obstacle := explain_obstacle(view, reading)):
        lines.append(obstacle)
    if reading is not None and reading.has_uncounted_part and not reading.ended_us:
        lines.append(explain_uncounted_time(view, reading))
    limits = sorted(zip(sample.silence_limits_us, DETECTORS, strict=True))
    lines.append(
        f"Time without a heartbeat until suspicion: {', '.join(f'{name} {duration(limit)}' for limit, name in limits)}."
    )
    if (silence := latest_notable_silence(history)) is not None:
        lines.append(describe_silence(view, history, pair, silence))
    if (advice := advise(view)) is not None and advice.node == peer:
        lines.append(advice.describe())
    false_alarms = {name: view.alarm_counts.get(name, {}).get(SuspicionCause.FALSE, 0) for name in DETECTOR_ORDER}
    if any(false_alarms.values()):
        counts = ", ".join(f"{name} {count:,}" for name, count in false_alarms.items())
        lines.append(f"False alarms on all nodes: {counts}.")
    return [*lines, f"Settings: {tuning.describe()}."]


def explain_missing_data(view: ClusterView, pair: NodePair) -> str:
    """Explain why there are no samples for a pair."""
    if view.tuning is None:
        return "No heartbeat data: this lab used an older faultline release that does not report it."
    return f"No heartbeat data yet: {pair.observer} has not reported on {pair.peer}."
