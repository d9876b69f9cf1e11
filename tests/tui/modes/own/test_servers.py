"""The dashboard for a server file: its panes, and its keys against a fake session."""

import re
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from cluster.commands import parse
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.event_types.servers import LEADER, ServerInfo, ServerPort
from cluster.telemetry.event_types.traffic import ALL_CLIENTS, NodeTraffic, TrafficCounted
from cluster.telemetry.events import ProcessChanged, RoleReported
from cluster.telemetry.replay.chapters import build_outline
from cluster.telemetry.replay.outline import Chapter, Outline, PlaybackProgress
from cluster.telemetry.view import EMPTY
from tests.cluster.debugger.user_systems.sample_lab import SampleLab
from tests.tui.fake_session import FakeSession
from tests.tui.modes.own.sample_servers import link, sample_servers, split_brain
from tests.tui.modes.own.test_app import User
from tests.tui.row_text import joined_text, line_with, lines
from tests.tui.running_app import painted, toasts
from tui.app import FaultlineApp
from tui.cli.lab.announcer import Announcer
from tui.cli.own.headless_report import format_client_addresses
from tui.cli.own.report import format_own_exit_summary
from tui.modes.lab.panes import events
from tui.modes.lab.panes.faults import journal
from tui.modes.own.mode import ServersMode, UserNodeTimelineMode
from tui.modes.own.panes import inspector, links, narrator, nodes
from tui.modes.own.server_names import with_server_names, with_server_names_in_chapters
from tui.modes.reenactment.mode import UnavailableReenactmentMode
from tui.modes.registry import load_modes_for
from tui.shell.controller import Click
from tui.shell.help.help_entries import help_entries
from tui.state import UiState
from tui.widgets.drawing.spans import width_of

pytestmark = pytest.mark.exhaustive

UI = UiState()


class ServersSession(FakeSession):
    def __init__(self, dialect):
        super().__init__()
        self.dialect = dialect

    async def submit(self, text):
        parse(text, self.dialect)
        self.submitted.append(text)
        return len(self.submitted)


@asynccontextmanager
async def dashboard(view, size=(120, 36)):
    session = ServersSession(view.dialect)
    app = FaultlineApp(session, view, UiState())
    async with app.run_test(size=size, notifications=True) as pilot:
        await painted(pilot)
        yield User(app, session, pilot)
    assert app.errors == []


def test_table_shows_roles_terms_and_client_addresses():
    rows = nodes.rows(split_brain().view, UI, 78, 10)
    assert line_with(rows, "etcd1").split()[:7] == ["▸", "etcd1", "◆", "stale", "t2", "127.0.0.1:15001", "n1"]
    assert line_with(rows, "etcd2").split()[:5] == ["etcd2", "★", "leader", "t3", "127.0.0.1:15002"]
    assert line_with(rows, "etcd3").split()[:4] == ["etcd3", "?", "unresponsive", "127.0.0.1:15003"]


def test_long_names_do_not_displace_the_address_in_a_narrow_table():
    rows = nodes.rows(sample_servers(9, "x" * 24).view, UI, 58, 10)
    assert line_with(rows, "127.0.0.1:15009").split()[0].endswith("x9")


def test_links_show_bytes_per_second_as_a_matrix_or_a_list():
    view = sample_servers().view
    assert [row.split() for row in lines(links.rows(view, UI, 70, 6))[:2]] == [
        ["etcd1", "etcd2", "etcd3"],
        ["etcd1", "·", "1.2k", "1.2k"],
    ]
    assert lines(links.rows(view, UI, 70, 3))[1].split() == ["etcd1", "→", "etcd2", "1.2k", "34M"]


@pytest.mark.parametrize(("size", "text"), [(999, "999"), (999.6, "1.0k"), (9_960, "10k"), (999_600, "1.0M")])
def test_byte_counts_have_at_most_four_characters(size, text):
    assert links.format_bytes(size) == text


