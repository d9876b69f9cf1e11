"""Tracks all the ways in which one register's history can be linearized.

The history is linearizable while at least one configuration remains.

The algorithm is just-in-time linearization (Lowe 2017, §4):
- A write or compare-and-set (CAS) is linearized when it completes, or when a completing operation needs its effect.
- A read is linearized as soon as the register holds its result. The tracker thus needs the result at the invocation, so
  the caller buffers the history until the read has completed.

An indeterminate write or CAS stays pending, because it may take effect at any time.

Invariants:
- `SearchLimitExceeded` leaves the configurations unchanged.
- Configurations are explored in discovery order, not in hash order, so the search is the same in every process.
"""

from collections.abc import Iterable

from cluster.check.register.configuration import Configuration, ConfigurationSet, Value, canonicalize, split_bits
from cluster.check.register.dominance import DominanceFilter
from cluster.check.register.register_operations import PendingOperations, RegisterOp
from cluster.check.register.register_transitions import linearize_backdated, linearize_now
from cluster.check.register.search import SearchLimitExceeded, StepCounter

# Exceeding either of these limits raises `SearchLimitExceeded`.
CONFIGS_MAX = 1_024
STEPS_MAX = 4_000  # the configurations visited for one completion

# With more than `HIGH_CONCURRENCY` operations in progress, both limits are lower. It is then cheaper to give up early,
# so that the caller searches for a single linearization instead (see `burst`).
HIGH_CONCURRENCY = 32
HIGH_CONCURRENCY_CONFIGS_MAX = 64
HIGH_CONCURRENCY_STEPS_MAX = 500

# With `approximate=True`, a `ConfigurationTracker` starts to discard data above these limits. The first limit counts
# configurations. The second counts identical indeterminate operations, such as repeated write(2) calls that timed out.
APPROXIMATE_CONFIGS_MAX = 16
APPROXIMATE_INDETERMINATE_MAX = 16


