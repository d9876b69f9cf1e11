"""Judges by the refund service's ledger against the cancelled orders: each of the two refunds of an order exactly once, and confirmed.

It was a trial only if the service died three times with a refund committed that nobody had been told of.
"""

from __future__ import annotations

from cluster.check.once import exactly_once, repeats
from scenarios.records import Asked, Evidence, Judgement, Line, Params, Records, asked

SERVICE = "refundd"
CLIENT = "sagad"
DEATHS = 3
SILENCES = {"off": 0, "on": 30}  # that the orchestrator puts up with


def judge(records: Records, params: Params) -> Judgement:
    wanted = [intent["id"] for intent in records.truth()["workload"]]
    ledger = records.ledger(SERVICE)
    history = records.history(CLIENT)
    refunded = [line for line in ledger if line["kind"] == "refunded"]
    heard = asked(wanted, history, SILENCES[params.toggles["retry"]])
    replayed = [line for line in ledger if line["kind"] == "replayed"]
    stranded = {_refund_in_words(line) for line in records.stranded(SERVICE, CLIENT, "refunded")}
    cured: dict[str, bool] = {}
    coverage = {"refundd crashed three times between commit and response": len(stranded) >= DEATHS}
    if {
        "idempotency": "on",
        "key": "saga+step+kind",
        "store": "same_txn",
        "retry": "on",
    }.items() <= params.toggles.items():
        again = {_refund_in_words(line) for line in replayed}
        cured["each interrupted refund was retried and returned its stored result"] = (
            bool(stranded) and stranded <= again
        )
    metrics = {
        "refunds_wanted": len(wanted),
        "refunds": len(refunded),
        "refunded_cents": sum(line["cents"] for line in refunded),
        "silences": sum(line["type"] == "info" for line in history),
        "replayed": len(replayed),
    }
    finished = {"every refund got a response or was abandoned": not heard.unfinished}
    return Judgement(_violations(wanted, refunded, heard), coverage, metrics, cured, finished)


def _refund_in_words(line: Line) -> str:
    return f"{line['order']}/{line['what']}"


def _violations(wanted: list[str], refunded: list[Line], heard: Asked) -> tuple[Evidence, ...]:
    count = exactly_once(wanted, map(_refund_in_words, refunded))
    doubles = [
        Evidence(
            "double_refund",
            (first.where, again.where),
            f"{_refund_in_words(first)}: refunded for request {first['request']} and again for request {again['request']}",
            subjects=(),
        )
        for first, again in repeats(refunded, _refund_in_words)
    ]
    missing = [
        Evidence("missing_refund", (line.where,), f"{name}: confirmed but never refunded", subjects=())
        for name, line in heard.told.items()
        if name in count.missing
    ]
    unknown = [
        Evidence(
            "outcome_unknown",
            (line.where,),
            f"{name}: outcome unknown; the orchestrator gave up without a response",
            subjects=(),
        )
        for name, line in heard.given_up.items()
    ]
    refused = [
        Evidence("refused", (line.where,), f"{name}: refund request rejected", subjects=())
        for name, line in heard.refused.items()
    ]
    first_of = {_refund_in_words(line): line for line in reversed(refunded)}
    strange = [
        Evidence("strange_refund", (first_of[name].where,), f"{name}: refunded but not in the workload", subjects=())
        for name in count.strange
    ]
    return (*doubles, *missing, *unknown, *refused, *strange)
