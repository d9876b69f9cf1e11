"""The banks' customers: cross-bank transfers go to the coordinator, and local ones directly to the bank.

Runs as the process `payer`.

The traffic is the same whether the incident runs with its bug or with the fix.

A transfer that was definitely not accepted (the coordinator is unreachable or not the leader) is retried on the other
coordinators. A transfer that was sent but got no response is recorded with an unknown outcome and never retried.

Process args:
    transfers: The workload in order, each with `id`, `source`, `target` and `cents`.
    every_ms: The interval between transfers.
    coordinators: The coordinators to try.
    patience_ms: How long to keep looking for a leader.
"""

import asyncio
from typing import Any

from scenarios.incidents.transactions._2pc_in_doubt.bank import bank_of
from scenarios.incidents.transactions._2pc_in_doubt.coordinator import NOT_LEADER
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, Response, RpcClient

_RETRY_S = 0.05


async def main(process: Process) -> None:
    payer = Payer(process)
    await process.wait_for_start()
    await payer.send_all_transfers()


class Payer:
    """Sends the workload's transfers and records their outcomes in the history."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._rpc_clients: dict[str, RpcClient] = {}
        self._coordinators: list[str] = list(process.args["coordinators"])  # the most recent leader comes first

    async def send_all_transfers(self) -> None:
        """Send every transfer on schedule and wait for all outcomes."""
        clock = asyncio.get_running_loop().time
        interval_s = self._process.args["every_ms"] / 1_000
        start_s = clock()
        async with asyncio.TaskGroup() as tasks:
            for number, transfer in enumerate(self._process.args["transfers"]):
                await asyncio.sleep(start_s + number * interval_s - clock())
                tasks.create_task(self._send_and_record(transfer))

    async def _send_and_record(self, transfer: dict[str, Any]) -> None:
        is_local = bank_of(transfer["source"]) == bank_of(transfer["target"])
        operation = "move" if is_local else "transfer"
        history = self._process.history
        index = history.invoke(operation, transfer)
        try:
            response = await (
                self._send_local_transfer(transfer) if is_local else self._send_cross_bank_transfer(transfer)
            )
        except OutcomeUnknown as error:
            history.info(index, operation, str(error))
            return
        if response is not None and response.status == OK:
            history.ok(index, operation, transfer)
        else:
            history.fail(index, operation, {**transfer, "status": response.status if response else None})

    async def _send_local_transfer(self, transfer: dict[str, Any]) -> Response | None:
        fields = {name: transfer[name] for name in ("source", "target", "cents")}
        try:
            return await self._client_for(bank_of(transfer["source"])).call("move", txn=transfer["id"], **fields)
        except RequestNotSent:
            return None

    async def _send_cross_bank_transfer(self, transfer: dict[str, Any]) -> Response | None:
        """Send a cross-bank transfer to the leader. Return None if no coordinator accepted it in time."""
        source = transfer["source"]
        target = transfer["target"]
        cents = transfer["cents"]
        parts = {
            bank_of(account): {"account": account, "cents": change}
            for account, change in ((source, -cents), (target, cents))
        }
        clock = asyncio.get_running_loop().time
        deadline_s = clock() + self._process.args["patience_ms"] / 1_000
        while clock() < deadline_s:
            for name in tuple(self._coordinators):
                response = await self._try_coordinator(name, transfer["id"], parts)
                if response is not None:
                    return response
            await asyncio.sleep(_RETRY_S)
        return None

    async def _try_coordinator(self, coordinator: str, txn: str, parts: dict[str, Any]) -> Response | None:
        """Send the transfer `txn` to one coordinator. Return None if it was definitely not accepted.

        `parts` maps each bank to its `account` and its balance change in `cents`.
        """
        try:
            response = await self._client_for(coordinator).call("transfer", txn=txn, parts=parts)
        except RequestNotSent:
            return None
        if response.status == NOT_LEADER:
            return None
        self._coordinators.sort(key=lambda name: name != coordinator)
        return response

    def _client_for(self, process_name: str) -> RpcClient:
        if process_name not in self._rpc_clients:
            self._rpc_clients[process_name] = RpcClient(self._process.socket_path(process_name))
        return self._rpc_clients[process_name]
