"""Planted transaction anomalies, and the models that prohibit them."""

import pytest

from cluster.check.formats.entry import Malformed
from cluster.check.workloads.report import explain_anomaly, summarize_anomaly, summarize_result
from cluster.check.workloads.result import Reason, Result
from cluster.check.workloads.txn import cycles, schedule
from cluster.telemetry.verdict import Verdict
from tests.cluster.check.workloads.notation import Call, anomaly_names, build_history, check, txn

LISTS = "txn-list-append"
REGISTERS = "txn-rw-register"
LEVELS = (
    *("read-uncommitted", "read-committed", "read-atomic", "update-atomic"),
    *("snapshot-isolation", "serializable", "strict-serializable"),
)
UNCOMMITTED, COMMITTED, READ_ATOMIC, UPDATE_ATOMIC, SNAPSHOT, SERIALIZABLE, STRICT = LEVELS
LONG = (-1, 100)  # a span that overlaps every other transaction

# Workload, anomaly, the weakest level that prohibits it, and transactions that run in sequence unless they have a span.
PLANTED: list[tuple[str, str, str, list[Call | str]]] = [
    (LISTS, "internal", READ_ATOMIC, ["append x 1; r x null"]),
    (LISTS, "future-read", COMMITTED, ["r x [1]; append x 1"]),
    (LISTS, "non-repeatable-read", READ_ATOMIC, ["append x 1", "r x null; r x [1]"]),
    (LISTS, "non-repeatable-read", READ_ATOMIC, ["append x 1", "r x null; append x 2; r x [1,2]"]),
    (LISTS, "duplicate", UNCOMMITTED, ["append x 1", "r x [1,1]"]),
    (LISTS, "never-written", UNCOMMITTED, ["append x 1", "r x [1,7]"]),
    (LISTS, "incompatible-order", COMMITTED, ["append x 1", "append x 2", "r x [1,2]", "r x [2,1]"]),
    (LISTS, "reordered-appends", COMMITTED, ["append x 1; append x 2", "r x [2]"]),
    (LISTS, "G0", UNCOMMITTED, ["append x 1; append y 1", "append x 2; append y 2", "r x [1,2]; r y [2,1]"]),
    (LISTS, "G0", UNCOMMITTED, [txn("append x 1; append x 3", "info"), "append x 2", "r x [1,2,3]"]),
    (LISTS, "G0", UNCOMMITTED, ["append x 1; append x 2", "append x 3", "r x [2,3]"]),
    (LISTS, "G1c", COMMITTED, ["append x 1; r x [1,2]", "append x 2"]),
    (LISTS, "G1a", COMMITTED, [txn("append x 1", "fail"), "r x [1]; append y 1"]),
    (LISTS, "G1b", COMMITTED, ["append x 1; append x 2", "r x [1]"]),
    (LISTS, "G1c", COMMITTED, ["append x 1; r y [1]", "append y 1; r x [1]"]),
    (LISTS, "G-single", SNAPSHOT, ["append x 1", "r x [1]; append y 1", "r y [1]; r x null"]),
    (LISTS, "lost-update", UPDATE_ATOMIC, ["r x null; append x 1", "r x null; append x 2"]),
    (LISTS, "G-nonadjacent", SNAPSHOT, ["append x 1", "append y 1", "r x [1]; r y null", "r x null; r y [1]"]),
    (LISTS, "G2", SERIALIZABLE, ["r x null; append y 1", "r y null; append x 1"]),
    (LISTS, "G0-realtime", STRICT, ["append x 1", "append x 2", txn("r x [2,1]", span=LONG)]),
    (LISTS, "G1c-realtime", STRICT, ["r x [1]", "append x 1"]),
    (LISTS, "G-single-realtime", STRICT, ["append x 1", "r x null"]),
    (LISTS, "G2-realtime", STRICT, ["append x 1", "r y null", txn("r x null; append y 1", span=LONG)]),
    (REGISTERS, "internal", READ_ATOMIC, ["w x 1; r x null"]),
    (REGISTERS, "internal", READ_ATOMIC, ["w x 1; r x 2", "w x 2"]),
    (REGISTERS, "future-read", COMMITTED, ["r x 1; w x 1"]),
    (REGISTERS, "never-written", UNCOMMITTED, ["w x 1; r x 7"]),
    (REGISTERS, "G1a", COMMITTED, [txn("w x 1", "fail"), "w x 2; r x 1"]),
    (REGISTERS, "G1b", COMMITTED, [txn("w x 1; w x 2", "info"), "w x 3; r x 1"]),
    (REGISTERS, "never-written", UNCOMMITTED, ["w x 1", "r x 7"]),
    (REGISTERS, "G0", UNCOMMITTED, ["w x 1; r y 2; w y 1", "w y 2; r x 1; w x 2"]),
    (REGISTERS, "G1a", COMMITTED, [txn("w x 1", "fail"), "r x 1; w y 1"]),
    (REGISTERS, "G1b", COMMITTED, ["w x 1; w x 2", "r x 1"]),
    (REGISTERS, "G1c", COMMITTED, ["w x 1; r y 1", "w y 1; r x 1"]),
    (REGISTERS, "G-single", SNAPSHOT, ["w x 1", "r x 1; w y 1", "r y 1; r x null"]),
    (REGISTERS, "lost-update", UPDATE_ATOMIC, ["w x 1", "r x 1; w x 2", "r x 1; w x 3"]),
    (REGISTERS, "non-repeatable-read", READ_ATOMIC, ["w x 1", "w x 2", "r x 1; r x 2"]),
    (REGISTERS, "G-nonadjacent", SNAPSHOT, ["w x 1", "w y 1", "r x 1; r y null", "r x null; r y 1"]),
    (REGISTERS, "G2", SERIALIZABLE, ["r x null; w y 1", "r y null; w x 1"]),
    (REGISTERS, "G0-realtime", STRICT, ["r x 1; w x 2", "w x 1"]),
    (REGISTERS, "G1c-realtime", STRICT, ["r x 1", "w x 1"]),
    (REGISTERS, "G-single-realtime", STRICT, ["w x 1", "w x 2", "r x 1"]),
    (REGISTERS, "G2-realtime", STRICT, ["w x 1", "r y null", txn("r x null; w y 1", span=LONG)]),
]


