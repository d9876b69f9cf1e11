"""Building operations from records: ordering, keys, pairing, resets and malformed histories."""

from collections.abc import Iterable
from typing import Any

import msgspec
import pytest

from cluster.check import operations as reading
from cluster.check.formats import read
from cluster.check.formats.entry import HistoryEntry, Malformed, SkipReasons
from cluster.check.operations import NEVER, Operations, build_operations_streaming


def operations_of_entries(
    entries: Iterable[HistoryEntry], model: str = "", passed: SkipReasons | None = None
) -> Operations:
    """Build the operations both ways. The streaming builder must give the same result or decline."""
    entries = list(entries)
    once = build_operations_streaming(entries, model, SkipReasons(passed or ()))
    try:
        whole = reading.build_operations(entries, model, passed)
    except Malformed:
        assert once is None
        raise
    assert once is None or msgspec.to_builtins(once) == msgspec.to_builtins(whole)
    return whole


def entry(line: int, kind: str, process: str | None, f: str, value: Any = None, **more: Any) -> HistoryEntry:
    return HistoryEntry(line=line, kind=kind, process=process, f=f, value=value, **more)


def keys(operations: Operations) -> dict[str, list[tuple[str, str | None]]]:
    return {key: [(o.f, o.value) for o in own] for key, own in operations.by_key.items()}


def test_records_are_paired_with_outcomes() -> None:
    operations = operations_of_entries(
        [
            entry(1, "invoke", "1", "write", 5),
            entry(2, "invoke", "2", "read"),
            entry(3, "ok", "2", "read", 5, node="n3"),
            entry(4, "info", "1", "write"),
            entry(5, "invoke", "3", "cas", (5, None)),
        ]
    )
    write, read, cas = operations.by_key[""]
    assert (operations.model, operations.count, operations.completed) == ("register", 3, 1)
    assert (write.value, write.outcome, write.effective_by, write.completed_at) == ("5", "info", NEVER, 4)
    assert (read.value, read.outcome, read.invoked_at, read.effective_by, read.node) == ("5", "ok", 2, 3, "n3")
    assert (cas.expect, cas.value, cas.outcome, cas.effective_by) == ("5", None, "", NEVER)
    assert [operation.affects_linearizability for operation in (write, read, cas)] == [True, True, True]
    assert (read.as_of(2).outcome, read.as_of(2).affects_linearizability, read.as_of(3)) == ("", False, read)


def test_pairs_are_keyed_only_if_all_values_are_pairs() -> None:
    keyed = [
        entry(1, "invoke", "1", "write", ("x", 1)),
        entry(2, "invoke", "2", "read", (7, None)),
        entry(3, "ok", "2", "read", (7, 3)),
    ]
    assert keys(operations_of_entries(keyed)) == {'"x"': [("write", "1")], "7": [("read", "3")]}
    assert keys(operations_of_entries([entry(1, "invoke", "1", "cas", ("x", (1, 2)))])) == {'"x"': [("cas", "2")]}
    assert keys(operations_of_entries([entry(1, "invoke", "1", "cas", (1, 2))])) == {"": [("cas", "2")]}
    bare = [
        entry(1, "invoke", "1", "write", (1, 2)),
        entry(2, "invoke", "2", "read"),
        entry(3, "ok", "2", "read", (1, 2)),
    ]
    assert keys(operations_of_entries(bare)) == {"": [("write", "[1 2]"), ("read", "[1 2]")]}


def test_smallest_model_with_all_operations_is_chosen() -> None:
    assert operations_of_entries([entry(1, "invoke", "1", "get", key="x")]).model == "kv"
    assert operations_of_entries([entry(1, "invoke", "1", "cas", (1, 2))]).model == "register"
    assert keys(
        operations_of_entries([entry(1, "invoke", "1", "delete", key="x"), entry(2, "invoke", "2", "put", 1, key="x")])
    ) == {'"x"': [("write", None), ("write", "1")]}


