"""Folding records into a run's rows, faults, processes and window, whatever the order in which files arrive."""

from pathlib import Path
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from scenarios.catalog import load_incident
from scenarios.records import RunParams
from scenarios.spec.view import Column, VulnerableWindow
from scenarios.watch.cells import JOINED_WORDS_CHARS_MAX
from scenarios.watch.description import describe_run, load_updates
from scenarios.watch.messages import Clock, CommandResponse, RecordLines, RunUpdate
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import (
    ROWS_MAX,
    TIMELINE_SLOT_NS,
    TIMELINE_SLOTS_MAX,
    TRACE_EVENTS_MAX,
    ObservedFault,
    RunView,
)
from scenarios.watch.window import describe_window_position, open_periods
from tests.scenarios.run_dirs import ORDERS, TOGGLES, charged, stale_lock_run

pytestmark = pytest.mark.exhaustive

CARD = load_incident("stale-lock-holder").spec
OPENED = describe_run(
    CARD, RunParams(CARD.slug, "broken", TOGGLES, 1), Path("/runs/r"), [{"id": order} for order in ORDERS]
)
TWICE = [charged(order, caller) for caller in ("w2", "w1") for order in ORDERS]


def run_of(*news: RunUpdate) -> RunView:
    return apply_updates(RunView(), (OPENED, *news))


def test_finished_run_is_loaded_from_its_files(tmp_path: Path) -> None:
    run = apply_updates(RunView(), load_updates(CARD, stale_lock_run(tmp_path, TWICE)))
    assert {
        row: {CARD.view.column[i].title: cell.value for i, cell in cells.items()} for row, cells in run.rows.items()
    } == {order: {"lock": "w2", "token": None, "charged by": "w1", "charges": 2} for order in ORDERS}
    assert [cell.value for cell in run.counters] == [4, 0]
    assert run.record_counts["ledger/payd.jsonl:charged"] == 4
    assert [span.state for span in run.processes["w1"].spans] == ["paused", "up"]
    assert run.outcome is None


def test_finished_run_omits_processes_disabled_by_its_settings(tmp_path: Path) -> None:
    more = [
        msgspec.structs.replace(CARD.processes[0], name=name, when=when)
        for name, when in (("m1", "lock=redis"), ("m2", "lock=raft"))
    ]
    card = msgspec.structs.replace(CARD, processes=(*CARD.processes, *more))
    run = apply_updates(RunView(), load_updates(card, stale_lock_run(tmp_path, TWICE)))
    assert {"m1", "m2"} & {*run.processes} == {"m1"}


def test_known_rows_exist_from_the_start() -> None:
    assert run_of().rows == {order: {} for order in ORDERS}


LINES: list[tuple[str, dict[str, Any]]] = [
    ("supervisor.jsonl", {"mono_ns": 10, "event": "started", "process": "w1", "pid": 7}),
    ("supervisor.jsonl", {"mono_ns": 100, "event": "stopped", "process": "w1"}),
    ("trace/w1.jsonl", {"mono_ns": 20, "event": "lock.acquired", "process": "w1", "order": "order-1", "token": 1}),
    ("trace/w1.jsonl", {"mono_ns": 30, "event": "worker.holds_all", "process": "w1"}),
    ("trace/w2.jsonl", {"mono_ns": 150, "event": "lock.acquired", "process": "w2", "order": "order-1", "token": 2}),
    (
        "faults.jsonl",
        {"mono_ns": 100, "phase": "landed", "step": 0, "do": "pause", "target": "w1", "on": "hand", "ms": None},
    ),
    ("history/w1.jsonl", {"time": 210, "type": "invoke", "f": "charge", "value": {"order": "order-1"}}),
    ("ledger/payd.jsonl", {"mono_ns": 211, "kind": "charged", "order": "order-1", "caller": "w1"}),
    ("ledger/payd.jsonl", {"mono_ns": 212, "kind": "charged", "order": "order-1", "caller": "w2"}),
]


