"""Each editor's typing plan, and the conversion of keystrokes into operations. No I/O.

Part of the ot-divergence incident, in which the copies of a shared document diverge under concurrent edits.

Invariants:
- A keystroke inserts or deletes a whole word with its trailing space, so a split word always indicates a conflict.
- Words are inserted at the caret, which moves with the surrounding text.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

import msgspec

from scenarios.convergence.ot_divergence.operation import Operation, normalize

Workload = Iterable[Mapping[str, str]]


def active_editors(edits: str) -> tuple[str, ...]:
    """Return the editors that take part for a value of the `edits` setting."""
    return ("alice", "bob", "carol") if edits == "one_word" else ("alice", "bob")


class Keystroke(msgspec.Struct, frozen=True):
    """One word-level edit. `action` is "insert" (at the caret) or "delete" (wherever the word is)."""

    action: str
    word: str


class Plan(msgspec.Struct, frozen=True):
    """An editor's keystrokes and starting position: after the word `after_word`, or else at the start or end."""

    keystrokes: tuple[Keystroke, ...]
    after_word: str = ""
    at_end: bool = False


def initial_text(workload: Workload) -> str:
    """Return the initial text of the document."""
    return "".join(f"{item['word']} " for item in workload if item["by"] == "draft")


def build_plan(workload: Workload, author: str, edits: str) -> Plan:
    """Return an author's plan for a value of the `edits` setting.

    With "one_word", alice inserts after the draft's first word, bob deletes that word, and carol inserts before it.
    """
    keystrokes = tuple(Keystroke(item["do"], item["word"]) for item in workload if item["by"] == author)
    if edits == "both_ends":
        return Plan(keystrokes, at_end=author == "bob")
    inserted = tuple(keystroke for keystroke in keystrokes if keystroke.action == "insert")
    if edits == "one_place":
        return Plan(inserted)
    first = next((item["word"] for item in workload if item["by"] == "draft"), "")
    if author == "bob":
        return Plan((Keystroke("delete", first),))
    return Plan(inserted[:1], after_word=first if author == "alice" else "")


def find_caret(text: str, plan: Plan, inserted: Sequence[str]) -> int:
    """Return the position after the last written word that is still in the text, or else the starting position."""
    for word in (*reversed(inserted), plan.after_word):
        offset = _find(text, word) if word else None
        if offset is not None:
            return offset + len(word) + 1
    return len(text) if plan.at_end else 0


def to_operation(keystroke: Keystroke, text: str, caret: int) -> Operation | None:
    """Convert a keystroke into an operation. Return None if the word to delete is not in the text."""
    if keystroke.action == "insert":
        return normalize((caret, f"{keystroke.word} "))
    offset = _find(text, keystroke.word)
    return None if offset is None else normalize((offset, -len(keystroke.word) - 1))


def is_applied(keystroke: Keystroke, text: str) -> bool:
    """Return whether the text already reflects the keystroke."""
    return (_find(text, keystroke.word) is None) == (keystroke.action == "delete")


def _find(text: str, word: str) -> int | None:
    """Return the offset of a whole word followed by a space, or None."""
    offset = f" {text}".find(f" {word} ")
    return None if offset < 0 else offset
