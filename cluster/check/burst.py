"""Searches for one linearization of a *burst*: a highly concurrent section of a register's history.

The online checker (`linearizability`) normally tracks every *configuration*, that is, every way in which the history
so far can be linearized (see `register`). When many compare-and-sets overlap, that is infeasible, but finding one
linearization is usually easy. This module supplies the register's state graph and heuristics for `search` (Wing & Gong
1993, with Lowe's memoization).

The search linearizes one operation at a time. An operation is *eligible* to be next once every successful operation
that completed before its invocation is linearized. The *last write* is the write that was linearized most recently. An
operation is *hidden* if it takes effect just before the last write, so that no later operation sees its effect. Sets of
operations are bit masks, with one bit per operation. A *position* is the place of an event in the history.

A search that reaches its step limit raises `SearchLimitExceeded`, and never produces a verdict.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cluster.check.configuration import Config, Value
from cluster.check.register import Op
from cluster.check.search import Search, SearchLimitExceeded, StepCounter, find_shortest_failing_prefix

SEARCH_STEPS_MAX = 4_000  # the step limit of one search
NEVER = 1 << 62  # the completion position of an operation that has not succeeded: after every event

# The record type ("invoke", "ok", "fail" or "info") and its operation.
HistoryEvent = tuple[str, Op]
# A partial linearization, as `(done, state, maybe_hidden)`. `done` is the mask of linearized operations, `state` is the
# register's value, and `maybe_hidden` is the mask of operations that can still be linearized as hidden.
SearchNode = tuple[int, Value, int]


class Burst:
    """The state graph of one burst.

    Args:
        start_configs: The configurations before the burst.
        pending: The operations that were pending before the burst. The masks in `start_configs` use their `Op.bit`.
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
        """Return False if a successful read or CAS needs a value that is in no start node and is never written.

        This test needs no search, and finds most violations.
        """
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
        """Translate a configuration to this search's bits. Return None if it relies on an operation that failed."""
        state, done, maybe_hidden = config
        if any(op.f != "read" and done & op.bit for op in self._failed_pending):
            return None
        new_bits = {op.bit: self._bit[op] for op in self._pending}
        return (
            sum(bit for old, bit in new_bits.items() if done & old),
            state,
            sum(bit for old, bit in new_bits.items() if maybe_hidden & old),
        )

    def _next_completion_position(self, done: int) -> int:
        """Return the position of the earliest `ok` whose operation is not in the mask `done`, or `NEVER`.

        Only operations that were invoked before this position are eligible.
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
        """Return the values that the remaining successful reads and CAS operations must observe.

        If a pending or indeterminate CAS can produce such a value, the value that it expects is needed too.
        """
        wanted: set[Value] = set()
        optional: list[Op] = []
        for op in self._ops:
            if op.f != "write" and not done & self._bit[op]:
                if op.f == "read" or self._returned_at[op] != NEVER:
                    wanted.add(op.value if op.f == "read" else op.expect)
                else:
                    optional.append(op)
        changed = True
        while changed:
            useful = {op.expect for op in optional if op.value in wanted} - wanted
            wanted |= useful
            changed = bool(useful)
        return wanted

    def _with_hidden_write(self, done: int, state: Value, maybe_hidden: int, op: Op, bit: int) -> SearchNode:
        """Linearize the write `op` as hidden, together with the pending reads of its value that can be hidden."""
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
