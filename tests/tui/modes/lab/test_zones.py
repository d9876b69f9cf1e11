"""The lab screens and keys in a cluster with zones and with settings of single nodes."""

import re
from importlib import import_module

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from cluster.commands.zone_options import parse_zones
from cluster.core.types import MS
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone, PlacesChanged
from cluster.telemetry.fold import fold
from cluster.telemetry.queries.zones import find_commit_path
from cluster.telemetry.run_story.model import ActionKind, EffectKind, has_effect
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.modes.lab.test_controller import Bench
from tests.tui.zoned_lab import simulate_view, simulate_views
from tui.modes.lab.mode import LabMode
from tui.modes.lab.panes import narrator
from tui.modes.lab.panes.live.topology import LabSceneBuilder
from tui.modes.lab.reducer import describe_undo
from tui.widgets.drawing.spans import text_of

pytestmark = pytest.mark.exhaustive

# The first leader is n2, in us. The partition lasts from 7.2 s to 12.2 s.
PARTITION = "at 0 transfer us\nat 6 isolate eu for 5s"


def view_at(seconds):
    return simulate_views(PARTITION, 16)[2 * seconds - 1]


def draw(view, pane, width=80, height=14, **ui):
    return import_module(LabMode.panes[pane]).rows(view, ui_state(**ui), width, height)


def read(view, pane, width=80, height=14):
    return " ".join(text_of(draw(view, pane, width, height)).split())


def with_zones(view, text):
    return replace(view, places=replace(view.places, zones=parse_zones(text)))


def test_home_screen_says_what_a_write_costs_from_each_zone_and_why():
    picture = read(view_at(7), "topology")
    assert "5 of 5 voters, commits in ≥80 ms through eu" in picture
    assert re.search("us leader's zone .* eu 80 ms from us .* ap 150 ms", picture)
    assert re.search("in quorum .* n3 or n4 .* n3 or n4 .* not needed", picture)
    assert re.search(r"write 8\d ms commit 80 ms .* write 16\d ms trip 80 ms commit 80 ms .* write 23\d ms", picture)
    assert read(view_at(7), "narrator") == (
        "Healthy: n2 leads from us. A write needs n1 and one node in eu, so it takes at least 80 ms. "
        "Clients in ap add 150 ms."
    )


def test_home_screen_says_what_a_lost_zone_costs():
    picture = read(view_at(11), "topology")
    assert "commits in ≥150 ms through ap" in picture
    assert re.search(r"eu 6 clients ✗ no service for 3\.\d s: cut off from leader n2", picture)
    assert read(view_at(11), "narrator") == (
        "eu is cut off, and its clients get no service. Commits now wait 150 ms for ap (80 ms with eu). "
        "One more failure stops all writes. Press H to heal."
    )


def test_unserved_zone_is_harm_but_no_outage():
    view = view_at(16)
    assert view.ops.service.outage_count == 0
    faults = read(view, "faultlist", 120, 24)
    assert re.search(r"partition eu \| us,ap .* eu unserved for 5\.\d s", faults)
    assert re.search(r"slower than usual .* \(median up to 30\d ms\)", faults)
    assert re.search("clients in eu get no service.* end of partition .* clients in eu are served again", faults)


@pytest.mark.parametrize("pane", ["topology", "nodes", "story", "narrator", "raft_logs", "progress", "why", "lag"])
def test_distance_causes_no_warning(pane):
    for view in simulate_views("at 0 transfer ap", 9)[9:]:
        styles = {part for row in draw(view, pane, 120, 24) for span in row for part in span.style.split("+")}
        assert not styles & {"warn", "bad"}, read(view, pane, 120, 24)


def test_slow_disks_move_the_quorum_and_packet_loss_hides_it():
    views = simulate_views("at 0 transfer us\nat 3 disk eu slow 100ms for 1s\nat 5 loss n5 10%", 7)
    assert "commits in ≥150 ms through ap" in read(views[9], "topology")
    assert not re.search("in quorum|not needed|through", read(views[-1], "topology"))


def test_own_setting_is_shown_without_zones():
    view = simulate_view("at 0 set election-timeout 3s at n5", 1, zones="")
    assert re.search(r"n5\* term 1 .*election 3s", read(view, "topology", height=13))
    assert "set election-timeout 3s at n5" in read(view, "story")
    assert describe_undo(view, view.undoable_places[-1].by).text == "set election-timeout 3s at n5"


