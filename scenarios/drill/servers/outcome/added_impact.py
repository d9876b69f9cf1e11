"""Separates the outages that the responder added from those that the incident would have caused untouched.

The *symptoms* are the failures between the injection and the responder's first command. Any other error is the
responder's if its outage begins with a command, and so is a symptom that returns while the responder has stopped a
server. A request that was only slow is not, since a busy host has that effect.

Once a repair works, the baseline is the healthy service. A symptom that returns can then be the responder's too, but it
can also be a *relapse*, as when a job takes its lock again. Only the timing separates the two: the cause's check cannot
run during a drill, because it may change the servers. A doubtful case counts as a relapse, which is free.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise, takewhile
from math import inf
from statistics import fmean

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.server_outcome import AddedOutage
from scenarios.drill.servers.outcome.measurements import OUTAGE_GAP_S
from scenarios.drill.servers.traffic import LATENCY_MAX_S, Request, Thresholds

_EFFECT_DELAY_MAX_S = 15.0  # a server can need a timeout, such as Redis's 10 s for a lagging replica, to react
_SYMPTOM_FAILURES_MIN = 3  # about half of the failures that page; fewer are a hiccup of the host
_HEALTHY_REQUESTS_MIN = 8  # twice the period of the rarest steady symptom: one request in four asks for a missing order
_REPAIR_HOLD_S = 6.0  # the shipped jobs run at least every 5 s, so most relapses come sooner
_PROMPT_EFFECT_S = 3.0  # how long a client may need to start on a busy host
# A responder often looks around after a mitigation, so a relapse can coincide with a command that only reads.
_FILE_READER = re.compile(r"""\b(cat|less|head|tail|grep|ls)\s('[^']*'|"[^"]*"|[^;&|>'"])*""")
_CHANGE = re.compile(
    # allow(prose): typed commands
    r"\b(alter|create|drop|insert|update|delete|truncate|revoke|lock|pg_reload_conf|pg_terminate_backend|set|setval"
    r"|put|del|rename|eval|pause|shutdown|replicaof|start|stop|restart|crash|kill|deploy|rollback|rm|mv|cp"
    r"|sh|bash)\s*[ (]"
    r"|(^|[;&|])\s*[.~]/|>\s*data/|\bsed -i",  # a script of the responder, or an edit of a server's files
    re.IGNORECASE,
)

Period = tuple[float, float]


def find_added_outages(
    requests: Sequence[Request],
    commands: Sequence[ActionRecord],
    incident: Period,
    host_stalls: Sequence[Period],
    operations: Sequence[str] = Thresholds().operations,
) -> tuple[AddedOutage, ...]:
    """Return the responder's outages.

    Args:
        requests: Those of the incident, in any order.
        incident: From the page until the first clean batch.
        host_stalls: Periods that never count.
    """
    requests = sorted(requests, key=lambda request: request.sent_s)
    paged_s, recovered_s = incident
    touched_s = min((command.at_s for command in commands if command.at_s >= paged_s), default=paged_s)
    untouched = [request for request in requests if request.answered_s <= touched_s]
    symptoms = _Symptoms(untouched, recovered_s, operations)
    touched = [request for request in requests if request.answered_s > touched_s]
    new_failures = set(_find_failures_after_repair(touched, commands, symptoms))
    spans: list[list[tuple[Request, float]]] = []  # each failure with its downtime
    # A busy host sends fewer requests, so each one stands for the time until the next.
    for request, following in pairwise(requests):
        weigh = symptoms.weigh_after_repair if request in new_failures else symptoms.estimate_success
        if request.error and (weight := weigh(request)):
            if not spans or request.sent_s - spans[-1][-1][0].answered_s > OUTAGE_GAP_S:
                spans.append([])
            spans[-1].append((request, weight * _measure_outside((request.sent_s, following.sent_s), host_stalls)))
    outages = []
    for span in spans:
        failed = [request for request, _ in span]
        downtime_s = round(sum(seconds for _, seconds in span), 1)
        if downtime_s > 0 and (command := _find_trigger(commands, failed[0])):
            began_s = max(failed[0].sent_s, command.at_s)
            ended_s = max(request.answered_s for request in failed)
            outages.append(
                AddedOutage(round(began_s, 3), round(ended_s, 3), len(failed), downtime_s, command.action.argument)
            )
    return tuple(outages)