@given(st.permutations(range(len(LINES))), st.integers(1, 4))
def test_files_can_arrive_in_any_order(order: list[int], batch: int) -> None:
    """Only the order within each file is preserved."""
    queues: dict[str, list[dict[str, Any]]] = {}
    for file, line in LINES:
        queues.setdefault(file, []).append(line)
    news = [RecordLines(LINES[place][0], 1, (queues[LINES[place][0]].pop(0),)) for place in order]
    run = run_of()
    for first in range(0, len(news), batch):
        run = apply_updates(run, news[first : first + batch])
    assert run == run_of(*(RecordLines(file, 1, (line,)) for file, line in LINES))


def test_fold_does_not_mutate_the_previous_view() -> None:
    before = run_of(RecordLines("ledger/payd.jsonl", 1, (LINES[-1][1],)))
    kept = msgspec.msgpack.encode(before)
    apply_updates(before, [RecordLines("ledger/payd.jsonl", 2, (LINES[-1][1],))])
    assert msgspec.msgpack.encode(before) == kept


@pytest.mark.parametrize(
    ("landed_ns", "said"),
    [
        (5, "0 ms before the window"),
        (100, "inside the window"),
        (40_000_000, "40 ms after the window"),
        (3e9, "3.0 s after the window"),
    ],
)
def test_fault_position_relative_to_the_window(landed_ns: int, said: str) -> None:
    run = run_of(*(RecordLines(file, 1, (line,)) for file, line in LINES))
    assert open_periods(run) == [(30, 210)]
    fault = ObservedFault(-1, "pause", "w1", "hand", None, landed_ns)
    assert describe_window_position(run, fault) == said
    assert describe_window_position(run, msgspec.structs.replace(fault, target="w2")) == ""
    assert describe_window_position(run_of(), fault) == "before the window"


def test_manual_setting_change_updates_the_current_settings() -> None:
    line = {"mono_ns": 9, "phase": "landed", "step": -1, "do": "set", "target": "fencing=on", "on": "hand", "ms": None}
    run = run_of(RecordLines("faults.jsonl", 1, (line,)), CommandResponse(3, False, "no"), Clock(50, 4))
    assert run.settings["fencing"] == "on"
    assert run.description is not None
    assert run.description.settings["fencing"] == "off"
    assert (run.last_response.request, run.now_ns, run.unsent_bytes) == (3, 50, 4)  # type: ignore[union-attr]


def test_faults_of_one_step_end_in_order() -> None:
    base = {"step": 1, "do": "kill", "target": "r", "on": "trace:x@r", "ms": 5.0}
    phases = [("landed", 1), ("ended", 2), ("landed", 3)]
    run = run_of(RecordLines("faults.jsonl", 1, tuple({**base, "phase": phase, "mono_ns": at} for phase, at in phases)))
    assert [(fault.started_ns, fault.ended_ns) for fault in run.faults] == [(1, 2), (3, 0)]


@pytest.mark.parametrize(
    ("do", "lasts"), [("heal", False), ("restart", False), ("reset", False), ("kill", True), ("cut", True)]
)
def test_instantaneous_fault_ends_when_it_lands(do: str, lasts: bool) -> None:
    line = {"step": -1, "do": do, "target": "w1", "on": "hand", "ms": None, "phase": "landed", "mono_ns": 7}
    (fault,) = run_of(RecordLines("faults.jsonl", 1, (line,))).faults
    assert fault.ended_ns == (0 if lasts else 7)


def test_hits_of_an_armed_fault_are_counted_on_that_fault() -> None:
    base = {"step": 0, "do": "drop_response", "target": "a > b", "on": "time", "ms": None}
    phases = [("landed", 1), ("hit", 2), ("hit", 3), ("ended", 4)]
    (fault,) = run_of(
        RecordLines("faults.jsonl", 1, tuple({**base, "phase": phase, "mono_ns": at} for phase, at in phases))
    ).faults
    assert (fault.started_ns, fault.ended_ns, fault.hits) == (1, 4, 2)


def test_outcome_without_a_row_uses_the_row_of_its_request() -> None:
    silence = Column(title="silence", of="history:info")
    view = msgspec.structs.replace(OPENED.view_spec, column=(silence,))
    lines = (
        {"index": 1, "time": 1, "type": "invoke", "value": {"order": "order-2"}},
        {"index": 1, "time": 2, "type": "info", "value": {"error": "no answer"}},
        {"index": 9, "time": 3, "type": "info", "value": {"error": "of nobody"}},
    )
    run = apply_updates(
        RunView(), (msgspec.structs.replace(OPENED, view_spec=view), RecordLines("history/w1.jsonl", 1, lines))
    )
    assert {row: {i: cell.value for i, cell in cells.items()} for row, cells in run.rows.items()} == {
        "order-1": {},
        "order-2": {0: 1},
    }
    assert not any(run.open_requests.values())


