"""One-line descriptions of the incident runs, for the terminal title and the quit dialog."""

from scenarios.records.outcome import variant_name
from tui.modes.incidents.panes.run_status import abbreviate_run_state
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView


def describe_interrupted_runs(view: IncidentView) -> str:
    """Describe the runs that quitting would stop, or return "" if there are none."""
    running = view.running_view
    if running is None or running.is_shutting_down:
        return ""
    variants = (*running.running_variants, *running.queued_variants)
    subject = "Both runs" if len(variants) > 1 else f"The {variant_name(variants[0])} run"
    remaining_s = sum(map(running.remaining_s, running.queued_variants)) + max(
        map(running.remaining_s, running.running_variants), default=0
    )
    remaining = f" ({remaining_s:.0f} s remaining)" if remaining_s >= 1 else ""
    return f"{subject} of {running.slug} will stop without a verdict{remaining}."


def summarize_verdicts(view: IncidentView) -> str:
    """Return the incident's number and verdicts, or "" if no run has a verdict.

    For example, "03 FAIL 10, PASS" means that incident 03 failed with 10 violations, and passed with the fix applied.
    """
    results = [
        abbreviate_run_state(view, variant)[0]
        for variant in VARIANTS
        if variant in view.runs and view.runs[variant].outcome is not None
    ]
    return f"{view.incident.short_name} {', '.join(results)}" if view.incident is not None and results else ""
