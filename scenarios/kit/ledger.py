"""The ledger: a durable, hash-chained, append-only log of a service's side effects, such as charges.

Each record contains the hash of the previous one. After the run, the incident's oracle (its checker) reads the ledgers
to find violations.

Invariants:
- `append` returns only after its record is on disk. Await it before acknowledging the effect.
- A ledger has one writer. Concurrent appends share one fsync (group commit).
- A restarted process continues the chain. A partial last line was never acknowledged, and is truncated.
"""

import asyncio
import os
from pathlib import Path
from typing import Any

from scenarios.record_writer import GENESIS_HASH, LineFile, digest, encode, now_ns

PENDING_MAX = 10_000  # the maximum number of appends that wait for their fsync


class Ledger:
    """A ledger file with one JSON record per line. Create it with `Ledger.open`, which also starts the writer."""

    def __init__(self, path: Path) -> None:
        self._last_digest, self._count = _recover_tail(path)
        self._file = LineFile(path)
        self._pending: list[tuple[bytes, asyncio.Future[None]]] = []
        self._lines_waiting = asyncio.Event()

    @classmethod
    def open(cls, path: Path, tasks: asyncio.TaskGroup) -> Ledger:
        """Open or create the ledger at `path`, usually `process.ledger_path`, and start its writer in `tasks`."""
        ledger = cls(path)
        tasks.create_task(ledger._run_group_commits())
        return ledger

    @property
    def count(self) -> int:
        """The number of records appended, including those from before a restart."""
        return self._count

    async def append(self, kind: str, **fields: Any) -> None:
        """Append a record, and wait until it is durable.

        The record has `seq`, `mono_ns`, `prev_sha`, `kind` and the JSON-serializable `fields`. At most `PENDING_MAX`
        appends may be waiting at once.
        """
        assert len(self._pending) < PENDING_MAX
        chained = {"seq": self._count, "mono_ns": now_ns(), "prev_sha": self._last_digest, "kind": kind, **fields}
        line = encode(chained)
        self._last_digest = digest(line)
        self._count += 1
        durable: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._pending.append((line, durable))
        self._lines_waiting.set()
        await durable

    async def _run_group_commits(self) -> None:
        """Write all pending records with one fsync and wake their callers, forever."""
        while True:
            await self._lines_waiting.wait()
            self._lines_waiting.clear()
            group = self._pending
            self._pending = []
            self._file.write_raw(b"".join(line for line, _ in group))
            self._file.sync()
            for _, durable in group:
                if not durable.done():
                    durable.set_result(None)


def _recover_tail(path: Path) -> tuple[str, int]:
    """Truncate a partial last line, and return the digest of the last complete line and the line count."""
    if not path.exists():
        return GENESIS_HASH, 0
    content = path.read_bytes()
    complete_lines = content[: content.rfind(b"\n") + 1]
    if len(complete_lines) < len(content):
        os.truncate(path, len(complete_lines))
    lines = complete_lines.splitlines()
    return (digest(lines[-1]) if lines else GENESIS_HASH), len(lines)
