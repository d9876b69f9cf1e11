"""Formats the results of incident runs for the command line."""

from collections.abc import Iterable, Mapping

from cluster.core.errors import UsageError
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from scenarios import catalog
from scenarios.records.outcome import Outcome, variant_name
from scenarios.spec.view import View, rule_display_name
from scenarios.verdict.expectations import CaseResult, PairResult

_VIOLATIONS_SHOWN_MAX = 3
_CHECK_MARKS = {True: "✓", False: "✗"}


def violations_by_rule(outcome: Outcome) -> list[tuple[str, int]]:
    """Return the display name and violation count of each correctness rule that the run broke, most frequent first."""
    try:
        spec = catalog.find_entry(outcome.slug).spec
    except UsageError:  # the run may be of an incident that this version does not have
        spec = None
    by_count = sorted(outcome.violations.by_rule.items(), key=lambda counted: -counted[1])
    return [(rule_display_name(spec.view if spec is not None else View(), rule), count) for rule, count in by_count]


def format_run(outcome: Outcome) -> str:
    """Format one run for the command line: its verdict, settings, violations, required conditions and metrics."""
    variant = variant_name(outcome.variant)
    violations = format_count(outcome.violations.count, "violation")
    lines = [f"{outcome.slug} · {variant} · {outcome.verdict} · {violations}   ({outcome.duration_s:.1f} s)"]
    lines += [f"  {_format_settings(outcome.settings)}   seed {outcome.seed}"]
    lines += [f"  manual actions: {', '.join(outcome.format_manual_actions())}"] if outcome.manual_action_log else []
    lines += [f"  ! {problem}" for problem in outcome.problems()]
    lines += [f"  {outcome.describe_stall()}"] if outcome.stall is not None and outcome.verdict == "PASS" else []
    lines += [f"  {note}" for note in describe_repeats(outcome)]
    lines += [f"  ▲ {alert.name} fired at {alert.at_s:.1f} s: {alert.message}" for alert in outcome.alerts]
    lines += [f"  {count} × {rule}" for rule, count in violations_by_rule(outcome)]
    for evidence in outcome.violations.evidence[:_VIOLATIONS_SHOWN_MAX]:
        lines.append(f"    {evidence.text}   [{', '.join(evidence.records)}]")
    if (more := outcome.violations.count - _VIOLATIONS_SHOWN_MAX) > 0:
        lines.append(f"    … and {more} more")
    lines += [f"  {_CHECK_MARKS[met]} {name}" for name, met in outcome.labelled_coverage().items()]
    if outcome.metrics:
        lines.append(f"  metrics: {'  '.join(f'{name} {value:g}' for name, value in outcome.metrics.items())}")
    lines.append(f"  records: {outcome.run_dir}")
    return mask_controls_by_line("\n".join(lines))


def describe_repeats(outcome: Outcome) -> list[str]:
    """Describe each earlier attempt that the run replaces."""
    scales = [*(run.scale for run in outcome.repeated_runs), outcome.scale]
    return [
        f"repeated at scale {scale:g} after {run.description}"
        for run, scale in zip(outcome.repeated_runs, scales[1:], strict=True)
    ]


def list_stall_notes(outcome: Outcome) -> list[str]:
    """Return what a table of runs says about one run's repeats, and about a stall that may still affect its verdict."""
    is_in_doubt = outcome.is_explained_by_stall or outcome.verdict in ("VACUOUS", "ERROR")
    return [*describe_repeats(outcome), *([outcome.describe_stall()] if outcome.stall and is_in_doubt else [])]


def format_pair(pair: PairResult) -> str:
    """Format the runs of an incident's broken and fixed variants, followed by one line that compares them."""
    lines = [format_run(pair.broken), format_run(pair.fixed)]
    verdicts = pair.broken.verdict, pair.fixed.verdict
    if pair.reason:
        lines.append(f"✗ {pair.reason}")
    else:
        faults_note = ", under the same faults" if pair.same_faults else ""
        lines.append(f"{_CHECK_MARKS[pair.as_expected]} broken {verdicts[0]}, fixed {verdicts[1]}{faults_note}")
    return "\n".join(lines)


def format_cases(cases: Iterable[CaseResult]) -> str:
    """Format the actual and expected verdict of each case."""
    lines = []
    for case in cases:
        expected = case.expect + (
            f" with at least {format_count(case.min_violations, 'violation')}" if case.min_violations else ""
        )
        actual = f"{case.outcome.verdict}, {format_count(case.outcome.violations.count, 'violation')}"
        lines.append(f"{_CHECK_MARKS[case.as_expected]} {case.name}: {actual} (expected {expected})")
        lines += [f"    {note}" for note in (case.reason, *list_stall_notes(case.outcome))]
    return "\n".join(lines)


def _format_settings(settings: Mapping[str, str]) -> str:
    return " ".join(f"{name}={value}" for name, value in settings.items())


def mask_controls_by_line(text: str) -> str:
    """Replace the control characters that the spec or records of a user-written incident may contain."""
    return "\n".join(map(mask_controls, text.split("\n")))
