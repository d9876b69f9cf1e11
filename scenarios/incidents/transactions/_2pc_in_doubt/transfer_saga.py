"""Cross-bank transfers as sagas (`protocol=saga`): debit, then credit, and reverse the debit if the credit fails.

There are no locks or votes. Between the steps, the money is in neither account; the total is only eventually
consistent.

Invariants:
- A saga is logged before its first step and removed after its last, so the log lists every unfinished saga.
- Banks deduplicate steps by saga and step name, so a saga is resumed by running it again from the start.

Source: Garcia-Molina and Salem, "Sagas" (1987).
"""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Protocol

import msgspec

from scenarios.backends.etcd.interface import Kv, Refused
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RpcClient
from scenarios.record_writer import LineFile

_RETRY_S = 0.05
# A transfer's debit and credit, by bank name. Each has an `account` and an amount in `cents`, negative for the debit.
Parts = dict[str, dict[str, Any]]


class SagaLog(Protocol):
    """The durable list of unfinished sagas, from which a coordinator resumes after a crash. `txn` is a saga's ID."""

    async def begin(self, txn: str, parts: Parts) -> None: ...

    async def end(self, txn: str) -> None: ...

    async def open(self) -> dict[str, Parts]:
        """Return the open sagas by ID: those that have begun but not ended."""


class LocalSagaLog:
    """A saga log in a local file, with one line when a saga begins and one when it ends."""

    def __init__(self, path: Path) -> None:
        content = path.read_bytes() if path.exists() else b""
        self._open: dict[str, Parts] = {}
        for line in map(msgspec.json.decode, content[: content.rfind(b"\n") + 1].splitlines()):
            if line["parts"] is None:
                self._open.pop(line["txn"], None)
            else:
                self._open[line["txn"]] = line["parts"]
        self._file = LineFile(path)

    async def begin(self, txn: str, parts: Parts) -> None:
        self._append_line(txn, parts)
        self._open[txn] = parts

    async def end(self, txn: str) -> None:
        self._append_line(txn, None)
        self._open.pop(txn, None)

    async def open(self) -> dict[str, Parts]:
        return dict(self._open)

    def _append_line(self, txn: str, parts: Parts | None) -> None:
        self._file.write({"txn": txn, "parts": parts})
        self._file.sync()


class ReplicatedSagaLog:
    """A saga log in the replicated store, with one key per open saga."""

    def __init__(self, kv: Kv, prefix: str) -> None:
        self._kv = kv
        self._prefix = f"{prefix}saga/"

    async def begin(self, txn: str, parts: Parts) -> None:
        while True:
            try:
                await self._kv.put(self._prefix + txn, msgspec.json.encode(parts).decode())
            except Refused, OutcomeUnknown:
                await asyncio.sleep(_RETRY_S)  # the write is idempotent
            else:
                return

    async def end(self, txn: str) -> None:
        while True:
            try:
                await self._kv.delete(self._prefix + txn)
            except Refused, OutcomeUnknown:
                await asyncio.sleep(_RETRY_S)
            else:
                return

    async def open(self) -> dict[str, Parts]:
        while True:
            try:
                entries = await self._kv.prefix(self._prefix)
            except Refused:
                await asyncio.sleep(_RETRY_S)
            else:
                return {item.key.removeprefix(self._prefix): msgspec.json.decode(item.value) for item in entries}


class TransferSaga:
    """Runs transfers as sagas, with the same interface as `TwoPhaseCommit`."""

    def __init__(self, process: Process, log: SagaLog, banks: Mapping[str, RpcClient]) -> None:
        self._process = process
        self._log = log
        self._banks = banks
        self._in_progress: set[str] = set()

    async def transfer(self, txn: str, parts: Parts) -> bool:
        """Log and run a transfer. Return whether both the debit and the credit were applied."""
        await self._log.begin(txn, parts)
        return await self._run_steps(txn, parts)

    async def sweep(self) -> None:
        """Resume the sagas that a crashed coordinator left open."""
        orphans = {txn: parts for txn, parts in (await self._log.open()).items() if txn not in self._in_progress}
        await asyncio.gather(*(self._run_steps(txn, parts) for txn, parts in orphans.items()))

    async def _run_steps(self, txn: str, parts: Parts) -> bool:
        """Run a saga's steps: debit ("take"), credit ("give") and, if the credit fails, the reversal ("give_back")."""
        self._in_progress.add(txn)
        try:
            (source, debit), (target, credit) = sorted(parts.items(), key=lambda part: part[1]["cents"])
            succeeded = await self._request_step(source, txn, "take", debit)
            if succeeded:
                await self._process.failpoint("saga.money_nowhere", txn=txn)
                succeeded = await self._request_step(target, txn, "give", credit)
                if not succeeded:
                    refunded = await self._request_step(source, txn, "give_back", {**debit, "cents": -debit["cents"]})
                    assert refunded, "reversing a debit cannot fail"
            await self._log.end(txn)
        finally:
            self._in_progress.discard(txn)
        return succeeded

    async def _request_step(self, bank: str, txn: str, step: str, part: dict[str, Any]) -> bool:
        """Request one saga step from a bank, retrying until it responds. Return whether the step was applied."""
        return (await self._banks[bank].call_until_answered("step", txn=txn, step=step, **part)).status == OK
