"""Judges a repair by repeating the incident's trigger under the application's traffic.

Invariant: the trial has its own ledger and requests, so that its failures never count as the trainee's impact.
"""

import asyncio
from collections.abc import Sequence

from cluster.text.escaping import escape_line
from scenarios.drill.engine.host_load import LoadProbes, LoadSamples
from scenarios.drill.model.server_outcome import TrialResult
from scenarios.drill.servers.loading.causes_file import Trial
from scenarios.drill.servers.outcome.inspection import ScriptRunner
from scenarios.drill.servers.shell.shells import SCRIPT_TIMEOUT_S
from scenarios.drill.servers.traffic import FAILED_SHARE_MAX, Request, Traffic
from scenarios.run.time_scale import measure_core_share, measure_uncapped_scale

RECOVERY_TIMEOUT_S = 30.0  # a few retries with the longest backoff take 20 s, and are no storm
TRIAL_MAX_S = SCRIPT_TIMEOUT_S + RECOVERY_TIMEOUT_S
HEALTHY_S = 5.0
HOST_OVERLOADED = "the host was overloaded"
# Of the usual requests. A host that sends fewer would relieve an overloaded server, and so hide the cause.
_HEALTHY_SHARE_MIN = 0.8
_POLL_INTERVAL_S = 0.25


async def run_trial(trial: Trial, traffic: Traffic, run: ScriptRunner, *, is_repaired: bool) -> TrialResult:
    """Run the trial's script under `traffic`, and wait for the service to meet its objective.

    A busy CPU lowers the servers' capacity, which can defeat a valid repair. So if `is_repaired`, it excuses a failure.
    """
    probes = LoadProbes(measure_uncapped_scale, measure_core_share)
    requests: list[Request] = []
    count_min = traffic.thresholds.count_requests(_HEALTHY_SHARE_MIN * HEALTHY_S)
    load = LoadSamples()
    trigger = escape_line(trial.trigger)
    async with asyncio.TaskGroup() as tasks:
        sender = tasks.create_task(traffic.run_for_trial(_now_s, requests.append))
        sampler = tasks.create_task(load.collect(probes, with_core_share=is_repaired))
        result = await run(trial.script, SCRIPT_TIMEOUT_S)
        ended_s = _now_s()
        has_recovered = not result.exit_code and await _wait_for_recovery(requests, ended_s, count_min)
        sender.cancel()
        sampler.cancel()
    if has_recovered:
        return TrialResult(trigger=trigger, verdict="passed", finding="the service recovered by itself")
    if result.exit_code:
        return TrialResult(trigger=trigger, verdict="unknown", finding=f"its script failed: {result.finding}")
    recent = _list_recent(requests)
    failed = sum(request.has_failed for request in recent)
    has_sent_too_few = bool(recent) and _meets_objective(recent)
    if load.were_timers_delayed(1.0) or load.was_cpu_busy() or has_sent_too_few:
        return TrialResult(trigger=trigger, verdict="unknown", finding=HOST_OVERLOADED)
    share = failed / len(recent) if recent else 1.0
    finding = f"{share:.0%} of requests still failed or were slow {RECOVERY_TIMEOUT_S:g} s later"
    return TrialResult(trigger=trigger, verdict="failed", finding=finding)


async def _wait_for_recovery(requests: Sequence[Request], since_s: float, count_min: int) -> bool:
    await asyncio.sleep(HEALTHY_S)
    while len(recent := _list_recent(requests)) < count_min or not _meets_objective(recent):
        if _now_s() >= since_s + RECOVERY_TIMEOUT_S:
            return False
        await asyncio.sleep(_POLL_INTERVAL_S)
    return True


def _list_recent(requests: Sequence[Request]) -> list[Request]:
    since_s = _now_s() - HEALTHY_S
    return [request for request in requests if request.answered_s >= since_s]


def _meets_objective(requests: Sequence[Request]) -> bool:
    return sum(request.has_failed for request in requests) <= FAILED_SHARE_MAX * len(requests)


def _now_s() -> float:
    return asyncio.get_running_loop().time()
