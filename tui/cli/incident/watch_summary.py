"""Builds the final summary and the exit code of `faultline run --watch` and `faultline run --lines`.

Invariants:
- Only runs started in this session count; earlier verdicts on disk are ignored.
- If both variants have a verdict, the summary compares the two runs, as `faultline pair` does.
- If those runs differ in anything else, such as the seed, they cannot be compared and the exit code is nonzero.
"""

from collections.abc import Mapping

from scenarios.catalog import find_entry
from scenarios.records.outcome import Outcome, variant_name
from scenarios.verdict.expectations import compare_pair
from scenarios.verdict.run_summary import format_pair, format_run
from scenarios.watch.run_view import RunView
from tui.cli.exits import ENVIRONMENT, GOOD, UNKNOWN, USAGE
from tui.cli.incident.options import comparison_exit_code, exit_code, pair_exit_code
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.runs import STOPPED_EARLY_REASON
from tui.modes.incidents.state import VARIANTS


def summarize_session(slug: str, latest_runs: Mapping[tuple[str, str], RunView]) -> tuple[list[str], int]:
    """Return the summary lines and exit code for an incident. `latest_runs` is keyed by (slug, variant)."""
    runs = {side: latest_runs[slug, side] for side in VARIANTS if (slug, side) in latest_runs}
    outcomes = {side: run.outcome for side, run in runs.items() if run.outcome is not None}
    if len(outcomes) == len(VARIANTS):
        return _summarize_pair(slug, outcomes["broken"], outcomes["canonical"])
    lines = []
    codes = [GOOD]
    for side, run in runs.items():
        if run.outcome is not None:
            lines.append(format_run(run.outcome))
            codes.append(
                comparison_exit_code([run.outcome]) if len(runs) == len(VARIANTS) else exit_code(run.outcome.verdict)
            )
        else:
            stopped_early = run.lost_reason in ("", STOPPED_EARLY_REASON)
            lines.append(
                f"{slug} · {variant_name(side)} · "
                + ("no verdict: stopped early" if stopped_early else f"no verdict: {run.lost_reason}")
            )
            codes.append(UNKNOWN if stopped_early else ENVIRONMENT)
    return lines, max(codes)


def _summarize_pair(slug: str, broken: Outcome, fixed: Outcome) -> tuple[list[str], int]:
    catalog_entry = find_entry(slug)
    if catalog_entry.spec is None:  # the spec was edited after the runs
        return [format_run(broken), format_run(fixed), f"✗ {catalog_entry.error}"], USAGE
    if why_not_comparable := build_incident_details(catalog_entry).why_not_comparable(broken, fixed):
        lines = [
            format_run(broken),
            format_run(fixed),
            f"✗ the two runs cannot be compared: {why_not_comparable}",
        ]
        return lines, comparison_exit_code((broken, fixed)) or UNKNOWN
    pair = compare_pair(catalog_entry.spec, broken, fixed)
    return [format_pair(pair)], pair_exit_code(pair)