def warning_names(result: Result) -> list[str]:
    assert all(map(summarize_anomaly, result.warnings))
    return [warning.name for warning in result.warnings]


def calls_of(transactions: list[Call | str]) -> list[Call]:
    return [txn(one) if isinstance(one, str) else one for one in transactions]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("workload", "name", "weakest", "transactions"), PLANTED)
def test_anomaly_is_reported_from_its_level_upwards(
    workload: str, name: str, weakest: str, transactions: list[Call | str]
) -> None:
    operations = build_history(calls_of(transactions))
    for level in LEVELS:
        result = check(workload, operations, level)
        if LEVELS.index(level) < LEVELS.index(weakest):
            assert result.verdict is Verdict.PASS or result.reason is Reason.WRITES_NEVER_READ
        else:
            assert name in anomaly_names(result)


@pytest.mark.parametrize(
    ("workload", "transactions", "stronger_name", "vanishes"),
    [
        (LISTS, ["append x 1; append y 1", "r x [1]; r y null"], "G-single", True),
        (LISTS, ["append x 1; append y 1", "r y null; r x [1]"], "G-single", False),
        (
            LISTS,
            ["append y 1", "append y 2", "append x 3; append y 3", "r x [3]; r y [1]", "r y [1,2]"],
            "G-single",
            True,
        ),
        (REGISTERS, ["w x 1; w y 1", "r x 1; r y null"], "G-single", True),
        (REGISTERS, [txn("w x 1; w y 1", span=LONG), "w x 2; w y 2", "r x 1; r y 2"], "no-valid-order", False),
    ],
)
def test_read_of_part_of_a_transaction_is_reported(
    workload: str, transactions: list[Call | str], stronger_name: str, vanishes: bool
) -> None:
    operations = build_history(calls_of(transactions))
    assert check(workload, operations, COMMITTED).verdict is Verdict.PASS
    assert anomaly_names(check(workload, operations, "monotonic-atomic-view")) == ({"OTV"} if vanishes else set())
    for model in (READ_ATOMIC, UPDATE_ATOMIC, "causal-cerone", "prefix"):
        result = check(workload, operations, model)
        assert anomaly_names(result) == {"fractured-read"}
        assert not result.permitted
        assert sorted(result.anomalies[0].details["keys"]) == ["x", "y"]
        assert "only part of a transaction's writes" in summarize_result(result)
    for model in (SNAPSHOT, SERIALIZABLE, STRICT):
        assert anomaly_names(check(workload, operations, model)) == {stronger_name}


