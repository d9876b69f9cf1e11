"""One way in which a register's history can still be explained: `(state, done, tuck)` (see `register`), and what its masks alone can tell.

Law 1: masks hold one bit per pending operation; nothing here knows which operation that is.
"""

from __future__ import annotations

Value = str | None
Config = tuple[Value, int, int]
Configs = dict[Config, None]  # a set that keeps its order (`register`, Law 8)
# What a configuration of the same state must have done, must not have done, and must not leave open, to be no better than another one.
DominanceMasks = tuple[int, int, int]


def is_dominated(config: Config, rivals: list[DominanceMasks]) -> bool:
    """Whether one of the rivals can become `config`, or do without what that has spent."""
    _, done, maybe_hidden = config
    undone = ~done
    for spent, lacking, choices in rivals:  # noqa: SIM110 - a generator takes a tenth longer
        if not (spent & undone or lacking & done or choices & maybe_hidden):
            return True
    return False


def without_operation(config: Config, bit: int) -> Config:
    return config[0], config[1] & ~bit, config[2] & ~bit


def lowest_first(config: Config, equals: int) -> Config:
    """`register`, Law 6: for operations that have just become interchangeable: the spent ones lowest, then those that may be tucked."""
    state, done, maybe_hidden = config
    for tucked_too in (False, True):
        first = equals & (done | maybe_hidden if tucked_too else done)
        while (low := equals & ~first & -(equals & ~first)) and low < (high := 1 << first.bit_length() >> 1):
            first ^= low | high
            done = _with_bits_swapped(done, low, high)
            maybe_hidden = _with_bits_swapped(maybe_hidden, low, high)
    return state, done, maybe_hidden


def _with_bits_swapped(mask: int, one: int, other: int) -> int:
    return mask ^ (one | other) if bool(mask & one) != bool(mask & other) else mask


def bits_of(mask: int) -> list[int]:
    bits: list[int] = []
    while mask:
        low = mask & -mask
        bits.append(low)
        mask ^= low
    return bits
