"""Generated operations: unique values, one writer per slot, and hot keys rotated by a shared clock."""

import random
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.core.kv.ops import Cas, Get, Put
from cluster.core.types import SECOND
from cluster.lab.workload.operation_chooser import (
    HOT_KEY_COUNT,
    OPERATIONS_PER_KEY,
    SLOTS_PER_CLIENT,
    ChosenOperation,
    OperationChooser,
    key_generation,
)
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX

NOW = 1_000_000 * SECOND


def _chooser(client: str = "c1", incarnation: int = 0, secret: bytes = b"run", seed: int = 1) -> OperationChooser:
    return OperationChooser(client, incarnation, secret, 4, random.Random(seed))


def _many(chooser: OperationChooser, count: int = 3_000) -> list[ChosenOperation]:
    chosen: list[ChosenOperation] = []
    for number in range(count):
        one = chooser.next(NOW, 10.0)
        if isinstance(one.operation, Get):
            chooser.record_read(one.operation.key, f"seen{number}")
        chosen.append(one)
    return chosen


def _values(chosen: list[ChosenOperation]) -> list[str]:
    return [one.operation.value for one in chosen if isinstance(one.operation, Put | Cas)]


def test_written_values_are_globally_unique() -> None:
    hot = [
        one
        for client in ("c1", "c2")
        for incarnation in (0, 1)
        for one in _many(_chooser(client, incarnation))
        if one.slot < 0
    ]
    assert len(_values(hot)) == len(set(_values(hot)))


def test_operation_mix_matches_the_weights() -> None:
    chosen = _many(_chooser(), 10_000)
    shares = [
        sum(one.slot >= 0 for one in chosen) / len(chosen),
        sum(isinstance(one.operation, Cas) for one in chosen) / len(chosen),
        sum(isinstance(one.operation, Get) for one in chosen) / len(chosen),
    ]
    assert shares == pytest.approx([0.20, 0.10, 0.45], abs=0.02)  # four sigma for ten thousand samples


def test_cas_expects_the_last_value_read() -> None:
    chooser = _chooser()
    seen: dict[str, str] = {}
    for number in range(2_000):
        operation = chooser.next(NOW, 10.0).operation
        if isinstance(operation, Get):
            seen[operation.key] = f"v{number}"
            chooser.record_read(operation.key, f"v{number}")
        elif isinstance(operation, Cas):
            assert operation.expect == seen[operation.key]


def test_cas_never_expects_an_absent_key() -> None:
    chooser = _chooser()
    for _ in range(500):
        operation = chooser.next(NOW, 10.0).operation
        assert not isinstance(operation, Cas)
        if isinstance(operation, Get):
            chooser.record_read(operation.key, None)


@pytest.mark.exhaustive
def test_slots_have_one_writer_and_increasing_numbers() -> None:
    chooser = _chooser()
    written: dict[int, list[int]] = {}
    for one in _many(chooser, 60_000):
        if one.slot >= 0:
            assert isinstance(one.operation, Put)
            assert one.operation == Put(chooser.slot_key(one.slot), str(one.number))
            written.setdefault(one.slot, []).append(one.number)
    assert max(written) == SLOTS_PER_CLIENT - 1
    assert any(len(numbers) > 1 for numbers in written.values())
    assert all(older < newer for numbers in written.values() for older, newer in pairwise(numbers))


def test_slots_are_unique_across_clients_restarts_and_labs() -> None:
    prefixes = {
        _chooser(client, incarnation, secret).slot_prefix
        for client in ("c1", "c11")
        for incarnation in (0, 1)
        for secret in (b"run", b"other run")
    }
    assert len(prefixes) == 8
    assert all(prefix.startswith(SINGLE_WRITER_KEY_PREFIX) and prefix.endswith("/") for prefix in prefixes)
    assert not any(one != other and one.startswith(other) for one in prefixes for other in prefixes)


def test_read_cache_is_bounded() -> None:
    chooser = _chooser()
    for number in range(10_000):
        chooser.record_read(f"k{number}", "v")
    assert len(chooser._last_read_values) == 4 * HOT_KEY_COUNT


def test_clients_share_the_hot_keys() -> None:
    keys = [
        {one.operation.key for one in _many(_chooser(client, seed=seed)) if one.slot < 0}
        for client, seed in (("c1", 1), ("c2", 2))
    ]
    assert keys[0] == keys[1]
    assert len(keys[0]) == HOT_KEY_COUNT


# ---- eras ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("rate", "length_s"), [(0, 32), (10, 32), (40, 32), (63, 16), (100, 16), (500, 2), (1_000, 1), (100_000, 1)]
)
def test_era_lasts_until_its_keys_are_used_enough(rate: float, length_s: int) -> None:
    begins = {key_generation(second * SECOND, rate) for second in range(1_024)}
    assert begins == set(range(0, 1_024, length_s))


@given(st.integers(0, 1 << 50), st.floats(0.1, 100_000))
def test_current_era_contains_the_current_time(now: int, rate: float) -> None:
    began = key_generation(now, rate)
    assert 0 <= now - began * SECOND < 32 * SECOND
    assert key_generation(began * SECOND, rate) == began
    assert (now - began * SECOND) / SECOND * rate <= max(32 * rate, 2 * HOT_KEY_COUNT * OPERATIONS_PER_KEY + rate)


def test_one_of_many_clients_compares_with_its_newest_read() -> None:
    chooser = OperationChooser("c1", 0, b"run", 18, random.Random(1))
    newest = None
    compared = []
    for number in range(300):
        operation = chooser.next(NOW, 2.0).operation
        if isinstance(operation, Get):
            newest = (operation.key, str(number))
            chooser.record_read(*newest)
        elif isinstance(operation, Cas):
            compared.append((operation.key, operation.expect) == newest)
    assert compared
    assert all(compared)