def test_order_is_by_index_then_time_then_file_position() -> None:
    first, second = entry(1, "invoke", "1", "write", 1), entry(2, "invoke", "2", "write", 2)

    def order(**more: tuple[int, int]) -> list[str | None]:
        both = [
            HistoryEntry(**{**_fields(e), **{k: v[n] for k, v in more.items()}}) for n, e in enumerate((first, second))
        ]
        return [o.value for o in operations_of_entries(both).by_key[""]]

    assert order() == ["1", "2"]
    assert order(time_ns=(9, 5)) == ["2", "1"]
    assert order(index=(1, 2), time_ns=(9, 5)) == ["1", "2"]
    assert order(index=(2, 1)) == ["2", "1"]


@pytest.mark.parametrize("field", ["index", "time_ns"])
def test_unordered_record_is_rejected_if_its_position_matters(field: str) -> None:
    """File order is used if the other records are sorted; otherwise the record's position is unknown."""
    lines = [entry(n, "invoke", str(n), "write", n, **{field: at}) for n, at in ((1, 10), (2, None), (3, 30))]
    assert [o.line for o in operations_of_entries(lines).by_key[""]] == [1, 2, 3]
    with pytest.raises(Malformed, match="needed to sort") as refused:
        operations_of_entries([*lines, entry(4, "invoke", "4", "write", 4, **{field: 20})])
    assert refused.value.line == 2


def test_identical_times_fall_back_to_file_order() -> None:
    """If every time is zero, file order applies and the second write is the last."""
    lines = [("invoke", 1), ("ok", 1), ("invoke", 2), ("ok", 2)]
    writes = [entry(line, kind, "1", "write", value, time_ns=0) for line, (kind, value) in enumerate(lines, 1)]
    read = [entry(5, "invoke", "2", "read", time_ns=0), entry(6, "ok", "2", "read", 1, time_ns=0)]
    _, last, seen = operations_of_entries([*writes, *read]).by_key[""]
    assert last.effective_by < seen.invoked_at


def test_many_records_at_one_time_sort_quickly() -> None:
    """Every process has one record at the same time, and sorting must not be quadratic."""
    tick = [entry(n, "invoke", str(n), "write", n, time_ns=7) for n in range(1, 20_001)]
    first = [entry(0, "invoke", "0", "write", 0, time_ns=1), entry(0, "ok", "0", "write", 0, time_ns=7)]
    assert operations_of_entries([*first, *tick]).by_key[""][0].effective_by == 20_002


def _fields(one: HistoryEntry) -> dict[str, Any]:
    return {name: getattr(one, name) for name in one.__struct_fields__}


def test_simultaneous_records_overlap_but_keep_process_order() -> None:
    """The write's completion and the read's invocation have the same time, so the read may see the old value."""
    tick = [
        entry(1, "invoke", "1", "write", 1, time_ns=1),
        entry(2, "ok", "1", "write", 1, time_ns=5),
        entry(3, "invoke", "1", "write", 2, time_ns=5),
        entry(4, "invoke", "2", "read", time_ns=5),
        entry(5, "ok", "2", "read", None, time_ns=6),
    ]
    one, two, read = sorted(operations_of_entries(tick).by_key[""], key=lambda o: o.line)
    assert read.invoked_at < one.effective_by < two.invoked_at


def test_reset_clears_every_key_and_drops_pending_operations() -> None:
    operations = operations_of_entries(
        [
            entry(1, "invoke", "1", "write", 1, key="x"),
            entry(2, "info", None, "reset"),
            entry(3, "invoke", "1", "read", key="x"),
            entry(4, "ok", "1", "read", None, key="x"),
        ]
    )
    assert keys(operations) == {'"x"': [("write", "1")], '"x" after reset 1': [("read", None)]}
    assert operations.by_key['"x"'][0].effective_by == NEVER


def test_value_in_a_write_completion_is_counted() -> None:
    records = [entry(1, "invoke", "1", "write", 1), entry(2, "ok", "1", "write", "OK")]
    operations = operations_of_entries(records)
    assert (keys(operations), operations.passed_over) == (
        {"": [("write", "1")]},
        {"answers to writes with a value of their own": 1},
    )


def test_value_under_another_field_name_is_rejected() -> None:
    with pytest.raises(Malformed, match="read returned ok without a value: if `result` holds the value"):
        operations_of_entries(
            read('{"type":"invoke","process":1,"f":"read"}\n{"type":"ok","process":1,"f":"read","result":5}')
        )


