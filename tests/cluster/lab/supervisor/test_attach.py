"""Attached clients: event coalescing for slow readers, limits, disconnection, and shutdown after the last operator."""

import asyncio
from typing import cast

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands.words import LINE_CHARS_MAX
from cluster.core.errors import ProtocolError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.faults.plan import FaultPlan, LinkFault
from cluster.lab.supervisor.attach import ATTACHED_CLIENTS_MAX, AttachedClient, LabAttachServer, PendingEvents
from cluster.lab.supervisor.control_connection import ControlConnection
from cluster.lab.supervisor.event_hub import EventHub
from cluster.net.framing import FrameSplitter
from cluster.net.wire import CONTROL
from cluster.telemetry.control import (
    ControlMessage,
    EventBatch,
    Goodbye,
    Hello,
    NodeEventBatch,
    PauseEvents,
    SubmitCommand,
    SubscribeTrace,
    TraceBatch,
    Welcome,
)
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import AttachmentChanged, CommandDone, Event, FaultPlanChanged, LabClosed, SupervisorTick
from cluster.telemetry.view import EMPTY
from tests.cluster.telemetry.sample_events import opened, ops, process, state

pytestmark = pytest.mark.exhaustive


class FakeConnection:
    """A fake connection that records what was sent."""

    def __init__(self) -> None:
        self.busy = False
        self.sent: list[ControlMessage] = []
        self.closed = self.aborted = False

    def send_message(self, message: ControlMessage) -> None:
        self.write(CONTROL.encode(message))

    def write(self, frame: bytes) -> None:
        self.sent += [CONTROL.decode_body(body) for body in FrameSplitter().feed(frame)]

    def close(self) -> None:
        self.closed = True

    def abort(self) -> None:
        self.aborted = True

    @property
    def heard(self) -> list[Event]:
        return [event for message in self.sent if isinstance(message, EventBatch) for event in message.events]


class Room:
    """A client registry with fake connections."""

    def __init__(self, *, ends: bool = True, secrets: tuple[str, ...] = ()) -> None:
        self.event_hub = EventHub()
        self.event_hub.emit(opened())
        self.asked: list[tuple[str, int, str, bool]] = []
        self.departures: list[str] = []
        self.seats = LabAttachServer(
            self.event_hub,
            lambda *asked: self.asked.append(asked),
            lambda: self.departures.append("shutdown requested"),
            lambda: bool(self.departures.append("last operator left")) or ends,
            lambda _: None,
            secrets,
        )

    def attach(self, name: str = "", *, observer: bool = False) -> tuple[AttachedClient, FakeConnection]:
        party = FakeConnection()
        seat = self.seats.greet(cast(ControlConnection, party), Hello("seat", name, observer=observer))
        assert isinstance(seat, AttachedClient)
        return seat, party


# ---- pending events --------------------------------------------------------------------------------------------------


def _event(number: int) -> CommandDone:
    return CommandDone(number, "ada", number, "heal", True, "")


def test_events_keep_their_order() -> None:
    pending = PendingEvents()
    events: list[Event] = [_event(1), state("n1", 2), state("n1", 3), _event(4), ops(5)]
    assert all(pending.add(event, coalesce=False) for event in events)
    assert pending.take(2) == tuple(events[:2])
    assert pending.take(9) == tuple(events[2:])
    assert len(pending) == 0


def test_periodic_events_are_coalesced_to_the_newest() -> None:
    pending = PendingEvents()
    events: list[Event] = [
        state("n1", 1),
        state("n2", 2),
        SupervisorTick(3, 0),
        _event(4),
        state("n1", 5),
        ops(6),
        SupervisorTick(7, 0),
        ops(8),
    ]
    for event in events:
        pending.add(event, coalesce=True)
    assert pending.take(99) == (events[1], events[3], events[4], events[6], events[7])


def test_coalesced_traffic_keeps_the_effective_faults() -> None:
    pending = PendingEvents()
    pending.add(TrafficCounted(1, effective_faults=(7,)), coalesce=True)
    pending.add(TrafficCounted(2, effective_faults=(8,)), coalesce=True)
    assert pending.take(9) == (TrafficCounted(2, effective_faults=(7, 8)),)


