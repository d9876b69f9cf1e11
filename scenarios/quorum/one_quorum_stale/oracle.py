"""Judges by what the shop and the customers heard: a cart was opened in an older state than one that had been shown as saved before.

It was a trial only if carts were saved while the coordinator could reach nobody, and opened while it stood still.
"""

from __future__ import annotations

from collections.abc import Iterator

from scenarios.records import HAND, Evidence, Judgement, Line, Params, Records

SHOP = "shop"
CUSTOMERS = "visitors"
COORDINATOR = "db1"
THIRD = "db3"
SAVED_ALONE_MIN = 40
ASKED_MIN = 60


def judge(records: Records, params: Params) -> Judgement:
    saves = records.history(SHOP)
    opens = records.history(CUSTOMERS)
    asked = {line["index"]: line for line in opens if line["type"] == "invoke"}
    told = [line for line in opens if line["type"] == "ok"]
    stale = [evidence for line in told for evidence in _stale(asked[line["index"]], line, saves)]
    alone = sum(
        _saved_by_one_replica(records, line)
        for line in saves
        if line["type"] == "invoke" and line["value"]["version"] == 2
    )
    still = [line for line in asked.values() if _stood_still(records, line["time"])]
    coverage = {
        f"at least {SAVED_ALONE_MIN} carts were written while the coordinator could reach no replica": alone
        >= SAVED_ALONE_MIN,
        f"at least {ASKED_MIN} carts were requested while the coordinator was paused": len(still) >= ASKED_MIN,
    }
    questions = sum(line["type"] == "invoke" for line in opens)
    finished = {"every cart was requested exactly once": questions == len(asked) == len(records.truth()["workload"])}
    saved = [line for line in saves if line["type"] == "ok" and line["value"]["version"] == 2]
    metrics: dict[str, int | float] = {
        "saved": len(saved),
        "saved_by_one": sum(len(line["value"]["acks"]) == 1 for line in saved),
        "opened": len(told),
        "not_opened": len(asked) - len(told),
    }
    return Judgement(tuple(stale), coverage, metrics, finished=finished)


def _stale(asked: Line, told: Line, saves: list[Line]) -> Iterator[Evidence]:
    """Only what had been confirmed before the question counts: what is saved meanwhile may be seen or not."""
    cart = told["value"]["cart"]
    seen = told["value"]["version"]
    before = [
        line
        for line in saves
        if line["type"] == "ok" and line["value"]["cart"] == cart and line["time"] < asked["time"]
    ]
    newest = max(before, key=lambda line: line["value"]["version"], default=None)
    if newest is not None and seen < newest["value"]["version"]:
        acks = ", ".join(newest["value"]["acks"])
        responders = ", ".join(told["value"]["responders"])
        text = f"{cart}: version {newest['value']['version']} was acknowledged by {acks}, but {responders} returned version {seen}"
        yield Evidence("stale", (newest.where, asked.where, told.where), text, subjects=(cart,))


def _saved_by_one_replica(records: Records, save: Line) -> bool:
    """The coordinator's link was cut, and the third replica was dead."""
    cuts = [line for line in records.faults() if line["do"] == "cut" and line["on"] != HAND]
    landed = [line["mono_ns"] for line in cuts if line["phase"] == "landed"]
    ended = [line["mono_ns"] for line in cuts if line["phase"] == "ended"]
    cut = bool(landed) and landed[0] <= save["time"] < min(ended, default=save["time"] + 1)
    return cut and not records.lives(THIRD, save["time"])


def _stood_still(records: Records, at_ns: int) -> bool:
    return any(pause.from_ns <= at_ns < (pause.until_ns or at_ns + 1) for pause in records.pauses(COORDINATOR))
