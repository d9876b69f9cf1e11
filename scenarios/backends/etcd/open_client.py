"""Opens a key-value client (`Kv`) for etcd or for faultline's built-in Raft group, depending on the URLs."""

from cluster.core.types import Rng
from scenarios.backends.etcd.interface import Kv
from scenarios.backends.etcd.raft_client import ATTEMPT_MS, RaftKv

# Import lazily, in the process that needs it: gRPC's state does not survive a fork.
lazy from scenarios.backends.etcd.etcd_client import EtcdKv


async def open_urls(
    urls: tuple[str, ...], name: str, rng: Rng, *, timeout_ms: float, attempt_ms: float = ATTEMPT_MS, first: int = 0
) -> Kv:
    """Open a client for the servers at `urls`.

    Args:
        timeout_ms: Total time allowed per operation, including leader elections.
        attempt_ms: How long a read waits for one server of the built-in group before trying the next.
        first: The 1-based number of the server to try first, or 0 for no preference. If it is set, opening does not
            wait for a quorum.

    Raises:
        EnvironmentFailed: An etcd backend is unreachable.
    """
    if urls[0].startswith(("etcd://", "etcds://")):
        if first:
            return await EtcdKv.from_urls((*urls[first - 1 :], *urls[: first - 1]), timeout_ms)
        return await EtcdKv.open(urls, timeout_ms)
    return RaftKv(urls, name, rng, attempt_ms=attempt_ms, timeout_ms=timeout_ms, first=f"n{first}" if first else "")
