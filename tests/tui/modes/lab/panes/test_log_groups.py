"""Grouping of similar log lines."""

from hypothesis import given
from hypothesis import strategies as st

from cluster.telemetry.reducers.log_lines import KEY_EVENT_KINDS, LogLine
from tui.modes.lab.panes.log_groups import GROUP_GAP_MAX_US, LineGroup, group_lines

MS = 1_000
GRANT = "grants n3 its pre-vote for term 2: its log ends at 83 (term 1), mine at 83"


def line(at_ms: int, node: str, kind: str, text: str, fault: int = 0, **fields) -> LogLine:
    return LogLine(at_us=at_ms * MS, node=node, kind=kind, text=text, fault=fault, **fields)


def read(found: list[LineGroup]) -> list[str]:
    return [f"{fold.reporters_label} {fold.kind} {fold.text}{fold.repeat_suffix}" for fold in found]


def test_repeated_vote_requests_fold_into_two_lines() -> None:
    log = [
        line(at, "n1" if at % 300 else "n3", "VOTE", f"grants n{3 if at % 300 else 1} its pre-vote")
        for at in range(0, 9_001, 150)
    ]
    assert read(group_lines(log)) == [
        "n3 VOTE grants n1 its pre-vote ×31, for 9.0 s",
        "n1 VOTE grants n3 its pre-vote ×30, for 8.7 s",
    ]


def test_same_event_from_several_nodes_is_one_line() -> None:
    log = [line(at, f"n{at}", "START", "started") for at in range(1, 51)]
    assert read(group_lines(log)) == ["50 nodes START started"]
    assert group_lines(log)[0].nodes == tuple(f"n{number}" for number in range(1, 51))


def test_measurements_fold_into_a_range() -> None:
    log = [
        line(0, "n4", "SUSPECT", "n1, silent for 407 ms, φ 8.1 (true)"),
        line(9, "n2", "SUSPECT", "n1, silent for 1000 ms, φ 8.1 (true)"),
        line(9, "n5", "SUSPECT", "n1, silent for 98 ms, φ 8.1 (true)"),
    ]
    assert read(group_lines(log)) == ["3 nodes SUSPECT n1, silent for 98–1000 ms, φ 8.1 (true)"]


def test_other_numbers_keep_lines_apart() -> None:
    log = [line(0, "n1", "VOTE", GRANT), line(1, "n2", "VOTE", GRANT.replace("mine at 83", "mine at 82"))]
    assert len(group_lines(log)) == 2
    truths = [
        line(at, "n1", "SUSPECT", f"n2, silent for 4 ms, φ 8.0 ({truth})") for at, truth in enumerate(("true", "false"))
    ]
    assert len(group_lines(truths)) == 2


def test_no_fold_spans_a_landmark() -> None:
    for kind in sorted(KEY_EVENT_KINDS):
        log = [line(0, "n1", "VOTE", GRANT), line(10, "n2", kind, "something"), line(20, "n1", "VOTE", GRANT)]
        assert [fold.kind for fold in group_lines(log)] == ["VOTE", kind, "VOTE"]


def test_landmarks_themselves_are_never_folded() -> None:
    assert len(group_lines([line(0, "n1", "FAULT", "pause n1"), line(1, "n1", "FAULT", "pause n1")])) == 2


def test_events_of_different_faults_are_not_folded() -> None:
    assert len(group_lines([line(0, "n1", "DOWN", "SIGKILL", 1), line(1, "n2", "DOWN", "SIGKILL", 2)])) == 2


def test_opposite_event_ends_the_nodes_fold() -> None:
    suspect, clear = "n2, silent for 400 ms, φ 8.0 (false)", "n2 no longer suspected"
    flapping = [line(0, "n1", "SUSPECT", suspect), line(90, "n1", "CLEAR", clear), line(180, "n1", "SUSPECT", suspect)]
    assert [fold.kind for fold in group_lines(flapping)] == ["SUSPECT", "CLEAR", "SUSPECT"]
    others = [flapping[0], line(90, "n3", "CLEAR", clear), line(180, "n1", "SUSPECT", suspect)]
    assert [fold.kind for fold in group_lines(others)] == ["SUSPECT", "CLEAR"]


