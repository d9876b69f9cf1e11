"""The echo, unique-ids, set and counter checkers: planted anomalies, and agreement with brute-force references."""

from collections import Counter
from itertools import product
from random import Random
from typing import Any

import pytest

from cluster.check.formats.entry import Malformed
from cluster.check.workloads.history import Operation
from cluster.check.workloads.report import summarize_result
from cluster.check.workloads.result import Reason
from cluster.check.workloads.unique_ids import check_unique_ids
from cluster.check.workloads.values import format_value
from cluster.telemetry.verdict import Verdict
from tests.cluster.check.workloads.notation import (
    Call,
    anomaly_names,
    build_history,
    check,
    sample_outcome,
    sample_span,
    warning_names,
)

SIZES = [300, pytest.param(5_000, marks=pytest.mark.slow)]


def read(result: Any, **fields: Any) -> Call:
    return Call("read", None, result, **fields)


def final(result: Any, node: str = "n0", **fields: Any) -> Call:
    return read(result, node=node, is_final=True, **fields)


ADD = Call("add", 1)
MAYBE = Call("add", 5, outcome="info")


@pytest.mark.parametrize(
    ("workload", "name", "calls"),
    [
        ("echo", "wrong-echo", [Call("echo", "a", {"echo": "b"})]),
        ("echo", "wrong-echo", [Call("echo", 1, {"echo": True})]),
        (
            "unique-ids",
            "duplicate-id",
            [Call("generate", None, {"a": 1, "b": [2]}), Call("generate", None, {"b": (2.0,), "a": 1})],
        ),
        ("broadcast", "lost", [Call("broadcast", 1), final([], "n0"), final([1], "n1")]),
        ("g-set", "lost", [ADD, read([1]), read([])]),
        ("g-set", "lost", [MAYBE, read([5]), final([])]),
        ("g-set", "never-added", [ADD, final([1, "1"])]),
        ("g-set", "never-added", [ADD, read([1, 99]), final([1])]),
        ("g-set", "never-added", [read([1]), ADD, final([1])]),
        ("g-set", "aborted-read", [Call("add", 1, outcome="fail"), final([1])]),
        ("g-counter", "wrong-total", [ADD, MAYBE, final(3)]),
        ("g-counter", "excess-total", [ADD, read(2), ADD, final(2)]),
        ("pn-counter", "wrong-total", [ADD, Call("add", -4, outcome="fail"), final(-3)]),
    ],
)
def test_planted_anomaly_is_reported(workload: str, name: str, calls: list[Call]) -> None:
    assert anomaly_names(check(workload, build_history(calls))) == {name}


@pytest.mark.parametrize(
    ("workload", "calls", "reason"),
    [
        ("echo", [Call("echo", "a", {"echo": "a", "type": "echo_ok"}), Call("echo", "b", "b")], None),
        ("echo", [Call("echo", "a", "a"), Call("echo", "b", outcome="info")], Reason.UNANSWERED_ECHO),
        ("echo", [Call("echo", "a", outcome="info")], Reason.NO_SUCCESS),
        ("unique-ids", [Call("generate", None, value) for value in (1, "1", True, [1], "[1]")], None),
        ("g-set", [ADD, MAYBE, read([]), final([], "n0"), final([1], "n0")], None),
        ("g-set", [ADD, read([]), Call("add", 2)], Reason.NO_FINAL_READ),
        ("g-set", [Call("add", 1, outcome="fail"), ADD, final([1])], None),
        ("g-set", [final([])], Reason.NO_WRITE),
        ("g-set", [ADD, final([1], "n0"), final(None, "n1", outcome="fail")], Reason.FINAL_READ_FAILED),
        ("g-set", [ADD, final([1]), final([], "n1"), final(None, "n1", outcome="fail")], Reason.FINAL_READ_FAILED),
        ("g-counter", [ADD, MAYBE, read(0), final(1, "n0"), final(6, "n1")], None),
        ("g-counter", [ADD, read(0), ADD], Reason.NO_FINAL_READ),
        ("g-counter", [ADD, MAYBE, Call("add", 10**30 + 1, outcome="info"), final(8)], Reason.TOO_MANY_SUMS),
    ],
)
def test_history_without_a_proven_anomaly(workload: str, calls: list[Call], reason: Reason | None) -> None:
    result = check(workload, build_history(calls))
    assert (result.anomalies, result.reason) == ((), reason)


@pytest.mark.parametrize(
    ("workload", "call"),
    [("g-set", read(3)), ("g-counter", Call("add", -1)), ("pn-counter", final("3")), ("echo", ADD)],
)
def test_value_of_another_workload_is_rejected(workload: str, call: Call) -> None:
    with pytest.raises(Malformed):
        check(workload, build_history([call]))


def test_stale_read_before_the_final_reads_is_no_warning() -> None:
    result = check("g-counter", build_history([ADD, read(0), final(1)]))
    assert (result.verdict, warning_names(result)) == (Verdict.PASS, set())