def test_narrator_and_inspector_give_a_command_that_connects():
    view = sample_servers().view
    assert "etcdctl --endpoints=127.0.0.1:15001" in narrator.narrate(view).suggestion
    assert "peer 127.0.0.1:16001, proxy 127.0.0.1:17001" in joined_text(inspector.rows(view, UI, 100, 20))


def test_narrator_names_both_leaders_and_the_unresponsive_server():
    text = narrator.narrate(split_brain().view).text
    assert [text.count(name) for name in ("etcd1", "etcd2", "etcd3")] == [2, 2, 2]


def test_up_event_does_not_repeat_the_text_of_the_start_event():
    lab = sample_servers()
    changes = [("down", "crash"), ("starting", "started"), ("up", "started"), ("paused", "pause"), ("up", "resumed")]
    for state, reason in changes:
        lab.add(ProcessChanged(lab.tick(), "n2", state, 4001, 2, reason))
    shown = [(line.kind, line.text) for line in with_server_names(lab.view).log[-4:]]
    assert shown == [("START", "started"), ("UP", "running"), ("PAUSE", "pause"), ("UP", "resumed")]


@pytest.mark.parametrize("pane", [events, journal])
def test_event_of_several_servers_counts_them_and_names_them_if_there_is_room(pane):
    view = with_server_names(sample_servers(4, "replica").view)
    wide, narrow = (line_with(pane.rows(view, UI, width, 20), " UP ") for width in (100, 60))
    assert wide.split(maxsplit=1)[1].strip() == "4 servers UP      started (replica1, replica2, replica3 and replica4)"
    assert narrow.split()[1:] == ["4", "servers", "UP", "started"]


def test_replay_chapters_name_the_servers():
    lab = split_brain()
    position = PlaybackProgress(0, 1, 1, Outline((Chapter(0, 0, ("n2 becomes leader",)),)))
    named = with_server_names_in_chapters(lab.view, position).outline
    assert named.chapters[0].text == "etcd2 becomes leader"
    assert with_server_names_in_chapters(lab.view, position).outline is named


def test_replay_shows_no_leaderless_period_between_leaders_without_terms():
    lab = SampleLab()
    lab.elect("n1", 0)
    lab.tick(5_000_000)
    lab.elect("n2", 0)
    outline = build_outline(enumerate(lab.events))
    assert [span.term for span in outline.leader_spans] == [0, 1, 2]
    assert "term" not in outline.chapters[-1].text


def test_leader_without_a_term_resigns_without_a_term():
    lab = SampleLab()
    lab.elect("n1", 0)
    lab.add(RoleReported("n1", lab.tick(), "follower", 0, None, "demoted"))
    assert lab.view.log[-1].text == "demoted"


def test_announcements_name_the_servers():
    announcement = Announcer().poll(split_brain().view, 0)[0]
    assert "etcd1" in announcement
    assert "n1" not in announcement


def test_only_whole_node_ids_are_replaced_by_names():
    text = name_servers(sample_servers().view, "n1>n2,n3. n4 n12 n1-n3 /logs/n1/x in1")
    assert text == "etcd1>etcd2,etcd3. n4 n12 n1-n3 /logs/n1/x in1"


@pytest.mark.parametrize("pane", ["nodes", "links", "checker", "stderr", "narrator", "pulse", "inspector"])
@pytest.mark.parametrize(("width", "height"), [(1, 1), (20, 3), (58, 8), (118, 30)])
def test_pane_stays_within_its_size(pane, width, height):
    rows_of = load_modes_for(sample_servers().view).load_renderer(pane)
    for view in (EMPTY, split_brain().view, sample_servers(9, "x" * 24).view):
        rows = rows_of(view, UI, width, height)
        assert len(rows) <= height
        assert all(width_of(row) <= width for row in rows)


