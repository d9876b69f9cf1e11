"""The checker of Kafka-style logs: planted anomalies, and agreement with a brute-force reference."""

from collections import Counter
from itertools import permutations
from random import Random
from typing import Any

import pytest

from cluster.check.formats.entry import Malformed
from cluster.check.workloads.history import Operation, Outcome
from cluster.check.workloads.result import Reason
from cluster.telemetry.verdict import Verdict
from tests.cluster.check.workloads.notation import (
    Call,
    anomaly_names,
    build_history,
    check,
    sample_outcome,
    warning_names,
)


def send(offset: int, message: Any, outcome: Outcome = "ok") -> Call:
    return Call("send", [["send", "k", message]], [["send", "k", [offset, message]]], outcome)


def poll(*pairs: tuple[int, Any], process: int = 0, outcome: Outcome = "ok") -> Call:
    return Call("poll", [["poll"]], [["poll", {"k": pairs}]], outcome, process)


def commit(offset: int) -> Call:
    return Call("commit_offsets", {"k": offset})


def final(call: Call) -> Call:
    return call._replace(is_final=True)


def by_one_client(*calls: Call) -> list[Call]:
    return [call._replace(process=7) for call in calls]


def listed(offset: int | None) -> Call:
    return Call("list_committed_offsets", ["k"], {"k": offset})


A, B, C = (1, "a"), (5, "b"), (10**18, "c")
SENT = [send(*A), send(*B), send(*C)]
ASSIGN = Call("assign", ["k"], process=0)
COMMIT = Call("commit_offsets", {"k": 5}, outcome="info")
CRASH = Call("crash", outcome="info")
UNRECORDED = Call("poll", [["poll"]], [["poll"]], process=0)


@pytest.mark.parametrize(
    ("name", "calls"),
    [
        ("inconsistent-offsets", [send(1, "a"), send(1, "b")]),
        ("duplicate", [send(*A), poll(A, (2, "a"))]),
        ("never-sent", [poll(A), send(*A)]),
        ("aborted-read", [send(*A, "fail"), poll(A)]),
        ("lost-write", [*SENT, poll(B, C)]),
        ("nonmonotonic-poll", [*SENT, poll(A, B), poll(B, C)]),
        ("int-nonmonotonic-poll", [*SENT, poll(B, A)]),
        ("poll-skip", [*SENT, poll(A), poll(), poll(C), poll(A, B, process=1)]),
        ("poll-skip", [*SENT, poll(A), poll(outcome="fail"), poll(C), poll(A, B, process=1)]),
        ("int-poll-skip", [*SENT, poll(A, C), poll(A, B, process=1)]),
        ("unseen", [*SENT, final(poll(A))]),
        ("unseen", [*SENT, final(ASSIGN), poll(A), poll()]),
        ("unseen", [*SENT, CRASH, ASSIGN, poll(A), poll()]),
        ("unseen", [*SENT, poll(outcome="info"), final(poll(B, C, process=1))]),
        ("nonmonotonic-send", by_one_client(send(*B), send(*A))),
        ("nonmonotonic-send", [*by_one_client(send(*B), send(*A, "info")), poll(A, B)]),
        ("uncommitted-offset", [COMMIT, listed(7)]),
        ("uncommitted-offset", [*SENT, commit(1), listed(6)]),
        ("uncommitted-offset", [listed(5), COMMIT]),
    ],
)
def test_planted_anomaly_is_reported(name: str, calls: list[Call]) -> None:
    assert anomaly_names(check("kafka", build_history(calls))) == {name}


@pytest.mark.parametrize(
    ("calls", "reason"),
    [
        ([*SENT, poll(A, B, C), ASSIGN, poll(A), listed(0), commit(5), listed(5), CRASH], None),
        ([send(*A), poll(A), commit(1), listed(2)], None),
        ([*SENT, poll(A, B, C), commit(1), listed(5)], None),
        ([*SENT, poll(A, B, C), COMMIT], Reason.TYPE_NEVER_SUCCEEDED),
        ([send(*B), send(*A), poll(A, B)], None),
        ([*by_one_client(send(*B, "info"), send(*A)), poll(A, B)], None),
        ([send(*A), poll(A), UNRECORDED], None),
        ([*SENT, poll(A), final(ASSIGN), UNRECORDED], None),
        (
            [*SENT, poll(A), final(ASSIGN), UNRECORDED, UNRECORDED._replace(span=(9_900, 9_901))],
            Reason.UNRECORDED_POLLS,
        ),
        ([*SENT, poll(B), final(ASSIGN), UNRECORDED], Reason.UNRECORDED_POLLS),
        ([*SENT, poll(A, B)], Reason.UNPOLLED_MESSAGES),
        ([*SENT, poll(A), poll(outcome="info"), poll(C), poll(A, B, process=1)], None),
        ([*SENT, Call("subscribe", ["k"], process=0), poll(A, B, C), poll(A)], None),
        ([*SENT, poll(outcome="info"), poll(B, C, process=1)], Reason.INDEFINITE_POLL),
        ([send(*A), poll(A), send(*B)], Reason.NO_FINAL_READ),
        ([*SENT, poll()], Reason.NO_READ),
    ],
)
def test_history_without_a_proven_anomaly(calls: list[Call], reason: Reason | None) -> None:
    result = check("kafka", build_history(calls))
    assert (result.anomalies, result.reason) == ((), reason)


