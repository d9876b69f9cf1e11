"""Tracks client writes that a Raft leader has appended to its log and not yet replied to.

A waiting client is identified by its request's *token*, the number with which the runtime routes the reply.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence

from cluster.core.kv.ops import Read, Reply

# Occurs only with the injected bug `apply_before_commit`: an entry was applied at that index and then truncated.
SKIPPED = Reply("unknown", error="another entry was applied in its place")

Token = int
# A linearizable read that is waiting for ReadIndex confirmation.
WaitingRead = tuple[Token, Read]


class PendingProposals:
    """Maps log indexes to the clients that wait for them, during one leader term.

    Each batch is stored as one run of consecutive indexes. Runs are in index order, and each token is returned once.
    """

    __slots__ = ("_count", "_runs")

    def __init__(self) -> None:
        self._runs: deque[tuple[int, Sequence[Token]]] = deque()  # (first index, tokens)
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def add(self, first: int, tokens: Sequence[Token]) -> None:
        """Register one waiting client for each consecutive entry, starting at index `first`."""
        self._runs.append((first, tokens))
        self._count += len(tokens)

    def resolve(self, first: int, replies: Sequence[Reply]) -> Iterable[tuple[Token, Reply]]:
        """Remove the clients whose entries were applied, and pair each with its reply. `replies` starts at `first`."""
        runs = self._runs
        if runs and runs[0][0] == first and len(runs[0][1]) == len(replies):  # fast path: exactly one run
            tokens = runs.popleft()[1]
            self._count -= len(tokens)
            return zip(tokens, replies, strict=True)
        return self._resolve_unaligned(first, replies)

    def _resolve_unaligned(self, first: int, replies: Sequence[Reply]) -> list[tuple[Token, Reply]]:
        """Handle the general case, in which runs do not align with the applied range."""
        runs = self._runs
        end = first + len(replies)
        resolved: list[tuple[Token, Reply]] = []
        while runs and runs[0][0] < end:
            start, tokens = runs.popleft()
            if start + len(tokens) > end:
                runs.appendleft((end, tokens[end - start :]))
                tokens = tokens[: end - start]
            resolved += [
                (token, replies[index - first] if index >= first else SKIPPED)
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
