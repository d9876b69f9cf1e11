"""Tracks client writes that a Raft leader has appended to its log and not yet replied to.

A waiting client is identified by its request's *token*, the number with which the runtime routes the reply.
"""

from collections import deque
from collections.abc import Iterable, Sequence

from cluster.core.kv.ops import Read, Reply

# The reply to a write whose log index was applied with a different entry. This occurs only with the injected bug
# `apply_before_commit`, which applies entries that may later be truncated.
OVERWRITTEN_REPLY = Reply("unknown", error="another entry was applied in its place")

Token = int
# A linearizable read that is waiting for ReadIndex confirmation.
WaitingRead = tuple[Token, Read]


class PendingProposals:
    """Maps log indexes to the clients that wait for them, during one leader term.

    Each call of `add` stores one *run*: the tokens for consecutive log indexes. Runs are kept in index order. A token
    is removed when `resolve` or `abandon_all` returns it, so no client gets two replies.
    """

    __slots__ = ("_count", "_runs")

    def __init__(self) -> None:
        self._runs: deque[tuple[int, Sequence[Token]]] = deque()  # (first index, tokens)
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def add(self, first_index: int, tokens: Sequence[Token]) -> None:
        """Register one waiting client for each consecutive entry, starting at index `first_index`."""
        self._runs.append((first_index, tokens))
        self._count += len(tokens)

    def resolve(self, first_index: int, replies: Sequence[Reply]) -> Iterable[tuple[Token, Reply]]:
        """Remove the clients whose entries were applied, and pair each with its reply.

        `replies[0]` is the result of the entry at `first_index`.
        """
        runs = self._runs
        if runs and runs[0][0] == first_index and len(runs[0][1]) == len(replies):  # fast path: exactly one run
            tokens = runs.popleft()[1]
            self._count -= len(tokens)
            return zip(tokens, replies, strict=True)
        return self._resolve_unaligned(first_index, replies)

    def _resolve_unaligned(self, first_index: int, replies: Sequence[Reply]) -> list[tuple[Token, Reply]]:
        """Implement `resolve` for the case in which the applied entries do not coincide with a run."""
        runs = self._runs
        end = first_index + len(replies)
        resolved: list[tuple[Token, Reply]] = []
        while runs and runs[0][0] < end:
            start, tokens = runs.popleft()
            if start + len(tokens) > end:
                runs.appendleft((end, tokens[end - start :]))
                tokens = tokens[: end - start]
            resolved += [
                (token, replies[index - first_index] if index >= first_index else OVERWRITTEN_REPLY)
                for index, token in enumerate(tokens, start)
            ]
        self._count -= len(resolved)
        return resolved

    def abandon_all(self) -> list[Token]:
        """Remove and return all waiting clients, oldest first. Called when leadership is lost."""
        tokens = [token for _, run_tokens in self._runs for token in run_tokens]
        self._runs.clear()
        self._count = 0
        return tokens