def test_sent_event_is_not_coalesced() -> None:
    pending = PendingEvents()
    pending.add(state("n1", 1), coalesce=True)
    assert pending.take(1) == (state("n1", 1),)
    pending.add(state("n1", 2), coalesce=True)
    assert pending.take(9) == (state("n1", 2),)


def test_bound_applies_only_to_non_periodic_events() -> None:
    pending = PendingEvents(capacity=3)
    assert [pending.add(_event(number), coalesce=True) for number in range(5)] == [True, True, True, False, False]
    assert pending.add(state("n1", 9), coalesce=True)
    assert len(pending.take(99)) == 4


@given(st.lists(st.integers(0, 5), max_size=300))
def test_pending_events_are_bounded_for_any_input(kinds: list[int]) -> None:
    pending = PendingEvents(capacity=10)
    for at, kind in enumerate(kinds):
        event = (_event(at), state("n1", at), state("n2", at), SupervisorTick(at, 0), ops(at), _event(at))[kind]
        pending.add(event, coalesce=True)
    assert len(pending) <= 10 + 4
    told = [event.at_us for event in pending.take(999)]
    assert told == sorted(told)


# ---- attaching -------------------------------------------------------------------------------------------------------


async def test_client_receives_the_current_view_and_then_events() -> None:
    room = Room()
    seat, party = room.attach("ada")
    welcome = party.sent[0]
    assert isinstance(welcome, Welcome)
    assert (welcome.client_name, welcome.view.lab) == ("ada", opened())
    room.event_hub.emit(process("n1", "up", 5))
    seat.flush()
    assert [type(event) for event in party.heard] == [AttachmentChanged, type(process("n1", "up", 5))]
    assert room.seats.has_had_operator


async def test_client_can_attach_after_many_long_rejected_commands() -> None:
    """The whole view must fit in one frame."""
    room = Room()
    line = "é" * LINE_CHARS_MAX
    room.event_hub.emit(
        *(CommandDone(number, "ada", number, line, False, f"what is {line}?") for number in range(1_000))
    )
    _, party = room.attach("bob")
    assert isinstance(party.sent[0], Welcome)


async def test_names_are_unique_and_bounded() -> None:
    room = Room()
    names = [room.attach(name)[0].name for name in ("ada", "ada", "ada", "", "x" * 99, "\x1b\n")]
    assert names == ["ada", "ada2", "ada3", "seat", "x" * 40, "seat2"]


async def test_client_count_is_bounded() -> None:
    room = Room()
    for _ in range(ATTACHED_CLIENTS_MAX):
        room.attach("ada")
    with pytest.raises(ProtocolError, match=f"maximum {ATTACHED_CLIENTS_MAX}"):
        room.attach("ada")


async def test_command_is_forwarded_with_its_client_and_request_id() -> None:
    room = Room()
    seat, _ = room.attach("ada")
    seat.received(SubmitCommand(7, "heal"))
    assert room.asked == [("ada", 7, "heal", False)]
    with pytest.raises(ProtocolError, match="unexpected NodeEventBatch"):
        seat.received(NodeEventBatch(()))


async def test_command_burst_yields_to_the_event_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    """Commands take 1 ms each and run in order. The goodbye is handled after the commands that precede it."""
    room = Room()
    seat, _ = room.attach("ada")
    monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: len(room.asked) / 1_000)
    for number in range(30):
        seat.received(SubmitCommand(number, "heal"))
    seat.received(Goodbye())
    assert len(room.asked) == 1
    turns = 0
    while not room.departures:
        await asyncio.sleep(0)
        turns += 1
    assert [request for _, request, *_ in room.asked] == list(range(30))
    assert turns > 3


