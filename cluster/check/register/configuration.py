"""Defines the state of the linearizability checker for one register.

While write(2) is pending on a register that held 1, there are two configurations: (1, {}) and (2, {write(2)}). Each
pending operation owns one bit, so a set of operations is a bit mask.

To avoid enumerating every order of concurrent writes, the checker decides late whether a write was overwritten. When it
linearizes a write W, the other pending reads and writes become *backdatable*: they can still be inserted just before W.
Backdating does not change the register's value, because W comes last. For example, if write(1) and write(2) overlap and
write(2) is linearized, backdating write(1) gives the order write(1), write(2), and the register still holds 2.
"""

Value = str | None  # the register's value, or None if it is absent
# `(value, linearized, backdatable)`. It is a plain tuple because the checker creates several per operation.
# - `value`: the register's value.
# - `linearized`: a bit mask of the pending operations that have already taken effect.
# - `backdatable`: a bit mask of the pending reads and writes that can be backdated.
Configuration = tuple[Value, int, int]
ConfigurationSet = dict[Configuration, None]  # an ordered set, so that the search is deterministic


def without_operation(config: Configuration, bit: int) -> Configuration:
    """Return `config` with the operation's bit cleared in both masks."""
    return config[0], config[1] & ~bit, config[2] & ~bit


def canonicalize(config: Configuration, identical_mask: int) -> Configuration:
    """Return a normal form of `config` that does not depend on which of several identical operations took effect.

    For example, if two writes of the same value are pending, it does not matter which one is linearized.
    `identical_mask` has the bits of the identical operations.
    """
    value, linearized, backdatable = config
    # Linearized operations get the lowest bits, followed by the backdatable ones.
    for include_backdatable in (False, True):
        first = identical_mask & (linearized | backdatable if include_backdatable else linearized)
        while True:
            others = identical_mask & ~first
            low = others & -others  # the lowest bit outside `first`
            high = 1 << first.bit_length() >> 1  # the highest bit in `first`
            if not low or low >= high:
                break
            first ^= low | high
            linearized = _with_bits_swapped(linearized, low, high)
            backdatable = _with_bits_swapped(backdatable, low, high)
    return value, linearized, backdatable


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