def test_election_is_attributed_to_the_setting_that_caused_it():
    script = "at 0 transfer n1\nat 1 set heartbeat-interval 2s at n1"
    views = simulate_views(script, 5, zones="")
    (setting,) = (entry for entry in views[-1].story.entries if entry.kind is ActionKind.SETTING)
    assert has_effect(setting, EffectKind.ELECTED)
    assert not views[-1].unexplained_elections


def test_narrator_names_a_timeout_that_is_too_short():
    view = simulate_view("at 0 transfer n1\nat 1 set election-timeout 20ms at n5", 2, zones="")
    assert "The election timeout of n5 (20 ms) can expire between heartbeats" in narrator.current_sentence(view).text


def test_events_label_a_stale_read():
    view = view_at(7)
    answer = "x = 1 (n3, revision 7), stale: x = 2 was acknowledged 2.0 s earlier"
    done = CommandDone(view.now_us, "me", 1, "get x serializable at eu", True, answer, CommandOutcome.DONE, "1")
    assert "at eu → 1, stale: x = 2 was acknowledged 2.0 s earlier" in read(fold(view, done), "story", height=2)


def test_events_name_the_change_that_undo_reverted():
    view = view_at(7)
    undone = PlacesChanged(view.now_us, view.places, "undo", "me", "set election_timeout 3s at n3,n4")
    assert "undo set election-timeout 3s at eu" in read(fold(view, undone), "story")


def test_node_table_has_the_round_trip_to_the_leader():
    view = view_at(7)
    n3 = view.nodes["n3"]
    state = replace(n3.state, rtt=(("n1", 90 * MS), ("n2", 82 * MS), ("n4", MS), ("n5", 221 * MS)))
    view = replace(view, nodes=view.nodes | {"n3": replace(n3, state=state)})
    assert re.search(r"n3 ● follower eu [^●]* 82ms", read(view, "nodes"))


def test_zone_key_targets_each_zone_in_turn_and_escape_returns_to_the_node():
    bench = Bench(view_at(7))
    sent = bench.press("Z", "t", "Z", "i", "Z", "x", "Z", "t", "escape", "x").sent
    assert sent == ["transfer us", "isolate eu", "crash ap", "transfer us", "crash n1"]


def test_zone_key_does_nothing_without_zones():
    assert Bench().press("Z", "x").sent == ["crash n1"]


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("transfer ap", "a write without faults, with leader n5: us 300 ms, eu 370 ms, ap 150 ms"),
        ("rtt us eu 100ms", "a write without faults, with leader n2: us 100 ms, eu 200 ms, ap 250 ms"),
        ("isolate eu", "B  eu: n3 n4  2 of 5 voters: no quorum, so its clients get no service"),
    ],
)
def test_preview_shows_the_cost_for_the_clients(command, expected):
    bench = Bench(view_at(7))
    bench.lab.open_command_line(command)
    assert expected in bench.preview


def test_crashing_two_zones_needs_confirmation():
    bench = Bench(view_at(7))
    bench.lab.validate_and_send("crash eu,ap")
    assert (len(bench.dashboard.confirmed), bench.dashboard.sent) == (1, [])


@pytest.mark.parametrize("zone_count", [2, 3, 5])
@pytest.mark.parametrize(
    "view", [sample.healthy(), sample.split_brain(), sample.healthy(9), sample.fifty(50, split=True)]
)
@pytest.mark.parametrize("size", [(80, 14), (80, 6), (40, 10), (120, 30)])
def test_picture_fits_and_no_two_nodes_overlap(view, zone_count, size):
    width, height = size
    nodes = list(view.nodes)
    zones = [f"long-region{index}={','.join(nodes[index::zone_count])}" for index in range(zone_count)]
    view = replace(with_zones(view, f"{' '.join(zones)} rtt=120ms"), ops=view_at(7).ops)
    picture = LabSceneBuilder(view, ui_state(ascii=True)).draw(width, height)
    lines = text_of(picture.rows).splitlines()
    assert len(picture.rows) == height
    assert all(line.isascii() and cell_len(line) <= width for line in lines)
    cells = [(x, y) for box in picture.boxes.values() for x in box.columns for y in box.rows]
    assert len(cells) == len(set(cells))
    assert all(x < width for x, _ in cells)
    if width >= 80 and height >= 14:
        assert picture.boxes.keys() == view.nodes.keys()


def test_voter_that_is_catching_up_is_not_called_part_of_the_quorum():
    view = view_at(6)
    path = find_commit_path(view)
    voter = view.nodes[next(node for node in path.required if node != path.leader)]
    behind = replace(voter, state=replace(voter.state, last_index=1))
    assert path.is_certain
    assert not find_commit_path(replace(view, nodes=view.nodes | {voter.node: behind})).is_certain
