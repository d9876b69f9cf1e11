"""Judges by the fraud service's ledger: arrivals beyond a burst of 200 and 100 a second, whatever the gateway was set to; requests that
were dropped unchecked; and, by what the users heard, refusals of carol, who never came near the rate, beyond one in twenty.

It was a trial only if mallory asked for nothing for a minute and then for 6 000 at once, and found all in her bucket that a minute saves.
"""

from __future__ import annotations

from collections.abc import Iterator

from scenarios.records import Evidence, Judgement, Line, Params, Records, once_each

SECOND_NS = 1e9 / 6  # a second of the report; the run is six times as fast
BURST = 200
PER_SECOND = 100
IDLE_SECONDS = 60
AT_ONCE_SECONDS = 30
# What was let through over half a second of true time may arrive at one moment, on a busy machine.
BUNCHED_SECONDS = 3
REFUSED_SHARE = 0.05


def judge(records: Records, params: Params) -> Judgement:
    wanted = {user["user"]: user for user in records.truth()["workload"]}
    second_ns = SECOND_NS * params.scale
    rate = float(params.toggles["rate"])
    arrived = records.ledger("fraud")
    history = records.history("users")
    answered = [line for line in history if line["type"] == "ok"]
    asked = [line for line in history if line["type"] == "invoke" and line["value"]["user"] == "mallory"]
    burst = _after_the_pause(asked, IDLE_SECONDS * second_ns)
    size = sum(len(line["value"]["requests"]) for line in burst)
    coverage = {
        "mallory was idle for a minute": bool(burst),
        "mallory then sent 6000 requests at once": size == 6_000
        and burst[-1]["time"] - burst[0]["time"] < AT_ONCE_SECONDS * second_ns,
        "her bucket was full or held a minute's worth of tokens": bool(burst)
        and _was_full(records, rate, burst[0]["time"]),
        "every admitted request reached the fraud service exactly once": once_each(history, arrived),
    }
    refused = {
        user: sum(line["value"]["refused"] for line in answered if line["value"]["user"] == user) for user in wanted
    }
    finished = {"all clients finished": records.all_done()}
    cured = {"mallory's requests beyond the burst limit were rejected": refused.get("mallory", 0) > 0}
    dropped = [line for line in arrived if line["kind"] == "dropped"]
    over = [
        line
        for user in wanted
        for line in _arrivals_beyond_burst([line for line in arrived if line["user"] == user], second_ns)
    ]
    violations = (*map(_burst_evidence, over), *map(_dropped, dropped), *_steady_users_refused(answered, wanted))
    metrics: dict[str, int | float] = {"over_burst": len(over), "dropped": len(dropped)}
    for user in wanted:
        metrics |= {f"{user}_arrived": sum(line["user"] == user for line in arrived), f"{user}_refused": refused[user]}
    return Judgement(violations, coverage, metrics, cured, finished)


def _after_the_pause(asked: list[Line], idle_ns: float) -> list[Line]:
    """What mallory asked for after she had been silent for so long."""
    pauses = [place for place in range(1, len(asked)) if asked[place]["time"] - asked[place - 1]["time"] >= idle_ns]
    return asked[pauses[0] :] if len(pauses) == 1 else []


def _was_full(records: Records, rate: float, now_ns: int) -> bool:
    """By the gateway's last word before the burst."""
    looks = [line for line in records.trace("gateway", "bucket.level") if line["mono_ns"] < now_ns]
    return bool(looks) and looks[-1]["tokens"] >= 0.95 * min(looks[-1]["capacity"], rate * IDLE_SECONDS)


def _arrivals_beyond_burst(arrived: list[Line], second_ns: float) -> Iterator[Line]:
    """Arrivals that a bucket of the right size would have refused."""
    level = 0.0
    before_ns = 0
    room = BURST + BUNCHED_SECONDS * PER_SECOND
    for line in arrived:
        level = max(0.0, level - (line["mono_ns"] - before_ns) / second_ns * PER_SECOND)
        before_ns = line["mono_ns"]
        if level + 1 > room:
            yield line
        else:
            level += 1


def _burst_evidence(line: Line) -> Evidence:
    text = f"{line['request']}: admitted after {line['user']} had used up the allowed burst of {BURST} plus {PER_SECOND} per second"
    return Evidence("over_burst", (line.where,), text, subjects=())


def _dropped(line: Line) -> Evidence:
    return Evidence(
        "dropped_unchecked",
        (line.where,),
        f"{line['request']}: dropped without a fraud check because the queue was full",
        subjects=(),
    )


def _steady_users_refused(answered: list[Line], wanted: dict[str, dict[str, int]]) -> Iterator[Evidence]:
    """Beyond what one in twenty allows, of each user who has no burst."""
    for user in (user for user, intent in wanted.items() if not intent["burst"]):
        lines = [line for line in answered if line["value"]["user"] == user for _ in range(line["value"]["refused"])]
        for line in lines[int(wanted[user]["requests"] * REFUSED_SHARE) :]:
            yield Evidence(
                "refused_below_the_rate",
                (line.where,),
                f"a request from {user} was rejected at 30 requests/s, below the limit",
                subjects=(user,),
            )
