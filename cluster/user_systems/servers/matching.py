"""Matches a user's regular expressions against the output of servers.

Invariants:
- `$` and a newline in a pattern match CRLF as they match LF. A pattern can still spell out the CR.
- On the main thread, a search that uses `CPU_LIMIT_S` raises `PatternTimeout`.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from itertools import islice
from typing import Final

from cluster.core.errors import UsageError
from cluster.text.patterns import compile_pattern
from cluster.user_systems.router.time_limit import TimeLimitExceeded, call_with_limit

# A search blocks the proxies, and normally takes under a millisecond. CPU time does not depend on the machine's load.
CPU_LIMIT_S: Final = 0.5
_LONG_LINE_CHARS: Final = 32_000  # on such a line, a quadratic search takes about as long as the limit
# An escape, a character class, `$` or a newline.
_TOKEN: Final = re.compile(r"\\.|\[\^?\]?(?:\\.|[^\]\\])*\]|[$\n]", re.DOTALL)
_REPETITION: Final = re.compile(r"[*+?{|]")
_ANCHORED_WORD: Final = re.compile(r"^\^(\w+)(?![*+?{(])")  # without a last letter that may be repeated

_timed_out_lengths: dict[str, int] = {}  # by pattern, the length of the text on which it timed out


class PatternTimeout(UsageError):
    def __init__(self, pattern: str, text: str) -> None:
        super().__init__(
            f"the pattern '{pattern}' took over {CPU_LIMIT_S:g} s on {len(text):,} characters of output; "
            "start it with ^ or fixed text, and avoid nested repetition"
        )


def search(pattern: str, text: str, flags: int = 0) -> re.Match[str] | None:
    if _is_linear(pattern):
        return _compile(pattern, text, flags).search(text)
    return next(iter(find_matches(pattern, text, flags, count_max=1)), None)


def find_matches(pattern: str, text: str, flags: int = 0, count_max: int | None = None) -> list[re.Match[str]]:
    # A probe repeats several times a second, and must not stall the lab each time for a similar response.
    if pattern in _timed_out_lengths and 2 * len(text) >= _timed_out_lengths[pattern]:
        raise PatternTimeout(pattern, text)
    compiled = _compile(pattern, text, flags)
    if _is_linear(pattern):
        return list(islice(compiled.finditer(text), count_max))
    has_long_line = len(text) > _LONG_LINE_CHARS and max(map(len, text.split("\n"))) > _LONG_LINE_CHARS
    matches = islice(_scan(compiled, text) if has_long_line else compiled.finditer(text), count_max)
    try:
        return call_with_limit(lambda: list(matches), CPU_LIMIT_S)
    except TimeLimitExceeded:
        _timed_out_lengths[pattern] = len(text)
        raise PatternTimeout(pattern, text) from None


@lru_cache
def _is_linear(pattern: str) -> bool:
    """Return whether a search cannot be slow. The time limit would then cost more than the search."""
    return not _REPETITION.search(re.sub(r"\\.", "", pattern))


def _compile(pattern: str, text: str, flags: int) -> re.Pattern[str]:
    if flags == re.MULTILINE:
        pattern = _move_anchor(pattern)
    return _compile_for_crlf(pattern, flags) if "\r" in text else compile_pattern(pattern, flags)


@lru_cache
def _move_anchor(pattern: str) -> str:
    """Turn `^port` into the equivalent `port(?<=^port)`. Python searches far faster for a fixed prefix."""
    return _ANCHORED_WORD.sub(r"\1(?<=^\1)", pattern)


def _scan(compiled: re.Pattern[str], text: str) -> Iterator[re.Match[str]]:
    """Replace `finditer`, which ignores signals for seconds while it tries a pattern such as `[a-z]+x`."""
    position = 0
    while position <= len(text):
        if found := compiled.match(text, position):
            yield found
        position = max(position + 1, found.end() if found else 0)


@lru_cache
def _compile_for_crlf(pattern: str, flags: int) -> re.Pattern[str]:
    original = compile_pattern(pattern, flags)
    replacements = {"$": r"(?=\r?$)", r"\n": r"(?:\r?\n)"}
    if not original.flags & re.VERBOSE:
        replacements["\n"] = replacements[r"\n"]
    try:
        return compile_pattern(_TOKEN.sub(lambda token: replacements.get(token[0], token[0]), pattern), flags)
    except UsageError:  # a newline in a lookbehind, which must have a fixed width
        return original
