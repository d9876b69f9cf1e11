"""Bit operations with which the linearizability checker (`register`) compares and simplifies configurations.

A *configuration* is one way in which a register's history so far can be linearized: `(state, done, maybe_hidden)`.
- `state` is the register's value.
- `done` marks the pending operations that are already linearized.
- `maybe_hidden` marks the pending operations that may have taken effect just before the last write, which
  overwrote their effect.
Both masks have one bit per pending operation.

One configuration *dominates* another if it allows every continuation of the history that the other allows.
"""

from __future__ import annotations

Value = str | None  # the register's value, or None if it is absent
Config = tuple[Value, int, int]  # a configuration: (state, done, maybe_hidden)
Configs = dict[Config, None]  # an ordered set, so that the search is deterministic
# Three masks that are derived from a configuration A, for fast dominance tests. A dominates a configuration B with the
# same state if all of the following hold:
# - B's `done` has every bit of the first mask.
# - B's `done` has no bit of the second mask.
# - B's `maybe_hidden` has no bit of the third mask.
DominanceMasks = tuple[int, int, int]


def is_dominated(config: Config, other_masks: list[DominanceMasks]) -> bool:
    """Return whether any of the configurations in `other_masks` dominates `config`. All must have the same state."""
    _, done, maybe_hidden = config
    undone = ~done
    for required_done, forbidden_done, forbidden_hidden in other_masks:  # `any` with a generator is 10 % slower
        if not (required_done & undone or forbidden_done & done or forbidden_hidden & maybe_hidden):
            return True
    return False


def without_operation(config: Config, bit: int) -> Config:
    """Return `config` with the operation's bit cleared in both masks."""
    return config[0], config[1] & ~bit, config[2] & ~bit


def canonicalize(config: Config, identical_mask: int) -> Config:
    """Return the canonical form of `config` for the interchangeable operations in `identical_mask`.

    Linearized operations get the lowest bits, followed by the possibly hidden ones.
    """
    state, done, maybe_hidden = config
    for include_hidden in (False, True):
        first = identical_mask & (done | maybe_hidden if include_hidden else done)
        while True:
            others = identical_mask & ~first
            low = others & -others  # the lowest bit outside `first`
            high = 1 << first.bit_length() >> 1  # the highest bit in `first`
            if not low or low >= high:
                break
            first ^= low | high
            done = _with_bits_swapped(done, low, high)
            maybe_hidden = _with_bits_swapped(maybe_hidden, low, high)
    return state, done, maybe_hidden


def _with_bits_swapped(mask: int, first_bit: int, second_bit: int) -> int:
    return mask ^ (first_bit | second_bit) if bool(mask & first_bit) != bool(mask & second_bit) else mask


def split_bits(mask: int) -> list[int]:
    """Return each set bit of `mask` as its own mask, lowest first."""
    bits: list[int] = []
    while mask:
        low = mask & -mask
        bits.append(low)
        mask ^= low
    return bits