async def test_too_many_pending_commands_disconnect_the_client() -> None:
    room = Room()
    seat, _ = room.attach("ada")
    for number in range(2_001):
        seat.received(SubmitCommand(number, "heal"))
    with pytest.raises(ProtocolError, match="more than 2000 pending commands from ada"):
        seat.received(SubmitCommand(2_001, "heal"))
    seat.ended()
    await asyncio.sleep(0)
    assert len(room.asked) == 1


async def test_few_large_fault_plans_are_queued() -> None:
    """Each takes as much memory as a hundred other events."""
    pending = PendingEvents(capacity=1_000)
    plan = FaultPlanChanged(1, FaultPlan(1, (LinkFault("n1", "n2"),) * 2_450), ())
    kept = sum(pending.add(plan, coalesce=True) for _ in range(1_000))
    assert kept < 20
    assert pending.take(999) == (plan,) * kept
    assert pending.add(plan, coalesce=True)


async def test_observer_commands_are_marked_even_after_its_goodbye() -> None:
    room = Room()
    eve, _ = room.attach("eve", observer=True)
    eve.received(SubmitCommand(1, "heal"))
    eve.received(Goodbye())
    eve.received(SubmitCommand(2, "heal"))
    for _ in range(3):
        await asyncio.sleep(0)
    assert room.asked == [("eve", 1, "heal", True), ("eve", 2, "heal", True)]


# ---- reading slowly -----------------------------------------------------------------------------------------------


async def test_busy_client_is_sent_nothing_until_writable() -> None:
    room = Room()
    seat, party = room.attach("ada")
    seat.flush()
    party.busy = True
    told = len(party.heard)
    for at in range(1_000):
        room.event_hub.emit(state("n1", at), SupervisorTick(at, 0))
    room.event_hub.emit(_event(1_000))
    seat.flush()
    assert len(party.heard) == told
    party.busy = False
    seat.writable()
    assert party.heard[told:] == [state("n1", 999), SupervisorTick(999, 0), _event(1_000)]


async def test_steps_are_sent_before_later_events_and_missed_ones_are_counted() -> None:
    room = Room()
    seat, party = room.attach("ada")
    seat.received(SubscribeTrace())
    seat.flush()
    told = len(party.sent)

    def pass_on(body: bytes) -> None:
        room.seats.forward_trace_batch(turns := TraceBatch("n1", body), CONTROL.encode(turns))

    pass_on(b"a")
    pass_on(b"b")
    room.event_hub.emit(_event(1))
    seat.flush()
    assert party.sent[told:] == [TraceBatch("n1", b"a"), TraceBatch("n1", b"b"), EventBatch((_event(1),))]
    party.busy = True
    pass_on(b"c")
    party.busy = False
    pass_on(b"d")
    seat.flush()
    assert party.sent[-1] == TraceBatch("n1", b"d", dropped_count=1)


async def test_dropped_trace_batch_passes_on_the_drops_that_it_reported() -> None:
    room = Room()
    client, connection = room.attach("ada")
    client.received(SubscribeTrace())
    client.flush()
    dropped = TraceBatch("n1", b"a", 3)
    delivered = TraceBatch("n1", b"b", 2)

    connection.busy = True
    room.seats.forward_trace_batch(dropped, CONTROL.encode(dropped))
    connection.busy = False
    room.seats.forward_trace_batch(delivered, CONTROL.encode(delivered))
    client.flush()

    assert connection.sent[-1] == TraceBatch("n1", b"b", 3 + 1 + 2)


async def test_client_that_overflows_its_queue_is_disconnected() -> None:
    room = Room()
    seat, party = room.attach("ada")
    seat._pending = PendingEvents(capacity=5)
    party.busy = True
    room.event_hub.emit(*map(_event, range(6)))
    assert party.aborted


async def test_large_fault_plans_are_split_across_frames() -> None:
    """A script injects faults into 50 nodes 40 times in a row."""
    room = Room()
    seat, party = room.attach("ada")
    nodes = [f"n{number}" for number in range(1, 51)]
    links = tuple(LinkFault(a, b, loss=0.1, fault_id=1) for a in nodes for b in nodes if a != b)
    plans = [FaultPlanChanged(version, FaultPlan(version, links), ()) for version in range(1, 51)]
    assert sum(len(CONTROL.encode(EventBatch((plan,)))) for plan in plans) > FRAME_BYTES_MAX
    room.event_hub.emit(*plans)
    seat.flush()
    assert [event for event in party.heard if isinstance(event, FaultPlanChanged)] == plans


