"""Distributes simulations over workers.

An engine decides where chunks run: in this process, in a process pool or on Dask (see `dask_engine`).

Invariants:
- Outcomes are yielded in seed order, and only a few chunks per worker are pending at a time.
- No worker process outlives its engine's run.
"""

from collections import deque
from collections.abc import Callable, Iterator
from typing import Any, Protocol

lazy from cluster.runtime.process_pool import process_pool

# Large enough to amortize the cost of sending a chunk to a worker, and small enough for steady progress reports.
SEEDS_PER_CHUNK = 4
_CHUNKS_AHEAD_PER_WORKER = 4

Outcome = Any  # the result of one seed, which an engine only passes on
Chunk = tuple[Callable[[int], Outcome], int, int]  # (a picklable function that runs one seed, first seed, last seed)
Engine = Callable[[Iterator[Chunk]], Iterator[list[Outcome]]]


def split_into_chunks(run_seed: Callable[[int], Outcome], first: int, last: int, size: int) -> Iterator[Chunk]:
    """Divide the seeds from `first` to `last` inclusive into chunks of `size` seeds."""
    for start in range(first, last + 1, size):
        yield run_seed, start, min(start + size - 1, last)


def run_chunk(chunk: Chunk) -> list[Outcome]:
    """Run the seeds of one chunk sequentially. This is the task that workers execute."""
    run_seed, first, last = chunk
    return [run_seed(seed) for seed in range(first, last + 1)]


def serial_engine(chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
    """Run all chunks in this process. This is the default engine."""
    return map(run_chunk, chunks)


def process_pool_engine(jobs: int) -> Engine:
    """Return an engine that uses a pool of `jobs` local processes."""

    def engine(chunks: Iterator[Chunk]) -> Iterator[list[Outcome]]:
        # Spawn rather than fork, because the caller may have threads.
        with process_pool(jobs, "spawn") as pool:
            yield from map_in_order(chunks, lambda chunk: pool.submit(run_chunk, chunk), lambda: jobs)

    return engine


class PendingChunk(Protocol):
    """A submitted chunk. `result` blocks until it has finished."""

    def result(self) -> list[Outcome]: ...


def map_in_order(
    chunks: Iterator[Chunk], submit: Callable[[Chunk], PendingChunk], worker_count: Callable[[], int]
) -> Iterator[list[Outcome]]:
    """Submit chunks with `submit`, a few ahead per worker, and yield their outcomes in submission order."""
    pending: deque[PendingChunk] = deque()
    for chunk in chunks:
        pending.append(submit(chunk))
        if len(pending) >= worker_count() * _CHUNKS_AHEAD_PER_WORKER:
            yield pending.popleft().result()
    while pending:
        yield pending.popleft().result()
