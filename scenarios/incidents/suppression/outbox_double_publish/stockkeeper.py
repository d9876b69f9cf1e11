"""The inventory service: it consumes order events and decrements the stock for each one.

Runs as the process `inventory`.

Broken variant: every delivery is applied, including duplicates. Fixed variant (`consumer_dedup=on`): events that were
already processed are dropped.

Invariants:
- With `dedup_store=same_txn`, the decrement and the deduplication record commit in one transaction.
- The service acknowledges an event only after its effect is durable, which gives at-least-once delivery.
- A decrement that committed just before a crash is added to the ledger after the restart.

Process args:
    bus, qos: The message bus and its MQTT quality of service level ("1" or "2").
    stock: The initial number of units.
    pick_ms: The processing time per event.
    dedup_store: Where processed events are recorded: in the stock's database ("same_txn"), or in "memory", which a
        crash erases.
    dedup_by: What identifies a duplicate: the "event_id", or a hash of the order's "payload".
"""

import asyncio
import hashlib
from pathlib import Path
from typing import Any

import msgspec

from scenarios.incidents.suppression.outbox_double_publish.relay import END_OF_STREAM, FINISHED_FILE, TOPIC
from scenarios.kit import ledger_outbox
from scenarios.kit.bus import Delivery, open_bus
from scenarios.kit.database import open_db, transaction
from scenarios.kit.ledger import Ledger
from scenarios.kit.ledger_outbox import Entry
from scenarios.kit.process import Process

_SCHEMA = (
    "CREATE TABLE IF NOT EXISTS stock (one INTEGER PRIMARY KEY CHECK (one = 1), units INTEGER NOT NULL)",
    "CREATE TABLE IF NOT EXISTS processed (key TEXT PRIMARY KEY)",
)


async def main(process: Process) -> None:
    args = process.args
    by_payload = args["dedup_by"] == "payload"
    in_memory = args["dedup_store"] == "memory"
    stock = Stock(
        process.work_dir / "inventory.sqlite",
        round(args["stock"]),
        dedups_by_payload=by_payload,
        dedups_in_memory=in_memory,
    )
    ledger = await stock.open_ledger(process)
    async with open_bus(process, args["bus"], qos=int(args["qos"]), auto_ack=False) as bus:
        await bus.subscribe(TOPIC)
        await process.wait_for_start()
        if args["qos"] == "2" and (process.work_dir / FINISHED_FILE).exists():
            # The crash may also have lost the relay's marker. Without one, the lost events would never be counted.
            await bus.publish(TOPIC, END_OF_STREAM)
        while (delivery := await bus.next()).body != END_OF_STREAM:
            await _handle_delivery(process, stock, ledger, delivery)
            await bus.ack(delivery)
        await bus.ack(delivery)


async def _handle_delivery(process: Process, stock: Stock, ledger: Ledger, delivery: Delivery) -> None:
    event = delivery.body["event"]
    process.trace("inv.delivered", of=event, message=delivery.id)
    await asyncio.sleep(process.args["pick_ms"] / 1_000)
    dedup = process.setting("consumer_dedup") == "on"
    entry = stock.apply_event(event, delivery.body["order"], delivery.id, dedup=dedup)
    await entry.append_to(ledger)
    await process.failpoint("inv.after_apply_before_ack", of=event)


class Stock:
    """The stock level in SQLite, and the deduplication keys of the events that were processed.

    A key is the event's ID, or a hash of the order with `dedups_by_payload`. The keys are stored in the same database,
    or only in memory with `dedups_in_memory`.
    """

    def __init__(
        self, path: Path, units: int, *, dedups_by_payload: bool = False, dedups_in_memory: bool = False
    ) -> None:
        self._db = open_db(path, ledger_outbox.SCHEMA, *_SCHEMA)
        self._db.execute("INSERT OR IGNORE INTO stock VALUES (1, ?)", (units,))
        self._dedups_by_payload = dedups_by_payload
        self._seen: set[str] | None = set() if dedups_in_memory else None

    async def open_ledger(self, process: Process) -> Ledger:
        """Open the process's ledger, and append the entries that a crash left in the database but not in the ledger."""
        return await ledger_outbox.open_ledger(process, self._db)

    def apply_event(self, event: str, order: dict[str, Any], message: str, *, dedup: bool) -> Entry:
        """Decrement the stock for an event, and return the ledger entry: "decremented" or "dropped".

        `event` is the event's ID, and `message` the bus's ID for this delivery. With `dedup`, an event that was already
        processed is dropped.
        """
        key = _hash_payload(order) if self._dedups_by_payload else event
        fields = {"event": event, "message": message}
        with transaction(self._db):
            # Record the key even without `dedup`, so that enabling it during a run recognizes earlier events.
            if not self._mark_processed(key) and dedup:
                return Entry("dropped", fields)
            self._db.execute("UPDATE stock SET units = units - 1")
            remaining = self._db.execute("SELECT units FROM stock").fetchone()[0]
            return ledger_outbox.insert_entry(self._db, "decremented", {**fields, "stock": remaining})

    def _mark_processed(self, dedup_key: str) -> bool:
        """Record a key and return whether it was new. Call this inside the transaction."""
        if self._seen is None:
            return self._db.execute("INSERT OR IGNORE INTO processed VALUES (?)", (dedup_key,)).rowcount == 1
        is_new = dedup_key not in self._seen
        self._seen.add(dedup_key)
        return is_new

    def close(self) -> None:
        self._db.close()


def _hash_payload(order: dict[str, Any]) -> str:
    return hashlib.sha256(msgspec.json.encode(order, order="deterministic")).hexdigest()
