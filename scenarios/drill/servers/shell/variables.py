"""Masks the secrets in a program's variables, both where `app` shows them and where the trainee types them."""

import re
from collections.abc import Sequence

from cluster.server_file.passwords import MASK, is_secret_variable, mask_passwords
from cluster.server_file.secret_patterns import is_secret_name, mask_secrets

_URL_KEY = re.compile(r"(?<=://)[^\s/:@]{16,}(?=@)")  # a name this long and without a password is a key, as in Sentry's
_WORD = re.compile(r"""(?: \\. | '[^']*'? | "(?:[^"\\]|\\.)*"? | \$\([^)]*\)? | [^\s;|&'"\\] )++""", re.VERBOSE)
# The verb may be mistyped or misplaced, so this matches the arguments of any `app` command.
_ARGUMENTS = re.compile(rf"(?<=\bapp) (?= [ \t]+ \w ) (?: [ \t]+ {_WORD.pattern} )++", re.VERBOSE)
_NAME_AND_VALUE = re.compile(r"""(?s)(["']?\w+["']?)(?:(=)(.*))?""")


def hides_value(name: str) -> bool:
    return is_secret_name(name) or is_secret_variable(name, "any value")


def mask_variable(name: str, value: str, passwords: Sequence[str]) -> str:
    if hides_value(name):
        return MASK
    return _URL_KEY.sub(MASK, mask_secrets(mask_passwords(value, passwords)))


def mask_app_arguments(command: str) -> str:
    """Mask the secrets that a shell command passes to `app set`."""
    return _ARGUMENTS.sub(_mask_arguments, command)


def _mask_arguments(arguments: re.Match[str]) -> str:
    words = _WORD.findall(arguments[0])
    if {"rollback", "deploy", "diff", "get", "reset"} & {*words[:2]}:  # these take no value
        return arguments[0]
    masked = []
    for index, word in enumerate(words):
        found = _NAME_AND_VALUE.fullmatch(word)
        if found and hides_value(found[1].strip("\"'")) and (found[2] or index < len(words) - 1):
            masked.append(f"{found[1]}{found[2] or ' '}{MASK}")
            break  # the other words may belong to a secret that was typed without quotes
        masked.append(mask_variable("", word, ()))
    return arguments[0] if masked == words else f" {' '.join(masked)}"
