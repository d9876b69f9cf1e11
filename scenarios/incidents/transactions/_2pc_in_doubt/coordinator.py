"""The transaction coordinator, which moves money from an account at one bank to an account at another.

It normally uses two-phase commit (2PC): each bank locks its account and votes, and the coordinator then decides to
commit or abort. If the coordinator crashes before a bank receives the decision, that account stays locked. This is the
failure in the 2pc-in-doubt incident, in which this module runs as the processes `c1` and `c2`.

To recover, the coordinator that is the leader periodically runs a sweep, which completes the transfers that a crash
left unfinished. The incident's variants differ in who can do that:
- Broken: a single coordinator keeps its decisions in a local file, so the accounts stay locked until it restarts.
- Fixed: decisions are stored in a Raft cluster, and a standby becomes the leader when the old leader's lease expires.

Invariant: a coordinator accepts transfers only while it leads, but always completes those that it has started.

Process args:
    banks: The names of the bank processes.
    protocol: "two-phase" (`two_phase.py`), or "saga" for a debit and then a credit without locks (`transfer_saga.py`).
    coordinator: "single", or "raft" for leader election with a standby.
    coord_log: Where decisions or unfinished sagas are logged: in a file ("local") or in Raft ("replicated").
    lease_ms, sweep_ms: The duration of the leader's lease and the interval between sweeps.
"""

import asyncio
from typing import Any

from scenarios.backends.etcd.interface import Kv
from scenarios.incidents.transactions._2pc_in_doubt.decisions import LocalDecisionLog, ReplicatedDecisionLog
from scenarios.incidents.transactions._2pc_in_doubt.leadership import Leadership, LeaseLeadership, SoleLeadership
from scenarios.incidents.transactions._2pc_in_doubt.transfer_saga import LocalSagaLog, ReplicatedSagaLog, TransferSaga
from scenarios.incidents.transactions._2pc_in_doubt.two_phase import TwoPhaseCommit
from scenarios.kit.kv import open_kv
from scenarios.kit.process import Process
from scenarios.kit.rpc import OK, RpcClient, serve

ABORTED = 409  # the RPC status of an aborted transfer
NOT_LEADER = 421  # the RPC status that a standby responds with


async def main(process: Process) -> None:
    args = process.args
    replicated = (args["coordinator"], args["coord_log"]) != ("single", "local")
    # Requests to Raft time out, because a paused Raft node would otherwise delay every decision. They are safe to
    # retry.
    kv = await open_kv(process, "kv", timeout_ms=args["lease_ms"]) if replicated else None
    banks = {bank: RpcClient(process.socket_path(bank)) for bank in args["banks"]}
    transfers = _build_saga(process, kv, banks) if args["protocol"] == "saga" else _build_two_phase(process, kv, banks)
    coordinator = Coordinator(transfers, _start_leadership(process, kv))
    process.tasks.create_task(coordinator.recover_periodically(args["sweep_ms"] / 1_000))
    await serve(process.socket_path(process.name), {"transfer": coordinator.transfer}, process.tasks)
    await process.serve_forever()


def _build_two_phase(process: Process, kv: Kv | None, banks: dict[str, RpcClient]) -> TwoPhaseCommit:
    if kv is not None and process.args["coord_log"] == "replicated":
        return TwoPhaseCommit(process, ReplicatedDecisionLog(kv, process.key_prefix), banks)
    return TwoPhaseCommit(process, LocalDecisionLog(process.work_dir / f"{process.name}.decisions"), banks)


def _build_saga(process: Process, kv: Kv | None, banks: dict[str, RpcClient]) -> TransferSaga:
    if kv is not None and process.args["coord_log"] == "replicated":
        return TransferSaga(process, ReplicatedSagaLog(kv, process.key_prefix), banks)
    return TransferSaga(process, LocalSagaLog(process.work_dir / f"{process.name}.sagas"), banks)


def _start_leadership(process: Process, kv: Kv | None) -> Leadership:
    if kv is None or process.args["coordinator"] == "single":
        return SoleLeadership()
    leadership = LeaseLeadership(
        kv, f"{process.key_prefix}leader", process.args["lease_ms"], lambda: process.trace("coord.leads")
    )
    process.tasks.create_task(leadership.contend())
    return leadership


class Coordinator:
    """The coordinator's RPC handler and recovery loop."""

    def __init__(self, protocol: TwoPhaseCommit | TransferSaga, leadership: Leadership) -> None:
        self._protocol = protocol
        self._leadership = leadership

    async def transfer(self, args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Run a transfer. Respond with 200 if committed, 409 if aborted, or 421 if this is not the leader."""
        if not self._leadership.held:
            return NOT_LEADER, {}
        return (OK if await self._protocol.transfer(args["txn"], args["parts"]) else ABORTED), {}

    async def recover_periodically(self, interval_s: float) -> None:
        """Run a sweep every `interval_s` while this coordinator is the leader."""
        while True:
            if self._leadership.held:
                await self._protocol.sweep()
            await asyncio.sleep(interval_s)
