"""The hash of a run's output, and the memory that it needs."""

import tracemalloc
from contextlib import closing

import pytest

from cluster.sim.trace_hash import TraceHasher
from cluster.user_systems.sim.run.trace import Trace


@pytest.mark.parametrize(("turns", "size_bytes"), [(0, 1), (15, 1), (16, 1), (512, 1), (1_030, 10_000)])
def test_hash_is_that_of_earlier_releases(turns, size_bytes):
    hasher = TraceHasher()
    with closing(Trace(None)) as trace:
        for number in range(turns):
            lines = [b"%d" % number, b"x" * size_bytes]
            hasher.add((number, "n1", lines))
            trace.add(number, "n1", lines)
        assert trace.digest() == hasher.digest()


def upload(last_byte):
    """Return the kept outputs of 100 MB, and the most memory that was in use."""
    outputs = []
    tracemalloc.start()
    try:
        with closing(Trace(outputs)) as trace:
            for number in range(100):
                trace.add(number, "n1", [bytes(1_000_000) + (last_byte if number == 99 else b"")])
            trace.digest()
        return outputs, tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.exhaustive
def test_large_upload_needs_little_memory_and_still_shows_a_difference():
    first, peak_bytes = upload(b"a")
    second, _ = upload(b"b")
    assert peak_bytes < 30_000_000
    assert [one.at_us for one, other in zip(first, second, strict=True) if one != other] == [99]
