"""The summary bar of servers."""

import pytest

from cluster.core.types import SECOND
from cluster.telemetry.event_types.traffic import NodeTraffic, TrafficCounted
from cluster.telemetry.events import SupervisorTick
from tests.tui.modes.own.sample_servers import sample_servers
from tests.tui.row_text import joined_text
from tui.modes.own.panes import pulse
from tui.state import UiState


@pytest.mark.parametrize(("written_later_us", "can_write"), [(-1, False), (1, True)])
def test_unacknowledged_write_counts_until_any_server_acknowledges_a_later_one(written_later_us, can_write):
    lab = sample_servers()
    sent_us = lab.tick()
    servers = (NodeTraffic("n1", unwritten_since_us=sent_us), NodeTraffic("n2", written_us=sent_us + written_later_us))
    lab.add(TrafficCounted(lab.tick(2 * SECOND), servers))
    lab.add(SupervisorTick(lab.tick(), 0))
    assert ("no writes" not in joined_text(pulse.rows(lab.view, UiState(), 80, 1))) is can_write
