"""Peer-to-peer operational transformation, without I/O. Local operations are applied immediately.

Part of the ot-divergence incident, in which the copies of a shared document diverge under concurrent edits.

Each editor has a `Peer`, which holds its copy of the text, and is identified by its index, called its site. As in the
literature, a `Request` is an edit that one editor broadcasts to the others; it has no response.

Invariants:
- Each operation carries a version vector and is applied only after everything that its author had seen.
- Before it is applied, it is transformed over all concurrent operations, along a path of reachable document states.

Transformation property 2 (TP2) requires that transforming an operation along different paths gives the same result. The
functions in `operation.py` do not satisfy it, and neither do any others for plain inserts and deletes. Two editors
never need TP2, but three can diverge permanently.

Sources: Ressel, Nitsche-Ruhland and Gunzenhäuser, "An integrating, transformation-oriented approach to concurrency
control and undo in group editors" (CSCW 1996), for the path through intermediate states; Randolph, Boucheneb, Imine and
Quintero, arXiv 1302.3292, for the TP2 result.
"""

from __future__ import annotations

import msgspec

from scenarios.convergence.ot_divergence.operation import Operation, apply, transform

VersionVector = tuple[int, ...]  # version vector: the number of operations applied from each editor


class Request(msgspec.Struct, frozen=True, array_like=True):
    """One edit as its author made it, before any transformation.

    Attributes:
        site: The author's index among the editors.
        version: The version vector of the text that the author edited.
        is_final: Whether the author has finished typing.
    """

    site: int
    version: VersionVector
    operation: Operation
    keystroke_count: int = 1
    is_final: bool = False


class Peer:
    """One editor's copy of the text. `site` is the editor's index among the `editor_count` editors."""

    def __init__(self, site: int, editor_count: int, text: str) -> None:
        self.text = text
        self.version: VersionVector = (0,) * editor_count
        self._site = site
        self._requests: list[list[Request]] = [[] for _ in range(editor_count)]
        self._buffered: list[Request] = []
        self._transform_cache: dict[tuple[int, int, VersionVector], Operation] = {}

    def edit(self, operation: Operation, keystroke_count: int = 1, *, is_final: bool = False) -> Request:
        """Apply a local operation and return the request to send to all other editors."""
        request = Request(self._site, self.version, operation, keystroke_count, is_final)
        self._apply(request)
        return request

    def receive(self, request: Request) -> list[tuple[Request, Operation]]:
        """Buffer a remote request and apply all that are causally ready. Return each with its transformed operation."""
        self._buffered.append(request)
        applied: list[tuple[Request, Operation]] = []
        while (ready := next(filter(self._is_ready, self._buffered), None)) is not None:
            self._buffered.remove(ready)
            applied.append((ready, self._apply(ready)))
        return applied

    def _is_ready(self, request: Request) -> bool:
        """Return whether every operation that causally precedes the request has been applied."""
        is_next_from_author = request.version[request.site] == self.version[request.site]
        return is_next_from_author and all(
            required <= applied for required, applied in zip(request.version, self.version, strict=True)
        )

    def _apply(self, request: Request) -> Operation:
        self._requests[request.site].append(request)
        operation = self._transformed_to(request, self.version)
        self.text = apply(self.text, operation)
        self.version = _adjust_version(self.version, request.site, 1)
        return operation

    def _transformed_to(self, request: Request, version: VersionVector) -> Operation:
        """Return the request's operation transformed to the document state `version`."""
        if request.version == version:
            return request.operation
        key = (request.site, request.version[request.site], version)
        if key not in self._transform_cache:
            self._transform_cache[key] = self._transform_last_step(request, version)
        return self._transform_cache[key]

    def _transform_last_step(self, request: Request, version: VersionVector) -> Operation:
        """Transform the request to a state that is one operation before `version`, and then over that operation."""
        for site, count in enumerate(version):
            before = _adjust_version(version, site, -1)
            if count > request.version[site] and self._is_reachable(before):
                other = self._requests[site][count - 1]
                return transform(
                    self._transformed_to(request, before),
                    self._transformed_to(other, before),
                    first=request.site < site,
                )
        raise AssertionError("no transformation path to the requested document state")

    def _is_reachable(self, version: VersionVector) -> bool:
        """Return whether a version vector is causally closed, so that an editor could have been in that state."""
        newest = (self._requests[site][count - 1] for site, count in enumerate(version) if count)
        return all(
            required <= applied
            for request in newest
            for required, applied in zip(request.version, version, strict=True)
        )


def _adjust_version(version: VersionVector, site: int, delta: int) -> VersionVector:
    return (*version[:site], version[site] + delta, *version[site + 1 :])
