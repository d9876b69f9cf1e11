"""Finds a server file's *tokens*: the values that it names like secrets, such as that of `API_TOKEN` or `--secret-key`.

A token is masked wherever it occurs, as a password is. But its name is only a hint, and many such names belong to a
setting, as in `idempotency_key = "true"` or `QUEUE_KEY = "jobs:pending"`. Masking those values would garble every
request and log line that has them, so a value that reads like a setting is no token. But under a name that can only
mean a credential, such as `API_TOKEN`, a word like `sunshine` is a weak secret, unless it is a switch like `disabled`.

A value from the user's environment needs no such name. It is a secret unless `is_setting` accepts it.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

from cluster.server_file.passwords import (
    PART_CHARS_MIN,
    is_ordinary,
    is_secret_variable,
    list_spellings,
    list_url_passwords,
    mask_passwords,
)

NamedValue = tuple[str, str]

# The limits are those of "disabled" and of a count or a timeout. A longer word or number hardly occurs by chance.
_WORD_OR_NUMBER = re.compile(r"[A-Za-z][a-z]{0,7}|[A-Z]{1,8}|-?\d{1,9}(?:\.\d{1,9})?")
_FILE = re.compile(r"[\w./~-]+\.(?:pem|key|crt|pub|p12|jks|json|txt|conf|py|js|sh)")
# Most keys are those of a store or a table, as `order_id` and `jobs:v2` are. A generated key has digits or capitals.
_WORDS = re.compile(r"/?[a-z]{1,12}\d?(?:[-_.:/ ](?:[a-z]{1,12}\d?|\d{1,3}))*")
_LOCAL_ADDRESS = re.compile(r"(?:[a-z]+://)?(?:localhost|\d{1,3}(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?(?P<path>/.*)?")
_LOCALE = re.compile(r"(?:C|[a-z]{2}_[A-Z]{2})(?:\.(?:UTF-8|utf8))?")
# As long as "recommendations", "OrderLineItems", a year, a version or "500ms". A generated secret mixes its letters and
# digits, or is longer.
_NAME_PART = re.compile(r"[a-z]{1,15}|v?\d{1,4}|\d{1,4}[a-z]{1,2}")
_CAPITALIZED_NAME = re.compile(r"(?:[A-Z][a-z]{2,14}){1,3}|[A-Z]{1,8}(?:_[A-Z]{1,9}){1,2}")
_NAME_PARTS_MAX = 3  # as in `order_line_items`; a passphrase or a card number has four
_TELLING_CHARS_MIN = 8  # a shorter part of a secret, such as `4f2a`, can also be an ID
_CREDENTIAL_KEY = re.compile(r"(?i)api|secret|access|private|sign|crypt|master|licen[cs]e|auth|app")
# These tokens identify or order something, as `fencing_token` and etcd's `--initial-cluster-token` do.
_PLAIN_TOKEN = re.compile(r"(?:fenc(?:e|ing)|lock|lease|idempotency|page|resume|initial(?:_cluster)?|max|min)_?token$")
_SWITCH = re.compile(r"(?i)true|false|none|null|unset|(?:en|dis)abled?|required?|optional|auto|default|random|simple")
# Only an option's value can have spaces. `API_TOKEN=x ./start` is a shell's script.
_ASSIGNMENT = re.compile(r"(?P<name>(?P<dash>-)?[\w.-]+)=(?P<value>(?(dash).*|\S*))")
_OPTION = re.compile(r"--?(?!no-)[A-Za-z][\w.-]*")  # `psql --no-password shop_test` has no value
_TOML_STRING = re.compile(r"""(?<![\w-])(?P<name>[\w-]++)["']? *= *(?P<quote>["'])(?P<value>[^"'{\n]+)(?P=quote)""")


def find_tokens(named_values: Iterable[NamedValue]) -> Iterator[str]:
    """Yield the values that are tokens by their names, and the passwords of the URLs in any of them."""
    for name, value in named_values:
        if _is_token(name.replace("-", "_"), value):
            yield value
        for password in list_url_passwords(value):
            is_in_rest_of_url = is_ordinary(password) and value.count(password) > 1  # as in postgres://shop:postgres@
            if _is_token("password", password) and not is_in_rest_of_url:
                yield password


def _is_token(name: str, value: str) -> bool:
    name = re.sub("password$", "passwd", name.lower())
    if not is_secret_variable(name, value) or _SWITCH.fullmatch(value) or _FILE.fullmatch(value):
        return False
    is_plain_key = name.endswith("key") and not _CREDENTIAL_KEY.search(name)
    is_method = name.endswith("auth") and not re.search("[: ]", value)  # `scram-sha-256`, unlike `user:password`
    if _WORD_OR_NUMBER.fullmatch(value):
        return not (is_plain_key or is_method or _PLAIN_TOKEN.search(name))
    return not ((is_plain_key or is_method) and _WORDS.fullmatch(value))


def is_setting(value: str) -> bool:
    """Return whether a value reads like a word, a number, an address, or the name of a table or a directory."""
    if address := _LOCAL_ADDRESS.fullmatch(value):
        value = address["path"] or ""
    return all(map(_is_name, value.split("/")))


def _is_name(text: str) -> bool:
    if len(text) < PART_CHARS_MIN or any(
        each.fullmatch(text) for each in (_WORD_OR_NUMBER, _CAPITALIZED_NAME, _LOCALE)
    ):
        return True
    parts = re.split("[-_.: ]", text.strip("-_.:"))
    return len(parts) <= _NAME_PARTS_MAX and all(map(_NAME_PART.fullmatch, parts))


def add_parts(secrets: Sequence[str]) -> tuple[str, ...]:
    """Return the secrets and their telling parts, for a text in which punctuation may have split them."""
    parts = (part for secret in secrets for part in re.findall(r"[^\W_]+", secret))
    return list_spellings(
        [*secrets, *(part for part in parts if len(part) >= _TELLING_CHARS_MIN and not _is_name(part))]
    )


def list_secret_variables(environment: Mapping[str, str]) -> list[str]:
    """Return the names of the variables that hold a token."""
    return sorted(name for name, value in environment.items() if any(find_tokens([(name, value)])))


def mask_arguments(command: Sequence[str], secrets: Sequence[str] = ()) -> list[str]:
    """Mask the `secrets` in a message node's command line, and also its own tokens."""
    secrets = list_spellings([*secrets, *find_tokens(name_arguments(command))])
    return [mask_passwords(word, secrets) for word in command]


def name_arguments(command: Sequence[str]) -> Iterator[NamedValue]:
    """Yield each argument with its name, as in `--name=VALUE`, `--name VALUE` or `NAME=VALUE`, or else with ""."""
    for previous, word in pairwise(command):
        if _OPTION.fullmatch(previous) and not word.startswith("-"):
            yield previous, word
        if assignment := _ASSIGNMENT.fullmatch(word):
            yield assignment["name"], assignment["value"]
        else:
            yield "", word


def name_strings(toml: str) -> Iterator[NamedValue]:
    """Yield the literal strings in the text of a server file with their keys, even those that no run uses."""
    return ((found["name"], found["value"]) for found in _TOML_STRING.finditer(toml))
