"""Every display of a suspicion names the real state of the suspected node."""

import pytest
from msgspec.structs import replace

from cluster.telemetry import events as e
from tests.tui.builders import ui_state
from tests.tui.row_text import lines
from tests.tui.sample_heartbeats import MS, at, conviction, process, report, view_of
from tests.tui.sample_raft_gossip import cut
from tui.modes.lab.panes import plain_text
from tui.modes.lab.panes.detector import chart
from tui.modes.lab.panes.live.suspects import render_suspects

OUTAGES = {
    "crashed": [process(1000, "n2", "down")],
    "paused (alive)": [process(1000, "n2", "paused")],
    "partitioned": cut(at(1000), 1, ("n1", "n3"), ("n2",)),
    "false": [],
}
STATES = {"crashed": "down", "paused (alive)": "paused", "partitioned": "unreachable"}


@pytest.mark.parametrize("label", OUTAGES)
def test_suspicion_is_labelled_with_its_cause(label):
    suspecting = (e.PeerStatus("n2", 999, False, 1, 1, 1, 0),)
    reports = [replace(report(1000 + ms, ms, alive=False), peer_statuses=suspecting) for ms in range(500, 3001, 500)]
    view = view_of([report(1000, 0, [0]), *OUTAGES[label], conviction(1406), *reports])
    assert view.log[-1].text == f"n2: {label}, silent for 406 ms, φ 8.0"
    assert lines(render_suspects(view, ui_state(), 36))[-1].startswith(f" n1 suspects n2: {label}")
    verdict = dict(render_suspects(view, ui_state(), 80)[-1])
    assert verdict[label] != "good"
    assert (", detected in 406 ms" in verdict) == (label != "false")
    assert f"suspects n2: {label}" in plain_text.describe_node(view, "n1")
    sentence = "False suspicion: n2 is running" if label == "false" else f"n2 is {STATES[label]}"
    assert plain_text.describe_phi_chart(view)[3].startswith(sentence)
    if label != "false":
        assert label.upper() in "".join(lines(chart.rows(view, ui_state(), 78, 16)))


@pytest.mark.parametrize(
    ("paused_ms", "resumed_ms", "cause"),
    [(1010, 1400, "paused"), (1010, 1420, "paused"), (1380, 1400, "false"), (100, 1050, "false"), (100, 900, "false")],
)
def test_pause_that_has_just_ended_is_the_cause_if_it_took_most_of_the_silence(paused_ms, resumed_ms, cause):
    view = view_of([process(paused_ms, "n2", "paused"), process(resumed_ms, "n2", "up"), conviction(1406)])
    assert view.verdicts[-1].cause == cause
    assert view.verdicts[-1].detection_us == (396 * MS if cause == "paused" else 0)
