"""Editors without a server: each applies its own operations at once and everybody else's as they come. Pure.

Law 1: an operation is applied after everything that its author had seen, and says what that was: how many operations of each editor.
Law 2: before that it is transformed over all that its author had not seen, in an order that leads from the one text to the other.
Law 3: several orders may lead there. That they give the same operation is TP2, and these functions do not have it, nor have any others for
plain insertions and deletions. Two editors never need it; three keep different texts for ever.

Source: Ressel, Nitsche-Ruhland and Gunzenhäuser, "An integrating, transformation-oriented approach to concurrency control and undo in group
editors" (CSCW 1996), for the way through the texts in between; Randolph, Boucheneb, Imine and Quintero, arXiv 1302.3292, for law 3.
"""

from __future__ import annotations

import msgspec

from scenarios.convergence.ot_divergence.operation import Operation, apply, transform

Seen = tuple[int, ...]  # by editor: how many of its operations


class Request(msgspec.Struct, frozen=True, array_like=True):
    """An operation as its author made it, on a text in which he had `seen` that much."""

    site: int
    seen: Seen
    operation: Operation
    keys: int = 1
    last: bool = False


class Peer:
    """One of `count` editors."""

    def __init__(self, site: int, count: int, text: str) -> None:
        self.text = text
        self.seen: Seen = (0,) * count
        self._site = site
        self._requests: list[list[Request]] = [[] for _ in range(count)]
        self._early: list[Request] = []
        self._known: dict[tuple[int, int, Seen], Operation] = {}

    def edit(self, operation: Operation, keys: int = 1, *, last: bool = False) -> Request:
        """Returns what all others must get."""
        request = Request(self._site, self.seen, operation, keys, last)
        self._apply(request)
        return request

    def hear(self, request: Request) -> list[tuple[Request, Operation]]:
        """Returns what has been applied now, and as what: nothing, if its author had seen what has not come here yet (law 1)."""
        self._early.append(request)
        applied: list[tuple[Request, Operation]] = []
        while (ready := next(filter(self._is_ready, self._early), None)) is not None:
            self._early.remove(ready)
            applied.append((ready, self._apply(ready)))
        return applied

    def _is_ready(self, request: Request) -> bool:
        own = request.seen[request.site] == self.seen[request.site]
        return own and all(there <= here for there, here in zip(request.seen, self.seen, strict=True))

    def _apply(self, request: Request) -> Operation:
        self._requests[request.site].append(request)
        operation = self._transformed_to(request, self.seen)
        self.text = apply(self.text, operation)
        self.seen = _with_seen_changed(self.seen, request.site, 1)
        return operation

    def _transformed_to(self, request: Request, seen: Seen) -> Operation:
        """Law 2: as the operation reads in a text in which that much was seen."""
        if request.seen == seen:
            return request.operation
        key = (request.site, request.seen[request.site], seen)
        if key not in self._known:
            self._known[key] = self._over_last(request, seen)
        return self._known[key]

    def _over_last(self, request: Request, seen: Seen) -> Operation:
        for site, count in enumerate(seen):
            before = _with_seen_changed(seen, site, -1)
            if count > request.seen[site] and self._is_a_text(before):
                other = self._requests[site][count - 1]
                return transform(
                    self._transformed_to(request, before),
                    self._transformed_to(other, before),
                    first=request.site < site,
                )
        raise AssertionError("no transformation path to the requested document state")

    def _is_a_text(self, seen: Seen) -> bool:
        """Whether an editor can ever have seen just that: of every operation also what its author had seen."""
        newest = (self._requests[site][count - 1] for site, count in enumerate(seen) if count)
        return all(there <= here for request in newest for there, here in zip(request.seen, seen, strict=True))


def _with_seen_changed(seen: Seen, site: int, by: int) -> Seen:
    return (*seen[:site], seen[site] + by, *seen[site + 1 :])