def test_cycle_that_a_model_may_prohibit_makes_the_verdict_unknown() -> None:
    causes = ["append x 1", "r x [1]; append y 1"]
    assert check(LISTS, build_history(calls_of([*causes, "r y [1]; r x [1]"])), "causal-cerone").verdict is Verdict.PASS
    result = check(LISTS, build_history(calls_of([*causes, "r y [1]; r x null"])), "causal-cerone")
    assert (result.verdict, result.reason) == (Verdict.UNKNOWN, Reason.UNDECIDED_ANOMALY)
    assert summarize_result(result).startswith("causal-cerone prohibits some G-single cycles and permits others")


# Workloads differ only in the write step and in how a read shows the one value 1.
@pytest.mark.parametrize(("workload", "write", "one"), [(LISTS, "append", "[1]"), (REGISTERS, "w", "1")])
@pytest.mark.parametrize(("order", "model"), [("realtime", STRICT), ("process", "strong-session-serializable")])
def test_nonadjacent_cycle_through_an_order_edge(workload: str, write: str, one: str, order: str, model: str) -> None:
    calls = [
        txn(f"{write} x 1", process=0),
        txn("r y null", process=0),
        txn(f"{write} y 1", span=LONG),
        txn(f"r y {one}; r x null", span=LONG),
    ]
    assert anomaly_names(check(workload, build_history(calls), model)) == {f"G-nonadjacent-{order}"}


@pytest.mark.parametrize(
    ("name", "first", "last", "concurrent"),
    [
        ("G0", "append x 1", "append x 2", "r x [2,1]"),
        ("G1c", "r x [1]", "append x 1", "r z null"),
        ("G-single", "append x 1", "r x null", "r z null"),
        ("G2", "append x 1", "r y null", "r x null; append y 1"),
    ],
)
def test_session_order_applies_within_one_process(name: str, first: str, last: str, concurrent: str) -> None:
    def run(last_process: int) -> set[str]:
        calls = [txn(first, process=0), txn("r z null", process=0), txn(last, process=last_process)]
        result = check(LISTS, build_history([*calls, txn(concurrent, span=LONG)]), "strong-session-serializable")
        assert all(len(anomaly.cycle) <= 3 for anomaly in result.anomalies)
        return anomaly_names(result)

    assert run(last_process=0) == {f"{name}-process"}
    assert run(last_process=1) == set()


def test_indefinite_transaction_may_commit_late_or_never() -> None:
    calls = calls_of([txn("append x 1", "info"), txn("append x 2", "info"), "r x null", "r x [1]"])
    assert check(LISTS, build_history(calls)).verdict is Verdict.PASS


def test_observed_indefinite_transaction_must_be_atomic() -> None:
    calls = [txn("append x 1; append y 1", "info"), txn("r x [1]; r y null")]
    assert anomaly_names(check(LISTS, build_history(calls))) == {"G-single"}


def test_permitted_anomaly_is_listed() -> None:
    calls = calls_of(["r x null; append y 1", "r y null; append x 1"])
    assert check(LISTS, build_history(calls), SNAPSHOT).permitted == ("G2",)


def test_repeated_value_makes_the_verdict_unknown() -> None:
    result = check(LISTS, build_history(calls_of(["append x 1", "append x 1", "r x [1,1]"])))
    assert (result.verdict, result.reason) == (Verdict.UNKNOWN, Reason.REPEATED_WRITES)


