"""Judges by what the services and the operator heard: a service that started with an older configuration than one confirmed before it
asked.

It was a trial only if the second version was confirmed while the fifth member was cut off, the leader changed, and twenty services of its
rack asked afterwards.
"""

from __future__ import annotations

from collections.abc import Iterator

from scenarios.records import HAND, Evidence, Judgement, Line, Params, Records

SERVICES_MIN = 20


def judge(records: Records, params: Params) -> Judgement:
    changes = [line for line in records.history("admin") if line["type"] == "ok"]
    starts = records.history("fleet")
    asked = {line["index"]: line for line in starts if line["type"] == "invoke"}
    told = [line for line in starts if line["type"] == "ok"]
    stale = [evidence for line in told for evidence in _stale(asked[line["index"]], line, changes)]
    confirmed_ns = max((line["time"] for line in changes if line["value"]["version"] == 2), default=0)
    cut = _times_of_fault(records, "cut")
    killed = _times_of_fault(records, "kill")
    late = [
        line for line in asked.values() if line["value"]["rack"] == 5 and cut[0] < confirmed_ns < line["time"] < cut[1]
    ]
    coverage = {
        "version 2 was committed while a member was partitioned": cut[0] < confirmed_ns < cut[1],
        "the leader crashed after that commit": confirmed_ns < killed[0],
        f"at least {SERVICES_MIN} services in that member's rack started during the partition": len(late)
        >= SERVICES_MIN,
    }
    waits_ms = sorted((line["time"] - asked[line["index"]]["time"]) / 1e6 for line in told)
    metrics = {
        "started": len(told),
        "failed": len(asked) - len(told),
        "slowest_start_ms": round(waits_ms[-1]) if waits_ms else 0,
    }
    finished = {"every service started": len(told) == len(records.truth()["workload"])}
    return Judgement(tuple(stale), coverage, {**metrics}, finished=finished)


def _stale(asked: Line, told: Line, changes: list[Line]) -> Iterator[Evidence]:
    """What was confirmed before the question must be in the answer."""
    newest = max(
        (line for line in changes if line["time"] < asked["time"]),
        key=lambda line: line["value"]["version"],
        default=None,
    )
    version = told["value"]["version"]
    if newest is not None and version < newest["value"]["version"]:
        text = f"{told['value']['service']} (first endpoint {asked['value']['asks']}) started with version {version}"
        yield Evidence(
            "stale_start",
            (newest.where, asked.where, told.where),
            f"{text} after version {newest['value']['version']} was committed",
            subjects=(asked["value"]["asks"],),
        )


def _times_of_fault(records: Records, do: str) -> tuple[int, float]:
    """When the card's fault landed, and when it was over."""
    lines = [line for line in records.faults() if line["do"] == do and line["on"] != HAND]
    landed = min((line["mono_ns"] for line in lines if line["phase"] == "landed"), default=0)
    return landed, max((line["mono_ns"] for line in lines if line["phase"] == "ended"), default=0.0)
