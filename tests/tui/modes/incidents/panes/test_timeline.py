"""The timeline pane: lane order, marks and labels."""

import pytest
from msgspec.structs import replace

from tests.tui.builders import ui_state, with_fields
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.incident_views import Lines, run_of, started, view_of
from tests.tui.row_text import lines
from tui.modes.incidents.panes.timeline import LEGEND, render_legend, rows
from tui.modes.incidents.process_order import ordered_processes
from tui.modes.incidents.reducer import reconcile_selection
from tui.modes.incidents.state import TIMELINE_PANE, IncidentState

MEMBERS = [f"kv{i}" for i in range(1, 6)]


def fault(do: str, target: str, who: list[str]) -> Lines:
    return [("faults", {"ms": 3_000, "phase": "landed", "step": 1, "do": do, "target": target, "who": who})]


@pytest.mark.parametrize(
    ("lines", "first"),
    [
        ([], ("kv5", "admin", "fleet")),  # the spec plans to partition it
        (fault("kill", "kv.leader", ["kv3"]), ("kv3", "kv5", "admin")),
        (fault("cut", "kv1 kv2 | kv3 kv4 kv5", ["kv1", "kv3"]), ("kv1", "kv2", "kv5")),
    ],
)
def test_fault_targets_come_first(lines: Lines, first: tuple[str, ...]) -> None:
    run = run_of("stale-config-read", [*started([*MEMBERS, "admin", "fleet"]), *lines], 4_000)
    assert tuple(process.name for process in ordered_processes(run))[:3] == first


def test_even_partition_prioritizes_no_process() -> None:
    run = run_of("local-quorum-divergence", started([f"db{i}" for i in range(1, 7)]), 4_000)
    assert tuple(process.name for process in ordered_processes(run))[:3] == ("auditor", "weu", "wus")  # clients


def test_typed_words_share_a_lane_and_hide_no_fault() -> None:
    slowed = fault("slow", "alice | bob | carol | docs", ["x1", "x2"])
    typed = [
        ("faults", {"ms": at_ms, "phase": phase, "step": step, "do": "type", "target": "alice", "who": ["alice"]})
        for step, at_ms in ((-1, 3_100), (-2, 3_300), (-3, 3_500), (-4, 3_900))
        for phase in ("landed", "undone")
    ]
    run = run_of("ot-divergence", [*started(["alice", "bob", "docs"]), *slowed, *typed], 5_000)
    view = view_of("ot-divergence", run)
    shown = lines(rows(view, ui_state(screen="run", slug="ot-divergence"), 78, 12))
    assert sum("type alice (you)" in line for line in shown) == 1
    assert any("latency all links" in line for line in shown)


def test_faults_on_many_targets_share_one_lane_per_fault_type() -> None:
    names = ["w1", "w2", "w3", "w4", "w5"]
    pauses = [
        ("faults", {"ms": 3_000 + step, "phase": "landed", "step": step, "do": "pause", "target": name, "who": [name]})
        for step, name in enumerate(names)
    ]
    view = view_of("stale-lock-holder", run_of("stale-lock-holder", [*started(names), *pauses], 5_000))
    shown = lines(rows(view, ui_state(screen="run", slug="stale-lock-holder"), 78, 16))
    assert sum(line.strip().startswith("pause") for line in shown) == 1


def lane(shown: list[str], name: str) -> str:
    return next(line for line in shown if line[1:].startswith(f"{name} "))[21:]


def test_lane_marks_displayed_events_but_not_repeated_states() -> None:
    """The marks are election starts and role changes."""
    roles = ["follower"] * 8 + ["candidate"] * 2 + ["leader"] * 10
    state: Lines = [
        ("trace/kv1", {"ms": 200 * i, "event": "raft.state", "process": "kv1", "role": role, "term": i, "commit": i})
        for i, role in enumerate(roles)
    ]
    other: Lines = [("trace/kv2", {"ms": 100 * i, "event": "raft.sent", "process": "kv2"}) for i in range(40)]
    answered: Lines = [("history/w1", {"ms": 3_000, "type": "ok", "f": "put", "index": 1})]
    run = run_of("election-storm", [*started(["kv1", "kv2", "w1"]), *state, *other, *answered], 4_000)
    shown = lines(rows(view_of("election-storm", run), ui_state(screen="run", process="kv2"), 100, 12))
    assert [lane(shown, name).count("•") for name in ("kv1", "kv2", "w1")] == [3, 0, 1]


