"""Runs simulations on the workers of a dask.distributed scheduler.

The scheduler and the workers must be able to import faultline. The user must ensure that they all have the same
version. This is not checked, and another version may simulate a seed differently. Dask exchanges pickled objects, so
expose its ports only to trusted hosts.

Invariants:
- A worker's death loses no seed. The scheduler reassigns its chunks, and an outcome depends only on its seed.
- If no workers remain, the sweep fails instead of waiting forever.
"""

import asyncio
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import contextmanager
from functools import partial
from importlib import metadata

lazy import distributed

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime import extras
from cluster.sim.sweep.engines import Chunk, Engine, Outcome, map_in_order, run_chunk

SCHEME = "dask://"
# Timeout for the scheduler to respond, and for the first worker to join.
CONNECT_TIMEOUT_S = 15.0
# While a chunk is pending, check at this interval that the scheduler still has workers.
WORKER_CHECK_INTERVAL_S = 15.0


def cluster_engine(address: str) -> Engine:
    """Return an engine that runs seeds on the workers of the scheduler at `dask://HOST:PORT`.

    Raises `UsageError` for any other address. The engine raises `EnvironmentFailed` if the package, the scheduler or
    all workers are missing, or if the scheduler runs another version of distributed.
    """
    host, _, port = address.removeprefix(SCHEME).rpartition(":")
    if not (address.startswith(SCHEME) and host and port.isdecimal()):
        raise UsageError(f"invalid engine {address!r}: expected {SCHEME}HOST:PORT")

    def engine(chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
        with _scheduler_client(f"tcp://{host}:{port}") as client:
            yield from map_in_order(chunks, partial(_SubmittedChunk, client), partial(_worker_thread_count, client))

    return engine


class _SubmittedChunk:
    """A chunk submitted to the scheduler. `result` waits for it, and raises an error if no workers remain."""

    def __init__(self, client: distributed.Client, chunk: Chunk) -> None:
        self._client = client
        # `pure=False` prevents the reuse of another sweep's results, which may come from another faultline version.
        self._future: distributed.Future[list[Outcome]] = client.submit(run_chunk, chunk, pure=False)

    def result(self) -> list[Outcome]:
        while True:
            try:
                outcomes: list[Outcome] = self._future.result(timeout=WORKER_CHECK_INTERVAL_S)
            except TimeoutError as error:
                if not self._client.nthreads():
                    raise EnvironmentFailed(
                        "the scheduler has no workers left: they died or cannot import faultline"
                    ) from error
            else:
                return outcomes


def _worker_thread_count(client: distributed.Client) -> int:
    """Return the current number of worker threads, at least 1."""
    threads: dict[str, int] = client.nthreads()
    return max(1, sum(threads.values()))


@contextmanager
def _scheduler_client(address: str) -> Iterator[distributed.Client]:
    """Connect to a scheduler that has a worker. Leaving the block cancels the pending chunks."""
    try:
        connect = distributed.Client
    except ImportError as error:
        raise EnvironmentFailed(
            f"{SCHEME} requires the 'distributed' package from the 'sweep' extra ({error}): "
            f"{extras.install_command('sweep', 'distributed')}"
        ) from error
    try:
        _require_same_version(address)
        with connect(address, timeout=CONNECT_TIMEOUT_S, set_as_default=False) as client:
            client.wait_for_workers(1, timeout=CONNECT_TIMEOUT_S)
            yield client
    except (ImportError, RuntimeError) as error:
        # allow(prose): Dask has no error code for this
        if isinstance(error, RuntimeError) and "deserialization" not in str(error):
            raise
        remedy = "install the same faultline version on that host, or put the checkout on PYTHONPATH"
        raise EnvironmentFailed(f"the scheduler or a worker at {address} cannot import faultline: {remedy}") from error
    except distributed.KilledWorker as error:
        raise EnvironmentFailed(f"several workers at {address} died while running the same seeds: {error}") from error
    except (OSError, CancelledError) as error:
        raise EnvironmentFailed(f"cannot reach a scheduler with workers at {address}: {error}") from error


def _require_same_version(address: str) -> None:
    """Raise `EnvironmentFailed` unless the scheduler has our version of distributed, whose protocol is unstable."""
    ours = metadata.version("distributed")
    theirs = asyncio.run(_fetch_scheduler_version(address))
    if theirs != ours:
        raise EnvironmentFailed(
            f"dask version mismatch: this client has distributed {ours}, the scheduler at {address} has {theirs}; "
            "install the same version on the client, the scheduler and the workers"
        )


async def _fetch_scheduler_version(address: str) -> str:
    """Request the scheduler's version with a plain RPC, because a mismatched `Client` can fail while it registers."""
    async with distributed.rpc(address, timeout=CONNECT_TIMEOUT_S) as scheduler:
        try:
            versions = await asyncio.wait_for(scheduler.versions(), CONNECT_TIMEOUT_S)
        except TimeoutError:
            raise TimeoutError(f"no response within {CONNECT_TIMEOUT_S:g} s") from None
    return str(versions["packages"]["distributed"])
