"""Generates the operations of a workload client. Time and randomness are arguments, so the result is reproducible.

The operations use hot keys and slots, and never write the same value twice.
"""

import hashlib

import msgspec

from cluster.core.kv.ops import Cas, Get, Operation, Put
from cluster.core.types import SECOND, Micros, Rng
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX
from cluster.telemetry.history.hot_keys import GENERATION_S_MAX, hot_key

HOT_KEY_COUNT = 5
# All clients switch to new hot keys after about this many operations per key. A short history is cheaper to check,
# because the checker must treat every operation with an unknown outcome as still pending.
OPERATIONS_PER_KEY = 200
SLOTS_PER_CLIENT = 4_096

# Percentages of all operations.
_READ_PERCENT = 45
_WRITE_PERCENT = 25
_CAS_PERCENT = 10  # the rest goes to slots


class ChosenOperation(msgspec.Struct, frozen=True):
    """A generated operation.

    For a write to a slot, `slot` is the slot's index and `number` the value written. Otherwise `slot` is -1.
    """

    operation: Operation
    slot: int = -1
    number: int = 0


class OperationChooser:
    """One client's generator.

    `incarnation` counts the restarts of the client's process. Keys include a hash of the cluster's `secret`, so that
    they do not collide with the keys that an earlier cluster left in the same data directory.
    """

    def __init__(self, client: str, incarnation: int, secret: bytes, client_count: int, rng: Rng) -> None:
        self._client = client
        self._incarnation = incarnation
        self._clients = max(1, client_count)
        self._rng = rng
        self._run = hashlib.blake2b(secret, digest_size=3).hexdigest()
        self._written = 0
        self._last_read_values: dict[str, str] = {}  # the last value read per key: what a compare-and-set expects
        self._last_read_key = ""

    def next(self, now: Micros, rate: float) -> ChosenOperation:
        """Generate the next operation. `rate` is this client's operations per second."""
        percentile = self._rng.randrange(100)
        if percentile >= _READ_PERCENT + _WRITE_PERCENT + _CAS_PERCENT:
            return self._next_slot_write()
        generation = key_generation(now, rate * self._clients)
        key = hot_key(self._run, generation, self._rng.randrange(HOT_KEY_COUNT))
        if percentile < _READ_PERCENT:
            return ChosenOperation(Get(key))
        value = self._unique_value()
        if percentile >= _READ_PERCENT + _WRITE_PERCENT:
            key = self._choose_cas_key(key, generation)
            if key in self._last_read_values:
                return ChosenOperation(Cas(key, self._last_read_values[key], value))
        return ChosenOperation(Put(key, value))

    def _choose_cas_key(self, random_key: str, generation: int) -> str:
        """With more clients than keys, each reads a key so rarely that only its newest value may still be current."""
        if self._clients <= HOT_KEY_COUNT:
            return random_key
        hot_keys = [hot_key(self._run, generation, number) for number in range(HOT_KEY_COUNT)]
        return self._last_read_key if self._last_read_key in hot_keys else random_key

    def record_read(self, key: str, value: str | None) -> None:
        """Remember a read result as the expected value of the key's next compare-and-set."""
        if value is not None:
            if len(self._last_read_values) >= 4 * HOT_KEY_COUNT:
                self._last_read_values.pop(next(iter(self._last_read_values)))
            self._last_read_values[key] = value
            self._last_read_key = key

    def slot_key(self, slot: int) -> str:
        return f"{self.slot_prefix}{slot}"

    @property
    def slot_prefix(self) -> str:
        """The prefix of the keys of this client's slots. It changes when the client's process restarts."""
        return f"{SINGLE_WRITER_KEY_PREFIX}{self._run}/{self._client}.{self._incarnation}/"

    def _next_slot_write(self) -> ChosenOperation:
        slot = self._written % SLOTS_PER_CLIENT
        self._written += 1
        return ChosenOperation(Put(self.slot_key(slot), str(self._written)), slot, self._written)

    def _unique_value(self) -> str:
        self._written += 1
        return f"{self._client}.{self._incarnation}.{self._written}"


def key_generation(now: Micros, total_rate: float) -> int:
    """Return the ID of the current set of hot keys, which is the second at which the set came into use.

    `total_rate` is the operations per second of all clients together. It determines how long a set stays in use. All
    clients pass the same rate, so they compute the same ID without coordinating.
    """
    length_s = 1
    while length_s < GENERATION_S_MAX and length_s * total_rate < HOT_KEY_COUNT * OPERATIONS_PER_KEY:
        length_s *= 2
    return now // (length_s * SECOND) * length_s
