"""Splits a command into words with their columns, and builds the parse errors that point at them.

Invariants:
- An error is one line, with the column (from 1), the problem and what was expected.
- Control characters are rejected, because commands appear in logs and in other users' terminals.
"""

import difflib
import re
from collections.abc import Callable, Iterable

import msgspec

from cluster.commands.quantities import ambiguous_readings, is_unit
from cluster.core.errors import UsageError

LINE_CHARS_MAX = 2_000
WORDS_MAX = 400

# The patterns for one word in `split`. The first treats each separator (`|`, `>` and `->`) as a word of its own.
_WORD_OR_SEPARATOR = re.compile(r"[|>]|->|(?:(?!->)[^\s|>])+")
_PLAIN_WORD = re.compile(r"\S+")
# The sign of a number. `merge_words` uses it to join `±` and `20`.
_NUMBER_SIGN = re.compile(r"\+|-|±|\+/?-")
# A number that a unit may follow. `merge_words` uses it to join `20` and `ms`.
_NUMBER_BEFORE_UNIT = re.compile(r"(?:\+/?-|[+±-])?\s*[0-9.,]*[0-9]\Z")
# C0 and C1 controls except tab, line and paragraph separators, and lone surrogates (bytes that were not UTF-8).
_UNPRINTABLE = re.compile(r"[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")

# Role names from other systems, which fuzzy matching would not find.
_ROLE_SYNONYMS = {
    "primary": "leader",
    "master": "leader",
    "replicas": "followers",
    "secondaries": "followers",
    "replica": "followers.1",
    "secondary": "followers.1",
    "others": "rest",
    "everyone": "all",
    "random": "any",
}


class Word(msgspec.Struct, frozen=True):
    """One word of a command, and the column at which it starts."""

    text: str
    column: int  # from 1

    @property
    def key(self) -> str:
        """The text in lower case, for comparison with keywords."""
        return self.text.lower()


class ParseError(UsageError):
    """A syntax error in a command. `column` is counted from 1."""

    def __init__(self, column: int, problem: str) -> None:
        super().__init__(column, problem)
        self.column = column
        self.problem = problem

    def __str__(self) -> str:
        return f"column {self.column}: {self.problem}"


class IncompleteCommand(ParseError):
    """The line is a valid prefix of a command, but ends too early."""


def split(text: str, *, split_separators: bool = True) -> list[Word]:
    """Split a line at whitespace. With `split_separators`, `|`, `>` and `->` are words even without spaces."""
    if len(text) > LINE_CHARS_MAX:
        raise UsageError(f"line too long: {len(text)} characters (maximum {LINE_CHARS_MAX})")
    unprintable = _UNPRINTABLE.search(text)
    if unprintable is not None:
        raise ParseError(unprintable.start() + 1, f"{unprintable.group()!r} is not a printable character")
    words = [
        Word(match.group(), match.start() + 1)
        for match in (_WORD_OR_SEPARATOR if split_separators else _PLAIN_WORD).finditer(text)
    ]
    if len(words) > WORDS_MAX:
        raise UsageError(f"line too long: {len(words)} words (maximum {WORDS_MAX})")
    return words


def merge_words(text: str, words: list[Word], is_name: Callable[[str], bool]) -> list[Word]:
    """Merge words that form one argument, such as `n1, n2`, `2 s` or `± 20 ms`.

    `is_name` returns whether a word names a target, such as a node. A target named `s` is not joined to a preceding
    number as its unit.
    """
    merged: list[Word] = []
    for word in words:
        before = merged[-1] if merged else None
        if before is not None and _belong_together(before.text, word.text, is_name):
            merged[-1] = Word(text[before.column - 1 : word.column - 1 + len(word.text)], before.column)
        else:
            merged.append(word)
    return merged


def _belong_together(previous_word: str, word: str, is_name: Callable[[str], bool]) -> bool:
    if previous_word in ("|", ">", "->") or word in ("|", ">", "->"):
        return False
    if previous_word[-1] == "," or word[0] == ",":
        return word.lower() not in ("for", "within") and not is_unit(previous_word.lstrip("0123456789., ").rstrip(","))
    if _NUMBER_SIGN.fullmatch(previous_word):
        return word[0].isdigit()
    return _NUMBER_BEFORE_UNIT.match(previous_word) is not None and is_unit(word) and not is_name(word)


def invalid_word(word: Word, expected: str, choices: Iterable[str] = ()) -> UsageError:
    """Build the error for an invalid word. It suggests one of `choices`, or how to write an ambiguous number."""
    spellings = " or ".join(ambiguous_readings(word.text))
    hint = f" (write {spellings})" if spellings else did_you_mean(word.text, choices)
    return ParseError(word.column, f"invalid argument {word.text!r}: expected {expected}{hint}")


def incomplete_command(line: str, expected: str) -> IncompleteCommand:
    """Build the error for a line that ends before a required argument."""
    return IncompleteCommand(len(line.rstrip()) + 1, f"incomplete command: expected {expected}")


def did_you_mean(text: str, choices: Iterable[str]) -> str:
    """Return a " (did you mean …?)" suffix with the name in `choices` that is closest to `text`, or ""."""
    known = {name.lower(): name for name in choices if name}  # "" stands for an omitted value
    role = _ROLE_SYNONYMS.get(text.lower(), "")
    # difflib finds "us" as close to "ue" as "eu" is.
    close = [name for name in known if len(name) == 2 and name == text.lower()[::-1]]
    if role.partition(".")[0] in known:
        close = [role]
    # A few letters occur in many long words by chance, as those of "cas" do in "campaigns".
    comparable = [name for name in known if 2 * len(name) >= len(text) or name in text.lower()]
    close = close or difflib.get_close_matches(text.lower(), comparable, n=1, cutoff=0.5)
    if not close:  # a short prefix of a long name scores too low for difflib
        prefixed = [name for name in known if text and name.startswith(text.lower())]
        close = prefixed if len(prefixed) == 1 else []
    return f" (did you mean {known.get(close[0], close[0])!r}?)" if close else ""