class ConfigurationTracker:
    """The configurations of one register. Call `invoke` for each operation, and later one of the `complete_*` methods.

    Args:
        approximate: Whether to save time by discarding some possible configurations when there are many.

    Attributes:
        is_incomplete: Whether any were discarded. If so, running out of configurations does not prove a violation.
    """

    __slots__ = ("_approximate", "_pending", "_step_counter", "configs", "is_incomplete")

    def __init__(
        self, initial_value: Value = None, step_counter: StepCounter | None = None, approximate: bool = False
    ) -> None:
        self._step_counter = step_counter or StepCounter()
        self._approximate = approximate
        self._pending = PendingOperations()
        self.is_incomplete = False
        self.configs: ConfigurationSet = {(initial_value, 0, 0): None}

    @property
    def pending(self) -> Iterable[RegisterOp]:
        return self._pending.by_bit.values()

    @property
    def _is_highly_concurrent(self) -> bool:
        return len(self._pending.by_bit) - self._pending.indeterminate.bit_count() > HIGH_CONCURRENCY

    @property
    def is_certain(self) -> bool:
        """Whether one configuration remains and nothing is pending, so that earlier history is irrelevant."""
        return not self._pending.by_bit and len(self.configs) == 1

    @property
    def value(self) -> Value:
        """The register's value. Valid only while `is_certain`."""
        assert self.is_certain
        return next(iter(self.configs))[0]

    def is_equivalent(self, other: ConfigurationTracker) -> bool:
        """Return whether both have the same configurations over the same pending operations."""
        ops = self._pending.by_bit
        other_ops = other._pending.by_bit
        if self.configs != other.configs or ops.keys() != other_ops.keys():
            return False
        return all(op.process == other_ops[bit].process for bit, op in ops.items())

    def invoke(self, op: RegisterOp) -> None:
        """Add a pending operation. For a read, `op.value` must already hold the result."""
        self._pending.add(op)
        if op.f == "read":
            result = op.value
            for current_value, _, _ in self.configs:
                if current_value == result:
                    bit = op.bit
                    self.configs = {
                        (value, linearized | bit if value == result else linearized, backdatable): None
                        for value, linearized, backdatable in self.configs
                    }
                    break

    def complete_ok(self, op: RegisterOp) -> bool:
        """Complete `op` successfully. Return False if no configuration remains."""
        bit = op.bit
        for _, linearized, _ in self.configs:
            if not linearized & bit:
                break
        else:  # already linearized in every configuration, so there is nothing new to prune
            self.configs = {
                (value, linearized ^ bit, backdatable): None for value, linearized, backdatable in self.configs
            }
            self._pending.remove(op)
            return True
        survivors: ConfigurationSet = {}
        unlinearized: list[Configuration] = []
        for config in self.configs:
            value, linearized, backdatable = config
            if linearized & bit:
                survivors[value, linearized ^ bit, backdatable] = None
                continue
            unlinearized.append(config)
            if backdatable & bit:
                survivors.update(dict.fromkeys(linearize_backdated(self._pending, config, op)))
        steps_max = HIGH_CONCURRENCY_STEPS_MAX if self._is_highly_concurrent else STEPS_MAX
        survivors.update(linearize_now(self._pending, unlinearized, op, steps_max, self._step_counter))
        self.configs = self._prune(survivors)
        self._pending.remove(op)
        return bool(self.configs)

    def complete_failed(self, op: RegisterOp) -> bool:
        """Complete `op` without effect. Drop the configurations that linearized it, and return whether any remain."""
        bit = op.bit
        self.configs = {
            (value, linearized, backdatable & ~bit): None
            for value, linearized, backdatable in self.configs
            if not linearized & bit
        }
        self._pending.remove(op)
        return bool(self.configs)

    def complete_indeterminate(self, op: RegisterOp) -> None:
        """Record that the outcome of `op` is unknown. A read is dropped, and a write or CAS stays pending."""
        if op.f == "read":
            self._drop(op)
            return
        identical = self._pending.mark_indeterminate(op)
        if identical != op.bit:
            # Identical indeterminate operations are interchangeable, so they are always linearized in the order of
            # their bits. Otherwise each of them would double the number of configurations.
            self.configs = {canonicalize(config, identical): None for config in self.configs}
        self._drop_surplus_identical(identical)
        self.configs = self._prune(self.configs)

    def drop_operation(self, process: int) -> None:
        """Drop the pending operation of `process`, whose effect is no longer relevant."""
        op = next((op for op in self._pending.by_bit.values() if op.process == process), None)
        if op is not None:
            self._drop(op)

    def _drop(self, op: RegisterOp) -> None:
        others = ~op.bit
        self.configs = {
            (value, linearized & others, backdatable & others): None for value, linearized, backdatable in self.configs
        }
        self._pending.remove(op)

    def _drop_surplus_identical(self, identical_mask: int) -> None:
        """Of several identical indeterminate operations, drop those that every configuration has linearized.

        `identical_mask` is the union of their `RegisterOp.bit` values.
        """
        linearized_everywhere = identical_mask
        for _, linearized, _ in self.configs:
            linearized_everywhere &= linearized
        for bit in split_bits(linearized_everywhere):
            self._drop(self._pending.by_bit[bit])
        left = identical_mask & ~linearized_everywhere
        if self._approximate and left.bit_count() > APPROXIMATE_INDETERMINATE_MAX:
            self._drop(self._pending.by_bit[1 << left.bit_length() >> 1])
            self.is_incomplete = True

    def _prune(self, configs: ConfigurationSet) -> ConfigurationSet:
        """Remove redundant configurations.

        Configuration B is redundant if another configuration allows every future history that B allows.

        Raise `SearchLimitExceeded` if too many remain.
        """
        if len(configs) < 2 or (
            len(configs) <= APPROXIMATE_CONFIGS_MAX and len({value for value, _, _ in configs}) == len(configs)
        ):
            return configs  # dominance requires equal values
        configs_max = HIGH_CONCURRENCY_CONFIGS_MAX if self._is_highly_concurrent else CONFIGS_MAX
        kept: list[Configuration] = []
        dominance = DominanceFilter(self._pending, len(configs))
        # Configurations with the fewest linearized mutations come first, because they dominate.
        mutations = self._pending.writes | self._pending.cas
        for config in sorted(configs, key=lambda c: ((c[1] & mutations).bit_count(), -c[2].bit_count())):
            if dominance.accept(config):
                kept.append(config)
                if len(kept) > configs_max:
                    break
        self._step_counter.steps += dominance.comparisons
        if len(kept) > configs_max:
            raise SearchLimitExceeded(f"the search exceeded {configs_max} candidate states")
        if self._approximate and len(kept) > APPROXIMATE_CONFIGS_MAX:
            return dict.fromkeys(self._discard_similar(kept))
        return dict.fromkeys(kept)

    def _discard_similar(self, configs: list[Configuration]) -> Iterable[Configuration]:
        """Keep only the first of any configurations that differ only in which indeterminate operations took effect."""
        # `_prune` sorted `configs`, so the first of a group has linearized the fewest indeterminate operations.
        # Discarding the others keeps the check fast for a long history with few distinct values.
        determinate = ~self._pending.indeterminate
        found: dict[Configuration, Configuration] = {}
        for config in configs:
            value, linearized, backdatable = config
            found.setdefault((value, linearized & determinate, backdatable & determinate), config)
        self.is_incomplete |= len(found) < len(configs)
        return found.values()
