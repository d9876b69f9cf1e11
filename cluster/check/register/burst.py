"""Checks the linearizability of a *burst*: a section of a register's history in which many operations overlap.

Normally, `register` tracks every configuration. In a burst, such as many concurrent compare-and-sets, there are too
many. Finding just one linearization is usually easy, so this module searches depth-first, starting from the
configurations before the burst.

The search linearizes one operation at a time. Operation X is *eligible* to be next once all operations that succeeded
before X was invoked are linearized. A write that was pending before the burst may instead be *backdated*: inserted just
before an already linearized write that it overlaps, where it does not affect the current value.
"""

from collections.abc import Iterable, Sequence

from cluster.check.register.configuration import Configuration, Value
from cluster.check.register.register_operations import OpRecord, RegisterOp
from cluster.check.register.search import Search, SearchLimitExceeded, StepCounter, find_shortest_failing_prefix

SEARCH_STEPS_MAX = 4_000  # a search that needs more steps raises `SearchLimitExceeded` and gives no verdict
NEVER = 1 << 62  # the completion index of an operation that has not succeeded: after every record


class BurstGraph:
    """The graph of configurations that `Search` explores for one burst.

    Sets of operations are bit masks. The graph assigns its own bit to each operation, and never reuses one.

    Args:
        start_configs: The configurations before the burst.
        pending: The operations that were invoked before the burst and had not completed when it began.
        records: The invocations and completions of the burst, in history order.
        step_counter: Accumulates the search steps taken.
    """

    def __init__(
        self,
        start_configs: Iterable[Configuration],
        pending: Sequence[RegisterOp],
        records: Sequence[OpRecord],
        step_counter: StepCounter,
    ) -> None:
        self._starts = list(start_configs)
        self._step_counter = step_counter
        self._ops = list(pending)
        invoked_at = dict.fromkeys(pending, -1)
        self._returned_at = dict.fromkeys(pending, NEVER)
        for at, (kind, op) in enumerate(records):
            if kind == "invoke":
                self._ops.append(op)
                invoked_at[op], self._returned_at[op] = at, NEVER
            elif kind == "ok":
                self._returned_at[op] = at
        failed = {op for kind, op in records if kind == "fail"}
        # A read without a result constrains nothing, and a failed operation cannot take effect.
        self._ops = [op for op in self._ops if op not in failed and (op.f != "read" or self._returned_at[op] != NEVER)]
        self._bit = {op: 1 << number for number, op in enumerate(self._ops)}
        self._invoked_at = [invoked_at[op] for op in self._ops]
        self._required_completions = sorted(
            (self._returned_at[op], self._bit[op]) for op in self._ops if self._returned_at[op] != NEVER
        )
        self._required_mask = sum(bit for _, bit in self._required_completions)
        self._excluded_pending = [op for op in pending if op not in self._bit]
        self._pending = [op for op in pending if op in self._bit]
        self._reads: dict[Value, list[tuple[int, int]]] = {}  # value -> (invocation position, bit) of its reads
        for op, at in zip(self._ops, self._invoked_at, strict=True):
            if op.f == "read":
                self._reads.setdefault(op.value, []).append((at, self._bit[op]))
        self._pending_reads_of: dict[Value, int] = {}
        for op in self._pending:
            if op.f == "read":
                self._pending_reads_of[op.value] = self._pending_reads_of.get(op.value, 0) | self._bit[op]

    def is_linearizable(self) -> bool:
        """Return whether the burst has a linearization. Raise `SearchLimitExceeded` after `SEARCH_STEPS_MAX`."""
        starts = [start for config in self._starts if (start := self._with_burst_bits(config)) is not None]
        # This test needs no search, and finds most violations.
        if not self._are_observed_values_written(starts):
            return False
        search = Search(self, starts)
        result = search.advance(SEARCH_STEPS_MAX)
        self._step_counter.steps += search.nodes_visited
        if result is None:
            raise SearchLimitExceeded(f"ordering concurrent operations needs more than {SEARCH_STEPS_MAX} search steps")
        return result

    def apply_forced_operations(self, config: Configuration) -> Configuration:
        """Linearize every eligible read of the current value. This never rules out a linearization."""
        value, linearized, backdatable = config
        reads = self._reads.get(value, ())
        while True:
            limit = self._eligibility_limit(linearized)
            before = linearized
            for invoked_at, bit in reads:
                if invoked_at < limit:
                    linearized |= bit
            if linearized == before:
                return value, linearized, backdatable & ~linearized

    def is_complete(self, config: Configuration) -> bool:
        """Return whether every successful operation is linearized."""
        return not self._required_mask & ~config[1]

    def _are_observed_values_written(self, start_configs: list[Configuration]) -> bool:
        """Return False if a successful read or CAS needs a value that the register can never hold in this burst."""
        values = {value for value, _, _ in start_configs} | {op.value for op in self._ops if op.f != "read"}
        already_linearized = 0  # linearized in some start configuration, so the values they observed may be gone
        for _, linearized, _ in start_configs:
            already_linearized |= linearized
        for op in self._ops:
            seen = op.value if op.f == "read" else op.expect
            if op.f != "write" and self._required_mask & ~already_linearized & self._bit[op] and seen not in values:
                return False
        return True

    def _with_burst_bits(self, config: Configuration) -> Configuration | None:
        """Convert a start configuration to this graph's bits.

        Return None if the configuration is impossible: it assumes that a write or CAS took effect, but that operation
        fails during the burst.
        """
        value, linearized, backdatable = config
        if any(op.f != "read" and linearized & op.bit for op in self._excluded_pending):
            return None
        # The masks of a start configuration use each operation's `RegisterOp.bit`.
        new_bits = {op.bit: self._bit[op] for op in self._pending}
        return (
            value,
            sum(bit for old, bit in new_bits.items() if linearized & old),
            sum(bit for old, bit in new_bits.items() if backdatable & old),
        )

    def _eligibility_limit(self, linearized: int) -> int:
        """Return a cutoff index in `records`. Only operations invoked before the cutoff are eligible."""
        # This is the first successful completion whose operation is not linearized yet.
        return next((returned_at for returned_at, bit in self._required_completions if not linearized & bit), NEVER)

    def successors(self, config: Configuration) -> list[Configuration]:
        """Return the successors of a configuration. The most promising one is last, so the search pops it first."""
        value, linearized, backdatable = config
        limit = self._eligibility_limit(linearized)
        wanted = self._values_needed(linearized)
        ranked: list[tuple[int, int, Configuration]] = []
        for number, op in enumerate(self._ops):
            bit = 1 << number
            if linearized & bit or op.f == "read" or self._invoked_at[number] >= limit:
                continue
            returned_at = self._returned_at[op]
            useful = op.value in wanted
            after = (op.value, linearized | bit, backdatable & ~bit)
            rank = 4  # lower ranks are tried first
            if op.f == "cas":
                if op.expect == value:
                    if returned_at != NEVER:
                        rank = 0
                    elif useful:
                        rank = 1
                    ranked.append((rank, returned_at, after))
                continue
            if useful:
                rank = 2
            elif returned_at != NEVER:
                rank = 3
            ranked.append((rank, returned_at, after))
            if backdatable & bit:
                ranked.append((5, returned_at, self._backdate_write(config, op, bit)))
        ranked.sort(key=lambda choice: choice[:2], reverse=True)
        return [after for _, _, after in ranked]

    def _values_needed(self, linearized: int) -> set[Value]:
        """Return the values that the remaining successful reads and CAS operations need to find in the register."""
        wanted: set[Value] = set()
        optional: list[RegisterOp] = []
        for op in self._ops:
            if op.f != "write" and not linearized & self._bit[op]:
                if op.f == "read" or self._returned_at[op] != NEVER:
                    wanted.add(op.value if op.f == "read" else op.expect)
                else:
                    optional.append(op)
        # If a CAS with an unknown outcome can produce a needed value, the value that it expects is needed too.
        changed = True
        while changed:
            useful = {op.expect for op in optional if op.value in wanted} - wanted
            wanted |= useful
            changed = bool(useful)
        return wanted

    def _backdate_write(self, config: Configuration, op: RegisterOp, bit: int) -> Configuration:
        """Backdate the write `op`, and the pending reads of its value that can be backdated with it."""
        value, linearized, backdatable = config
        backdated = bit | (self._pending_reads_of.get(op.value, 0) & backdatable)
        return value, linearized | backdated, backdatable & ~backdated


def is_burst_linearizable(
    start_configs: Iterable[Configuration],
    pending: Sequence[RegisterOp],
    records: Sequence[OpRecord],
    step_counter: StepCounter,
) -> bool:
    """Return whether the burst is linearizable from one of `start_configs`. `BurstGraph` describes the arguments.

    Raise `SearchLimitExceeded` after `SEARCH_STEPS_MAX` steps.
    """
    return BurstGraph(start_configs, pending, records, step_counter).is_linearizable()


def find_first_violation(
    start_configs: Sequence[Configuration],
    pending: Sequence[RegisterOp],
    records: Sequence[OpRecord],
    step_counter: StepCounter,
) -> int:
    """Return the index of the record that ends the shortest non-linearizable prefix.

    The whole burst must be non-linearizable. Raise `SearchLimitExceeded` if a prefix needs too many steps.
    """
    return (
        find_shortest_failing_prefix(
            len(records), lambda length: is_burst_linearizable(start_configs, pending, records[:length], step_counter)
        )
        - 1
    )
