"""Oracle: check that the payment gateway's token bucket protected the fraud service from bursts.

The user mallory goes idle and then sends a burst, and the user carol sends steadily. The run is six times faster than
the incident that it reproduces. Durations in this module are in simulated seconds, each a sixth of a real second.

Violations:
- More requests reach the fraud service than a bucket of 200 tokens, refilled at 100 per second, would admit. This limit
  does not depend on the gateway's settings.
- The fraud service drops a payment without checking it.
- More than 5% of carol's requests are rejected.

A run is conclusive only if mallory was idle for a minute, her bucket refilled, and she then sent 6,000 requests at
once.
"""

from collections.abc import Iterator

from scenarios.records import Line, OracleResult, Records, RunParams, Violation, arrived_exactly_once

SIMULATED_SECOND_NS = 1e9 / 6  # the real duration of one simulated second
MAX_BURST_REQUESTS = 200
RATE_PER_SECOND = 100  # the sustained rate of requests that is allowed per user
IDLE_SECONDS = 60  # how long mallory is idle before her burst
MAX_BURST_SECONDS = 30  # maximum duration of the burst, in simulated seconds
# On a busy machine, requests admitted over half a second of real time (3 simulated seconds) may arrive together.
ARRIVAL_JITTER_SECONDS = 3
MAX_REJECTED_FRACTION = 0.05  # tolerated share of rejected requests for a steady user


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that bursts were limited, that no payment was dropped, and that steady traffic was admitted."""
    users = {user["user"]: user for user in records.generated_input()["workload"]}
    second_ns = SIMULATED_SECOND_NS * params.scale
    rate = float(params.settings["rate"])
    arrived = records.ledger("fraud")
    history = records.history("users")
    responses = [line for line in history if line["type"] == "ok"]
    sent = [line for line in history if line["type"] == "invoke" and line["value"]["user"] == "mallory"]
    burst = _requests_after_idle(sent, IDLE_SECONDS * second_ns)
    burst_size = sum(len(line["value"]["requests"]) for line in burst)
    coverage = {
        "mallory was idle for a minute": bool(burst),
        "mallory sent 6000 requests at once after the idle minute": burst_size == 6_000
        and burst[-1]["time"] - burst[0]["time"] < MAX_BURST_SECONDS * second_ns,
        "mallory's bucket was full or held a minute's worth of tokens": bool(burst)
        and _was_bucket_full(records, rate, burst[0]["time"]),
        "every admitted request reached the fraud service exactly once": arrived_exactly_once(history, arrived),
    }
    rejected_counts = {
        user: sum(line["value"]["refused"] for line in responses if line["value"]["user"] == user) for user in users
    }
    finished = {"all clients finished": records.all_clients_finished()}
    fix_checks = {"mallory's requests beyond the burst limit were rejected": rejected_counts.get("mallory", 0) > 0}
    dropped = [line for line in arrived if line["kind"] == "dropped"]
    excess = [
        line
        for user in users
        for line in _find_arrivals_beyond_burst([line for line in arrived if line["user"] == user], second_ns)
    ]
    violations = (
        *map(_build_burst_violation, excess),
        *map(_build_drop_violation, dropped),
        *_find_steady_user_rejections(responses, users),
    )
    metrics: dict[str, int | float] = {"over_burst": len(excess), "dropped": len(dropped)}
    for user in users:
        metrics |= {
            f"{user}_arrived": sum(line["user"] == user for line in arrived),
            f"{user}_refused": rejected_counts[user],
        }
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished=finished)


def _requests_after_idle(invocations: list[Line], idle_ns: float) -> list[Line]:
    """Return the requests sent after the idle period, or [] unless there was exactly one such period."""
    resume_indexes = [
        index
        for index in range(1, len(invocations))
        if invocations[index]["time"] - invocations[index - 1]["time"] >= idle_ns
    ]
    return invocations[resume_indexes[0] :] if len(resume_indexes) == 1 else []


def _was_bucket_full(records: Records, tokens_per_second: float, now_ns: int) -> bool:
    """Return whether mallory's bucket had refilled by `now_ns`.

    The expected token count is the number of tokens added in `IDLE_SECONDS`, capped at the bucket's capacity. The last
    logged count must be at least 95% of that.
    """
    samples = [line for line in records.trace("gateway", "bucket.level") if line["mono_ns"] < now_ns]
    return bool(samples) and samples[-1]["tokens"] >= 0.95 * min(
        samples[-1]["capacity"], tokens_per_second * IDLE_SECONDS
    )


def _find_arrivals_beyond_burst(arrivals: list[Line], second_ns: float) -> Iterator[Line]:
    """Yield the arrivals that a correctly sized bucket would have rejected."""
    level = 0.0
    previous_ns = 0
    capacity = MAX_BURST_REQUESTS + ARRIVAL_JITTER_SECONDS * RATE_PER_SECOND
    for line in arrivals:
        level = max(0.0, level - (line["mono_ns"] - previous_ns) / second_ns * RATE_PER_SECOND)
        previous_ns = line["mono_ns"]
        if level + 1 > capacity:
            yield line
        else:
            level += 1


def _build_burst_violation(arrival: Line) -> Violation:
    text = (
        f"{arrival['request']}: admitted after {arrival['user']} had used "
        f"up the allowed burst of {MAX_BURST_REQUESTS} requests (refill rate {RATE_PER_SECOND}/s)"
    )
    return Violation("over_burst", (arrival.where,), text, subjects=())


def _build_drop_violation(arrival: Line) -> Violation:
    return Violation(
        "dropped_unchecked",
        (arrival.where,),
        f"{arrival['request']}: dropped without a fraud check because the queue was full",
        subjects=(),
    )


def _find_steady_user_rejections(
    responses: list[Line], workload_by_user: dict[str, dict[str, int]]
) -> Iterator[Violation]:
    """Yield the rejections beyond the tolerated share for each user that sends no burst."""
    for user in (user for user, plan in workload_by_user.items() if not plan["burst"]):
        lines = [line for line in responses if line["value"]["user"] == user for _ in range(line["value"]["refused"])]
        for line in lines[int(workload_by_user[user]["requests"] * MAX_REJECTED_FRACTION) :]:
            yield Violation(
                "refused_below_the_rate",
                (line.where,),
                f"{user} had a request rejected while sending only 30 requests/s, below the limit",
                subjects=(user,),
            )