def test_timeline_and_message_faults_are_not_offered():
    modes = load_modes_for(sample_servers().view, UserNodeTimelineMode())
    assert [type(mode) for mode in modes.modes] == [ServersMode, UnavailableReenactmentMode]
    assert [tab.key for tab in modes.tabs] == ["1", "2", "6"]
    for query in ("hold", "reorder", "skew"):
        assert [entry.action for entry in help_entries(modes, UI, query) if entry.action == f":{query}"] == []
    assert help_entries(modes, UI, "reject")


async def test_fault_keys_use_server_names_and_offer_only_faults_that_proxies_support():
    async with dashboard(sample_servers().view) as user:
        await user.press("p")
        assert "etcd2 etcd3" in user.text("narrator")
        await user.press("enter", "P", "enter", "down", "g", "2", "d")
        assert [label for _, label in user.app.store.ui.prompt.choices] == ["latency", "loss", "throttle"]
        await user.press("u", "t", "enter", "colon", '"reorder etcd1 5%"', "enter")
        assert user.session.submitted == [
            *("partition etcd1 | rest", "reject etcd1 | rest", "pause etcd2 2s", "throttle etcd2 64kB/s")
        ]
        assert "reorder" in toasts(user.app)[-1]


async def test_partition_key_separates_the_leader_if_there_is_no_minority():
    async with dashboard(sample_servers(2).view) as user:
        await user.press("down", "p", "enter")
        assert user.session.submitted == ["partition etcd1 | rest"]


async def test_addresses_are_visible_at_80x24_and_copied_for_the_marked_servers():
    async with dashboard(sample_servers(9).view, (80, 24)) as user:
        assert all(f":1500{number}" in user.text("topology") for number in range(1, 10))
        assert user.app.context.current.row_text() == "127.0.0.1:15001"
        await user.press("tab")
        assert all(f"127.0.0.1:1500{number}" in user.text("nodes") for number in range(1, 10))
        controller = user.app.context.current
        controller.click(Click("nodes", "  etcd4  ● follower t2  127.0.0.1:15004  n4", 3, 5, 1))
        assert controller.row_text() == "127.0.0.1:15004"
        await user.press("space", "down", "space")
        assert controller.row_text() == "127.0.0.1:15004,127.0.0.1:15005"


async def test_events_and_faults_name_the_servers():
    async with dashboard(split_brain().view) as user:
        await user.press("slash", '"etcd2"', "enter")
        assert "★ etcd2" in user.text("story")
        await user.press("e")
        assert "etcd2 LEADER" in user.text("events")
        assert "etcd1 LEADER" not in user.text("events")
        await user.press("6")
        assert "partition etcd1 |" in user.text("faultlist")


def attached_server():
    lab = SampleLab(("n1",))
    server = ServerInfo("n1", "db", "db", (ServerPort("client", 5432, 6432),), client_address="127.0.0.1:6432")
    lab.events[0] = replace(lab.events[0], servers=(server,), workload="")
    lab.add(ProcessChanged(lab.tick(), "n1", "up", 0, 0, "already running"))
    return lab


async def test_running_server_at_80x24_shows_its_links_and_offers_only_keys_that_work():
    lab = attached_server()
    lab.add(TrafficCounted(lab.tick(), (), (link(ALL_CLIENTS, "n1"),)))
    async with dashboard(lab.view, (80, 24)) as user:
        assert "clients 1.2k" in user.text("links")
        assert "127.0.0.1:6432" in user.text("topology")
        footer = user.text("keys")
    assert [label for label in ("Clients", "Pause", "Crash") if label in footer] == ["Clients"]


def test_run_without_checks_does_not_claim_that_they_passed():
    lab = attached_server()
    lab.add(RunChecked(lab.tick()))
    assert narrator.narrate(lab.view).text == "PASS: nothing was checked"
    assert "nothing was checked" in format_own_exit_summary(lab.view)


