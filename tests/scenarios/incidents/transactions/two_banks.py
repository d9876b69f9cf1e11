"""Two real in-process banks, and a process stub whose failpoints are functions and whose trace is a list."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from cluster.core.errors import OutcomeUnknown
from scenarios.incidents.transactions._2pc_in_doubt.bank import Bank
from scenarios.incidents.transactions._2pc_in_doubt.bank_database import BankDatabase
from scenarios.kit.ledger import Ledger
from scenarios.kit.rpc import Response

PARTS = {"banka": {"account": "A1", "cents": -30}, "bankb": {"account": "B1", "cents": 30}}


class Killed(Exception):
    """Raised at a failpoint to simulate a coordinator crash."""


class DirectCaller:
    """A `Caller` without a connection. With `drops_responses`, requests take effect but their responses are lost."""

    def __init__(self, bank: Bank) -> None:
        self._bank = bank
        self.drops_responses = False

    async def call(self, method: str, **args: Any) -> Response:
        status, body = await self._bank.rpc_handlers[method](args)
        if self.drops_responses:
            raise OutcomeUnknown("no answer")
        return Response(0, status, body)

    call_until_answered = call


class ProcessStub:
    """A process stub. `at` maps failpoints to actions."""

    name = "c1"

    def __init__(self, at: dict[str, Callable[[], Awaitable[None]]] | None = None) -> None:
        self._at = at or {}
        self.events: list[tuple[str, str]] = []

    def trace(self, event: str, *, txn: str, **_fields: Any) -> None:
        self.events.append((event, txn))

    async def failpoint(self, event: str, *, txn: str) -> None:
        self.trace(event, txn=txn)
        if event in self._at:
            await self._at[event]()


async def crash() -> None:
    raise Killed


class _Over(Exception):
    pass


class TwoBanks:
    def __init__(self, root: Path, tasks: asyncio.TaskGroup) -> None:
        self.databases = {
            bank: BankDatabase(str(root / f"{bank}.sqlite"), {f"{bank[-1].upper()}{n}": 100 for n in (1, 2)})
            for bank in PARTS
        }
        ledgers = {bank: Ledger.open(root / "ledger" / f"{bank}.jsonl", tasks) for bank in PARTS}
        self.peers = {
            bank: DirectCaller(Bank(database, ledgers[bank], 30.0)) for bank, database in self.databases.items()
        }

    def states(self, txn: str) -> tuple[str, ...]:
        return tuple(database.transfer_state(txn) for database in self.databases.values())

    def balances(self) -> tuple[int | None, ...]:
        """Return the balances of A1 and B1."""
        return self.databases["banka"].balance("A1"), self.databases["bankb"].balance("B1")


@asynccontextmanager
async def two_banks(root: Path) -> AsyncIterator[TwoBanks]:
    try:
        async with asyncio.TaskGroup() as tasks:
            banks = TwoBanks(root, tasks)
            yield banks
            raise _Over
    except* _Over:
        for database in banks.databases.values():
            database.close()