def test_rows_beyond_the_limit_are_counted() -> None:
    lines = tuple(
        {"mono_ns": i * TIMELINE_SLOT_NS, "kind": "charged", "order": f"o{i}", "caller": "w1"}
        for i in range(ROWS_MAX + 5)
    )
    run = run_of(RecordLines("ledger/payd.jsonl", 1, lines))
    assert len(run.rows) == ROWS_MAX
    assert run.omitted_rows >= 5
    assert run.record_counts["ledger/payd.jsonl:charged"] == ROWS_MAX + 5


def test_lane_keeps_its_newest_activity() -> None:
    lines = tuple(
        {"mono_ns": i * TIMELINE_SLOT_NS, "kind": "charged", "order": "o", "caller": "w1"}
        for i in range(TIMELINE_SLOTS_MAX + 5)
    )
    (beats,) = run_of(RecordLines("ledger/payd.jsonl", 1, lines)).timeline_slots.values()
    assert (beats[0], beats[-1], len(beats)) == (5, TIMELINE_SLOTS_MAX + 4, TIMELINE_SLOTS_MAX)


@pytest.mark.parametrize("openings_first", [True, False])
def test_window_can_open_repeatedly(openings_first: bool) -> None:
    acquired = tuple(
        {"mono_ns": 30 + 100 * i, "process": "w1", "event": "worker.holds_all"} for i in range(TRACE_EVENTS_MAX + 5)
    )
    sent = tuple({"index": i, "time": 60 + 100 * i, "type": "invoke", "value": {}} for i in range(TRACE_EVENTS_MAX + 5))
    news = [
        RecordLines("trace/w1.jsonl", 1, acquired),
        *(RecordLines("history/w1.jsonl", 1 + i, (line,)) for i, line in enumerate(sent)),
    ]
    run = run_of(*(news if openings_first else [*news[1:], news[0]]))
    assert open_periods(run) == [(30 + 100 * i, 60 + 100 * i) for i in range(TRACE_EVENTS_MAX)]
    third = ObservedFault(-1, "pause", "w1", "hand", None, 240)
    assert describe_window_position(run, third) == "inside the window"
    assert describe_window_position(run, msgspec.structs.replace(third, started_ns=270)) == "0 ms after the window"


def test_another_process_can_open_and_close_a_window() -> None:
    window = VulnerableWindow("coord", "ledger/hotel:refused", "ledger/payd:refunded", "")
    refused, refunded = ({"mono_ns": at, "kind": kind} for at, kind in ((40, "refused"), (90, "refunded")))
    run = apply_updates(
        RunView(),
        [
            msgspec.structs.replace(OPENED, window=window),
            RecordLines("ledger/payd.jsonl", 1, (refunded,)),
            RecordLines("ledger/hotel.jsonl", 1, (refused,)),
        ],
    )
    assert open_periods(run) == [(40, 90)]


def test_incomplete_records_are_skipped() -> None:
    files = ("supervisor", "faults", "phases", "trace/w1", "history/w1", "ledger/payd", "other")
    for file in files:
        run_of(RecordLines(f"{file}.jsonl", 1, ({}, {"mono_ns": 1}, {"mono_ns": "x", "kind": "charged"})))