@pytest.mark.parametrize(
    ("calls", "names"),
    [
        ([commit(5), listed(None)], {"missing-commit"}),
        ([commit(1), commit(5), listed(1)], {"missing-commit"}),
        ([commit(5), commit(1), listed(1)], set()),
        ([commit(5), listed(None), final(listed(5))], set()),
        ([listed(None), commit(5)], set()),
    ],
)
def test_commit_missing_from_the_last_listing_is_a_warning(calls: list[Call], names: set[str]) -> None:
    result = check("kafka", build_history([*SENT, poll(A, B, C), *calls]))
    assert (result.verdict, warning_names(result)) == (Verdict.PASS, names)


@pytest.mark.parametrize(
    "call",
    [
        Call("send", 1),
        Call("send", [["send", "k", 1]], [["send", "k", ["0", 1]]]),
        Call("poll", [["poll"]], [["poll", {"k": [1]}]]),
        Call("commit_offsets", {"k": "1"}),
    ],
)
def test_malformed_value_is_rejected(call: Call) -> None:
    with pytest.raises(Malformed):
        check("kafka", build_history([call]))


OFFSETS = range(5)


def is_valid_log(operations: list[Operation]) -> bool:
    """Try every placement of the sent messages at offsets. A negative offset means that a message is not in the log."""
    sends = [one for one in operations if one.f == "send" and one.outcome != "fail"]
    absent = [-1] * sum(one.outcome == "info" for one in sends)
    for offsets in permutations([*OFFSETS, *absent], len(sends)):
        placed = [(offset, one) for offset, one in zip(offsets, sends, strict=True) if offset >= 0]
        acknowledged = {one.result[0][2][0] == offset for offset, one in zip(offsets, sends, strict=True) if one.result}
        if False not in acknowledged and explains_polls(sorted(placed, key=lambda pair: pair[0]), operations):
            return True
    return False


def explains_polls(log: list[tuple[int, Operation]], operations: list[Operation]) -> bool:
    """Each assignment must return a contiguous part of the log, and all polls together a prefix of it."""
    records = [(offset, one.value[0][2]) for offset, one in log]
    assignments: list[list[Any]] = [[], []]
    finished = []
    for one in operations:
        if one.f == "assign":
            finished.append(assignments[int(one.process)])
            assignments[int(one.process)] = []
        elif one.f == "poll":
            pairs = one.result[0][1]["k"]
            sent = [record for record, (_, source) in zip(records, log, strict=True) if source.line < one.line]
            if not set(pairs) <= set(sent):
                return False
            assignments[int(one.process)] += pairs
    runs = [run for run in finished + assignments if run]
    polled = sorted({pair for run in runs for pair in run})
    return polled == records[: len(polled)] and all(records[records.index(run[0]) :][: len(run)] == run for run in runs)


def generate_log_history(rng: Random) -> list[Operation]:
    calls = []
    log = []
    unsent = list(enumerate(sorted(rng.sample(OFFSETS, 4))))
    positions = [0, 0]
    for _ in range(rng.randint(4, 12)):
        process = rng.randrange(2)
        if unsent and rng.random() < 0.45:
            message, offset = unsent.pop(0)
            outcome = sample_outcome(rng)
            calls.append(send(rng.choice(OFFSETS) if rng.random() < 0.04 else offset, message, outcome))
            if rng.random() < {"ok": 0.95, "info": 0.5, "fail": 0.2}[outcome]:
                log.append((offset, message))
        elif rng.random() < 0.2:
            positions[process] = rng.randint(0, max(positions))
            calls.append(ASSIGN._replace(process=process))
        else:
            pairs = log[positions[process] :][: rng.randint(1, 3)]
            positions[process] += len(pairs)
            if rng.random() < 0.12:
                pairs = rng.choice(
                    [pairs[1:], pairs[::2], pairs[::-1], log[:1], [(rng.choice(OFFSETS), rng.randrange(5))]]
                )
            calls.append(poll(*pairs, process=process))
    return build_history(calls)


@pytest.mark.parametrize("histories", [300, pytest.param(5_000, marks=pytest.mark.slow)])
def test_verdict_matches_the_reference(histories: int) -> None:
    verdicts: Counter[Verdict] = Counter()
    for seed in range(histories):
        operations = generate_log_history(Random(seed))
        result = check("kafka", operations)
        verdict = Verdict.PASS if result.reason is Reason.UNPOLLED_MESSAGES else result.verdict  # no final polls here
        assert (verdict is not Verdict.VIOLATION) == is_valid_log(operations), seed
        verdicts[verdict] += 1
    assert min(verdicts[Verdict.PASS], verdicts[Verdict.VIOLATION]) > histories / 8
    assert not verdicts[Verdict.UNKNOWN]


@pytest.mark.parametrize(("outcome", "verdict"), [("ok", Verdict.VIOLATION), ("fail", Verdict.UNKNOWN)])
def test_message_is_unseen_only_if_the_log_was_read_to_its_end(outcome: Outcome, verdict: Verdict) -> None:
    polls = [final(each)._replace(node="n1") for each in (poll(A), poll(outcome=outcome))]
    assert check("kafka", build_history(SENT + polls)).verdict is verdict
