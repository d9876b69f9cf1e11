"""A bank: a participant in cross-bank transfers (2PC or saga) that also handles transfers between its own accounts.

Runs as the processes `banka` and `bankb`.

This process behaves the same with and without the incident's fix.

In 2PC, the bank prepares a transfer by locking the account and voting yes. The transfer is then in doubt until the
coordinator's decision arrives. In a saga, the debit and the credit are separate steps, and each commits at once.

Invariants:
- After voting yes, the bank neither commits nor aborts until the coordinator decides, unless `heuristic` is "abort".
- A request for a locked account waits for up to `lock_wait_ms` and then fails.
- Every entry of the database log is copied to the ledger, in order, before the response is sent. Entries that a crash
  kept out of the ledger are copied at the next start.

Process args:
    accounts, cents: The number of accounts and the initial balance of each.
    lock_scope: "row" or "table".
    lock_wait_ms: The lock wait timeout.
    heuristic, heuristic_ms: If `heuristic` is "abort", the bank aborts a transfer after `heuristic_ms` in doubt.
"""

import asyncio
from typing import Any

from scenarios.incidents.transactions._2pc_in_doubt.bank_database import BankDatabase, Entry, Outcome, TransferPart
from scenarios.kit.ledger import Ledger
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, Handler, serve

CONFLICT = 409  # a no vote, or a conflict with an earlier outcome
ACCOUNT_LOCKED = 423  # the wait for the account's lock timed out
HEURISTIC_DECIDER = "heuristic"  # recorded as the decider (`by`) when the bank aborts without the coordinator
StatusAndBody = tuple[int, dict[str, Any]]


async def main(process: Process) -> None:
    args = process.args
    accounts = {account_name(process.name, number): args["cents"] for number in range(1, args["accounts"] + 1)}
    database = BankDatabase(
        str(process.work_dir / f"{process.name}.sqlite"), accounts, one_lock=args["lock_scope"] == "table"
    )
    bank = Bank(database, Ledger.open(process.ledger_path, process.tasks), args["lock_wait_ms"] / 1_000)
    await bank.recover_ledger()
    if args["heuristic"] == "abort":
        process.tasks.create_task(bank.abort_heuristically(args["heuristic_ms"] / 1_000))
    await serve(process.socket_path(process.name), bank.rpc_handlers, process.tasks)
    await process.serve_forever()


def account_name(bank: str, number: int) -> str:
    """Return an account's name: `A3` for the third account of banka."""
    return f"{bank[-1].upper()}{number}"


def bank_of(account: str) -> str:
    """Return the bank that holds an account: `banka` for `A3`."""
    return f"bank{account[0].lower()}"


class Bank:
    """The bank's RPC handlers and its lock waits."""

    def __init__(self, database: BankDatabase, ledger: Ledger, lock_wait_s: float) -> None:
        self._database = database
        self._ledger = ledger
        self._lock_wait_s = lock_wait_s
        self._unlocked = asyncio.Event()

    @property
    def rpc_handlers(self) -> dict[str, Handler]:
        """The handlers by RPC method name."""
        return {
            "prepare": self.prepare,
            "resolve": self.resolve,
            "in_doubt": self.list_in_doubt,
            "move": self.transfer_locally,
            "step": self.run_saga_step,
        }

    async def recover_ledger(self) -> None:
        """Copy the log entries that are missing from the ledger after a crash."""
        for entry in self._database.read_log(self._ledger.count):
            await self._append_to_ledger(entry)

    async def prepare(self, args: dict[str, Any]) -> StatusAndBody:
        """Vote on a transfer; 200 means yes. A repeated request for a prepared transfer gets the same vote."""
        part = TransferPart(args["txn"], args["account"], args["cents"])
        if self._database.transfer_state(part.id) == "":
            holder = await self._wait_until_unlocked(part.account)
            # The transfer may have been aborted during the wait.
            if self._database.transfer_state(part.id) == "":
                await self._append_to_ledger(
                    self._database.vote_no(part, "lock", holder=holder) if holder else self._database.prepare(part)
                )
        return (OK if self._database.transfer_state(part.id) == "prepared" else CONFLICT), {}

    async def resolve(self, args: dict[str, Any]) -> StatusAndBody:
        """Apply the coordinator's decision. Respond with 409 if this bank already has a different outcome."""
        outcome: Outcome = args["outcome"]
        await self._apply_outcome(args["txn"], outcome, args["caller"])
        state = self._database.transfer_state(args["txn"])
        return (OK if (state == "committed") == (outcome == "commit") else CONFLICT), {"state": state}

    async def list_in_doubt(self, _args: dict[str, Any]) -> StatusAndBody:
        """Return the transfers that are prepared but not yet resolved."""
        return OK, {"txns": [part.id for part in self._database.in_doubt_parts()]}

    async def transfer_locally(self, args: dict[str, Any]) -> StatusAndBody:
        """Transfer money between two accounts of this bank."""
        holder = await self._wait_until_unlocked(args["source"], args["target"])
        if holder:
            await self._append_to_ledger(self._database.log_lock_timeout(args["txn"], args["source"], holder))
            return ACCOUNT_LOCKED, {"holder": holder}
        entry = self._database.transfer_locally(args["txn"], args["source"], args["target"], args["cents"])
        await self._append_to_ledger(entry)
        return (OK if entry.kind == "moved" else CONFLICT), {}

    async def run_saga_step(self, args: dict[str, Any]) -> StatusAndBody:
        """Run one saga step. A repeated request has no effect and gets the same response."""
        part = TransferPart(args["txn"], args["account"], args["cents"])
        entry = self._database.apply_saga_step(part, args["step"])
        if entry is not None:
            await self._append_to_ledger(entry)
        return (OK if self._database.was_step_applied(part.id, args["step"]) else CONFLICT), {}

    async def abort_heuristically(self, timeout_s: float) -> None:
        """Run forever, and abort each transfer that stays in doubt for `timeout_s`. The other bank may still commit."""
        in_doubt_since_s: dict[str, float] = {}
        while True:
            now = asyncio.get_running_loop().time()
            in_doubt_since_s = {part.id: in_doubt_since_s.get(part.id, now) for part in self._database.in_doubt_parts()}
            for txn in [txn for txn, since_s in in_doubt_since_s.items() if now - since_s >= timeout_s]:
                await self._apply_outcome(txn, "abort", HEURISTIC_DECIDER)
            await asyncio.sleep(timeout_s / 20)

    async def _apply_outcome(self, txn: str, outcome: Outcome, decider: str) -> None:
        entry = self._database.resolve(txn, outcome, decider)
        if entry is not None:
            self._unlocked.set()
            self._unlocked = asyncio.Event()
            await self._append_to_ledger(entry)

    async def _wait_until_unlocked(self, *accounts: str) -> str | None:
        """Wait until the accounts are unlocked and return None. On timeout, return the transfer that holds the lock.

        This method takes no lock. The caller must use the accounts before its next `await`, at which another task could
        lock them.
        """
        try:
            async with asyncio.timeout(self._lock_wait_s):
                while self._database.lock_holder(*accounts):
                    await self._unlocked.wait()
        except TimeoutError:
            return self._database.lock_holder(*accounts)
        return None

    async def _append_to_ledger(self, entry: Entry) -> None:
        """Append an entry to the ledger. Do not `await` between a change and this call, or entries may be reordered."""
        await self._ledger.append(entry.kind, **entry.fields)
