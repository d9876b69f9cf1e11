"""What an editor knows between its user and the server's order. Pure.

| state | in flight | buffer | its user edits | its own operation comes back | another's comes |
|---|---|---|---|---|---|
| synchronized | – | – | send it | | apply it |
| awaiting | one | – | into the buffer | synchronized | transform |
| awaiting with a buffer | one | some | into the buffer | send the buffer | transform |

Law 1: another's operation was written for a text without what is pending here: it is transformed over that, and that over it, before either
goes on. One operation at a time is on its way, so the server never has to guess what an operation had seen of its own author's.
Law 2: without an echo nothing here is ahead of the server, so the server transforms alone: an operation names the revision that it was
written in, however much is heard before it is sent.
Law 3: a known mistake is a policy.
"""

from __future__ import annotations

import msgspec

from scenarios.convergence.ot_divergence.operation import NOTHING, Operation, apply, compose, transform
from scenarios.convergence.ot_divergence.order import Entry, Submission


class Policy(msgspec.Struct, frozen=True):
    """`transforms`: law 1; without it what comes is applied as it is. `breaks_ties`: without it an editor puts its own insertion in front
    of another's at the same place, whatever the server's order says. `echoes`: the user sees what he types before the server has it.
    """

    transforms: bool = True
    breaks_ties: bool = True
    echoes: bool = True


class Client:
    """`number`: of the last operation that the server has of this author."""

    def __init__(self, name: str, text: str, revision: int = 0, number: int = 0) -> None:
        self.name = name
        self.text = text
        self.revision = revision
        self._number = number
        self._in_flight: Submission | None = None
        self._buffer: Operation = NOTHING
        self._written_in: int | None = None  # law 2
        self._keys = 0
        self._leaves = False

    @property
    def is_sending(self) -> bool:
        return self._in_flight is not None

    @property
    def pending(self) -> int:
        """Keystrokes that the server has not confirmed."""
        return self._keys + (self._in_flight.keys if self._in_flight is not None else 0)

    @property
    def leaves(self) -> bool:
        """Whether its user has left, and the server does not know."""
        return self._leaves

    @property
    def is_busy(self) -> bool:
        """Whether anything waits for the server."""
        return self._in_flight is not None or self._keys > 0

    def edit(self, operation: Operation, policy: Policy, keys: int = 1) -> None:
        """Without an echo only while nothing is pending: nobody can go on writing in a text that he does not see."""
        assert policy.echoes or not self.is_busy
        if policy.echoes:
            self.text = apply(self.text, operation)
        self._written_in = None if policy.echoes else self.revision
        self._buffer = compose(self._buffer, operation)
        self._keys += keys

    def leave(self) -> None:
        """Its user will type no more."""
        self._leaves = True

    def submit(self) -> Submission | None:
        """What is to be sent now, and until the server has taken it; None when there is nothing, or something is on its way already."""
        if self._in_flight is not None or not (self._keys or self._leaves):
            return None
        self._number += 1
        revision = self.revision if self._written_in is None else self._written_in
        self._in_flight = Submission(self.name, self._number, revision, self._buffer, self._keys, self._leaves)
        self._buffer = NOTHING
        self._written_in = None
        self._keys = 0
        self._leaves = False
        return self._in_flight

    def hear(self, entry: Entry, policy: Policy) -> Operation:
        """The next entry of the server's order. Returns what it did to the text."""
        self.revision += 1
        if self._in_flight is not None and (entry.by, entry.number) == (self.name, self._in_flight.number):
            self._in_flight = None
            operation = NOTHING if policy.echoes else entry.operation
        elif policy.transforms and policy.echoes:
            operation = self._over_pending(entry.operation, policy)
        else:
            operation = entry.operation
        self.text = apply(self.text, operation)
        return operation

    def _over_pending(self, operation: Operation, policy: Policy) -> Operation:
        """Law 1. What the server has ordered already stands in front."""
        if self._in_flight is not None:
            in_flight = self._in_flight.operation
            moved = transform(in_flight, operation, first=not policy.breaks_ties)
            operation = transform(operation, in_flight, first=policy.breaks_ties)
            self._in_flight = msgspec.structs.replace(self._in_flight, operation=moved)
        moved = transform(self._buffer, operation, first=not policy.breaks_ties)
        operation = transform(operation, self._buffer, first=policy.breaks_ties)
        self._buffer = moved
        return operation
