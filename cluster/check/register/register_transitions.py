"""Linearizes a register operation that has just completed, in every possible way.

The functions map configurations to configurations. A set of pending operations is a bit mask, in which each operation
is represented by its `RegisterOp.bit`.

The completed operation can go in two places:
- At the end of the linearization (`linearize_now`).
- Just before the latest linearized write (`linearize_backdated`). The operation must have been pending when that write
  was linearized. For example, write(1) and write(2) overlap, and write(2) is linearized. Backdating write(1) leaves the
  register at 2.

The returned configurations do not contain the completed operation, because it is no longer pending.
"""

from collections import deque
from collections.abc import Iterable

from cluster.check.register.configuration import Configuration, ConfigurationSet, Value, split_bits, without_operation
from cluster.check.register.dominance import DominanceFilter
from cluster.check.register.register_operations import PendingOperations, RegisterOp
from cluster.check.register.search import SearchLimitExceeded, StepCounter

# How many configurations per register value the search remembers in order to recognize redundant ones.
_DOMINANCE_CANDIDATES_MAX = 32


def linearize_backdated(pending: PendingOperations, config: Configuration, op: RegisterOp) -> list[Configuration]:
    """Backdate a read or write. A read needs a pending write of its value, which is backdated with it."""
    if op.f == "write":
        return [without_operation(_backdate_write(pending, config, op.bit, op.value), op.bit)]
    writes = pending.writes_of.get(op.value, 0) & config[2]
    indeterminate = writes & pending.indeterminate
    # Identical indeterminate writes are interchangeable, so only the lowest bit is tried.
    choices = (writes & ~indeterminate) | (indeterminate & -indeterminate)
    return [without_operation(_backdate_write(pending, config, bit, op.value), op.bit) for bit in split_bits(choices)]


def linearize_now(
    pending: PendingOperations, configs: list[Configuration], op: RegisterOp, steps_max: int, step_counter: StepCounter
) -> ConfigurationSet:
    """Linearize `op` in each of `configs`, after any pending operations that it may depend on.

    For example, if the register holds 1 and a read returns 2, a pending write of 2 is linearized first. Raise
    `SearchLimitExceeded` if the search visits more than `steps_max` configurations.
    """
    useful_cas = _find_useful_cas(pending, op) if pending.cas else 0
    if not useful_cas and op.f != "cas":
        step_counter.steps += len(configs)
        return _linearize_without_cas(pending, configs, op, steps_max)
    bit = op.bit
    observed_values = _observed_values(op)
    found: ConfigurationSet = {}
    seen = set(configs)
    queue = deque(configs)
    # Indeterminate operations give many paths to one value. Breadth-first search finds the cheapest first, and that
    # one dominates the others.
    dominance = DominanceFilter(pending, _DOMINANCE_CANDIDATES_MAX) if pending.indeterminate else None
    while queue:
        if dominance is None:
            config = queue.pop()
        else:
            config = queue.popleft()
            if not dominance.accept(config):
                continue
        if op.f == "read":
            if config[1] & bit:
                found[without_operation(config, bit)] = None
                continue
        elif op.f == "write":
            found[without_operation(_apply_write(pending, config, bit, op.value), bit)] = None
        elif config[0] == op.expect:
            found[without_operation(_apply_cas(pending, config, op), bit)] = None
        for after in _apply_each_prerequisite(pending, config, bit, useful_cas, observed_values):
            if after not in seen:
                seen.add(after)
                queue.append(after)
        step_counter.steps += 1
        if len(seen) > steps_max:
            raise SearchLimitExceeded(f"one operation needs more than {steps_max} search steps")
    return found


def _linearize_without_cas(
    pending: PendingOperations, configs: list[Configuration], op: RegisterOp, steps_max: int
) -> ConfigurationSet:
    """Linearize a write, or a read and one write of its value. This is the fast path of `linearize_now`."""
    found: ConfigurationSet = {}
    bit = op.bit
    value = op.value
    reads = pending.reads_of.get(value, 0)
    others = (pending.reads | pending.writes) & ~bit
    writes = bit if op.f == "write" else pending.writes_of.get(value, 0)
    for _, linearized, _ in configs:
        left = writes & ~linearized
        indeterminate = left & pending.indeterminate
        for write in split_bits((left & ~indeterminate) | (indeterminate & -indeterminate)):
            after = (linearized | write | reads) & ~bit
            found[value, after, others & ~after] = None
        if len(found) > steps_max:
            raise SearchLimitExceeded(f"one operation needs more than {steps_max} search steps")
    return found