def test_element_listed_twice_is_only_a_warning() -> None:
    result = check("broadcast", build_history([Call("broadcast", 1), final([1, 1])]))
    assert (result.verdict, warning_names(result)) == (Verdict.PASS, {"duplicate"})


@pytest.mark.parametrize(
    ("workload", "calls", "f"),
    [
        ("broadcast", [Call("broadcast", 5, outcome="info"), final([])], "broadcast"),
        ("g-set", [MAYBE, final([5])], "add"),
        ("g-counter", [MAYBE, final(5)], "add"),
        ("g-counter", [ADD, final(None, outcome="fail")], "read"),
    ],
)
def test_operation_type_without_a_success_is_vacuous_and_named(workload: str, calls: list[Call], f: str) -> None:
    result = check(workload, build_history(calls))
    assert (result.verdict, summarize_result(result)) == (Verdict.VACUOUS, f"no {f} operation succeeded")


def test_long_list_is_abbreviated_between_elements() -> None:
    assert format_value(list(range(1_000, 1_100)), 30) == "[1000, ... 1098, 1099]"


def test_too_many_ids_make_the_verdict_unknown() -> None:
    operations = build_history(Call("generate", None, number) for number in (1, 2, 1))
    assert check_unique_ids(operations, ids_max=2).verdict is Verdict.UNKNOWN


def test_propagation_time_ends_at_the_last_read_that_misses_the_element() -> None:
    calls = [ADD, Call("add", 2), read([2]), read([1, 2]), read([2]), final([1, 2])]
    metrics = check("g-set", build_history(calls)).metrics
    assert (metrics["stale"], metrics["propagation_p50_ms"], metrics["propagation_max_ms"]) == (1, 0, 39)


def possible_outcomes(adds: list[Operation]) -> list[list[Operation]]:
    """Return every combination of adds that may have taken effect."""
    choices = [{"ok": [True], "fail": [False], "info": [True, False]}[add.outcome] for add in adds]
    return [[add for add, took in zip(adds, chosen, strict=True) if took] for chosen in product(*choices)]


def is_valid_set(operations: list[Operation]) -> bool:
    """Try every combination of effective adds. An add must have taken effect once it is acknowledged or read."""
    reads = [one for one in operations if one.f == "read" and one.outcome == "ok"]
    for effective in possible_outcomes([one for one in operations if one.f == "add"]):
        for one in reads:
            allowed = {add.value for add in effective if add.invoked_at < one.completed_at}
            required = {add.value for add in effective if add.completed_at < one.invoked_at}
            required.update(*(other.result for other in reads if other.completed_at < one.invoked_at))
            elements = set(one.result)
            if elements - allowed or (one.is_final and required - elements):
                break
        else:
            return True
    return False


@pytest.mark.parametrize("histories", SIZES)
def test_set_verdict_matches_the_reference(histories: int) -> None:
    verdicts: Counter[Verdict] = Counter()
    for seed in range(histories):
        rng = Random(seed)
        calls: list[Call] = []
        for number in range(rng.randint(2, 7)):
            stale = [call.value for call in calls if call.f == "add" and rng.random() < 0.5]
            call = (
                Call("add", number) if rng.random() < 0.6 else read(stale + [rng.randrange(8)] * (rng.random() < 0.1))
            )
            calls.append(call._replace(outcome=sample_outcome(rng), span=sample_span(rng, number)))
        for node in range(2):
            chances = {"ok": 0.95, "info": 0.5, "fail": 0.1}
            elements = [call.value for call in calls if call.f == "add" and rng.random() < chances[call.outcome]]
            calls.append(final(elements, f"n{node}", span=sample_span(rng, 50 + node)))
        operations = build_history(calls)
        verdict = check("g-set", operations).verdict
        assert (verdict is not Verdict.VIOLATION) == is_valid_set(operations), seed
        verdicts[verdict] += 1
    assert min(verdicts[Verdict.PASS], verdicts[Verdict.VIOLATION]) > histories / 5
    assert not verdicts[Verdict.UNKNOWN]


@pytest.mark.parametrize("histories", SIZES)
def test_counter_verdict_matches_the_reference(histories: int) -> None:
    verdicts: Counter[Verdict] = Counter()
    for seed in range(histories):
        rng = Random(seed)
        unit = rng.choice([1, 1, 3, 10**12])
        deltas = rng.choices([unit * rng.randint(-6, 6) for _ in range(3)], k=rng.randint(1, 8))
        adds = [Call("add", delta, outcome=rng.choice(["ok", "info", "info", "fail"])) for delta in deltas]
        totals = {sum(add.value for add in effective) for effective in possible_outcomes(build_history(adds))}
        total = rng.choice(sorted(totals)) + rng.choice([0, 0, 1, unit, -2 * unit])
        verdict = check("pn-counter", build_history([*adds, final(total)])).verdict
        assert (verdict is not Verdict.VIOLATION) == (total in totals), seed
        verdicts[verdict] += 1
    assert min(verdicts[Verdict.PASS], verdicts[Verdict.VIOLATION]) > histories / 5
    assert not verdicts[Verdict.UNKNOWN]
