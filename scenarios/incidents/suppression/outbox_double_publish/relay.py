"""The outbox relay: it publishes order events from the outbox table to the message bus, until none are left.

Runs as the process `relay`.

The order service writes one outbox row per event (see `outbox.py`). For each batch of rows, the relay takes two steps:
it publishes the events, and it marks the rows as published. A message counts as published only once the bus has
acknowledged it.

The incident's fix does not change the relay, because neither order of the steps is safe against a crash between them.
Publishing first duplicates the batch, and marking first loses it.

Process args:
    bus, qos: The message bus and its MQTT quality of service level ("1" or "2").
    mark: Mark rows "after" or "before" publishing them.
    batch, poll_ms: The batch size and the delay between batches.
"""

import asyncio

from scenarios.incidents.suppression.outbox_double_publish.orders import DATABASE_FILE
from scenarios.incidents.suppression.outbox_double_publish.outbox import Outbox, Row
from scenarios.kit.bus import Bus, open_bus
from scenarios.kit.process import Process

TOPIC = "orders"
END_OF_STREAM = {"over": True}  # lets the consumer exit
FINISHED_FILE = "relay.finished"  # exists once the bus has accepted the last event


async def main(process: Process) -> None:
    args = process.args
    outbox = Outbox(process.work_dir / DATABASE_FILE)
    async with open_bus(process, args["bus"], qos=int(args["qos"]), auto_ack=True) as bus:
        relay = Relay(process, outbox, bus)
        await process.wait_for_start()
        while rows := outbox.unpublished_rows(args["batch"]):
            await relay.relay_batch(rows)
            await asyncio.sleep(args["poll_ms"] / 1_000)
        (process.work_dir / FINISHED_FILE).touch()
        await bus.publish(TOPIC, END_OF_STREAM)


class Relay:
    """Publishes and marks one batch at a time, in the configured order."""

    def __init__(self, process: Process, outbox: Outbox, bus: Bus) -> None:
        self._process = process
        self._outbox = outbox
        self._bus = bus
        self._steps = [self._publish, self._mark] if process.args["mark"] == "after" else [self._mark, self._publish]

    async def relay_batch(self, rows: list[Row]) -> None:
        """Publish and mark a batch in the configured order, with a failpoint for injecting a crash in between."""
        first, second = self._steps
        await first(rows)
        await self._process.failpoint("outbox.between_publish_and_mark", events=[row.event for row in rows])
        await second(rows)
        self._process.trace("outbox.passed_on", events=[row.event for row in rows])

    async def _publish(self, rows: list[Row]) -> None:
        for row in rows:
            value = {"event": row.event, "row": row.row}
            index = self._process.history.invoke("publish", value)
            await self._bus.publish(TOPIC, {"event": row.event, "order": row.body})
            self._process.history.ok(index, "publish", value)

    async def _mark(self, rows: list[Row]) -> None:
        self._outbox.mark_published(rows)
        for row in rows:
            self._process.trace("outbox.marked", of=row.event)