def _backdate_write(pending: PendingOperations, config: Configuration, bit: int, value: Value) -> Configuration:
    """Backdate a write of `value`, and any pending reads of `value` that allow it. `bit` identifies the write."""
    current_value, linearized, backdatable = config
    backdated = bit | (pending.reads_of.get(value, 0) & backdatable)
    return current_value, linearized | backdated, backdatable & ~backdated


def _apply_write(pending: PendingOperations, config: Configuration, bit: int, value: Value) -> Configuration:
    """Linearize a write and the pending reads of its value. Other pending reads and writes can later be backdated."""
    # Deciding later which of them to backdate avoids enumerating the 2ⁿ subsets of n concurrent writes.
    linearized = config[1] | bit | pending.reads_of.get(value, 0)
    return value, linearized, (pending.reads | pending.writes) & ~linearized


def _apply_cas(pending: PendingOperations, config: Configuration, op: RegisterOp) -> Configuration:
    """Linearize a compare-and-set (CAS) and the pending reads of its new value."""
    _, linearized, backdatable = config
    reads = pending.reads_of.get(op.value, 0) & ~linearized
    return op.value, linearized | op.bit | reads, backdatable & ~reads


def _observed_values(op: RegisterOp) -> tuple[Value, ...]:
    """Return the value that a read returned or a CAS expects. A write observes none."""
    if op.f == "write":
        return ()
    return (op.value if op.f == "read" else op.expect,)


def _find_useful_cas(pending: PendingOperations, completed: RegisterOp) -> int:
    """Return the mask of the pending CAS operations that may have to be linearized before `completed`.

    A CAS is left out if its outcome is unknown and no operation reads or expects its new value.
    """
    other_cas = pending.cas & ~completed.bit
    useful = other_cas & ~pending.indeterminate
    if useful == other_cas:
        return useful
    wanted = (
        set(_observed_values(completed))
        | set(pending.reads_of)
        | {pending.by_bit[bit].expect for bit in split_bits(useful)}
    )
    changed = True
    while changed:
        changed = False
        for expect, by_new_value in pending.indeterminate_cas_from.items():
            for value, identical in by_new_value.items():
                if value in wanted and identical & ~useful:
                    useful |= identical
                    wanted.add(expect)
                    changed = True
    return useful


def _apply_each_prerequisite(
    pending: PendingOperations,
    config: Configuration,
    completed_bit: int,
    useful_cas: int,
    observed_values: tuple[Value, ...],
) -> Iterable[Configuration]:
    """Yield one successor of `config` for each pending operation that may have to precede the completed one."""
    current_value, linearized, _ = config
    left = useful_cas & ~linearized
    # First, each useful CAS that expects the current value.
    for bit in split_bits(pending.cas_from.get(current_value, 0) & left & ~pending.indeterminate):
        yield _apply_cas(pending, config, pending.by_bit[bit])
    for identical in pending.indeterminate_cas_from.get(current_value, {}).values():
        if indeterminate := identical & left:
            yield _apply_cas(pending, config, pending.by_bit[indeterminate & -indeterminate])
    # Then, each write of a value that the completed operation observed or that a useful CAS expects.
    wanted = dict.fromkeys(observed_values)
    for bit in split_bits(left & ~pending.indeterminate):
        wanted[pending.by_bit[bit].expect] = None
    if left & pending.indeterminate:
        wanted |= dict.fromkeys(
            value
            for value, by_new_value in pending.indeterminate_cas_from.items()
            if any(identical & left for identical in by_new_value.values())
        )
    for value in wanted:
        writes = pending.writes_of.get(value, 0) & ~linearized & ~completed_bit
        indeterminate = writes & pending.indeterminate
        for bit in split_bits((writes & ~indeterminate) | (indeterminate & -indeterminate)):
            yield _apply_write(pending, config, bit, value)