@pytest.mark.parametrize(
    "text",
    [
        "{:type :invoke, :process 1, :f :read, :value [[:r 9 nil]]}",
        '{"type":"invoke","process":1,"f":"write","value":[["w",9,1]]}',
    ],
)
def test_transaction_is_rejected_as_a_value(text: str) -> None:
    with pytest.raises(Malformed, match="is a transaction"):
        operations_of_entries(read(text))


def test_entries_are_released_while_operations_are_built() -> None:
    """Entries from an iterator are not retained alongside the operations."""
    entries = iter([entry(1, "invoke", "1", "write", 1), entry(2, "ok", "1", "write", 1)])
    assert operations_of_entries(entries).count == 1
    kept = [entry(1, "invoke", "1", "write", 1)]
    operations_of_entries(kept)
    assert len(kept) == 1, "the caller's list is not modified"


MALFORMED = {
    "process 1 invokes read while its write from line 1 is still pending": [
        ("invoke", "1", "write", 1),
        ("invoke", "1", "read", None),
    ],
    "unexpected `ok` record: process 2 has no pending operation": [
        ("invoke", "1", "write", 1),
        ("ok", "2", "write", 1),
    ],
    "unexpected `ok` record for read: the pending operation of process 1 is write": [
        ("invoke", "1", "write", 1),
        ("ok", "1", "read", 1),
    ],
    "invalid cas value 1: it must be a pair": [("invoke", "9", "read", None), ("invoke", "1", "cas", 1)],
    "this write has no value": [("invoke", "9", "read", None), ("invoke", "1", "write", None)],
    "model kv does not support operation 'txn'": [("invoke", "9", "read", None), ("invoke", "1", "txn", 1)],
}


@pytest.mark.parametrize("reason", MALFORMED)
def test_malformed_history_is_rejected_with_its_line(reason: str) -> None:
    with pytest.raises(Malformed) as refused:
        operations_of_entries([entry(line, *record) for line, record in enumerate(MALFORMED[reason], 1)])
    assert (refused.value.line, refused.value.reason.startswith(reason)) == (2, True)


def test_duplicate_index_is_rejected() -> None:
    with pytest.raises(Malformed, match="duplicate index 3"):
        operations_of_entries([entry(1, "invoke", "1", "read", index=3), entry(2, "invoke", "2", "read", index=3)])


def test_operation_outside_the_model_is_rejected() -> None:
    with pytest.raises(Malformed, match="model register does not support operation 'append'"):
        operations_of_entries([entry(1, "invoke", "1", "append", "a")], "register")


@pytest.mark.parametrize(
    ("held_once", "more"),
    [
        (True, ({}, {}, {})),
        (True, ({"index": 1}, {"index": 2}, {"index": 7})),
        (False, ({"index": 2}, {"index": 1}, {"index": 3})),
        (False, ({"index": 1}, {}, {"index": 2})),
        (True, ({"time_ns": 10}, {"time_ns": 20}, {"time_ns": 30})),
        (False, ({"time_ns": 10}, {"time_ns": 10}, {"time_ns": 30})),  # simultaneous records may overlap
        (True, ({"key": "a"}, {"key": "a"}, {"key": "b"})),
        (False, ({}, {}, {"key": "b"})),
        (False, ({"key": "a"}, {"key": "a"}, {})),
        (False, ({"value": ("a", 1)}, {"value": ("a", 1)}, {"value": ("b", 2)})),
    ],
)
def test_simple_history_is_held_in_memory_once(held_once: bool, more: tuple[dict[str, Any], ...]) -> None:
    plain = {"process": "1", "f": "write", "value": 1}
    kinds = zip(("invoke", "ok", "invoke"), more, strict=True)
    entries = [HistoryEntry(line=line, kind=kind, **{**plain, **one}) for line, (kind, one) in enumerate(kinds, 1)]
    assert (build_operations_streaming(entries, "", SkipReasons()) is not None) is held_once


def test_reset_before_the_first_operation_counts() -> None:
    emptied = [
        entry(1, "info", None, "reset"),
        entry(2, "invoke", "1", "read", key="x"),
        entry(3, "ok", "1", "read", 1, key="x"),
    ]
    assert operations_of_entries(emptied).emptied == {'"x" after reset 1'}
