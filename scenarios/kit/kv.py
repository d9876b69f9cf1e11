"""Opens a client for the run's key-value store: the built-in Raft group, or an etcd that replaces it."""

from scenarios.backends.etcd.interface import Kv
from scenarios.backends.etcd.open_client import open_urls
from scenarios.backends.etcd.raft_client import ATTEMPT_MS
from scenarios.kit.process import Process


async def open_kv(
    process: Process,
    backend: str,
    *,
    timeout_ms: float = 5_000.0,
    attempt_ms: float = ATTEMPT_MS,
    first_server: int = 0,
    known_servers: int = 0,
) -> Kv:
    """Open a client for the key-value backend named `backend`.

    Args:
        timeout_ms: Total time allowed per operation, including leader elections.
        attempt_ms: How long a read waits for one server of the built-in group before trying the next.
        first_server: The 1-based number of the server to try first, or 0 for no preference. If it is set, opening
            does not wait for a quorum.
        known_servers: If this is N, the client uses only the servers numbered 1 to N. 0 means all servers.

    Raises:
        EnvironmentFailed: An etcd backend is unreachable.
    """
    urls = process.backends[backend][: known_servers or None]
    return await open_urls(
        urls, process.name, process.rng, timeout_ms=timeout_ms, attempt_ms=attempt_ms, first=first_server
    )
