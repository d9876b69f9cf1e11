"""All the ways in which one register's history can still be explained (just-in-time linearization: Lowe 2017, §4).

A configuration is `(state, done, tuck)`: the register's value; the pending operations that already took effect; and the pending
reads and writes that *may* have, unseen, just before the last blind write did. Masks hold one bit per pending operation.

Law 1: an operation takes effect between its invocation and its return; it is made to, if need be, when it returns, and no sooner.
Law 2: reads change nothing, so a read takes effect as soon as its value stands. Its value must be known when it is invoked here:
whoever feeds the configurations holds a read back until it has returned.
Law 3: a blind write hides whatever came just before it. Every write pending then may have been hidden there, and reads of its
value with it: `maybe_hidden` keeps that choice open, which saves the 2ⁿ subsets of n concurrent writes.
Law 4: what returned unknown stays pending for ever; it takes effect only where that explains something.
Law 5: past the bounds `TooHard` is raised and nothing has changed.
Law 6: equal operations that never return are interchangeable: of each kind those with the lowest bits are spent first, so that it does not
matter which, only how many. Without that every choice among them would double the configurations.
Law 7: who is `thrifty` gives up explanations that need more unknown outcomes than others, where there are many, and says so (`partial`):
what is explained stays proven, what is not may have been. Nothing else keeps a long history of few values from slowing down.
Law 8: configurations are followed in the order in which they were found, so that the same history takes the same steps everywhere: a set
of them would have another order in every process.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from cluster.check.configuration import (
    Config,
    Configs,
    DominanceMasks,
    Value,
    bits_of,
    is_dominated,
    lowest_first,
    without_operation,
)
from cluster.check.search import Effort, TooHard
from cluster.core.types import Micros

PENDING_MAX = 1_024
# Configurations kept, and steps taken to explain one return. In a crowd, keeping all explanations soon becomes hopeless and
# costs more than looking for one (see `burst`): give up early there.
CONFIGS_MAX = 1_024
STEPS_MAX = 4_000
CROWD = 32
# With so many a configuration is compared before it is followed.
RIVALS_MAX = 32
CROWD_CONFIGS_MAX = 64
CROWD_STEPS_MAX = 500
# Who is thrifty keeps so many configurations of all kinds, and so many unknown outcomes of one kind.
THRIFTY_CONFIGS = 16
THRIFTY_UNKNOWNS = 16


class Op:
    """One operation. `value` is what it wrote, would set, or saw; `expect` is a compare-and-set's condition."""

    __slots__ = ("bit", "expect", "f", "invoked_us", "judged", "node", "outcome", "process", "returned_us", "value")

    def __init__(self, f: str, process: int, node: str, invoked_us: Micros, value: Value, expect: Value = None) -> None:
        self.f = f
        self.process = process
        self.node = node
        self.invoked_us = invoked_us
        self.value = value
        self.expect = expect
        self.outcome = ""  # "" while open, then "ok" | "fail" | "info"
        self.returned_us: Micros = 0
        self.judged = False  # its return was taken into account
        self.bit = 0


