"""The event hub delivers events in one order, and wakes a waiter when its condition holds."""

import asyncio

import pytest

from cluster.lab.supervisor.event_hub import EventHub
from cluster.telemetry.events import Event, SupervisorTick
from tests.cluster.telemetry.sample_events import opened, process


def test_event_emitted_by_a_listener_is_delivered_after_the_pending_ones() -> None:
    event_hub = EventHub()
    first: list[int] = []
    second: list[int] = []

    def answering(event: Event) -> None:
        first.append(event.at_us)
        if event.at_us < 3:
            event_hub.emit(SupervisorTick(event.at_us + 10, 0))

    event_hub.listen(answering)
    event_hub.listen(lambda event: second.append(event.at_us))
    event_hub.emit(SupervisorTick(1, 0), SupervisorTick(2, 0))
    assert first == second == [1, 2, 11, 12]
    assert event_hub.view.now_us == 12


def test_view_is_updated_before_listeners_run() -> None:
    event_hub = EventHub()
    seen: list[str] = []
    event_hub.emit(opened())
    event_hub.listen(lambda _: seen.append(event_hub.view.nodes["n1"].process))
    event_hub.emit(process("n1", "up", 1), process("n1", "down", 2))
    assert seen == ["up", "down"]


def test_failing_listener_does_not_block_later_events() -> None:
    event_hub = EventHub()

    def failing(event: Event) -> None:
        if event.at_us == 1:
            raise ValueError("a defect")

    told: list[int] = []
    event_hub.listen(failing)
    event_hub.listen(lambda event: told.append(event.at_us))
    with pytest.raises(ValueError, match="a defect"):
        event_hub.emit(SupervisorTick(1, 0), SupervisorTick(2, 0))
    event_hub.emit(SupervisorTick(3, 0))
    assert told == [2, 3]


async def test_until_returns_when_the_condition_holds() -> None:
    event_hub = EventHub()
    event_hub.emit(opened())
    assert await event_hub.wait_until(lambda view: view.lab is not None, 1)  # at once
    waiting = asyncio.create_task(event_hub.wait_until(lambda view: view.now_us >= 5, 60_000_000))
    await asyncio.sleep(0)
    event_hub.emit(SupervisorTick(4, 0))
    assert not waiting.done()
    event_hub.emit(SupervisorTick(5, 0))
    assert await waiting


async def test_until_times_out_and_removes_its_condition() -> None:
    event_hub = EventHub()
    assert not await event_hub.wait_until(lambda view: view.lab is not None, 1)
    assert event_hub._waiting_conditions == []
