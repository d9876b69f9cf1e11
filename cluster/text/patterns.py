"""Compiles the regular expressions in users' files."""

import re
import warnings
from functools import cache
from typing import Final

from cluster.core.errors import UsageError

# Python reads these as lists of characters: a POSIX class such as [[:digit:]], a union such as [[a-f][0-9]], and an
# operation on sets such as [a-z&&[^x]]. It also warns about patterns that mean what they say, such as [[]error].
_FOREIGN_SYNTAX: Final = re.compile(r"\[([:=.])\^?\w+\1\]|\[(\[[^][]+\]){2,}\]|(&&|--|~~|\|\|)\[[^][]+\]\]")


@cache
def compile_pattern(pattern: str, flags: int = 0) -> re.Pattern[str]:
    """Compile a regular expression without a warning. Raise `UsageError` if Python rejects or would misread it."""
    try:
        with warnings.catch_warnings(action="error" if _FOREIGN_SYNTAX.search(pattern) else "ignore"):
            return re.compile(pattern, flags)
    except FutureWarning:
        reason = r"Python has no POSIX classes or nested sets; for example, write \d instead of [[:digit:]]"
    except (re.error, Warning, OverflowError, RecursionError, ValueError) as error:
        reason = str(error)
    raise UsageError(f"invalid regular expression: {reason}")
