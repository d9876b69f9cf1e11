"""Detects problems that would spoil a demo, in which a presenter runs incidents live for an audience.

A run is a problem if it is too slow, does not start, or ends with an unexpected verdict.
"""

from scenarios.records.outcome import variant_name
from tui.modes.demo.state import DemoState
from tui.modes.incidents.state import BROKEN, EXPECTED_VERDICTS
from tui.modes.incidents.view import IncidentView

START_TIMEOUT_S = 10  # how long a run may take to start once the presenter has advanced to it
LIVE_RUN_MAX_S = 60  # the longest run to show live; a busy machine scales up all of a run's timings


class LiveRunWatchdog:
    """Checks the demo's live runs. It measures time by counting checks, so call `find_problem` once per second."""

    def __init__(self) -> None:
        self._start_delay_s = 0  # how long the current step has waited for its run to start

    def find_problem(self, view: IncidentView, demo: DemoState) -> str:
        """Return why the live runs should not be shown, or "" if they are fine."""
        if view.incident is None or view.incident.slug != demo.slug:
            return ""
        expected_s = view.expected_duration_s.get(BROKEN, 0.0)
        if expected_s > LIVE_RUN_MAX_S and demo.step == DemoState.STEPS[0]:
            return f"this machine is busy, so a live run would take {expected_s:.0f} s"
        is_delayed = False
        for variant in demo.reached_variants:
            run = view.runs.get(variant)
            if run is not None and run.is_over and not view.is_from_earlier_session(variant):
                verdict = run.outcome.verdict if run.outcome is not None else "no verdict"
                expected = EXPECTED_VERDICTS[variant]
                if verdict != expected:
                    return f"the {variant_name(variant)} run ended with {verdict} instead of {expected}"
            is_delayed = is_delayed or (variant in view.running_variants and (run is None or not run.workload_start_ns))
        self._start_delay_s = self._start_delay_s + 1 if is_delayed else 0
        return "the run did not start" if self._start_delay_s > START_TIMEOUT_S else ""
