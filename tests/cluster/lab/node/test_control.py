"""The node's control connection: safety events are never lost silently, and buffers are bounded."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
import pytest

from cluster.core.types import NodeId
from cluster.faults.plan import FaultPlan
from cluster.lab.node import control as control_module
from cluster.lab.node.control import ControlLink, connect
from cluster.lab.node.errors import SupervisorUnreachable
from cluster.net import wire
from cluster.net.framing import FrameSplitter
from cluster.telemetry.control import Goodbye, Hello, NodeEventBatch, NodeRequest, SetFaultPlan
from cluster.telemetry.events import LeaderCommit, NodeState, TelemetryLost
from tests.cluster.lab.node.lab import Supervisor


class CallbackRecorder:
    """Records the callbacks of a node's control link."""

    def __init__(self) -> None:
        self.orders: list[SetFaultPlan | NodeRequest] = []
        self.ended: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self.news = asyncio.Event()
        self.link = ControlLink("n1", self._obey, self.ended.set_result)

    def _obey(self, message: SetFaultPlan | NodeRequest) -> None:
        self.orders.append(message)
        self.news.set()


def commit(index: int) -> LeaderCommit:
    return LeaderCommit("n1", 0, index, 1)


def state(node: NodeId, at_us: int) -> NodeState:
    fields = dict.fromkeys(NodeState.__struct_fields__[: -len(NodeState.__struct_defaults__)], 0)
    for name in ("log", "progress", "peer_statuses", "dropped", "rtt"):
        fields[name] = ()  # type: ignore[assignment]
    return NodeState(**fields | {"node": node, "at_us": at_us, "role": "follower", "vote": None, "leader": None})


@pytest.fixture
async def ears(supervisor: Supervisor) -> AsyncIterator[CallbackRecorder]:
    ears = CallbackRecorder()
    await connect(ears.link, supervisor.path, 3)
    yield ears
    ears.link.close()


async def test_first_frame_identifies_the_node(ears: CallbackRecorder, supervisor: Supervisor) -> None:
    ears.link.queue_event(commit(1))
    ears.link.flush()
    await supervisor.wait_for_event("lcommit")
    assert supervisor.hellos == [Hello("node", "n1", 3)]


async def test_commands_are_delivered(ears: CallbackRecorder, supervisor: Supervisor) -> None:
    ears.link.queue_event(commit(1))
    ears.link.flush()
    await supervisor.wait_for_event("lcommit")
    supervisor.tell("n1", SetFaultPlan(FaultPlan(4)))
    supervisor.tell("n1", NodeRequest("transfer", "n2"))
    async with asyncio.timeout(10):
        while len(ears.orders) < 2:
            ears.news.clear()
            await ears.news.wait()
    assert ears.orders == [SetFaultPlan(FaultPlan(4)), NodeRequest("transfer", "n2")]


async def test_eof_ends_the_link(ears: CallbackRecorder, supervisor: Supervisor) -> None:
    ears.link.queue_event(commit(1))
    ears.link.flush()
    await supervisor.wait_for_event("lcommit")
    supervisor.hang_up("n1")
    async with asyncio.timeout(10):
        assert await ears.ended == ""


async def test_invalid_message_ends_the_link(ears: CallbackRecorder, supervisor: Supervisor) -> None:
    ears.link.queue_event(commit(1))
    ears.link.flush()
    await supervisor.wait_for_event("lcommit")
    supervisor.lines["n1"].transport.write(wire.CONTROL.encode(Goodbye()))
    async with asyncio.timeout(10):
        assert "Goodbye" in await ears.ended


async def test_missing_supervisor_is_a_one_line_error(tmp_path: Path) -> None:
    with pytest.raises(SupervisorUnreachable, match="nowhere"):
        await connect(CallbackRecorder().link, str(tmp_path / "nowhere"), 1)


class Wire:
    """A fake transport to a supervisor that reads only when the test allows it."""

    def __init__(self) -> None:
        self.events: list[object] = []
        self._splitter = FrameSplitter()

    def write(self, data: bytes) -> None:
        for body in self._splitter.feed(data):
            batch = wire.CONTROL.decode_body(body)
            assert isinstance(batch, NodeEventBatch)
            self.events += batch.events

    def set_write_buffer_limits(self, high: int) -> None: ...

    def is_closing(self) -> bool:
        return False


@pytest.fixture
async def slow() -> tuple[ControlLink, Wire]:
    """Build a link whose supervisor has stopped reading."""
    link, far_end = CallbackRecorder().link, Wire()
    link.connection_made(far_end)  # type: ignore[arg-type]
    link.pause_writing()
    return link, far_end


async def test_only_the_newest_state_is_queued(slow: tuple[ControlLink, Wire]) -> None:
    link, far_end = slow
    for at_us in range(50):
        link.queue_state(state("n1", at_us))
        link.flush()
    assert far_end.events == []
    link.resume_writing()
    assert [each.at_us for each in far_end.events if isinstance(each, NodeState)] == [49]
    assert link.telemetry_lost == 49


async def test_urgent_events_are_queued_in_order(slow: tuple[ControlLink, Wire]) -> None:
    link, far_end = slow
    for index in range(1_000):
        link.queue_event(commit(index))
        link.flush()
    link.resume_writing()
    assert far_end.events == [commit(index) for index in range(1_000)]
    assert link.telemetry_lost == 0


async def test_dropped_safety_events_are_reported_at_the_gap(
    slow: tuple[ControlLink, Wire], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(control_module, "QUEUED_EVENTS_MAX", 300)
    link, far_end = slow
    for index in range(310):
        link.queue_event(commit(index))
    link.resume_writing()
    link.queue_event(commit(1_000))
    link.flush()
    kept, lost, after = far_end.events[:300], far_end.events[300], far_end.events[301:]
    assert kept == [commit(index) for index in range(300)]
    assert isinstance(lost, TelemetryLost)
    assert (lost.node, lost.count) == ("n1", 10)
    assert after == [commit(1_000)]
    assert link.telemetry_lost == 10


def test_every_node_event_fits_in_a_batch() -> None:
    batch = NodeEventBatch((commit(1), state("n1", 5)))
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(batch), type=NodeEventBatch) == batch
