"""Merges concurrent edits of a shared text without a server, by operational transformation. No I/O.

Each editor has a `Peer` with its own copy of the text. A peer applies a local edit at once and sends it to the other
peers, together with the version of the text that was edited. A version counts the edits from each editor: (2, 0, 1) is
the text after two edits by the first editor and one by the third.

The receiver waits until it has applied every edit in that version. It then transforms the new edit against each edit
that the author had not seen.

With three editors, two peers may perform these transformations in different orders. Their texts are sure to agree only
if the order does not matter, which is known as transformation property 2 (TP2). No transformation of plain inserts and
deletes has that property, so three editors can diverge permanently. Two editors cannot.

Sources: Ressel, Nitsche-Ruhland and Gunzenhäuser, "An integrating, transformation-oriented approach to concurrency
control and undo in group editors" (CSCW 1996), for the path through intermediate states; Randolph, Boucheneb, Imine and
Quintero, arXiv 1302.3292, for the TP2 result.
"""

import msgspec

from scenarios.incidents.convergence.ot_divergence.operation import Operation, apply, transform

VersionVector = tuple[int, ...]  # the number of operations applied from each editor


class PeerEdit(msgspec.Struct, frozen=True, array_like=True):
    """One edit as its author made it, before any transformation. The literature calls this a request.

    Attributes:
        author_index: The author's index among the editors.
        base_version: The version vector of the text that the author edited.
        is_final: Whether the author has finished typing.
    """

    author_index: int
    base_version: VersionVector
    operation: Operation
    keystroke_count: int = 1
    is_final: bool = False


class Peer:
    """One editor's copy of the text, and all edits that it has applied. The literature calls this a site."""

    def __init__(self, editor_index: int, editor_count: int, text: str) -> None:
        self.text = text
        self.version: VersionVector = (0,) * editor_count
        self._editor_index = editor_index
        self._edits_by_author: list[list[PeerEdit]] = [[] for _ in range(editor_count)]
        self._buffered: list[PeerEdit] = []
        self._transform_cache: dict[tuple[int, int, VersionVector], Operation] = {}

    def edit(self, operation: Operation, keystroke_count: int = 1, *, is_final: bool = False) -> PeerEdit:
        """Apply a local operation and return the edit to send to all other editors."""
        edit = PeerEdit(self._editor_index, self.version, operation, keystroke_count, is_final)
        self._apply(edit)
        return edit

    def receive(self, edit: PeerEdit) -> list[tuple[PeerEdit, Operation]]:
        """Buffer a remote edit, then apply every buffered edit that no longer waits for another.

        Return the applied edits, each with its transformed operation.
        """
        self._buffered.append(edit)
        applied: list[tuple[PeerEdit, Operation]] = []
        while (ready := next(filter(self._is_causally_ready, self._buffered), None)) is not None:
            self._buffered.remove(ready)
            applied.append((ready, self._apply(ready)))
        return applied

    def _is_causally_ready(self, edit: PeerEdit) -> bool:
        """Return whether the edit is its author's next one, and everything that the author had seen is applied."""
        is_next_from_author = edit.base_version[edit.author_index] == self.version[edit.author_index]
        return is_next_from_author and all(
            required <= applied for required, applied in zip(edit.base_version, self.version, strict=True)
        )

    def _apply(self, edit: PeerEdit) -> Operation:
        self._edits_by_author[edit.author_index].append(edit)
        operation = self._transform_to_version(edit, self.version)
        self.text = apply(self.text, operation)
        self.version = _adjust_version(self.version, edit.author_index, 1)
        return operation

    def _transform_to_version(self, edit: PeerEdit, version: VersionVector) -> Operation:
        """Return the edit's operation, transformed so that it applies to the text at `version`."""
        if edit.base_version == version:
            return edit.operation
        key = (edit.author_index, edit.base_version[edit.author_index], version)
        if key not in self._transform_cache:
            self._transform_cache[key] = self._transform_last_step(edit, version)
        return self._transform_cache[key]

    def _transform_last_step(self, edit: PeerEdit, version: VersionVector) -> Operation:
        """Transform `edit` to `version` by way of an earlier version that lacks one other edit, X.

        First transform `edit` to the earlier version, and then transform the result against X.
        """
        for author, count in enumerate(version):
            before = _adjust_version(version, author, -1)
            if count > edit.base_version[author] and self._is_causally_closed(before):
                other = self._edits_by_author[author][count - 1]
                return transform(
                    self._transform_to_version(edit, before),
                    self._transform_to_version(other, before),
                    wins_ties=edit.author_index < author,
                )
        raise AssertionError("no transformation path to the requested document state")

    def _is_causally_closed(self, version: VersionVector) -> bool:
        """Return whether `version` includes every edit that its edits depend on, so that an editor could have it."""
        newest = (self._edits_by_author[author][count - 1] for author, count in enumerate(version) if count)
        return all(
            required <= applied for edit in newest for required, applied in zip(edit.base_version, version, strict=True)
        )


def _adjust_version(version: VersionVector, editor_index: int, delta: int) -> VersionVector:
    return (*version[:editor_index], version[editor_index] + delta, *version[editor_index + 1 :])
