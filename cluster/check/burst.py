"""Checks the linearizability of a *burst*: a section of a register's history in which many operations overlap.

The live checker normally tracks every way in which the history so far can be linearized. Each such way is a
*configuration*. With many concurrent compare-and-sets (CAS), for example, there are too many to track. Finding just one
linearization is usually easy, and this module does that with a depth-first search (Wing & Gong 1993, with Lowe's
memoization).

The search appends one operation at a time to a partial linearization. An operation is *eligible* to be next once every
operation that completed successfully before its invocation has been appended.

A write that was already pending before the burst may have a second option. If it overlapped a write that the
configuration has linearized, it may have taken effect just before that write and been overwritten at once. Such a
*hidden* write counts as linearized, but leaves the register's value unchanged.

Sets of operations are bit masks. A *position* is an index into the burst's invocations and completions.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cluster.check.configuration import Config, Value
from cluster.check.register import Op
from cluster.check.search import Search, SearchLimitExceeded, StepCounter, find_shortest_failing_prefix

SEARCH_STEPS_MAX = 4_000  # a search that needs more steps raises `SearchLimitExceeded` and gives no verdict
NEVER = 1 << 62  # the completion position of an operation that has not succeeded: after every event

# The record type ("invoke", "ok", "fail" or "info") and its operation.
HistoryEvent = tuple[str, Op]
# A partial linearization, as `(done, state, maybe_hidden)`:
# - `done`: the set of linearized operations.
# - `state`: the register's value after them.
# - `maybe_hidden`: the set of writes that can still be hidden, and of reads that could have observed a hidden write.
SearchNode = tuple[int, Value, int]


class Burst:
    """The graph of a burst's partial linearizations, which `search.Search` explores.

    Args:
        start_configs: The configurations before the burst.
        pending: The operations that were invoked before the burst and had not completed when it began.
        events: The invocations and completions of the burst, in history order.
        step_counter: Accumulates the search steps taken.
    """

    def __init__(
        self,
        start_configs: Iterable[Config],
        pending: Sequence[Op],
        events: Sequence[HistoryEvent],
        step_counter: StepCounter,
    ) -> None:
        self._starts = list(start_configs)
        self._step_counter = step_counter
        self._ops = list(pending)
        invoked_at = dict.fromkeys(pending, -1)
        self._returned_at = dict.fromkeys(pending, NEVER)
        for at, (kind, op) in enumerate(events):
            if kind == "invoke":
                self._ops.append(op)
                invoked_at[op], self._returned_at[op] = at, NEVER
            elif kind == "ok":
                self._returned_at[op] = at
        failed = {op for kind, op in events if kind == "fail"}
        # A read without a result constrains nothing, and a failed operation cannot take effect.
        self._ops = [op for op in self._ops if op not in failed and (op.f != "read" or self._returned_at[op] != NEVER)]
        self._bit = {op: 1 << number for number, op in enumerate(self._ops)}
        self._invoked_at = [invoked_at[op] for op in self._ops]
        self._required_completions = sorted(
            (self._returned_at[op], self._bit[op]) for op in self._ops if self._returned_at[op] != NEVER
        )
        self._required_mask = sum(bit for _, bit in self._required_completions)
        self._failed_pending = [op for op in pending if op not in self._bit]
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
        starts = [start for config in self._starts if (start := self._to_search_node(config)) is not None]
        # This test needs no search, and finds most violations.
        if not self._are_observed_values_written(starts):
            return False
        search = Search(self, starts)
        result = search.advance(SEARCH_STEPS_MAX)
        self._step_counter.steps += search.steps
        if result is None:
            raise SearchLimitExceeded(f"ordering concurrent operations needs more than {SEARCH_STEPS_MAX} search steps")
        return result

    def normalize(self, node: SearchNode) -> SearchNode:
        """Linearize every eligible read of the current value. This never rules out a linearization."""
        done, state, maybe_hidden = node
        reads = self._reads.get(state, ())
        while True:
            limit = self._next_completion_position(done)
            before = done
            for invoked_at, bit in reads:
                if invoked_at < limit:
                    done |= bit
            if done == before:
                return done, state, maybe_hidden & ~done

    def is_complete(self, node: SearchNode) -> bool:
        """Return whether every successful operation is linearized."""
        return not self._required_mask & ~node[0]

    def _are_observed_values_written(self, start_nodes: list[SearchNode]) -> bool:
        """Return False if a successful read or CAS needs a value that the register can never hold in this burst."""
        values = {state for _, state, _ in start_nodes} | {op.value for op in self._ops if op.f != "read"}
        already_linearized = 0  # linearized in some start configuration, so the values they observed may be gone
        for done, _, _ in start_nodes:
            already_linearized |= done
        for op in self._ops:
            seen = op.value if op.f == "read" else op.expect
            if op.f != "write" and self._required_mask & ~already_linearized & self._bit[op] and seen not in values:
                return False
        return True

    def _to_search_node(self, config: Config) -> SearchNode | None:
        """Convert a configuration to a search node, or return None if it linearized an operation that later failed."""
        state, done, maybe_hidden = config
        if any(op.f != "read" and done & op.bit for op in self._failed_pending):
            return None
        # A configuration's masks use each operation's `Op.bit`, whereas this search assigns its own bits.
        new_bits = {op.bit: self._bit[op] for op in self._pending}
        return (
            sum(bit for old, bit in new_bits.items() if done & old),
            state,
            sum(bit for old, bit in new_bits.items() if maybe_hidden & old),
        )

    def _next_completion_position(self, done: int) -> int:
        """Return the position of the first successful completion whose operation is not in `done`, or `NEVER`.

        An operation is eligible if it was invoked before this position.
        """
        return next((returned_at for returned_at, bit in self._required_completions if not done & bit), NEVER)

    def successors(self, node: SearchNode) -> list[SearchNode]:
        """Return the successors of a node. The most promising one is last, so the search pops it first."""
        done, state, maybe_hidden = node
        limit = self._next_completion_position(done)
        wanted = self._values_needed(done)
        ranked: list[tuple[int, int, SearchNode]] = []
        for number, op in enumerate(self._ops):
            bit = 1 << number
            if done & bit or op.f == "read" or self._invoked_at[number] >= limit:
                continue
            returned_at = self._returned_at[op]
            useful = op.value in wanted
            after = (done | bit, op.value, maybe_hidden & ~bit)
            rank = 4  # lower ranks are tried first
            if op.f == "cas":
                if op.expect == state:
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
            if maybe_hidden & bit:
                ranked.append((5, returned_at, self._with_hidden_write(done, state, maybe_hidden, op, bit)))
        ranked.sort(key=lambda choice: choice[:2], reverse=True)
        return [after for _, _, after in ranked]

    def _values_needed(self, done: int) -> set[Value]:
        """Return the values that the register must still hold for the remaining successful reads and CAS operations."""
        wanted: set[Value] = set()
        optional: list[Op] = []
        for op in self._ops:
            if op.f != "write" and not done & self._bit[op]:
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

    def _with_hidden_write(self, done: int, state: Value, maybe_hidden: int, op: Op, bit: int) -> SearchNode:
        """Return the search node that follows `(done, state, maybe_hidden)` if the write `op` is hidden.

        `bit` is the mask of `op`. The reads of its value that are in `maybe_hidden` are linearized with it.
        """
        linearized = bit | (self._pending_reads_of.get(op.value, 0) & maybe_hidden)
        return done | linearized, state, maybe_hidden & ~linearized


def is_burst_linearizable(
    start_configs: Iterable[Config], pending: Sequence[Op], events: Sequence[HistoryEvent], step_counter: StepCounter
) -> bool:
    """Return whether the burst is linearizable from one of `start_configs`. `Burst` describes the arguments.

    Raise `SearchLimitExceeded` after `SEARCH_STEPS_MAX` steps.
    """
    return Burst(start_configs, pending, events, step_counter).is_linearizable()


def find_first_violation(
    start_configs: Sequence[Config], pending: Sequence[Op], events: Sequence[HistoryEvent], step_counter: StepCounter
) -> int:
    """Return the index of the event that ends the shortest non-linearizable prefix.

    The whole burst must be non-linearizable. Raise `SearchLimitExceeded` if a prefix needs too many steps.
    """
    return (
        find_shortest_failing_prefix(
            len(events), lambda length: is_burst_linearizable(start_configs, pending, events[:length], step_counter)
        )
        - 1
    )
