"""Decides whether the requests of a server drill's batch meet the service's objective."""

from collections.abc import Sequence
from math import inf

from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.servers.outcome import measurements
from scenarios.drill.servers.outcome.added_impact import Period
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX, Request


def judge_requests(requests: Sequence[Request], previous: BatchResult | None) -> str:
    """Return the batch's verdict. `previous` is the last valid batch that the incident affected."""
    if not requests:  # the console was suspended
        return "ERROR"
    failed = [request for request in requests if request.has_failed]
    # The objective tolerates a few failures, but not those with which an outage ends.
    if previous is not None and not previous.clean:
        gaps_s = [request.answered_s - previous.ended_s for request in failed]
        if min(gaps_s, default=inf) < measurements.OUTAGE_GAP_S:
            return "FAIL"
    return "FAIL" if len(failed) > FAILED_SHARE_MAX * len(requests) else "PASS"


def is_spoiled_by_stalls(requests: Sequence[Request], host_stalls: Sequence[Period]) -> bool:
    """Return whether a batch misses the objective only through requests during which the host stalled."""
    failed = [request for request in requests if request.has_failed]
    unexplained = [
        request
        for request in failed
        if not any(request.sent_s <= to_s and from_s <= request.answered_s for from_s, to_s in host_stalls)
    ]
    return len(unexplained) <= FAILED_SHARE_MAX * len(requests) < len(failed)
