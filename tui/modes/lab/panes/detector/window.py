"""Selects the period that the φ chart shows. In automatic mode, the chart *holds* the last episode after it has ended.

The cluster view keeps only recent heartbeat reports, so the UI state keeps those of the held episode.
"""

from typing import NamedTuple

from msgspec.structs import replace

from cluster.core.types import SECOND, Micros
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.pair import Episode, latest_episode
from tui.modes.lab.state import CHART_SPANS_S, EpisodeReports, LabState
from tui.state import UiState

TAIL_US: Micros = 2 * SECOND  # how long the chart keeps scrolling after an episode
_LEAD_US: Micros = SECOND // 2  # the least time to show before an episode


class Window(NamedTuple):
    """The `span_us` of lab time before `end_us`. `view` has the heartbeat reports of that period."""

    view: ClusterView
    end_us: Micros
    span_us: Micros
    is_held: bool = False


def select_window(view: ClusterView, ui: UiState) -> Window:
    """Return the period to show: the latest one, or the last episode if that would scroll out of view."""
    state = ui.mode_state(LabState)
    now_us = lab_us(view, view.now_us)
    span_us = CHART_SPANS_S[state.chart_span_index] * SECOND
    episode = latest_episode(view)
    if state.observer_node or episode is None:
        return Window(view, now_us, span_us)
    if not episode.ended_us and not state.chart_span_index:
        span_us = _widen(span_us, now_us - lab_us(view, episode.began_us))
    # While links are degraded, the effect of a new setting shows only in new data.
    if not episode.ended_us or view.plan.links:
        return Window(view, now_us, span_us)
    end_us = lab_us(view, episode.ended_us) + TAIL_US
    reports = _reports_of(view, episode, state.episode_reports).reports
    if not reports or reports[0].lab_us > end_us - TAIL_US:
        return Window(view, now_us, span_us)  # the episode was over long before this dashboard attached
    if not state.chart_span_index:
        span_us = _widen(span_us, end_us - lab_us(view, episode.began_us))
    if now_us <= end_us:
        return Window(view, now_us, span_us)
    reports = tuple(report for report in reports if report.lab_us <= end_us)
    return Window(replace(view, heartbeat_reports={episode.pair.observer: reports}), end_us, span_us, is_held=True)


def _widen(span_us: Micros, episode_us: Micros) -> Micros:
    """Return the shortest span that also shows the start of an episode of this length, or else the longest span."""
    needed_us = max(span_us, episode_us + _LEAD_US)
    spans_us = sorted(span_s * SECOND for span_s in CHART_SPANS_S)
    return next((wider_us for wider_us in spans_us if wider_us >= needed_us), spans_us[-1])


def keep_episode_reports(view: ClusterView, kept: EpisodeReports) -> EpisodeReports:
    """Return the value for `LabState.episode_reports`. It changes once per episode, when the chart holds it."""
    episode = latest_episode(view) if view.heartbeat_reports else None
    if episode is None or not episode.ended_us:
        return kept
    current = _reports_of(view, episode, kept)
    is_complete = bool(current.reports) and current.reports[-1].lab_us > lab_us(view, episode.ended_us) + TAIL_US
    return current if is_complete else kept


def _reports_of(view: ClusterView, episode: Episode, kept: EpisodeReports) -> EpisodeReports:
    observer = episode.pair.observer
    if (kept.observer, kept.ended_us) == (observer, episode.ended_us):
        return kept
    return EpisodeReports(observer, episode.ended_us, view.heartbeat_reports.get(observer, ()))
