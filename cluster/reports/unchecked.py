"""Names the checks that had no case to judge in a run, and what each one lacked.

Such a check keeps the state "ok" and does not change the verdict, but no report may show it as passed.
"""

from collections.abc import Mapping
from typing import Final

from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.event_types import gossip_invariants as gossip
from cluster.telemetry.view import ClusterView

# A live lab publishes the status of these only after their first case.
_LIVE_GOSSIP_LACKS: Final = {
    gossip.MONOTONIC_VERSIONS: "no gossip round",
    gossip.DELETED_KEYS: "no deleted gossip key",
    gossip.SILENT_SUSPECTED: "no long silence to judge",
    gossip.LOCAL_PAUSE: "no long pause",
    gossip.MARKED_UP: "no return of a suspected node",
}
_LACKS: Final = {
    **_LIVE_GOSSIP_LACKS,
    **dict.fromkeys(("election safety", "leader append-only", "leader completeness", "leaders are heard"), "no leader"),
    gossip.CONVERGENCE: "no complete run with --gossip",
    "acked": "no acknowledged write to read back",
    "committed entries stay": "no log truncation",
    "linearizable": "no completed operation",
    "log matching": "no log entry",
    "one vote per term": "no vote",
    "protocol": "no request",
    "quorums overlap": "no membership report",
    "reads are fresh": "no completed read",
    "state-machine safety": "too few applied entries",
    "terms begin with leave": "no election after a pre-vote",
}
_CHECKS_WITHOUT_CASES: Final = ("strict", "expectations")  # they summarize the warnings and the script


def explain_unchecked(case_counts: Mapping[str, int]) -> dict[str, str]:
    """Return what each check without a case lacked, by its stored name."""
    return {name: _LACKS.get(name, "no case") for name, count in case_counts.items() if not count}


def find_unchecked(view: ClusterView) -> dict[str, str]:
    """Like `explain_unchecked`, for a live lab. Also list the checks that never published a status."""
    passed = (each for each in view.checks.values() if each.state == "ok")
    counts = {each.check_name: each.checked_count for each in passed if each.check_name not in _CHECKS_WITHOUT_CASES}
    expected = {} if view.has_user_nodes else dict(_LIVE_GOSSIP_LACKS)
    if view.servers:
        expected["no crashes"] = "no server that faultline started"
    has_roles = any(server.has_role for server in view.servers)
    if len(view.servers) > 1 and (has_roles or not view.is_application):
        expected["election safety"] = "no leader with a role.term" if has_roles else "no role probe"
    unpublished = {name: lack for name, lack in expected.items() if name not in view.checks}
    # Election safety can be checked from the nodes' messages, too.
    ran = {name for name, check in view.checks.items() if check.checked_count or check.state != "ok"}
    state_gaps = {name: lack for name, lack in view.traffic.counts.state_gaps.items() if name not in ran}
    unfinished = dict.fromkeys(list_pending_checks(view), "no end of the run")
    return explain_unchecked(counts) | unfinished | unpublished | state_gaps


def list_unjudged_silences(view: ClusterView) -> list[str]:
    """Return the note of the check of silent nodes, if it passed but could not judge a silence."""
    check = view.checks.get(gossip.SILENT_SUSPECTED)
    return [check.evidence] if check and check.state == "ok" and check.evidence else []


def list_pending_checks(view: ClusterView) -> list[str]:
    """Return the server file's own checks that have not had their last run."""
    names = view.lab.checks if view.lab else ()
    return [name for name in names if name not in view.checks or not view.checks[name].checked_count]


def describe_unchecked(lacks: Mapping[str, str], *, is_brief: bool = False) -> str:
    names: dict[str, list[str]] = {}
    for name, lack in lacks.items():
        names.setdefault(lack, []).append(display_check(name))
    for checks in names.values():
        if is_brief and len(checks) > 2:
            checks[:] = [f"{checks[0]} and {len(checks) - 1} more"]
    return "; ".join(f"{', '.join(checks)} ({lack})" for lack, checks in names.items())
