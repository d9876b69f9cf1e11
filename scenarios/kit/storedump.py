"""Somebody from outside who writes down what every node of a replicated store has on its disk: each cell, and whom it has removed
from the ring.

Law 1: it reads the files and asks no node: what a replica answers could be repaired while it answers.
Law 2: a line says from when on the file was read: what was confirmed later may not be in it.
Law 3: `fields` is what somebody would count who looks at the rows: a value that is an object has as many as it has names.

Args: `at_ms` (after the start), `nodes`.
"""

from __future__ import annotations

import asyncio
from typing import Any

import msgspec

from cluster.backends.ringstore.rowfile import read_removals, read_rows
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.lines import now_ns

BACKEND = "db"


async def main(process: Process) -> None:
    ledger = Ledger.open(process.ledger_path, process.tasks)
    await process.go()
    await asyncio.sleep(process.args["at_ms"] / 1_000)
    for node in process.args["nodes"]:
        path = process.work / BACKEND / f"{node}.db"
        from_ns = now_ns()
        rows = read_rows(path)
        cells = [
            [key, column, cell.stamp, cell.value]
            for key, row in sorted(rows.items())
            for column, cell in sorted(row.items())
        ]
        fields = sum(_fields(cell.value) for row in rows.values() for cell in row.values())
        await ledger.append("held", node=node, from_ns=from_ns, fields=fields, cells=cells)
        for other, epoch, at_us in read_removals(path):
            await ledger.append("removal", by=node, of=other, epoch=epoch, decided_ns=at_us * 1_000)


def _fields(value: str | None) -> int:
    if value is None or not value.startswith("{"):
        return int(value is not None)
    return len(msgspec.json.decode(value, type=dict[str, Any]))