def test_quiet_period_ends_a_fold() -> None:
    log = [
        line(0, "n1", "VOTE", GRANT),
        line(GROUP_GAP_MAX_US // MS, "n1", "VOTE", GRANT),
        line(2 * GROUP_GAP_MAX_US // MS + 1, "n1", "VOTE", GRANT),
    ]
    assert [fold.line_count for fold in group_lines(log)] == [2, 1]


def test_lab_event_has_no_node_name() -> None:
    assert [fold.reporters_label for fold in group_lines([line(0, "", "LAB", "5 nodes")])] == [""]


def test_large_cluster_folds_subjects() -> None:
    log = [
        line(at, f"n{at % 3}", "SUSPECT", f"n{at}, silent for {400 + at} ms, φ 8.0 (true)", subject=f"n{at}")
        for at in range(40, 50)
    ]
    assert read(group_lines(log, is_large_cluster=True)) == [
        "3 nodes SUSPECT n40 and 9 more, silent for 440–449 ms, φ 8.0 (true) ×10"
    ]
    assert len(group_lines(log)) == 10
    heard = [line(at, "n1", "CLEAR", f"n{at} no longer suspected", subject=f"n{at}") for at in (2, 3)]
    assert read(group_lines(heard, is_large_cluster=True)) == ["n1 CLEAR n2 and 1 more no longer suspected ×2"]


def test_folding_does_not_depend_on_the_words_around_subjects_and_measurements():
    suspicions = [
        line(at, "n1", "SUSPECT", f"phi={at}.5 for node n{at} after {at}00 ms", subject=f"n{at}") for at in (2, 3)
    ]
    assert [fold.text for fold in group_lines(suspicions, is_large_cluster=True)] == [
        "phi=2.5–3.5 for node n2 and 1 more after 200–300 ms"
    ]
    starts = [
        line(at, f"n{at}", "READY", f"process {70 + at}, term {term}", pid=70 + at)
        for at, term in ((1, 4), (2, 4), (3, 5))
    ]
    assert [fold.text for fold in group_lines(starts)] == ["process 71–72, term 4", "process 73, term 5"]


def test_large_cluster_keeps_false_verdicts_separate() -> None:
    log = [
        line(0, "n1", "SUSPECT", "n2, silent for 4 ms (true)"),
        line(1, "n1", "SUSPECT", "n3, silent for 4 ms (false)"),
    ]
    assert len(group_lines(log, is_large_cluster=True)) == 2


LINES = st.lists(
    st.tuples(
        st.integers(0, 1_500),
        st.sampled_from(["", "n1", "n2", "n12"]),
        st.sampled_from(["VOTE", "SUSPECT", "CLEAR", "FAULT", "UP", "DOWN", "PAUSE"]),
        st.sampled_from(["a", "n3, silent for 4 ms, φ 8.0", "n3, silent for 11 ms, φ 9.5"]),
        st.integers(0, 1),
    ),
    max_size=40,
)


@given(LINES, st.booleans())
def test_folding_preserves_count_and_order(drawn: list[tuple[int, str, str, str, int]], is_large_cluster: bool) -> None:
    at_ms, log = 0, []
    for wait_ms, node, kind, text, fault in drawn:
        at_ms += wait_ms
        log.append(line(at_ms, node, kind, text, fault))
    found = group_lines(log, is_large_cluster=is_large_cluster)
    assert sum(fold.line_count for fold in found) == len(log)
    assert [fold.first_us for fold in found] == sorted(fold.first_us for fold in found)
    assert {(node, fold.kind, fold.fault_id) for fold in found for node in fold.nodes} == {
        (x.node, x.kind, x.fault) for x in log
    }
    assert all(fold.first_us <= fold.last_us for fold in found)


@given(LINES)
def test_folding_is_stable_under_appends(drawn: list[tuple[int, str, str, str, int]]) -> None:
    """Later events can extend a displayed line, but never move it."""
    log = [line(place * 100, node, kind, text, fault) for place, (_, node, kind, text, fault) in enumerate(drawn)]
    part, whole = group_lines(log[: len(log) // 2]), group_lines(log)
    assert [(fold.first_us, fold.kind) for fold in part] == [(fold.first_us, fold.kind) for fold in whole[: len(part)]]
    assert all(before.line_count <= after.line_count for before, after in zip(part, whole, strict=False))


def test_lines_are_ordered_by_event_time() -> None:
    """An event that is reported much later stays in arrival order."""
    log = [
        line(0, "", "FAULT", "crash n1"),
        line(173, "n4", "LEADER", "leads term 2"),
        line(160, "n5", "VOTE", "grants n4 its vote"),
        line(155, "n3", "ELECT", "stands for term 2"),
        line(20, "", "LIGHT", "told later"),
    ]
    assert [fold.first_us // MS for fold in group_lines(log)] == [0, 155, 160, 173, 20]


def test_host_stalls_share_one_row_however_far_apart():
    log = [line(at * 5_000, "n1", "GAP", f"detected a local pause of {100 + at} ms") for at in range(9)]
    assert [group.line_count for group in group_lines(log)] == [9]