# ---- detaching -------------------------------------------------------------------------------------------------------


async def test_last_operator_stops_the_lab_and_stays_connected() -> None:
    room = Room()
    (ada, at_ada), (bob, at_bob) = room.attach("ada"), room.attach("bob")
    room.attach("eve", observer=True)
    ada.received(Goodbye())
    assert room.departures == []
    assert at_ada.closed
    bob.received(Goodbye())
    assert room.departures == ["last operator left"]
    assert not at_bob.closed  # it waits for the lab's final event
    bob.received(Goodbye())  # a repeated goodbye is ignored
    assert room.departures == ["last operator left"]


async def test_observer_cannot_stop_the_lab() -> None:
    room = Room()
    room.attach("ada")
    eve, at_eve = room.attach("eve", observer=True)
    eve.received(Goodbye(stops_lab=True))
    assert room.departures == []
    assert at_eve.closed


async def test_operator_can_stop_the_lab_for_everyone() -> None:
    room = Room()
    ada, _ = room.attach("ada")
    room.attach("bob")
    ada.received(Goodbye(stops_lab=True))
    assert room.departures == ["shutdown requested"]


async def test_broken_connection_detaches_the_client_once() -> None:
    room = Room(ends=False)
    ada, _ = room.attach("ada")
    room.attach("bob")
    ada.ended()
    ada.ended()
    assert room.event_hub.view.clients == ("bob",)
    assert room.departures == []
    again, _ = room.attach("ada")
    assert again.name == "ada"


async def test_close_flushes_and_disconnects_every_client() -> None:
    room = Room()
    ada, at_ada = room.attach("ada")
    at_ada.busy = True
    room.event_hub.emit(_event(5))

    def hang_up() -> None:
        at_ada.closed = True
        ada.ended()

    at_ada.close = hang_up  # type: ignore[method-assign]
    await room.seats.close(1.0)
    assert at_ada.closed
    assert _event(5) in at_ada.heard


async def test_paused_client_stays_attached_and_gets_a_fresh_view() -> None:
    room = Room()
    ada, at_ada = room.attach("ada")
    ada.received(PauseEvents(True))
    await asyncio.sleep(0)
    before = len(at_ada.sent)
    for number in range(30_000):  # more events than a client's queue holds
        room.event_hub.emit(CommandDone(number, "bob", number, "heal", True, ""))
    assert (room.event_hub.view.clients, at_ada.aborted, len(at_ada.sent)) == (("ada",), False, before)
    ada.received(PauseEvents(False))
    await asyncio.sleep(0)
    (welcome,) = at_ada.sent[before:]
    assert isinstance(welcome, Welcome)
    assert welcome.view == room.event_hub.view
    room.event_hub.emit(_event(30_000))
    ada.flush()
    assert at_ada.heard[-1] == _event(30_000)
    assert room.departures == []


async def test_paused_client_still_receives_lab_closed() -> None:
    room = Room()
    ada, at_ada = room.attach("ada")
    ada.received(PauseEvents(True))
    await asyncio.sleep(0)
    room.event_hub.emit(LabClosed(1, True, "over"))
    ada.flush(force=True)
    assert isinstance(at_ada.heard[-1], LabClosed)


@pytest.mark.parametrize(("observer", "expected"), [(False, (b"Zq7madeUp42", b"Zq7\xff")), (True, ())])
async def test_only_an_operator_receives_the_secrets(observer: bool, expected: tuple[bytes, ...]) -> None:
    client, connection = Room(secrets=("Zq7madeUp42", "Zq7\udcff")).attach(observer=observer)
    client.pause_events(True, EMPTY)
    client.pause_events(False, EMPTY)
    assert [message.secrets for message in connection.sent if isinstance(message, Welcome)] == [expected, expected]