def test_witness_of_no_valid_order_has_only_the_necessary_transactions() -> None:
    noise = [f"r z {number or 'null'}; w z {number + 1}" for number in range(200)]
    calls = calls_of([*noise[:100], "w x 1; w y 1", "w x 2; w y 2", "r x 1; r y 2; r z 100", *noise[100:]])
    operations = build_history(calls)
    (anomaly,) = check(REGISTERS, operations, SERIALIZABLE).anomalies
    assert (anomaly.name, anomaly.operations) == ("no-valid-order", tuple(operations[100:103]))


def test_search_that_reaches_its_limit_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(schedule, "_WORK_RESERVE", 1)
    monkeypatch.setattr(schedule, "_WORK_PER_EVENT", 0)
    result = check(REGISTERS, build_history(calls_of(["w x 1", "w x 2", "r x 2"])))
    assert (result.verdict, result.reason) == (Verdict.UNKNOWN, Reason.WRITE_ORDER_UNCHECKED)


def test_model_without_anomalies_is_vacuous_but_still_prohibits_wrong_data() -> None:
    result = check(LISTS, build_history(calls_of(["append x 1", "r x [1]", "r x null"])), "sequential")
    assert (result.verdict, result.reason) == (Verdict.VACUOUS, Reason.UNCHECKED_MODEL)
    assert anomaly_names(check(LISTS, build_history(calls_of(["r x [7]"])), "sequential")) == {"never-written"}


def test_linearizable_prohibits_a_stale_read() -> None:
    result = check(LISTS, build_history(calls_of(["append x 1", "r x [1]", "r x null"])), "linearizable")
    assert (anomaly_names(result), result.consistency) == ({"G-single-realtime"}, ("strict-serializable",))


def test_cycle_that_assumes_one_order_of_forked_lists_is_a_warning() -> None:
    one_node = ["append x 1; append y 1; append z 1", "r x [1]; r z [1]"]
    other_node = ["append x 2; append y 2; append z 2", "r y [2]; r z [2]"]
    operations = build_history(calls_of([*one_node, *other_node]))
    result = check(LISTS, operations, UNCOMMITTED)
    assert (result.verdict, result.permitted) == (Verdict.PASS, ("incompatible-order",))
    assert warning_names(result) == ["unproven-cycle"]
    assert anomaly_names(check(LISTS, operations, COMMITTED)) == {"incompatible-order"}


def test_observed_write_cycle_is_invalid_although_lists_have_forked() -> None:
    calls = calls_of(["append x 1; append y 1", "append x 2; append y 2", "r x [1,2]; r y [2,1]", "r x [2]"])
    assert anomaly_names(check(LISTS, build_history(calls), UNCOMMITTED)) == {"G0"}


def test_writers_that_miss_each_other_form_a_cycle_without_a_lost_update() -> None:
    calls = calls_of(["append x 1; r x null", "append x 2; r x null"])
    result = check(LISTS, build_history(calls), "repeatable-read")
    assert (anomaly_names(result), result.permitted) == ({"G2"}, ("internal",))


@pytest.mark.parametrize("has_single", [False, True])
def test_g_single_is_found_among_long_forks_despite_the_work_limit(
    has_single: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cycles, "_VISITS_RESERVE", 0)
    monkeypatch.setattr(cycles, "_VISITS_PER_NODE", 0)
    monkeypatch.setattr(cycles, "_STARTS_PER_PASS", 4)
    # Each reader sees one writer and misses both of its neighbours.
    steps = [f"append k{number} 1" for number in range(20)]
    steps += [f"r k{number} [1]; r k{number - 1} null; r k{number + 1} null" for number in range(20)]
    if has_single:
        steps[12] += "; append extra 1"
        steps[32] += "; r extra null"
    result = check(LISTS, build_history(calls_of([*steps])), "consistent-view")
    assert anomaly_names(result) == ({"G-single"} if has_single else set())
    assert result.permitted == (() if has_single else ("G-nonadjacent",))