@pytest.mark.parametrize("width", [0, 20, 60, 200])
def test_legend_shows_only_whole_entries(width: int) -> None:
    (text,) = lines([render_legend(width)])
    entries = [f"  {symbol} {meaning}" for symbol, _, meaning in LEGEND]
    assert text == max((row for n in range(len(entries) + 1) if len(row := "".join(entries[:n])) <= width), key=len)
    assert lines([render_legend(width, ascii=True)])[0].isascii()


def test_hidden_quiet_lanes_are_counted() -> None:
    names = [f"kv{i}" for i in range(1, 6)]
    role: Lines = [("trace/kv5", {"ms": 1_000, "event": "raft.role", "process": "kv5", "role": "candidate"})]
    view = view_of("election-storm", run_of("election-storm", [*started(names), *role], 4_000))
    shown = lines(rows(view, ui_state(screen="run", process="kv3"), 100, 4))
    assert [line.split()[0] for line in shown[1:]] == ["▸kv3", "kv5", "…"]
    assert "quiet processes: focus this pane and press z" in shown[-1]
    assert not any("quiet" in line for line in lines(rows(view, ui_state(screen="run", process="kv3"), 100, 30)))
    alone = lines(rows(view, ui_state(screen="run", process="kv3", zoom=True), 100, 4))
    assert "quiet processes: ↑ ↓ to scroll" in alone[-1], "z has done what it can"


def test_lane_with_a_bad_value_is_hidden_last() -> None:
    """Four elections started by one node exceed the limit."""
    calls = [("kv1", 1), *(("kv5", at) for at in (1, 2, 3, 4))]
    told: Lines = [
        ("trace/" + name, {"ms": 1_000 * at, "event": "raft.role", "process": name, "role": "candidate"})
        for name, at in calls
    ]
    view = view_of(
        "election-storm", run_of("election-storm", [*started([f"kv{i}" for i in range(1, 6)]), *told], 4_000)
    )
    shown = lines(rows(view, ui_state(screen="run", process="kv3"), 100, 4))
    assert [line.split()[0] for line in shown[1:]] == ["▸kv3", "kv5", "…"]
    assert "more processes: focus this pane and press z" in shown[-1]


def test_default_selection_waits_for_the_fault_target() -> None:
    """Clients are known before servers have started."""
    ui = ui_state(screen="run", slug="gc-false-positive")
    starting = view_of("gc-false-positive", replace(run_of("gc-false-positive", [], 0), workload_start_ns=0))
    assert reconcile_selection(ui, starting).mode_state(IncidentState).process == ""
    working = view_of("gc-false-positive", run_of("gc-false-positive", started([f"db{i}" for i in range(1, 7)]), 1_000))
    assert reconcile_selection(ui, working).mode_state(IncidentState).process == "db3"
    assert reconcile_selection(with_fields(ui, process="w1"), working).mode_state(IncidentState).process == "w1"


@pytest.mark.parametrize(
    ("target", "said"),
    [
        ("db1 db2 db3 | db4 db5 db6", "partition db1,db2,db3"),
        ("db1 db2 db3 db4 | db5 db6 db7 db8 db9", "partition db1,db2 +2"),
    ],
)
def test_partition_label_is_not_truncated(target: str, said: str) -> None:
    run = run_of(
        "local-quorum-divergence",
        [*started([f"db{i}" for i in range(1, 10)]), *fault("cut", target, ["db1", "db5"])],
        4_000,
    )
    shown = lines(
        rows(view_of("local-quorum-divergence", run), ui_state(screen="run", slug="local-quorum-divergence"), 78, 12)
    )
    assert any(line.startswith(f" {said} ") for line in shown)


def test_zoom_hint_omits_tab_when_the_timeline_has_the_focus():
    ui = ui_state(screen="run", pane=TIMELINE_PANE)
    last_row = rows(incidents_at(1.6), ui, 78, 6)[-1]
    assert "".join(text for text, _ in last_row).rstrip().endswith(": z to show")