def test_cell_is_cleared_only_by_its_matching_record() -> None:
    """A transfer holds an account until it commits or aborts. The end of another transfer does not clear the cell."""
    card = load_incident("2pc-in-doubt").spec
    first = describe_run(
        card, RunParams(card.slug, "broken", card.variant_settings("broken"), 1, 1.0), Path("/nowhere"), []
    )
    place = [column.title for column in card.view.column].index("locked by")
    lines = [
        {"kind": "prepared", "account": "A1", "txn": "t1"},
        {"kind": "prepared", "account": "A2", "txn": "t2"},
        {"kind": "committed", "account": "A1", "txn": "t1"},
        {"kind": "aborted", "account": "A2", "txn": "t9"},
        {"kind": "prepared", "account": "A1", "txn": "t3"},
        {"kind": "prepared", "account": "A4", "txn": "t4"},
        {"kind": "aborted", "account": "A4", "txn": "t4"},
    ]
    told = [RecordLines("ledger/banka.jsonl", i + 1, ({"mono_ns": i, **line},)) for i, line in enumerate(lines)]
    run = apply_updates(RunView(), (first, *told))
    assert {name: (cells[place].value, cells[place].at_ns) for name, cells in run.rows.items()} == {
        "A1": ("t3", 4),
        "A2": ("t2", 1),
        "A4": (None, 6),
    }
    assert (
        apply_updates(
            RunView(),
            (
                first,
                RecordLines("ledger/banka.jsonl", 1, tuple({"mono_ns": i, **line} for i, line in enumerate(lines))),
            ),
        )
        == run
    )


def test_newest_stage_wins_regardless_of_file_order() -> None:
    """Each stage is in its own file, so the arrival order is undefined."""
    card = load_incident("seed-bootstrap").spec
    first = describe_run(
        card, RunParams(card.slug, "broken", card.variant_settings("broken"), 1, 1.0), Path("/nowhere"), []
    )
    asks = {"mono_ns": 1, "event": "store.shadow", "process": "db2", "asks": ["db1", "db4"]}
    told = [
        RecordLines("trace/db2.jsonl", 1, (asks,)),
        RecordLines("trace/db9.jsonl", 1, ({"mono_ns": 2, "event": "store.up", "process": "db2"},)),
    ]
    assert apply_updates(RunView(), (first, told[0])).rows["db2"][0].value == "trying db1 db4"
    for order in (told, told[::-1]):
        assert apply_updates(RunView(), (first, *order)).rows["db2"][0].value == "serving"


@pytest.mark.parametrize(
    ("file", "line"),
    [
        ("phases.jsonl", '{"mono_ns": 1, "phase": [1]}'),
        ("supervisor.jsonl", '{"mono_ns": 1, "process": ["w1"], "event": "stopped"}'),
        ("supervisor.jsonl", '{"mono_ns": 1, "process": "w1", "event": {}}'),
        ("trace/payd.jsonl", '{"mono_ns": "late", "event": "x", "process": "payd"}'),
        ("trace/payd.jsonl", '{"mono_ns": null, "event": ["x"], "process": 7}'),
    ],
)
def test_malformed_record_does_not_prevent_loading(tmp_path: Path, file: str, line: str) -> None:
    run = stale_lock_run(tmp_path, TWICE)
    path = run / file
    path.parent.mkdir(exist_ok=True)
    with path.open("a") as records:
        records.write(line + "\n")
    assert [cell.value for cell in apply_updates(RunView(), load_updates(CARD, run)).counters] == [4, 0]


def test_words_column_appends_and_keeps_the_first_words() -> None:
    typed = Column(title="typed", of="history:invoke", show="words word")
    first = msgspec.structs.replace(
        OPENED, view_spec=msgspec.structs.replace(OPENED.view_spec, rows="process", column=(typed,))
    )
    lines = [{"time": i, "type": "invoke", "process": "w1", "value": {"word": f"word{i}"}} for i in range(100)]
    shown = (
        apply_updates(RunView(), (first, *(RecordLines("history/w1.jsonl", 1, (line,)) for line in lines)))
        .rows["w1"][0]
        .value
    )
    assert shown.startswith("word0 word1 word2 ")
    assert len(shown) == JOINED_WORDS_CHARS_MAX


def test_repeats_column_counts_only_values_seen_before() -> None:
    column = Column(title="again", of="ledger/payd:charged", show="repeats order caller")
    view = msgspec.structs.replace(OPENED.view_spec, column=(column,), counter=())
    callers = ("w1", "w2", "w1", "w1")
    lines = tuple(
        {"mono_ns": n, "kind": "charged", "order": ORDERS[0], "caller": caller} for n, caller in enumerate(callers)
    )
    run = apply_updates(
        RunView(), [msgspec.structs.replace(OPENED, view_spec=view), RecordLines("ledger/payd.jsonl", 1, lines)]
    )
    assert run.rows[ORDERS[0]][0].value == 2
