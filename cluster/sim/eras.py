"""The hot keys that all clients share, and leave behind together: `ERA/kNUMBER`, eras in the order of their names.

Law 1: eras only rise: of a key of an earlier era nobody will ever ask again, so that a checker may close its book.
"""

from __future__ import annotations

from cluster.sim.dice import SeededDice

HOT_KEYS = 3
OPERATIONS_PER_KEY = 200


class HotKeyChooser:
    """Whoever needs a key asks here."""

    def __init__(self) -> None:
        self.key_generation = 0
        self._keys_chosen = 0

    def next(self, dice: SeededDice) -> str:
        self._keys_chosen += 1
        if self._keys_chosen > HOT_KEYS * OPERATIONS_PER_KEY:
            self.key_generation = self.key_generation + 1
            self._keys_chosen = 0
        return f"{generation_prefix(self.key_generation)}/k{dice.randrange(HOT_KEYS)}"


def generation_prefix(key_generation: int) -> str:
    """Comes before every key of `key_generation`, and after every key of the eras before it."""
    return f"{key_generation:07d}"


def generation_of_key(key: str) -> int:
    return int(key.partition("/")[0])