class Configurations:
    """The configurations of one register that begins with `state`; `effort` is told of every step. `partial`: see Law 7."""

    __slots__ = (
        *("_cas_from", "_effort", "_info", "_masks", "_ops", "_reads_of", "_thrifty", "_unknown_from", "_writes_of"),
        *("configs", "partial"),
    )

    def __init__(self, state: Value = None, effort: Effort | None = None, thrifty: bool = False) -> None:
        self._effort = effort or Effort()
        self._thrifty = thrifty
        self.partial = False
        self.configs: Configs = {(state, 0, 0): None}
        self._ops: dict[int, Op] = {}
        self._masks = {"read": 0, "write": 0, "cas": 0}
        self._info = 0
        # Indexes over pending operations, by the value that they write, expect or saw.
        self._writes_of: dict[Value, int] = {}
        self._cas_from: dict[Value, int] = {}
        self._reads_of: dict[Value, int] = {}
        # Of swaps that returned unknown: the value that they expect -> what they would set -> their bits.
        self._unknown_from: dict[Value, dict[Value, int]] = {}

    @property
    def pending(self) -> Iterable[Op]:
        return self._ops.values()

    @property
    def quiet(self) -> bool:
        """Nothing is pending but what returned unknown."""
        return len(self._ops) == self._info.bit_count()

    @property
    def _crowded(self) -> bool:
        return len(self._ops) - self._info.bit_count() > CROWD

    @property
    def certain(self) -> bool:
        """Exactly one explanation is left, and nothing is pending: what came before no longer matters."""
        return not self._ops and len(self.configs) == 1

    @property
    def value(self) -> Value:
        """The one value left; only while `certain`."""
        assert self.certain
        return next(iter(self.configs))[0]

    def same_as(self, other: Configurations) -> bool:
        """Whether the same explanations are left, of the same operations."""
        if self.configs != other.configs or self._ops.keys() != other._ops.keys():
            return False
        return all(op.process == other._ops[bit].process for bit, op in self._ops.items())

    def invoke(self, op: Op) -> None:
        """`op` begins. A read carries the value that it will return (Law 2)."""
        if len(self._ops) >= PENDING_MAX:
            raise TooHard(f"more than {PENDING_MAX} operations pending")
        masks = self._masks
        f = op.f
        used = masks["read"] | masks["write"] | masks["cas"]
        op.bit = bit = ~used & (used + 1)  # the lowest free bit
        self._ops[bit] = op
        masks[f] |= bit
        index, value = self._index(op)
        index[value] = index.get(value, 0) | bit
        if f == "read":
            for state, _, _ in self.configs:
                if state == value:
                    self.configs = {(s, d | bit if s == value else d, t): None for s, d, t in self.configs}
                    break

    def ok(self, op: Op) -> bool:
        """`op` returned, having taken effect. False: no configuration explains it (and none is left)."""
        bit = op.bit
        for _, done, _ in self.configs:
            if not done & bit:
                break
        else:  # nothing is left to happen; and who can do everything for whom stays as it was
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
        self._remove_pending(op, self._pruned(survivors))
        return bool(self.configs)

    def fail(self, op: Op) -> bool:
        """`op` certainly never took effect. False: every explanation needed it."""
        bit = op.bit
        self._remove_pending(op, {(s, d, t & ~bit): None for s, d, t in self.configs if not d & bit})
        return bool(self.configs)

    def info(self, op: Op) -> None:
        """`op` returned unknown: a read constrains nothing and is dropped, a mutator stays for ever (Law 4)."""
        if op.f == "read":
            bit = op.bit
            self._remove_pending(op, {(s, d & ~bit, t & ~bit): None for s, d, t in self.configs})
        else:
            self._info |= op.bit
            if op.f == "write":
                equals = self._writes_of[op.value] & self._info
            else:
                kinds = self._unknown_from.setdefault(op.expect, {})
                equals = kinds[op.value] = kinds.get(op.value, 0) | op.bit
            if equals != op.bit:
                self.configs = {lowest_first(config, equals): None for config in self.configs}
            self._forget_spent_unknowns(equals)
            self.configs = self._pruned(self.configs)

    def forget(self, process: int) -> None:
        """Whether what that process began took effect makes no difference any more."""
        op = next((op for op in self._ops.values() if op.process == process), None)
        if op is not None:
            self._forget(op)

    def _forget(self, op: Op) -> None:
        bit = op.bit
        if self._info & bit and op.f == "cas":
            self._unknown_from[op.expect][op.value] &= ~bit
        self._info &= ~bit
        self._remove_pending(op, {(s, d & ~bit, t & ~bit): None for s, d, t in self.configs})

    def _forget_spent_unknowns(self, equals: int) -> None:
        """Unknown outcomes of one kind that every explanation has spent; and those that are too many (Law 7)."""
        spent = equals
        for _, done, _ in self.configs:
            spent &= done
        for bit in bits_of(spent):
            self._forget(self._ops[bit])
        left = equals & ~spent
        if self._thrifty and left.bit_count() > THRIFTY_UNKNOWNS:
            self._forget(self._ops[1 << left.bit_length() >> 1])
            self.partial = True

    # ---- bookkeeping ------------------------------------------------------------------------------------------------

    def _index(self, op: Op) -> tuple[dict[Value, int], Value]:
        if op.f == "read":
            return self._reads_of, op.value
        if op.f == "write":
            return self._writes_of, op.value
        return self._cas_from, op.expect

    def _remove_pending(self, op: Op, configs: Configs) -> None:
        self.configs = configs
        del self._ops[op.bit]
        self._masks[op.f] &= ~op.bit
        index, value = self._index(op)
        left = index[value] & ~op.bit
        if left:
            index[value] = left
        else:
            del index[value]

    # ---- taking effect ----------------------------------------------------------------------------------------------

    def _with_hidden_effect(self, config: Config, op: Op) -> list[Config]:
        """`op` took effect before the last blind write: a write unseen, or a read together with a hidden write of its value."""
        if op.f == "write":
            return [without_operation(self._hide_write(config, op.bit, op.value), op.bit)]
        hidden = self._writes_of.get(op.value, 0) & config[2]
        unknowns = hidden & self._info
        # Equal writes that never return are interchangeable.
        choices = (hidden & ~self._info) | (unknowns & -unknowns)
        return [without_operation(self._hide_write(config, bit, op.value), op.bit) for bit in bits_of(choices)]

    def _hide_write(self, config: Config, bit: int, value: Value) -> Config:
        state, done, maybe_hidden = config
        taken = bit | (self._reads_of.get(value, 0) & maybe_hidden)
        return state, done | taken, maybe_hidden & ~taken

    def _write(self, config: Config, bit: int, value: Value) -> Config:
        """A blind write: everything pending may have been hidden just before it (Law 3)."""
        done = config[1] | bit | self._reads_of.get(value, 0)
        return value, done, (self._masks["read"] | self._masks["write"]) & ~done

    def _swap(self, config: Config, op: Op) -> Config:
        _, done, maybe_hidden = config
        taken = self._reads_of.get(op.value, 0) & ~done
        return op.value, done | op.bit | taken, maybe_hidden & ~taken

    def _configurations_after(self, starts: list[Config], goal: Op) -> Configs:
        """Every configuration in which `goal` took effect now, after as few others as that needs (Law 1)."""
        bit = goal.bit
        steps_max = CROWD_STEPS_MAX if self._crowded else STEPS_MAX
        swaps = self._useful_swaps(goal)
        target = self._values_that_help(goal)
        if not swaps and goal.f != "cas":
            return self._reach_by_a_write(starts, goal, steps_max)
        found: Configs = {}
        seen = set(starts)
        queue = deque(starts)
        # Where outcomes are unknown, there are many ways to the same state, and the first one is the cheapest.
        reached: dict[Value, list[DominanceMasks]] = {}
        while queue:
            config = queue.popleft() if self._info else queue.pop()
            if self._info and self._is_dominated_by_reached(config, reached):
                continue
            if goal.f == "read":
                if config[1] & bit:
                    found[without_operation(config, bit)] = None
                    continue
            elif goal.f == "write":
                found[without_operation(self._write(config, bit, goal.value), bit)] = None
            elif config[0] == goal.expect:
                found[without_operation(self._swap(config, goal), bit)] = None
            for after in self._useful_next_configurations(config, bit, swaps, target):
                if after not in seen:
                    seen.add(after)
                    queue.append(after)
            self._effort.steps += 1
            if len(seen) > steps_max:
                raise TooHard(f"one operation needs more than {steps_max} search steps")
        return found

    def _reach_by_a_write(self, starts: list[Config], goal: Op, steps_max: int) -> Configs:
        """The same where nothing needs a swap: the goal is a write, or one write puts there what it saw."""
        self._effort.steps += len(starts)
        found: Configs = {}
        bit = goal.bit
        value = goal.value
        reads = self._reads_of.get(value, 0)
        pending = (self._masks["read"] | self._masks["write"]) & ~bit
        writes = bit if goal.f == "write" else self._writes_of.get(value, 0)
        for _, done, _ in starts:
            left = writes & ~done
            unknowns = left & self._info
            for write in bits_of((left & ~self._info) | (unknowns & -unknowns)):
                after = (done | write | reads) & ~bit
                found[value, after, pending & ~after] = None
            if len(found) > steps_max:
                raise TooHard(f"one operation needs more than {steps_max} search steps")
        return found

    def _is_dominated_by_reached(self, config: Config, reached: dict[Value, list[DominanceMasks]]) -> bool:
        """Whether one of those that were reached before can do everything for it; if not, it is one of them."""
        rivals = reached.setdefault(config[0], [])
        if is_dominated(config, rivals):
            return True
        if len(rivals) < RIVALS_MAX:
            rivals.append(self._dominance_masks(config))
        return False

    def _values_that_help(self, goal: Op) -> tuple[Value, ...]:
        """Values that help `goal` itself."""
        if goal.f == "write":
            return ()
        return (goal.value if goal.f == "read" else goal.expect,)

    def _useful_next_configurations(
        self, config: Config, goal_bit: int, swaps: int, target: tuple[Value, ...]
    ) -> Iterable[Config]:
        """Configurations after one pending operation that is of use: a swap, or a write that feeds a swap or the goal."""
        state, done, _ = config
        left = swaps & ~done
        for bit in bits_of(self._cas_from.get(state, 0) & left & ~self._info):
            yield self._swap(config, self._ops[bit])
        for equals in self._unknown_from.get(state, {}).values():
            if unknowns := equals & left:
                yield self._swap(config, self._ops[unknowns & -unknowns])
        wanted = dict.fromkeys(target)
        for bit in bits_of(left & ~self._info):
            wanted[self._ops[bit].expect] = None
        if left & self._info:
            wanted |= dict.fromkeys(
                value for value, kinds in self._unknown_from.items() if any(equals & left for equals in kinds.values())
            )
        for value in wanted:
            writes = self._writes_of.get(value, 0) & ~done & ~goal_bit
            unknowns = writes & self._info
            for bit in bits_of((writes & ~self._info) | (unknowns & -unknowns)):
                yield self._write(config, bit, value)

    def _useful_swaps(self, goal: Op) -> int:
        """Pending compare-and-sets worth trying: those that must return, and unknown ones whose result something wants."""
        everyone = self._masks["cas"] & ~goal.bit
        if not everyone:
            return 0
        unknown = everyone & self._info
        useful = everyone & ~unknown
        if not unknown:
            return useful
        wanted = (
            set(self._values_that_help(goal)) | set(self._reads_of) | {self._ops[bit].expect for bit in bits_of(useful)}
        )
        growing = True
        while growing:
            growing = False
            for expect, kinds in self._unknown_from.items():
                for value, equals in kinds.items():
                    if value in wanted and equals & ~useful:
                        useful |= equals
                        wanted.add(expect)
                        growing = True
        return useful

    # ---- dominance --------------------------------------------------------------------------------------------------

    def _pruned(self, configs: Configs) -> Configs:
        """Without those that another one can do everything for. Raises `TooHard` when too many are left."""
        if len(configs) < 2 or (
            len(configs) <= THRIFTY_CONFIGS and len({state for state, _, _ in configs}) == len(configs)
        ):
            return configs  # nobody can do anything for another state
        configs_max = CROWD_CONFIGS_MAX if self._crowded else CONFIGS_MAX
        kept: list[Config] = []
        by_state: dict[Value, list[DominanceMasks]] = {}
        # Fewest mutators done first: they dominate.
        mutators = self._masks["write"] | self._masks["cas"]
        for config in sorted(configs, key=lambda c: ((c[1] & mutators).bit_count(), -c[2].bit_count())):
            rivals = by_state.setdefault(config[0], [])
            self._effort.steps += 1 + len(rivals)
            if not is_dominated(config, rivals):
                rivals.append(self._dominance_masks(config))
                kept.append(config)
                if len(kept) > configs_max:
                    raise TooHard(f"more than {configs_max} configurations")
        return dict.fromkeys(
            kept if len(kept) <= THRIFTY_CONFIGS or not self._thrifty else self._with_fewest_unknowns(kept)
        )

    def _with_fewest_unknowns(self, configs: list[Config]) -> Iterable[Config]:
        """Law 7: of those that differ in nothing but unknown outcomes the first, which has spent the fewest."""
        known = ~self._info
        found: dict[Config, Config] = {}
        for state, done, maybe_hidden in configs:
            found.setdefault((state, done & known, maybe_hidden & known), (state, done, maybe_hidden))
        self.partial |= len(found) < len(configs)
        return found.values()

    def _dominance_masks(self, config: Config) -> DominanceMasks:
        _, done, maybe_hidden = config
        reads = self._masks["read"]
        # What another has spent and this one has not was never needed, or is tucked in when it is.
        spared = (self._info | (maybe_hidden & self._masks["write"])) & ~reads
        return done & ~reads, ~(done | spared), ~(maybe_hidden | (done & reads))
