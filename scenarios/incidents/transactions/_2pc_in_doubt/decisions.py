"""The coordinator's decision log: a local file (which causes the incident) or a replicated store (which fixes it).

Invariants:
- The first decision for a transfer is final. `decide` returns that decision, which may differ from the requested one.
- A decision is durable before it is returned: fsynced to the file, or committed by a quorum.
- Any coordinator with access to the log may abort an undecided transfer (presumed abort). A local file is accessible
  only to the coordinator that wrote it.
"""

import asyncio
import os
from pathlib import Path
from typing import Protocol

import msgspec

from cluster.core.errors import OutcomeUnknown
from scenarios.backends.etcd.interface import Compare, Kv, Put, Refused
from scenarios.incidents.transactions._2pc_in_doubt.bank_database import Outcome
from scenarios.record_writer import LineFile

_RETRY_S = 0.05


class DecisionLog(Protocol):
    """The durable record of whether each transfer commits or aborts."""

    async def decide(self, txn: str, wanted: Outcome) -> Outcome:
        """Propose the outcome `wanted` for the transfer `txn`, and return the final decision once it is durable."""


class LocalDecisionLog:
    """A file with one decision per line. An incomplete last line was never acknowledged and is truncated."""

    def __init__(self, path: Path) -> None:
        content = path.read_bytes() if path.exists() else b""
        complete = content[: content.rfind(b"\n") + 1]
        if len(complete) < len(content):
            os.truncate(path, len(complete))
        lines = (msgspec.json.decode(line) for line in complete.splitlines())
        self._decisions: dict[str, Outcome] = {line["txn"]: line["outcome"] for line in lines}
        self._file = LineFile(path)

    async def decide(self, txn: str, wanted: Outcome) -> Outcome:
        if txn not in self._decisions:
            self._file.write({"txn": txn, "outcome": wanted})
            self._file.sync()
            self._decisions[txn] = wanted
        return self._decisions[txn]


class ReplicatedDecisionLog:
    """One key per transfer, created only if absent, so competing coordinators agree on the first decision."""

    def __init__(self, kv: Kv, prefix: str) -> None:
        self._kv = kv
        self._prefix = prefix

    async def decide(self, txn: str, wanted: Outcome) -> Outcome:
        key = f"{self._prefix}decision/{txn}"
        absent = Compare(key, "create", "=", 0)
        while True:
            try:
                if (await self._kv.txn((absent,), (Put(key, wanted),))).succeeded:
                    return wanted
                entry = await self._kv.get(key)
                assert entry is not None
                return "commit" if entry.value == "commit" else "abort"
            except Refused, OutcomeUnknown:
                # Retrying is safe: if the earlier write succeeded, the retry reads it back.
                await asyncio.sleep(_RETRY_S)
