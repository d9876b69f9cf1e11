"""The collector: handshakes on the control socket, validation of node events, and breakpoint reports."""

from pathlib import Path
from typing import cast

import pytest

from cluster.clock.monotonic import now_us
from cluster.core.errors import ProtocolError
from cluster.lab.supervisor.clients import ClientConnection
from cluster.lab.supervisor.control_connection import ControlConnection
from cluster.lab.supervisor.nodes import NodeConnection
from cluster.telemetry.control import BreakpointReached, Hello, NodeEventBatch, ResumeNodes, SetBreakpoints
from cluster.telemetry.events import NodeEvent, NodeState, NodeWarning, RumourLearned, TermRun
from tests.cluster.lab.supervisor.fakes import FakeLab, fake_lab
from tests.cluster.lab.supervisor.test_attach import FakeConnection
from tests.cluster.telemetry.sample_events import role, state


def greeted(lab: FakeLab, hello: Hello) -> object:
    return lab.collector._greet(cast(ControlConnection, FakeConnection()), hello)


async def test_second_connection_for_a_connected_process_is_rejected(tmp_path: Path) -> None:
    async with fake_lab(tmp_path) as lab:
        node, client = greeted(lab, Hello("node", "n1", 1)), greeted(lab, Hello("client", "c1"))
        for impostor in (Hello("node", "n1", 1), Hello("client", "c1")):
            with pytest.raises(ProtocolError, match=f"{impostor.kind} {impostor.name} is already connected"):
                greeted(lab, impostor)
        assert isinstance(node, NodeConnection)
        assert isinstance(client, ClientConnection)
        node.ended()
        client.ended()
        assert isinstance(greeted(lab, Hello("node", "n1", 1)), NodeConnection)
        assert isinstance(greeted(lab, Hello("client", "c1")), ClientConnection)


def impossible(at_us: int) -> dict[str, NodeEvent]:
    return {
        "in a month": role("n1", "leader", 9, at_us + (1 << 41)),
        "king": role("n1", "king", 9, at_us),
        "of nobody": RumourLearned("n1", at_us, "rumour/0", "n77", 1, "n1", "news"),
        "endless log": state("n1", at_us, log=(TermRun(1, 1),) * 100_000),
        "endless words": NodeWarning("n1", at_us, "x" * 1_000_000),
    }


async def test_invalid_node_events_are_dropped_and_reported(tmp_path: Path) -> None:
    async with fake_lab(tmp_path) as lab:
        node = greeted(lab, Hello("node", "n1", 1))
        assert isinstance(node, NodeConnection)
        good = state("n1", now_us())
        node.received(NodeEventBatch((*impossible(now_us()).values(), good)))
        assert lab.all_of(NodeState) == [good]
        assert lab.event_hub.view.now_us < now_us() + 1
        (complaint,) = lab.all_of(NodeWarning)
        assert "invalid RoleReported from node n1" in complaint.message
        assert lab.collector.rejections == len(impossible(0))


async def test_node_stopped_before_reporting_its_breakpoint_continues_only_after_the_report(
    tmp_path: Path,
) -> None:
    async with fake_lab(tmp_path) as lab:
        collector, parties = lab.collector, {name: FakeConnection() for name in ("n1", "n2")}
        nodes = {
            name: collector._greet(cast(ControlConnection, party), Hello("node", name, 1))
            for name, party in parties.items()
        }
        lab.lab.nodes.set_breakpoints(("RequestVote",))
        version = next(
            message.version for message in reversed(parties["n1"].sent) if isinstance(message, SetBreakpoints)
        )

        def let_go() -> list[str]:
            return [
                name
                for name, party in parties.items()
                if any(isinstance(message, ResumeNodes) for message in party.sent)
            ]

        nodes["n1"].received(BreakpointReached("n1", version))
        lab.lab.nodes.continue_from_breakpoints(())
        assert let_go() == ["n1"]
        nodes["n2"].received(BreakpointReached("n2", version))
        assert let_go() == ["n1"], "n2 is at its breakpoint, so the lab freezes again"
        lab.lab.nodes.continue_from_breakpoints(())
        assert let_go() == ["n1", "n2"]


async def test_node_at_a_removed_breakpoint_continues_immediately(tmp_path: Path) -> None:
    async with fake_lab(tmp_path) as lab:
        collector, party = lab.collector, FakeConnection()
        node = collector._greet(cast(ControlConnection, party), Hello("node", "n1", 1))
        lab.lab.nodes.set_breakpoints(("RequestVote",))
        lab.lab.nodes.set_breakpoints(())
        node.received(BreakpointReached("n1", 1))
        assert isinstance(party.sent[-1], ResumeNodes)
        assert lab.breakpoint_hits == []
