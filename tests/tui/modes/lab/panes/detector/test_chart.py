import pytest
from msgspec.structs import replace

from tests.tui.builders import ui_state
from tests.tui.golden.scenes import PHI_RECORDING, view_at
from tests.tui.row_text import line_with, lines
from tests.tui.sample_heartbeats import DEFAULTS, MS, at, conviction, process, report, tuned, view_of
from tui.modes.lab.panes import plain_text
from tui.modes.lab.panes.detector import chart
from tui.modes.lab.panes.detector.pair import NodePair
from tui.modes.lab.panes.detector.plot import TimeAxis, compute_columns
from tui.modes.lab.panes.detector.silences import build_history

UI = ui_state(selected_node="n2", observer_node="n1")
WIDTH = chart.LABEL_WIDTH + 80 + chart.VALUE_WIDTH  # 100 ms per column


def paused_peer(nodes: int = 3):
    """Return a view at 4 s. n2 sent its last heartbeat and was paused at 1 s."""
    reports = [report(1000 + ms, ms, alive=False) for ms in range(500, 3001, 500)]
    return view_of([report(1000, 0, [0]), process(1000, "n2", "paused"), *reports], nodes)


@pytest.mark.parametrize(("nodes", "height"), [(3, 16), (50, 28), (3, 42)])
def test_bars_start_at_each_conviction_and_at_the_pause(nodes: int, height: int) -> None:
    rows = lines(chart.rows(paused_peer(nodes), UI, WIDTH, height))
    lanes = {row[: chart.LABEL_WIDTH].strip(): row for row in rows}
    now_column = chart.LABEL_WIDTH + 79
    columns_ago = {
        name: now_column - lanes[name].index("█") for name in ("n2 state", "*akka", "normal", "timeout", "cassandra")
    }
    assert columns_ago == {"n2 state": 30, "*akka": 26, "normal": 26, "timeout": 20, "cassandra": 12}


def test_curve_crosses_the_threshold_line_where_its_bar_starts() -> None:
    rows = chart.rows(paused_peer(), UI, WIDTH, 28)
    threshold_row = next(row for row in rows if any(text == "threshold" for text, _ in row))
    styles = [style for text, style in threshold_row for _ in text]
    for detector in ("timeout", "cassandra"):
        lane = next(line for line in lines(rows) if line[: chart.LABEL_WIDTH].strip() == detector)
        assert styles.index(f"detector.{detector}+shaded") == lane.index("█")


def test_peak_shorter_than_a_column_is_plotted() -> None:
    view = view_of([report(1000, 0, [0]), conviction(1406), report(1900, 10, [450, 10])])
    axis = TimeAxis(at(0), 1000 * MS, 3, 0)
    before, during, after = compute_columns(build_history(view, NodePair("n1", "n2")), axis)
    assert (before, after) == (None, None)
    assert during.phi_by_detector["akka"] > DEFAULTS.threshold
    assert during.phi_by_detector["timeout"] == 3.6  # 450 ms of 1 s, scaled to the threshold


def test_threshold_line_steps_where_the_threshold_changed() -> None:
    raised = replace(DEFAULTS, threshold=16.0)
    view = view_of([report(ms, 0, [0], tuning=DEFAULTS if ms < 3000 else raised) for ms in range(1000, 4001, 100)])
    new, old = [line for line in lines(chart.rows(view, UI, WIDTH, 28)) if "╍" in line]
    assert new.index("╍") == old.rindex("╍") + 1 == chart.LABEL_WIDTH + 70  # the column after the one that has both
    assert new.split()[0] == "16"


def test_period_without_the_observer_is_hatched() -> None:
    events = [report(1000, 0, [0]), process(1000, "n1", "paused"), process(1900, "n1", "up"), report(2000, 0, [0])]
    assert line_with(chart.rows(view_of(events), UI, WIDTH, 16), "cassandra").count("╱") == 10


def test_conviction_of_a_running_peer_is_called_a_false_suspicion() -> None:
    view = view_of([report(1000, 100, [100]), conviction(1306), report(1500, 50, [50])])
    assert plain_text.describe_phi_chart(view)[3].startswith("False suspicion: n2 was running, and silent for 550")


def test_description_separates_the_deciding_detector_from_the_others() -> None:
    lenient = replace(DEFAULTS, detector="cassandra")
    view = view_of(
        [tuned(500, detector="cassandra"), report(1000, 0, [0], tuning=lenient), report(1450, 40, [40], tuning=lenient)]
    )
    assert plain_text.describe_phi_chart(view, "n1", "n2")[3].endswith(
        "Not suspected by cassandra. Would suspect after: akka 407 milliseconds."
    )


def test_plain_text_has_the_values_of_the_chart() -> None:
    assert plain_text.describe_phi_chart(paused_peer()) == [
        "n1 suspects n2: phi is 99.9 and the threshold is 8.",
        "The last heartbeat arrived 3.0 seconds ago. The mean interval is 100 milliseconds, "
        "with a standard deviation of 10 milliseconds.",
        "Time without a heartbeat until suspicion: akka 407 milliseconds, normal 418 milliseconds, "
        "timeout 1.0 seconds, "
        "cassandra 1.8 seconds.",
        "n2 is paused, and has been silent for 3.0 seconds. Suspected by akka after 407 milliseconds. "
        "Would suspect after: normal 418 milliseconds, timeout 1.0 seconds, cassandra 1.8 seconds.",
        "Settings: detector akka, threshold 8, acceptable-pause 150 milliseconds, timeout 1 second, fanout 3, "
        "interval 100 milliseconds.",
    ]


@pytest.mark.parametrize(
    ("query", "start"),
    [
        ("n1", "n2 does not suspect n1"),
        ("n1 by n3", "n3 does not suspect n1"),
        ("n9", "Error: unknown node 'n9'. Choose from n1, n2, n3."),
        ("n1 by n1", "Error: expected one peer"),
        ("n1 n2 n3", "Error: expected one peer"),
    ],
)
def test_phi_query_selects_the_pair(query: str, start: str) -> None:
    assert plain_text.answer_phi_query(view_at(9.0, PHI_RECORDING), query.split())[0].startswith(start)