class _Symptoms:
    def __init__(self, untouched: Sequence[Request], recovered_s: float, operations: Sequence[str]) -> None:
        self._recovered_s = recovered_s
        self._errors = {_generalize_error(request) for request in untouched}
        self._failed_shares = {name: _measure_failed_share(untouched, name) for name in operations}
        self._has_hangs = any(request.latency_s > request.latency_max_s for request in untouched)
        # Some incidents come in bursts, and the pause between two of them is no repair.
        runs = [(has_failed, len([*run])) for has_failed, run in groupby(untouched, self.is_failure)]
        longest_pause = max((length for has_failed, length in runs[1:] if not has_failed), default=0)
        self._healthy_requests_min = max(_HEALTHY_REQUESTS_MIN, 2 * longest_pause)

    def __contains__(self, request: Request) -> bool:
        return _generalize_error(request) in self._errors

    def is_failure(self, request: Request) -> bool:
        """Count a slow request only if the incident has some, since a busy host also causes them."""
        return request.has_failed if self._has_hangs else bool(request.error)

    def shows_repair(self, successes: Sequence[Request]) -> bool:
        return len(successes) >= self._healthy_requests_min

    def weigh_after_repair(self, request: Request) -> float:
        """Charge an undone repair for its whole duration, even if the incident fails only writes or only reads."""
        failing = [operation for operation, share in self._failed_shares.items() if share]
        if request not in self or len(failing) != 1:
            return 1.0
        return len(self._failed_shares) if request.operation in failing else 0.0  # they have equal shares

    def estimate_success(self, request: Request) -> float:
        """Return the chance that a failed request would have succeeded without the responder."""
        is_symptom = request in self
        if request.sent_s >= self._recovered_s:
            is_relapse = is_symptom and not request.is_server_stopped
            return 0.0 if is_relapse else 1.0
        if is_symptom:
            return 0.0
        # Hanging writes gradually take all connections, and reads then wait or are rejected too.
        if self._has_hangs and not request.is_server_stopped:
            return 1 - max(self._failed_shares.values())
        return 1 - self._failed_shares[request.operation]


def _find_failures_after_repair(
    requests: Sequence[Request], commands: Sequence[ActionRecord], symptoms: _Symptoms
) -> Iterator[Request]:
    """Yield the failures that interrupt a repaired service, except for relapses."""
    periods: list[tuple[list[Request], list[Request]]] = []  # each healthy period, and the failures until the next
    for has_failed, group in groupby(requests, symptoms.is_failure):
        run = list(group)
        if not has_failed and symptoms.shows_repair(run):
            periods.append((run, []))
        elif has_failed and periods:
            periods[-1][1].extend(run)
    for healthy, failures in periods:
        later = (command for command in commands if command.at_s > healthy[0].sent_s)  # not the repair itself
        has_held = healthy[-1].sent_s - healthy[0].sent_s >= _REPAIR_HOLD_S
        if failures and has_held and any(_is_prompt_cause(command, failures[0]) for command in later):
            yield from failures
        else:
            yield from takewhile(lambda request: request not in symptoms, failures)


def _is_prompt_cause(command: ActionRecord, failure: Request) -> bool:
    """Return whether a command that may change something started or ended just as the request failed."""
    text = _FILE_READER.sub("", command.action.argument)
    if not _CHANGE.search(f"{text} ") or not _find_trigger([command], failure):
        return False
    return any(abs(failure.sent_s - at_s) <= _PROMPT_EFFECT_S for at_s in (command.at_s, command.ended_s or inf))


def _measure_failed_share(requests: Sequence[Request], operation: str) -> float:
    """Count from the first failure, because an injection can take a while to have an effect."""
    results = [request.has_failed for request in requests if request.operation == operation]
    if sum(results) < _SYMPTOM_FAILURES_MIN:
        return 0.0
    return fmean(results[results.index(True) :])


def _generalize_error(request: Request) -> str:
    return re.sub(r"\d+", "", request.error)


def _measure_outside(period: Period, excused: Sequence[Period]) -> float:
    began_s, ended_s = period
    overlap_s = sum(max(0.0, min(ended_s, to_s) - max(began_s, from_s)) for from_s, to_s in excused)
    return max(0.0, ended_s - began_s - overlap_s)


def _find_trigger(commands: Sequence[ActionRecord], first_failure: Request) -> ActionRecord | None:
    # A command can interrupt a request in flight. One that comes later is a reaction to the hanging request.
    at_s = min(first_failure.answered_s, first_failure.sent_s + LATENCY_MAX_S)
    recent = (each for each in commands if each.at_s <= at_s <= (each.ended_s or inf) + _EFFECT_DELAY_MAX_S)
    return max(recent, key=lambda command: command.at_s, default=None)
