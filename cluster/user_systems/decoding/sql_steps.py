"""`Step`: what one SQL statement does to the data and to its transaction, as far as its text shows.

Triggers, rules and views that call functions are invisible here.
"""

# allow-file(prose): parses SQL

import re
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, Literal, NamedTuple

from cluster.telemetry.event_types.requests import RequestAccess
from cluster.user_systems.decoding.sql_tokens import SLOT

NAME_BYTES_MAX: Final = 63  # the server ignores the rest
_STEPS_MAX = 100  # only a migration or a dump has more in one query


class Step(NamedTuple):
    """`name` is a savepoint's or a prepared statement's. A "procedure" can commit, unless it runs in a block."""

    access: RequestAccess
    verb: Literal["", "begin", "commit", "rollback", "deallocate", "procedure", "unknown"] = ""
    name: str = ""
    is_chained: bool = False

    @property
    def may_write(self) -> bool:
        return self.access in ("write", "call")

    @property
    def may_commit(self) -> bool:
        return self.verb in ("commit", "unknown")


UNKNOWN_STEP: Final = Step("call", "unknown")

_QUERIES = ("select", "with", "values", "table", "declare", "copy", "(")
_READS = ("show", "fetch", "move", "close", "listen", "unlisten", "lock", "prepare", "set", "reset", "discard")
_SELF_COMMITTING = re.compile(r"vacuum|cluster|reindex|\w+ (?:database|tablespace|system)\b|.*? concurrently\b")
_MODIFICATION = re.compile(r"(?<!\S)(?<!\. )(?:into|delete from|(?<!for )(?<!key )update) ")
_ANALYZE = ("analyze", "analyse")
# What follows the name of a common table expression that lists its columns.
_COMMON_TABLE_COLUMNS = re.compile(
    r"\( [^()]* \) as (?:not )?(?:materialized )?\( (?:\(|select|with|values|table|insert|update|delete|merge) "
)
# A name before a parenthesis. It is `excused` if it is an alias with its columns, a type or a table to copy.
_FUNCTION = re.compile(
    r"""(?x) (?<!\S) (?P<excused> (?<=\bas\ ) | (?<=:\ :\ ) | (?<=^copy\ ) )?
    (?: (?P<schema> [\w$]+ | "[^"]*" ) \ \.\ )? (?P<name> [\w$]+ | "[^"]*" ) \ (?=\()"""
)
# Keywords, and the built-in functions that applications and ORMs use most. Any other function may write.
_HARMLESS = re.compile(
    r"""(?x) select|from|where|and|or|not|in|exists|any|all|some|as|on|using|join|lateral|values|over|filter|group|by
    |having|limit|offset|union|intersect|except|distinct|case|when|then|else|between|i?like|row|array|cast|copy
    |with|materialized|stdout|varying|zone|for|coalesce|nullif|greatest|least|count|sum|min|max|avg|every|bool_(?:and|or)
    |(?:dense_)?rank|row_number|lag|lead|(?:first|last)_value|abs|ceil|floor|round|trunc|mod|power|sqrt|random
    |now|(?:clock|statement|transaction|current)_timestamp|age|extract|date(?:_trunc|_part)?|timezone|make_interval
    |to_(?:char|date|timestamp|number|jsonb?|regclass|regtype|tsvector|tsquery)|lower|upper|(?:char_|octet_)?length
    |[lrb]?trim|[lr]pad|left|right|substr(?:ing)?|position|replace|repeat|concat(?:_ws)?|format(?:_type)?|split_part|md5
    |encode|decode|hashtext|regexp_(?:replace|match|matches)|(?:string|array|jsonb?|jsonb?_object)_agg|row_to_json
    |jsonb?_(?:build_object|build_array|array_length|(?:array_elements|each|extract_path)(?:_text)?|typeof|set)
    |array_(?:length|position|to_string)|cardinality|unnest|generate_series|gen_random_uuid|currval|lastval|version
    |current_(?:setting|schemas?|database)|set_config|pg_(?:sleep|backend_pid|is_in_recovery|typeof|get_\w+|\w+_is_visible)"""
)


