"""The line-based client and the script player, with a lab of user-supplied nodes."""

import asyncio
from typing import cast

import pytest
from msgspec.structs import replace

from cluster.commands.dialect import USER_NODE_LAB
from cluster.commands.script import parse_script_lines
from cluster.core.types import SECOND
from cluster.lab.session.live import LiveSession
from cluster.scripts.results import ScriptTracker
from cluster.telemetry import events as e
from cluster.telemetry.event_types import traffic
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY
from tests.tui import sample_views
from tests.tui.fake_session import FakeSession
from tui.cli import script_player
from tui.cli.lab.announcer import Announcer
from tui.cli.lab.lines import LineClient
from tui.shell.store import Store
from tui.state import UiState


@pytest.fixture
def view():
    opened = replace(sample_views.healthy().lab, nodes=("n0", "n1"), kind=traffic.KIND_USER_NODES, workload="echo")
    started = [e.ProcessChanged(opened.at_us, node, "up", 100, 1, "started") for node in opened.nodes]
    return fold_all(EMPTY, [opened, *started, traffic.PhaseChanged(opened.at_us, traffic.PHASE_RUNNING, "")])


@pytest.mark.parametrize(
    ("line", "present", "absent"),
    [
        ("help", "hold, break", "skew"),
        ("help", "faults:", "phi"),
        ("help hold", "hold request_vote", "Unknown"),
        ("help skew", "Unknown", "For example"),
        ("status", "2 of 2 nodes running", "commit"),
        ("nodes", "n1 is running", "starting"),
        ("n0", "n0 is running", "starting"),
    ],
)
def test_help_and_queries_describe_own_nodes(view, capsys, line, present, absent):
    session = FakeSession()
    LineClient(cast("LiveSession", session), Store(view, UiState(), client_name=session.name)).handle_line(line)
    output = capsys.readouterr().out
    assert present in output
    assert absent not in output


def test_state_is_announced_once_without_expecting_a_leader(view):
    announcer = Announcer()
    assert [line for second in range(3) for line in announcer.poll(view, second * SECOND)] == ["No active faults."]


async def test_script_times_count_from_the_start_of_the_workload(view, monkeypatch):
    monkeypatch.setattr(script_player, "now_us", lambda: view.traffic.started_us + 3_600 * SECOND)
    session = FakeSession()
    script = ScriptTracker(parse_script_lines("at 3000 heal", "script", ("n0", "n1"), USER_NODE_LAB), session.name)
    store = Store(view, UiState(), client_name=session.name)
    await asyncio.wait_for(script_player.run_script_when_ready(store, session, script), 30)
    assert session.submitted == ["heal"]
