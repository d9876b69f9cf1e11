"""Plans what each editor types, and converts its keystrokes into operations on the text. No I/O.

An *editor* is a simulated user: alice, bob or carol. A *keystroke* names a word to insert or delete. An *operation* is
the same edit expressed as character positions, which is the form that operational transformation (OT) needs.

Invariants:
- A keystroke inserts or deletes a whole word with its trailing space, so a split word always indicates a conflict.
- Words are inserted at the caret, which moves with the surrounding text.
"""

from collections.abc import Iterable, Mapping, Sequence

import msgspec

from scenarios.incidents.convergence.ot_divergence.operation import Operation, normalize

# One item per word, with the keys `word`, `do` ("insert" or "delete") and `by`. `by` is the editor that types the word,
# or "draft" for a word of the initial text.
Workload = Iterable[Mapping[str, str]]


def active_editors(edits_setting: str) -> tuple[str, ...]:
    """Return the editors that take part, given the value of the `edits` setting (see `build_plan`)."""
    return ("alice", "bob", "carol") if edits_setting == "one_word" else ("alice", "bob")


class Keystroke(msgspec.Struct, frozen=True):
    """One word-level edit. `action` is "insert" (at the caret) or "delete" (wherever the word is)."""

    action: str
    word: str


class TypingPlan(msgspec.Struct, frozen=True):
    """An editor's keystrokes, and where the editor starts typing.

    The caret starts after `starts_after_word` if that word is in the text. Otherwise it starts at the end of the text
    if `starts_at_end` is set, or else at the beginning.
    """

    keystrokes: tuple[Keystroke, ...]
    starts_after_word: str = ""
    starts_at_end: bool = False


def initial_text(workload: Workload) -> str:
    return "".join(f"{item['word']} " for item in workload if item["by"] == "draft")


def build_plan(workload: Workload, author: str, edits_setting: str) -> TypingPlan:
    """Return the typing plan of the editor `author`.

    `edits_setting` is the value of the `edits` setting, which selects where the editors type:
    - "both_ends": bob types at the end of the text, and alice at the beginning.
    - "one_place": alice and bob insert their words at the beginning, and delete nothing.
    - "one_word": bob deletes the first word of the initial text, while alice inserts after it and carol before it.
    """
    keystrokes = tuple(Keystroke(item["do"], item["word"]) for item in workload if item["by"] == author)
    if edits_setting == "both_ends":
        return TypingPlan(keystrokes, starts_at_end=author == "bob")
    inserted = tuple(keystroke for keystroke in keystrokes if keystroke.action == "insert")
    if edits_setting == "one_place":
        return TypingPlan(inserted)
    first = next((item["word"] for item in workload if item["by"] == "draft"), "")
    if author == "bob":
        return TypingPlan((Keystroke("delete", first),))
    return TypingPlan(inserted[:1], starts_after_word=first if author == "alice" else "")


def find_caret(text: str, plan: TypingPlan, inserted_words: Sequence[str]) -> int:
    """Return the position after the last of `inserted_words` that is still in the text.

    If there is no such word, return the position at which `plan` starts typing.
    """
    for word in (*reversed(inserted_words), plan.starts_after_word):
        offset = _find_word(text, word) if word else None
        if offset is not None:
            return offset + len(word) + 1
    return len(text) if plan.starts_at_end else 0


def to_operation(keystroke: Keystroke, text: str, caret: int) -> Operation | None:
    """Convert a keystroke into an operation. Return None if the word to delete is not in the text."""
    if keystroke.action == "insert":
        return normalize((caret, f"{keystroke.word} "))
    offset = _find_word(text, keystroke.word)
    return None if offset is None else normalize((offset, -len(keystroke.word) - 1))


def is_applied(keystroke: Keystroke, text: str) -> bool:
    """Return whether the text already reflects the keystroke."""
    return (_find_word(text, keystroke.word) is None) == (keystroke.action == "delete")


def _find_word(text: str, word: str) -> int | None:
    """Return the offset of a whole word followed by a space, or None."""
    offset = f" {text}".find(f" {word} ")
    return None if offset < 0 else offset