def list_steps(words: Sequence[str], *, is_cut: bool) -> tuple[Step, ...]:
    """Return a step for each statement. `words` are tokens in lower case, unless quoted, with `SLOT` for a value."""
    statements: list[list[str]] = [[]]
    depth = 0
    for word in words:
        if word == ";" and not depth:
            statements.append([])
            continue
        statements[-1].append(word)
        if word == "(":
            depth += 1
        elif word == ")":
            depth -= 1
        elif word == "atomic" and statements[-1][-2:] == ["begin", "atomic"]:
            is_cut = True  # a function's body follows, with semicolons of its own
            break
    steps = [classify_statement(statement) for statement in statements[:_STEPS_MAX] if statement]
    if is_cut and steps and steps[-1].access != "write":
        steps.pop()
    if is_cut or len(statements) > _STEPS_MAX:
        steps.append(UNKNOWN_STEP)
    return tuple(steps)


def find_access(steps: Sequence[Step]) -> RequestAccess:
    """Return the access of a query that consists of these steps."""
    accesses = {step.access for step in steps}
    ranking: tuple[RequestAccess, ...] = ("write", "call", "read", "control")
    return next((access for access in ranking if access in accesses), "read")


def classify_statement(words: list[str]) -> Step:
    if control := _classify_control(words):
        return control
    first = words[0]
    text = " ".join(words)
    if first == "explain":
        executed = _find_executed_statement(words)
        return Step(classify_statement(executed).access if executed else "read")
    if first in _QUERIES:
        return Step(_find_query_access(words))
    if first in _READS:
        return Step("read")
    if first == "deallocate":
        return Step("read", "deallocate", _unquote(words[-1]))
    if first in ("call", "do"):
        return Step("call", "procedure")
    if first == "execute":
        return Step("call")
    return Step("write", "procedure" if _SELF_COMMITTING.match(text) else "")


def _classify_control(words: list[str]) -> Step | None:
    is_chained = words[-2:] == ["and", "chain"]
    match words:
        case ["begin" | "start", *_]:
            return Step("control", "begin")
        case ["commit" | "rollback", "prepared", *_]:  # it decides the writes of another transaction
            return Step("write", "procedure")
        case ["savepoint" | "release", *_, name] | ["rollback", "to", *_, name] | ["rollback", _, "to", *_, name]:
            return Step("control", name=_unquote(name))
        case ["commit" | "end", *_]:
            return Step("control", "commit", is_chained=is_chained)
        case ["rollback" | "abort", *_]:
            return Step("control", "rollback", is_chained=is_chained)
        case ["prepare", "transaction", name] if name == SLOT:
            return Step("control", "commit")
    return None


def _unquote(name: str) -> str:
    return name.strip('"')[:NAME_BYTES_MAX]


def _find_executed_statement(words: list[str]) -> list[str]:
    """Return the statement that an EXPLAIN runs, or nothing if it only shows a plan."""
    match words:
        case [_, "analyze" | "analyse", "verbose", *statement] | [_, "analyze" | "analyse", *statement]:
            is_run = True
        case [_, "(", *_] if ")" in words:
            end = words.index(")")
            statement = words[end + 1 :]
            is_run = _has_analyze_option(words[2:end])
        case _:
            return []
    # The server rejects a nested EXPLAIN, and a long chain of them would overflow the stack here.
    return statement if is_run and statement[:1] != ["explain"] else []


def _has_analyze_option(words: list[str]) -> bool:
    """Return whether the last ANALYZE option may be on. A number or a string, which is a `SLOT` here, may mean on."""
    is_on = False
    for option in " ".join(words).replace('"', "").split(","):
        name, _, value = option.strip().partition(" ")
        if name in _ANALYZE:
            is_on = value not in ("false", "off")
    return is_on


def _find_query_access(words: list[str]) -> RequestAccess:
    text = " ".join(words)
    direction, target = _find_copy_target(words)
    if direction == "from" or _MODIFICATION.search(text):
        return "write"
    if target in ("program", SLOT):  # no rollback undoes what the server does to a file or a program
        return "call"
    if "(" in text and any(map(_may_write, _FUNCTION.finditer(text))):
        return "call"
    return "read"


def _find_copy_target(words: list[str]) -> tuple[str, str]:
    """Return the "from" or "to" of a COPY, and the word after it. Both are "" for another statement."""
    if words[0] != "copy":
        return "", ""
    depth = 0
    for word, following in pairwise(words):
        if word == "(":
            depth += 1
        elif word == ")":
            depth -= 1
        elif word in ("from", "to") and not depth:
            return word, following
    return "", ""


def _may_write(function: re.Match[str]) -> bool:
    if function["excused"] is not None or _COMMON_TABLE_COLUMNS.match(function.string, function.end()):
        return False
    is_built_in = function["schema"] in (None, "pg_catalog", '"pg_catalog"')
    return not (is_built_in and _HARMLESS.fullmatch(function["name"]))
