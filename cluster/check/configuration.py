"""Bit operations with which the linearizability checker compares and simplifies configurations.

A *configuration* is one way in which a register's history so far can be linearized. For example, while a write of 2 is
pending, the register still has its old value in one configuration, and has the value 2 in another.

A configuration is the tuple `(state, done, maybe_hidden)`. The last two are masks with one bit per pending operation.
- `state` is the register's value.
- `done` has the operations that are already linearized.
- `maybe_hidden` has the reads and writes that can still be linearized just before the latest write. That write hides
  their effect, so linearizing them there leaves `state` unchanged.

Configuration A *dominates* B if A allows every continuation of the history that B allows. B is then redundant.
"""

from __future__ import annotations

Value = str | None  # the register's value, or None if it is absent
Config = tuple[Value, int, int]  # a configuration: (state, done, maybe_hidden)
Configs = dict[Config, None]  # an ordered set, so that the search is deterministic
# Three masks that are precomputed for a configuration A. A dominates a configuration B with the same state if:
# - B's `done` has all bits of the first mask and no bit of the second, and
# - B's `maybe_hidden` has no bit of the third.
DominanceMasks = tuple[int, int, int]


def is_dominated(config: Config, other_masks: list[DominanceMasks]) -> bool:
    """Return whether `config` is dominated. `other_masks` describes the other configurations with the same state."""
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
    """Return a normal form of `config` that does not depend on which of several identical operations took effect.

    For example, if two writes of the same value are pending, it does not matter which one is in `done`.
    `identical_mask` has the bits of the identical operations.
    """
    state, done, maybe_hidden = config
    # Linearized operations get the lowest bits, followed by the possibly hidden ones.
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
