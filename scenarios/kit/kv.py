"""The key-value store of a run, whichever it is: our own Raft group, or the etcd that was given in its place."""

from __future__ import annotations

from cluster.backends.etcd.open_client import open_urls
from cluster.backends.etcd.port import Kv
from cluster.backends.etcd.raft_client import ATTEMPT_MS
from scenarios.kit.process import Process


async def open_kv(
    process: Process,
    backend: str,
    *,
    timeout_ms: float = 5_000.0,
    attempt_ms: float = ATTEMPT_MS,
    first: int = 0,
    known: int = 0,
) -> Kv:
    """`timeout_ms`: how long an operation may take, elections included. `attempt_ms`: how long a read waits for one server.

    `first`: the number of the server that is asked before others; `known`: how many of them the client knows of (0: all).
    Raises `EnvironmentFailed` when an etcd does not answer. Who names the first server is not kept waiting for a quorum here.
    """
    urls = process.backends[backend][: known or None]
    return await open_urls(urls, process.name, process.rng, timeout_ms=timeout_ms, attempt_ms=attempt_ms, first=first)
