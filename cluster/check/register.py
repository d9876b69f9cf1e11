"""Tracks all the ways in which the history of one register can be linearized, as its operations start and complete.

Each way is a *configuration*. For example, after concurrent writes of 1 and 2 have completed, there are two: the
register holds 1, or it holds 2. A later read of 2 eliminates the first. The history is linearizable while at least one
configuration remains. The algorithm is just-in-time linearization (Lowe 2017, §4): a write or compare-and-set (CAS) is
linearized only when it completes, or when another completing operation needs its effect.

A configuration is a tuple `(state, done, maybe_hidden)`. Its two masks have one bit per pending operation.
- `state` is the register's value.
- `done` marks the operations that are already linearized.
- `maybe_hidden` marks the reads and writes that were already pending when the last write was linearized. They can still
  be ordered just before that write, which then *hides* them: they have no effect on `state`. For example, if a write of
  1 is still pending when a write of 2 completes, the 1 may have been written and at once overwritten.

An operation whose outcome is unknown is *indeterminate*. An indeterminate write or CAS stays pending, because it may
take effect at any later time.

One configuration *dominates* another if it accepts every continuation of the history that the other accepts. The other
is then dropped.

A *search step* is the unit in which work is counted, roughly one examined configuration.

Invariants:
- `SearchLimitExceeded` leaves the configurations unchanged.
- Configurations are explored in discovery order, not in hash order, so the search is the same in every process.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from cluster.check.configuration import (
    Config,
    Configs,
    DominanceMasks,
    Value,
    canonicalize,
    is_dominated,
    split_bits,
    without_operation,
)
from cluster.check.search import SearchLimitExceeded, StepCounter
from cluster.core.types import Micros

PENDING_MAX = 1_024  # the most pending operations on one register
# The most configurations, and the most search steps per completion. Exceeding either raises `SearchLimitExceeded`.
CONFIGS_MAX = 1_024
STEPS_MAX = 4_000
# With more pending operations than this, the lower `HIGH_CONCURRENCY_*` limits apply. It is then cheaper to give up
# early, so that the caller searches for a single linearization instead (see `cluster.check.burst`).
HIGH_CONCURRENCY = 32
# The most configurations with the same state that a new configuration is compared with, to see if one dominates it.
DOMINANCE_CANDIDATES_MAX = 32
# The values that replace `CONFIGS_MAX` and `STEPS_MAX` under high concurrency.
HIGH_CONCURRENCY_CONFIGS_MAX = 64
HIGH_CONCURRENCY_STEPS_MAX = 500
# Approximate mode (see `Configurations`) starts to discard configurations when there are more than this many.
APPROXIMATE_CONFIGS_MAX = 16
# Approximate mode keeps at most this many identical indeterminate operations.
APPROXIMATE_INDETERMINATE_MAX = 16


class Op:
    """A register operation.

    Attributes:
        f: The operation type, named as in Jepsen: "read", "write" or "cas".
        process: The logical client that issued it.
        value: The value written or read.
        expect: The value that a CAS expects.
    """

    __slots__ = ("bit", "expect", "f", "invoked_us", "is_checked", "node", "outcome", "process", "returned_us", "value")

    def __init__(self, f: str, process: int, node: str, invoked_us: Micros, value: Value, expect: Value = None) -> None:
        self.f = f
        self.process = process
        self.node = node
        self.invoked_us = invoked_us
        self.value = value
        self.expect = expect
        self.outcome = ""  # "" while pending, then "ok", "fail" or "info"
        self.returned_us: Micros = 0
        self.is_checked = False  # whether the checker has processed its completion
        self.bit = 0  # its bit in the masks of a configuration, while it is pending


class Configurations:
    """The configurations of one register.

    With `approximate`, some possible configurations are discarded when there are many, and `is_incomplete` is set. A
    result of "linearizable" is then still a proof, but "not linearizable" is not.
    """

    __slots__ = (
        *("_cas_from", "_step_counter", "_indeterminate", "_masks", "_ops", "_reads_of", "_approximate"),
        *("_indeterminate_cas_from", "_writes_of"),
        *("configs", "is_incomplete"),
    )

    def __init__(
        self, initial_value: Value = None, step_counter: StepCounter | None = None, approximate: bool = False
    ) -> None:
        self._step_counter = step_counter or StepCounter()
        self._approximate = approximate
        self.is_incomplete = False
        self.configs: Configs = {(initial_value, 0, 0): None}
        self._ops: dict[int, Op] = {}
        self._masks = {"read": 0, "write": 0, "cas": 0}
        self._indeterminate = 0  # the mask of the indeterminate operations
        # Masks of pending operations, by the value that they write, expect or read.
        self._writes_of: dict[Value, int] = {}
        self._cas_from: dict[Value, int] = {}
        self._reads_of: dict[Value, int] = {}
        # Masks of indeterminate CAS operations, by expected value and then by new value.
        self._indeterminate_cas_from: dict[Value, dict[Value, int]] = {}

    @property
    def pending(self) -> Iterable[Op]:
        return self._ops.values()

    @property
    def _is_highly_concurrent(self) -> bool:
        return len(self._ops) - self._indeterminate.bit_count() > HIGH_CONCURRENCY

    @property
    def is_certain(self) -> bool:
        """Whether one configuration remains and nothing is pending, so that earlier history is irrelevant."""
        return not self._ops and len(self.configs) == 1

    @property
    def value(self) -> Value:
        """The register's value. Valid only while `is_certain`."""
        assert self.is_certain
        return next(iter(self.configs))[0]

    def is_equivalent(self, other: Configurations) -> bool:
        """Return whether both have the same configurations over the same pending operations."""
        if self.configs != other.configs or self._ops.keys() != other._ops.keys():
            return False
        return all(op.process == other._ops[bit].process for bit, op in self._ops.items())

    def invoke(self, op: Op) -> None:
        """Add a pending operation. A read must already carry the value that it will return."""
        if len(self._ops) >= PENDING_MAX:
            raise SearchLimitExceeded(f"more than {PENDING_MAX} operations are pending")
        masks = self._masks
        f = op.f
        used = masks["read"] | masks["write"] | masks["cas"]
        op.bit = bit = ~used & (used + 1)  # the lowest free bit
        self._ops[bit] = op
        masks[f] |= bit
        index, value = self._find_mask_table(op)
        index[value] = index.get(value, 0) | bit
        if f == "read":
            # A read is linearized as soon as the state matches, which is why its result must be known already.
            for state, _, _ in self.configs:
                if state == value:
                    self.configs = {(s, d | bit if s == value else d, t): None for s, d, t in self.configs}
                    break

    def complete_ok(self, op: Op) -> bool:
        """Complete `op` successfully. Return False if no configuration remains."""
        bit = op.bit
        for _, done, _ in self.configs:
            if not done & bit:
                break
        else:  # already linearized in every configuration, so dominance is unchanged
            self._remove_pending(
                op, {(state, done ^ bit, maybe_hidden): None for state, done, maybe_hidden in self.configs}
            )
            return True
        survivors: Configs = {}
        open_configs: list[Config] = []
        for config in self.configs:
            state, done, maybe_hidden = config
            if done & bit:
                survivors[state, done ^ bit, maybe_hidden] = None
                continue
            open_configs.append(config)
            if maybe_hidden & bit:
                survivors.update(dict.fromkeys(self._with_hidden_effect(config, op)))
        if open_configs:
            survivors.update(self._configurations_after(open_configs, op))
        self._remove_pending(op, self._prune(survivors))
        return bool(self.configs)

    def complete_failed(self, op: Op) -> bool:
        """Complete `op` without effect. Return False if every configuration relied on it."""
        bit = op.bit
        self._remove_pending(op, {(s, d, t & ~bit): None for s, d, t in self.configs if not d & bit})
        return bool(self.configs)

    def complete_indeterminate(self, op: Op) -> None:
        """Record that the outcome of `op` is unknown. A read is dropped, and a write or CAS stays pending."""
        if op.f == "read":
            bit = op.bit
            self._remove_pending(op, {(s, d & ~bit, t & ~bit): None for s, d, t in self.configs})
        else:
            self._indeterminate |= op.bit
            if op.f == "write":
                identical = self._writes_of[op.value] & self._indeterminate
            else:
                kinds = self._indeterminate_cas_from.setdefault(op.expect, {})
                identical = kinds[op.value] = kinds.get(op.value, 0) | op.bit
            if identical != op.bit:
                # Identical indeterminate operations are interchangeable, so they are always linearized in the order of
                # their bits. Otherwise each of them would double the number of configurations.
                self.configs = {canonicalize(config, identical): None for config in self.configs}
            self._forget_linearized_indeterminate(identical)
            self.configs = self._prune(self.configs)

    def forget(self, process: int) -> None:
        """Drop the pending operation of `process`, whose effect is no longer relevant."""
        op = next((op for op in self._ops.values() if op.process == process), None)
        if op is not None:
            self._forget(op)

    def _forget(self, op: Op) -> None:
        bit = op.bit
        if self._indeterminate & bit and op.f == "cas":
            self._indeterminate_cas_from[op.expect][op.value] &= ~bit
        self._indeterminate &= ~bit
        self._remove_pending(op, {(s, d & ~bit, t & ~bit): None for s, d, t in self.configs})

    def _forget_linearized_indeterminate(self, identical_mask: int) -> None:
        """Drop each operation in `identical_mask` that every configuration has linearized.

        The mask selects a group of identical indeterminate operations. Approximate mode also limits the group's size.
        """
        spent = identical_mask
        for _, done, _ in self.configs:
            spent &= done
        for bit in split_bits(spent):
            self._forget(self._ops[bit])
        left = identical_mask & ~spent
        if self._approximate and left.bit_count() > APPROXIMATE_INDETERMINATE_MAX:
            self._forget(self._ops[1 << left.bit_length() >> 1])
            self.is_incomplete = True

    # ---- bookkeeping ------------------------------------------------------------------------------------------------

    def _find_mask_table(self, op: Op) -> tuple[dict[Value, int], Value]:
        """Return the table of masks that lists `op`, and its key in that table."""
        if op.f == "read":
            return self._reads_of, op.value
        if op.f == "write":
            return self._writes_of, op.value
        return self._cas_from, op.expect

    def _remove_pending(self, op: Op, configs: Configs) -> None:
        self.configs = configs
        del self._ops[op.bit]
        self._masks[op.f] &= ~op.bit
        index, value = self._find_mask_table(op)
        left = index[value] & ~op.bit
        if left:
            index[value] = left
        else:
            del index[value]

    # ---- linearization ----------------------------------------------------------------------------------------------

    def _with_hidden_effect(self, config: Config, op: Op) -> list[Config]:
        """Return the configurations in which `op` is linearized just before the last write.

        If `op` is a read, a pending write of the value that it returned is linearized there too.
        """
        if op.f == "write":
            return [without_operation(self._hide_write(config, op.bit, op.value), op.bit)]
        hidden = self._writes_of.get(op.value, 0) & config[2]
        unknowns = hidden & self._indeterminate
        # Identical indeterminate writes are interchangeable.
        choices = (hidden & ~self._indeterminate) | (unknowns & -unknowns)
        return [without_operation(self._hide_write(config, bit, op.value), op.bit) for bit in split_bits(choices)]

    def _hide_write(self, config: Config, bit: int, value: Value) -> Config:
        state, done, maybe_hidden = config
        linearized = bit | (self._reads_of.get(value, 0) & maybe_hidden)
        return state, done | linearized, maybe_hidden & ~linearized

    def _apply_write(self, config: Config, bit: int, value: Value) -> Config:
        """Linearize a write. Every other pending read and write may be hidden just before it."""
        # `maybe_hidden` postpones deciding which of them are hidden. This avoids enumerating the 2ⁿ subsets of n
        # concurrent writes.
        done = config[1] | bit | self._reads_of.get(value, 0)
        return value, done, (self._masks["read"] | self._masks["write"]) & ~done

    def _apply_cas(self, config: Config, op: Op) -> Config:
        """Linearize a compare-and-set, and the pending reads of its new value."""
        _, done, maybe_hidden = config
        linearized = self._reads_of.get(op.value, 0) & ~done
        return op.value, done | op.bit | linearized, maybe_hidden & ~linearized

    def _configurations_after(self, start_configs: list[Config], completing_op: Op) -> Configs:
        """Return the configurations in which `completing_op` is linearized now.

        Another pending operation is linearized before it only if `completing_op` may depend on that operation.
        """
        bit = completing_op.bit
        steps_max = HIGH_CONCURRENCY_STEPS_MAX if self._is_highly_concurrent else STEPS_MAX
        cas_candidates = self._useful_cas_mask(completing_op)
        target = self._required_values(completing_op)
        if not cas_candidates and completing_op.f != "cas":
            return self._configurations_without_cas(start_configs, completing_op, steps_max)
        found: Configs = {}
        seen = set(start_configs)
        queue = deque(start_configs)
        # Indeterminate operations give many paths to one state. Breadth-first search finds the cheapest first.
        reached: dict[Value, list[DominanceMasks]] = {}
        while queue:
            config = queue.popleft() if self._indeterminate else queue.pop()
            if self._indeterminate and self._is_dominated_by_reached(config, reached):
                continue
            if completing_op.f == "read":
                if config[1] & bit:
                    found[without_operation(config, bit)] = None
                    continue
            elif completing_op.f == "write":
                found[without_operation(self._apply_write(config, bit, completing_op.value), bit)] = None
            elif config[0] == completing_op.expect:
                found[without_operation(self._apply_cas(config, completing_op), bit)] = None
            for after in self._useful_next_configurations(config, bit, cas_candidates, target):
                if after not in seen:
                    seen.add(after)
                    queue.append(after)
            self._step_counter.steps += 1
            if len(seen) > steps_max:
                raise SearchLimitExceeded(f"one operation needs more than {steps_max} search steps")
        return found

    def _configurations_without_cas(self, start_configs: list[Config], completing_op: Op, steps_max: int) -> Configs:
        """Fast path of `_configurations_after` without CAS: linearize a write, or a read that needs one write."""
        self._step_counter.steps += len(start_configs)
        found: Configs = {}
        bit = completing_op.bit
        value = completing_op.value
        reads = self._reads_of.get(value, 0)
        pending = (self._masks["read"] | self._masks["write"]) & ~bit
        writes = bit if completing_op.f == "write" else self._writes_of.get(value, 0)
        for _, done, _ in start_configs:
            left = writes & ~done
            unknowns = left & self._indeterminate
            for write in split_bits((left & ~self._indeterminate) | (unknowns & -unknowns)):
                after = (done | write | reads) & ~bit
                found[value, after, pending & ~after] = None
            if len(found) > steps_max:
                raise SearchLimitExceeded(f"one operation needs more than {steps_max} search steps")
        return found

    def _is_dominated_by_reached(self, config: Config, reached: dict[Value, list[DominanceMasks]]) -> bool:
        """Return whether a configuration in `reached` dominates `config`.

        If none does, add `config` to `reached`, unless its state already has `DOMINANCE_CANDIDATES_MAX` entries.
        """
        others = reached.setdefault(config[0], [])
        if is_dominated(config, others):
            return True
        if len(others) < DOMINANCE_CANDIDATES_MAX:
            others.append(self._dominance_masks(config))
        return False

    def _required_values(self, completing_op: Op) -> tuple[Value, ...]:
        """Return the value that a read returned or a CAS expects, in a tuple. The tuple is empty for a write."""
        if completing_op.f == "write":
            return ()
        return (completing_op.value if completing_op.f == "read" else completing_op.expect,)

    def _useful_next_configurations(
        self, config: Config, completing_bit: int, cas_candidates: int, required_values: tuple[Value, ...]
    ) -> Iterable[Config]:
        """Yield the configurations after one more operation that may have to precede the completing operation.

        That is a CAS in the mask `cas_candidates`, or a write of a value that such a CAS expects or that is in
        `required_values`.
        """
        state, done, _ = config
        left = cas_candidates & ~done
        for bit in split_bits(self._cas_from.get(state, 0) & left & ~self._indeterminate):
            yield self._apply_cas(config, self._ops[bit])
        for identical in self._indeterminate_cas_from.get(state, {}).values():
            if unknowns := identical & left:
                yield self._apply_cas(config, self._ops[unknowns & -unknowns])
        wanted = dict.fromkeys(required_values)
        for bit in split_bits(left & ~self._indeterminate):
            wanted[self._ops[bit].expect] = None
        if left & self._indeterminate:
            wanted |= dict.fromkeys(
                value
                for value, kinds in self._indeterminate_cas_from.items()
                if any(identical & left for identical in kinds.values())
            )
        for value in wanted:
            writes = self._writes_of.get(value, 0) & ~done & ~completing_bit
            unknowns = writes & self._indeterminate
            for bit in split_bits((writes & ~self._indeterminate) | (unknowns & -unknowns)):
                yield self._apply_write(config, bit, value)

    def _useful_cas_mask(self, completing_op: Op) -> int:
        """Return the mask of the pending CAS operations that are worth linearizing before `completing_op`.

        An indeterminate CAS is included only if another operation needs the value that it writes.
        """
        pending_cas = self._masks["cas"] & ~completing_op.bit
        if not pending_cas:
            return 0
        unknown = pending_cas & self._indeterminate
        useful = pending_cas & ~unknown
        if not unknown:
            return useful
        wanted = (
            set(self._required_values(completing_op))
            | set(self._reads_of)
            | {self._ops[bit].expect for bit in split_bits(useful)}
        )
        changed = True
        while changed:
            changed = False
            for expect, kinds in self._indeterminate_cas_from.items():
                for value, identical in kinds.items():
                    if value in wanted and identical & ~useful:
                        useful |= identical
                        wanted.add(expect)
                        changed = True
        return useful

    # ---- dominance --------------------------------------------------------------------------------------------------

    def _prune(self, configs: Configs) -> Configs:
        """Remove dominated configurations. Raise `SearchLimitExceeded` if too many remain."""
        if len(configs) < 2 or (
            len(configs) <= APPROXIMATE_CONFIGS_MAX and len({state for state, _, _ in configs}) == len(configs)
        ):
            return configs  # dominance requires equal states
        configs_max = HIGH_CONCURRENCY_CONFIGS_MAX if self._is_highly_concurrent else CONFIGS_MAX
        kept: list[Config] = []
        by_state: dict[Value, list[DominanceMasks]] = {}
        # Configurations with the fewest linearized mutations come first, because they dominate.
        mutators = self._masks["write"] | self._masks["cas"]
        for config in sorted(configs, key=lambda c: ((c[1] & mutators).bit_count(), -c[2].bit_count())):
            others = by_state.setdefault(config[0], [])
            self._step_counter.steps += 1 + len(others)
            if not is_dominated(config, others):
                others.append(self._dominance_masks(config))
                kept.append(config)
                if len(kept) > configs_max:
                    raise SearchLimitExceeded(f"the search exceeded {configs_max} candidate states")
        return dict.fromkeys(
            kept
            if len(kept) <= APPROXIMATE_CONFIGS_MAX or not self._approximate
            else self._with_fewest_indeterminate(kept)
        )

    def _with_fewest_indeterminate(self, configs: list[Config]) -> Iterable[Config]:
        """Keep only the first of the configurations that differ only in their indeterminate operations."""
        # `_prune` sorted `configs`, so the first has linearized the fewest indeterminate operations. Discarding the
        # others keeps the check fast for a long history with few distinct values.
        known = ~self._indeterminate
        found: dict[Config, Config] = {}
        for state, done, maybe_hidden in configs:
            found.setdefault((state, done & known, maybe_hidden & known), (state, done, maybe_hidden))
        self.is_incomplete |= len(found) < len(configs)
        return found.values()

    def _dominance_masks(self, config: Config) -> DominanceMasks:
        """Return the masks with which `is_dominated` tests whether `config` dominates another configuration."""
        _, done, maybe_hidden = config
        reads = self._masks["read"]
        # This configuration can skip an indeterminate operation, and can linearize a possibly hidden write later.
        optional = (self._indeterminate | (maybe_hidden & self._masks["write"])) & ~reads
        return done & ~reads, ~(done | optional), ~(maybe_hidden | (done & reads))