@pytest.mark.parametrize("default", ["0", "-1", '""'])
def test_default_value_counts_as_the_initial_state(default: str) -> None:
    operations = build_history(calls_of([f"r x {default}; w x 1", "r x 1", f"r x {default}"]))
    result = check(REGISTERS, operations, SERIALIZABLE)
    assert (result.verdict, warning_names(result)) == (Verdict.PASS, ["default-value"])
    assert anomaly_names(check(REGISTERS, operations, STRICT)) == {"G-single-realtime"}


@pytest.mark.parametrize(
    ("transactions", "name", "field", "expected"),
    [
        (["r x 0; w x 1", "r x 0; w x 2"], "lost-update", "value", 0),
        (["w x 1; r x 0"], "internal", "value", 0),
        (["w x 1", "r x 0; r x 1"], "non-repeatable-read", "values", [0, 1]),
    ],
)
def test_witness_has_the_default_value_that_the_node_sent(transactions, name, field, expected) -> None:
    result = check(REGISTERS, build_history(calls_of(transactions)), SERIALIZABLE)
    assert [anomaly.details[field] for anomaly in result.anomalies if anomaly.name == name] == [expected]


@pytest.mark.parametrize("other_read", ["r y null", "r y -1"])
def test_zero_is_never_written_unless_it_is_the_only_default(other_read: str) -> None:
    result = check(REGISTERS, build_history(calls_of([f"r x 0; w x 1; {other_read}"])), UNCOMMITTED)
    assert anomaly_names(result) == {"never-written"}


def test_system_that_discards_every_write_is_vacuous_if_the_model_permits_it() -> None:
    result = check(REGISTERS, build_history(calls_of(["w x 1", "r x null"])), COMMITTED)
    assert (result.verdict, result.reason) == (Verdict.VACUOUS, Reason.WRITES_NEVER_READ)


def test_history_without_dependencies_is_vacuous() -> None:
    result = check(REGISTERS, build_history(calls_of(["w x 1; r x 1", "r y null"])), SERIALIZABLE)
    assert (result.verdict, result.reason) == (Verdict.VACUOUS, Reason.NO_DEPENDENCY)


def test_read_without_a_value_is_a_read_of_null() -> None:
    calls = [txn("append x 1"), Call("txn", [["r", "x"]], [["r", "x"]])]
    assert anomaly_names(check(LISTS, build_history(calls))) == {"G-single-realtime"}


@pytest.mark.parametrize("only", ["append x 1", "r x null", txn("append x 1", "info")])
def test_history_without_reads_or_writes_is_vacuous(only: Call | str) -> None:
    assert check(LISTS, build_history(calls_of([only]))).verdict is Verdict.VACUOUS


def ring(size: int) -> list[Call]:
    return [txn(f"append k{number} 1; r k{(number + 1) % size} [1]") for number in range(size)]


@pytest.mark.exhaustive
def test_cycle_longer_than_the_recursion_limit_is_abbreviated() -> None:
    (anomaly,) = check(LISTS, build_history(ring(3_000))).anomalies
    assert (anomaly.name, len(anomaly.cycle)) == ("G1c", 3_000)
    assert len(explain_anomaly(anomaly)) < 30


def test_witness_is_the_shortest_cycle_of_its_component() -> None:
    calls = ring(50)
    calls[20] = txn("append k20 1; r k21 [1]; r k18 [1]")
    (anomaly,) = check(LISTS, build_history(calls)).anomalies
    assert len(anomaly.cycle) == 3


@pytest.mark.parametrize(
    ("request_steps", "result_steps"),
    [
        (1, 1),
        ([["w", "x", 1]], [["w", "x", 1]]),
        ([["append", "x", None]], [["append", "x", None]]),
        ([["append", "x", 1]], [["append", "x", 2]]),
        ([["r", "x", None]], []),
        ([["r", "x", None]], [["r", "x", 5]]),
    ],
)
def test_malformed_transaction_is_rejected(request_steps: object, result_steps: object) -> None:
    with pytest.raises(Malformed):
        check(LISTS, build_history([Call("txn", request_steps, result_steps)]))
