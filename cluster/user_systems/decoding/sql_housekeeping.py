"""Recognizes the queries with which a client or a pool looks after its connection.

They succeed even if all the application's own statements fail. For example:

    SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL    asyncpg's pool, after each use
    select pg_catalog.version()                                          SQLAlchemy, when it connects
    select b.oid, b.typarray from pg_catalog.pg_type a left join …       postgres.js, likewise
"""

# allow-file(prose): parses SQL

import re
from collections.abc import Sequence

from cluster.user_systems.decoding.sql_steps import classify_statement

_SESSION_COMMANDS = ("set", "show", "reset", "discard", "prepare", "deallocate", "close", "listen", "unlisten")
_QUERIES = ("select", "with")
_UNLOCK_ALL = re.compile(r"select (?:pg_catalog \. )?pg_advisory_unlock_all \( \)")
_SOURCE = re.compile(r"(?<!\S)(?<!distinct )(?:from|join|table) (?!\()(\S+)")
_COMMON_TABLE = re.compile(r"(?<!\S)(\S++) (?:\( [^()]* \) )?as \(")
# An application's own table can begin with `pg_` too, as `pg_search_documents` does.
_CATALOG = re.compile(
    r"""(?x) information_schema | pg_catalog
    | pg_(?:type|enum|range|class|namespace|attribute|attrdef|index|constraint|collation|proc|extension|settings
           |database|roles|tables)"""
)


def is_housekeeping(words: Sequence[str]) -> bool:
    """Return whether no statement of a query uses the application's data. See `list_steps` for `words`."""
    statements = (text.split() for text in " ".join(words).replace('"', "").split(";"))
    return all(_is_about_session(statement) for statement in statements if statement)


def _is_about_session(words: list[str]) -> bool:
    text = " ".join(words)
    if words[0] in _SESSION_COMMANDS or _UNLOCK_ALL.fullmatch(text):
        return True
    access = classify_statement(words).access
    if words[0] not in _QUERIES or access == "write":
        return access == "control"
    sources = set(_SOURCE.findall(text))
    if not sources:
        return access == "read"  # `SELECT now()`, but not `SELECT fetch_job()`
    tables = sources.difference(_COMMON_TABLE.findall(text))
    return bool(tables) and all(map(_CATALOG.fullmatch, tables))