def test_running_server_shows_its_proxy_and_no_process():
    lab = attached_server()
    assert line_with(nodes.rows(lab.view, UI, 78, 10), "db").split()[4:8] == ["127.0.0.1:6432", "n1", "–", "–"]
    assert "Connect your application to 127.0.0.1:6432" in joined_text(narrator.rows(lab.view, UI, 78, 2))
    assert "PID" not in joined_text(inspector.rows(lab.view, UI, 78, 20))


def test_every_shard_shows_its_leader():
    lab = sample_servers()
    roles = (NodeTraffic("n1", role=LEADER, shard="0"), NodeTraffic("n2", role=LEADER, shard="8192"))
    lab.add(TrafficCounted(lab.tick(), roles))
    assert "Shard leaders: etcd1 and etcd2." in joined_text(narrator.rows(lab.view, UI, 78, 2))


def with_proxied_client_port(view, *links):
    first, *others = view.servers
    ports = (ServerPort("client", 15001, 16001), ServerPort("peer", 15101, 16101))
    lab = replace(view.lab, servers=(replace(first, ports=ports), *others))
    return replace(view, lab=lab, plan=FaultPlan(links=links))


def test_address_is_the_proxy_if_the_client_port_has_one():
    view = with_proxied_client_port(sample_servers().view)
    assert "127.0.0.1:16001" in line_with(nodes.rows(view, UI, 78, 10), "etcd1").split()


@pytest.mark.parametrize(
    ("client_address", "line"),
    [
        ("127.0.0.1:15001", "etcd1  client address 127.0.0.1:15001, proxy 127.0.0.1:16001"),
        ("127.0.0.1:16001", "etcd1  proxy 127.0.0.1:16001, forwarding to 127.0.0.1:15001"),
    ],
)
def test_headless_run_prints_both_the_proxy_and_the_real_port(client_address, line):
    view = with_proxied_client_port(sample_servers(1).view)
    servers = (replace(view.servers[0], client_address=client_address),)
    assert format_client_addresses(replace(view, lab=replace(view.lab, servers=servers))) == [line]


def test_links_show_faults_on_clients_and_on_one_port():
    faults = (LinkFault("client", "n1", cut=True), LinkFault("n1.peer", "n2", cut=True))
    view = with_proxied_client_port(sample_servers().view, *faults)
    rows = {row.split()[0]: row.split()[1:] for row in lines(links.rows(view, UI, 70, 6))[1:]}
    assert rows["clients"][0] == "╳"
    assert (rows["etcd1"][1][0], rows["etcd1"][3]) == ("~", "·")


async def test_clients_menu_fits_80_columns_and_each_key_builds_its_command():
    async with dashboard(sample_servers().view, size=(80, 24)) as user:
        await user.press("c")
        assert "x truncate" in user.text("narrator")
        await user.press("z", "escape")
        for key in "podtrfbx":
            await user.press("c", key, "enter")
    assert user.session.submitted == [
        "partition client | etcd1",
        "partition etcd1 > client",
        "latency client > etcd1 500ms",
        "throttle etcd1 > client 64kB/s",
        "reject client | etcd1",
        "refuse etcd1",
        "blackhole client | etcd1",
        "truncate etcd1 > client 0B",
    ]


async def test_fault_keys_of_a_single_server_apply_to_its_clients():
    async with dashboard(sample_servers(1).view) as user:
        await user.press("p", "enter", "d", "d", "enter")
    assert user.session.submitted == ["partition client | rest", "latency client > etcd1 500ms"]


async def test_raft_screen_shows_the_reported_state_under_the_servers_names():
    lab = sample_servers()
    lab.report("n2", role="follower", term=2, voted_for="n1")
    async with dashboard(lab.view, (120, 36)) as user:
        await user.press("2")
        assert re.search(r"etcd2 .* 2 .* etcd1 .*etcd3", user.text("raft_logs"))
        assert "etcd1" in user.text("leaders")
