"""The one-line summary of a run of user-supplied nodes."""

from cluster.core.types import SECOND
from cluster.reports.unchecked import describe_unchecked, find_unchecked
from cluster.reports.user_node_report import derive_user_node_verdict
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_minutes
from cluster.text.phrases import format_count


def format_own_exit_summary(view: ClusterView) -> str:
    """Summarize a run in one line when the user quits."""
    if view.lab is None:
        return "the lab did not start"
    parts = [
        f"ran {format_minutes((view.now_us - view.lab.at_us) // SECOND)}",
        *([] if view.servers else [f"{view.traffic.counts.messages} messages"]),
        format_count(view.faults_total, "fault"),
    ]
    if view.ops is not None and view.lab.workload:
        parts.append(f"{view.ops.ok} of {view.ops.invoked} operations succeeded")
    verdict = derive_user_node_verdict(view, (), is_interactive=True)
    if verdict.reason:
        parts.append(verdict.reason)
    elif view.traffic.result and view.checks and (unchecked := find_unchecked(view)):
        parts.append(f"no check failed; unchecked: {describe_unchecked(unchecked)}")
    elif view.traffic.result:
        parts.append("all checks passed" if view.checks else "nothing was checked")
    else:
        parts.append("final checks not run (use :finish or --for)")
    if view.traffic.interventions:
        parts[-1] += " (manual)"
    return " · ".join([*parts, f"logs in {view.lab.log_dir}"])
