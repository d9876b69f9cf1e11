"""The hot keys: the few keys that all simulated clients share, so that their operations conflict.

A *key generation* is a fresh set of keys that replaces the previous set; it is unrelated to a gossip generation. Keys
are named `GENERATION/kNUMBER`, so they sort by key generation.

Invariant: the key generation only increases. A key of an earlier set is never chosen again, so the linearizability
checker can finish with it and free its history.
"""

from cluster.sim.rng import SeededRng

HOT_KEY_COUNT = 3
OPERATIONS_PER_KEY = 200


class HotKeyChooser:
    """Picks random hot keys, and starts a new key generation after about `OPERATIONS_PER_KEY` uses of each."""

    def __init__(self) -> None:
        self.key_generation = 0
        self._keys_chosen = 0

    def next(self, rng: SeededRng) -> str:
        self._keys_chosen += 1
        if self._keys_chosen > HOT_KEY_COUNT * OPERATIONS_PER_KEY:
            self.key_generation = self.key_generation + 1
            self._keys_chosen = 0
        return f"{generation_prefix(self.key_generation)}/k{rng.randrange(HOT_KEY_COUNT)}"


def generation_prefix(key_generation: int) -> str:
    """Return a prefix that sorts before all keys of this key generation and after all keys of earlier ones."""
    return f"{key_generation:07d}"


def generation_of_key(key: str) -> int:
    return int(key.partition("/")[0])
