"""An observer process that dumps the on-disk data of ring store nodes, so that it can be checked after the run.

The ring store is the built-in Cassandra-style database. Its files are read directly, because a query could trigger read
repair and change the state being observed.

Process arguments: `nodes`, and `at_ms`, the delay after this process starts. The backend must be named `db`.

The output goes to this process's *ledger*, an append-only file of records. For each node, the ledger gets one `removal`
record per peer that the node removed from the ring. It also gets one `held` record, the dump, which contains:
    cells: A list of `[key, column, write timestamp, value]`.
    from_ns: When reading began. Writes acknowledged later may be missing.
    fields: How many data items the cells hold in total. The lww-lost-update incident compares this with the number of
        profile fields that were written.
"""

import asyncio
from typing import Any

import msgspec

from scenarios.backends.ringstore.rowfile import read_removals, read_rows
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.record_writer import now_ns

BACKEND = "db"


async def main(process: Process) -> None:
    ledger = Ledger.open(process.ledger_path, process.tasks)
    await process.wait_for_start()
    await asyncio.sleep(process.args["at_ms"] / 1_000)
    appends = []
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
        appends.append(ledger.append("held", node=node, from_ns=from_ns, fields=fields, cells=cells))
        for other, epoch, at_us in read_removals(path):
            appends.append(ledger.append("removal", by=node, of=other, epoch=epoch, decided_ns=at_us * 1_000))
    # Commit all nodes together: if the run ended after only some, the rows of the others would look lost.
    await asyncio.gather(*appends)


def _count_fields(value: str | None) -> int:
    """Count the data items in a cell: 0 if it was deleted, the members of a JSON object, and otherwise 1."""
    if value is None or not value.startswith("{"):
        return int(value is not None)
    return len(msgspec.json.decode(value, type=dict[str, Any]))
