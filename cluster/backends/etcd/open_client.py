"""A client of a group's servers, whichever they are: our own Raft group, or an etcd that was given in its place."""

from __future__ import annotations

from cluster.backends.etcd.port import Kv
from cluster.backends.etcd.raft_client import ATTEMPT_MS, RaftKv
from cluster.core.types import Dice


async def open_urls(
    urls: tuple[str, ...], name: str, dice: Dice, *, timeout_ms: float, attempt_ms: float = ATTEMPT_MS, first: int = 0
) -> Kv:
    """`name`: who asks. `timeout_ms`: how long an operation may take, elections included. `attempt_ms`: how long a read waits for one
    server before it asks the next. `first`: the number of the server that is asked before others.

    Raises `EnvironmentFailed` when an etcd does not answer. Who names the first server is not kept waiting for a quorum here.
    """
    if urls[0].startswith(("etcd://", "etcds://")):
        # Imported here, in the process that needs it: what grpc keeps does not survive a fork.
        from cluster.backends.etcd.etcd_client import EtcdKv

        return await (
            EtcdKv.connecting_to((*urls[first - 1 :], *urls[: first - 1]), timeout_ms)
            if first
            else EtcdKv.open(urls, timeout_ms)
        )
    return RaftKv(urls, name, dice, attempt_ms=attempt_ms, timeout_ms=timeout_ms, first=f"n{first}" if first else "")
