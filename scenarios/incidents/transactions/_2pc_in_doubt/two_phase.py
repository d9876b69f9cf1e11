"""Two-phase commit across two banks: collect the votes, log the decision, and send it to both.

A transfer is in doubt at a bank that has voted yes but has not received the decision. An in-doubt transfer is orphaned
if this coordinator is not currently running it, for example because the transfer began before a crash.

Invariants:
- The decision is durable before any bank receives it. The first logged decision for a transfer is final.
- A decision is retried until every bank has acknowledged it.
- `sweep` aborts an orphaned transfer only if the log has no decision for it. Otherwise it sends the logged decision.

Source: Gray and Lamport, "Consensus on Transaction Commit" (2006), §2, for the protocol and where it blocks.
"""

import asyncio
from collections.abc import Mapping
from typing import Any

from scenarios.incidents.transactions._2pc_in_doubt.bank_database import Outcome
from scenarios.incidents.transactions._2pc_in_doubt.decisions import DecisionLog
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, RpcClient


class TwoPhaseCommit:
    """The coordinator side of two-phase commit. Decisions are sent to `banks` in the mapping's order."""

    def __init__(self, process: Process, decisions: DecisionLog, banks: Mapping[str, RpcClient]) -> None:
        self._process = process
        self._decisions = decisions
        self._banks = banks
        self._in_progress: set[str] = set()

    async def transfer(self, txn: str, parts: dict[str, dict[str, Any]]) -> bool:
        """Run the transfer with the ID `txn`, and return whether it committed.

        `parts` maps each bank to its `account` and its balance change in `cents`.
        """
        self._in_progress.add(txn)
        try:
            votes = await asyncio.gather(*(self._request_vote(bank, txn, part) for bank, part in parts.items()))
            if all(votes):
                await self._process.failpoint("txn.all_votes_yes", txn=txn)
            decision = await self._decisions.decide(txn, "commit" if all(votes) else "abort")
            await self._send_decision(txn, decision)
        finally:
            self._in_progress.discard(txn)
        return decision == "commit"

    async def sweep(self) -> None:
        """Resolve all orphaned in-doubt transfers once."""
        responses = await asyncio.gather(*(bank.call_until_answered("in_doubt") for bank in self._banks.values()))
        orphans = {txn for response in responses for txn in response.body["txns"]} - self._in_progress
        await asyncio.gather(*map(self._resolve_orphan, sorted(orphans)))

    async def _resolve_orphan(self, txn: str) -> None:
        decision = await self._decisions.decide(txn, "abort")
        self._process.trace("txn.settled", txn=txn, outcome=decision)
        await self._send_decision(txn, decision)

    async def _request_vote(self, bank: str, txn: str, part: dict[str, Any]) -> bool:
        """Request a bank's vote. A missing response counts as no, although the bank may have prepared."""
        try:
            return (await self._banks[bank].call("prepare", txn=txn, **part)).status == OK
        except RequestNotSent, OutcomeUnknown:
            return False

    async def _send_decision(self, txn: str, decision: Outcome) -> None:
        """Send the decision to the banks one at a time. A crash in between leaves only the first bank informed."""
        for number, bank in enumerate(self._banks.values()):
            if number and decision == "commit":
                await self._process.failpoint("txn.first_bank_told", txn=txn)
            response = await bank.call_until_answered("resolve", txn=txn, outcome=decision, caller=self._process.name)
            if response.status != OK:
                self._process.trace("txn.contradicted", txn=txn, outcome=decision, **response.body)
