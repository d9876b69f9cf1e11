"""An observer process that copies the on-disk data of ring store nodes to its ledger, for the oracle to check.

The ring store is the built-in Cassandra-style database.

Process arguments: `nodes`, and `at_ms`, the delay after the start of the run. The backend must be named `db`.

For each node, the ledger gets one `held` record with the node's data, and one `removal` record for each peer that the
node removed from the ring. A `held` record has these fields:
    cells: A list of `[key, column, write timestamp, value]`.
    from_ns: When reading began. Writes acknowledged later may be missing.
    fields: The number of values in `cells`. A deleted value counts as 0, a JSON object as its number of members, and
        any other value as 1.

The files are read directly, because a query could trigger read repair and change the state being observed.
"""

from __future__ import annotations

import asyncio
from typing import Any

import msgspec

from cluster.backends.ringstore.rowfile import read_removals, read_rows
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.record_writer import now_ns

BACKEND = "db"


async def main(process: Process) -> None:
    ledger = Ledger.open(process.ledger_path, process.tasks)
    await process.wait_for_start()
    await asyncio.sleep(process.args["at_ms"] / 1_000)
    for node in process.args["nodes"]:
        path = process.work_dir / BACKEND / f"{node}.db"
        from_ns = now_ns()
        rows = read_rows(path)
        cells = [
            [key, column, cell.stamp, cell.value]
            for key, row in sorted(rows.items())
            for column, cell in sorted(row.items())
        ]
        fields = sum(_count_fields(cell.value) for row in rows.values() for cell in row.values())
        await ledger.append("held", node=node, from_ns=from_ns, fields=fields, cells=cells)
        for other, epoch, at_us in read_removals(path):
            await ledger.append("removal", by=node, of=other, epoch=epoch, decided_ns=at_us * 1_000)


def _count_fields(value: str | None) -> int:
    """Return a cell's contribution to the `fields` count of a `held` record."""
    if value is None or not value.startswith("{"):
        return int(value is not None)
    return len(msgspec.json.decode(value, type=dict[str, Any]))
