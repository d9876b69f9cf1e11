"""Lists what `pg_dump --schema-only` and `pg_dumpall --globals-only` print. `postgres.sql` runs this from psql.

The dump tools know every catalog of their version, so a statement is compared unless `_LISTED_BY_QUERY` names it.
`_FORMS` turns the usual statements into items that read well:

    ALTER TABLE ONLY public.items ADD CONSTRAINT items_pkey PRIMARY KEY (id);

becomes `table items, constraint items_pkey` with the value `PRIMARY KEY (id)`. Any other statement is its own name,
without its strings, which may be secrets.

While a statement is parsed, a numbered placeholder stands for each string and quoted name, so that no pattern can match
inside one. Like `store_lister.py`, this imports only the standard library.
"""

import hashlib
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence

Line = tuple[str, str, str]  # the name, the value and the hidden part

_TIMEOUT_S = 12  # below the limit of a whole listing, so that the error can name the program
_TOKEN = re.compile(
    # allow(prose): the SQL of a dump
    r"""(?P<skipped>--[^\n]*|^\\[^\n]*)  # a comment, or a command of psql, such as \restrict with its random key
    |(?P<quoted>(?:'[^']*')+|(?:"[^"]*")+|(?<![\w$])(?P<tag>\$\w*\$).*?(?P=tag))""",
    re.VERBOSE | re.DOTALL | re.MULTILINE,
)
_PLACEHOLDER = re.compile(r"\0(\d+)\0")  # PostgreSQL's text cannot contain a NUL
_STATEMENT = re.compile(
    # allow(prose): the SQL of a dump
    r"[^;]*\n *BEGIN ATOMIC\n.*?^END;"  # a function in standard SQL, whose body has semicolons and is not quoted
    r"|\s*CREATE RULE [^;]* DO +(?:INSTEAD )?\(.*?^\);"  # a rule with several actions
    r"|.*?;$",
    re.DOTALL | re.MULTILINE,
)
_NAME = r"[^\s(),]+"
_KIND = r"[A-Z]+(?: [A-Z]+)*"  # a name with capitals is quoted
_KIND_NAMES = {"MATERIALIZED VIEW": "view", "FOREIGN TABLE": "table", "SERVER": "foreign server"}

_LISTED_BY_QUERY = re.compile(
    # allow(prose): the SQL of a dump
    r"SET |RESET |SELECT pg_catalog\.set_config"  # these only set up the session
    r"|(CREATE|ALTER) (ROLE|SCHEMA|EXTENSION|FUNCTION|PROCEDURE|DEFAULT PRIVILEGES) |COMMENT ON EXTENSION "
    rf"|ALTER (FOREIGN |MATERIALIZED )?(TABLE|VIEW|SEQUENCE) {_NAME} OWNER TO "
    r"|(GRANT|REVOKE) .* ON (TABLE (?!pg_catalog\.)|SEQUENCE |SCHEMA |FUNCTION |PROCEDURE )"
    rf"|ALTER INDEX {_NAME} ATTACH PARTITION "  # an index that lacks a partition's is invalid
)
_TABLE = rf"ALTER (?:FOREIGN )?TABLE (?:ONLY )?({_NAME})"
# Each row has a statement's pattern, and the templates of its item's name and value. The first match applies. A value
# leaves out what is long or may be secret, which is still compared, by the hash of the statement.
_FORMS = (
    (rf"{_TABLE} ADD CONSTRAINT ({_NAME}) (.*)", r"table \1, constraint \2", r"\3"),
    (rf"{_TABLE} ALTER COLUMN ({_NAME}) SET DEFAULT (.*)", r"table \1, default of \2", r"\3"),
    (rf"{_TABLE} ALTER COLUMN ({_NAME}) ADD (GENERATED .*)", r"table \1, column \2, identity", r"\3"),
    (rf"{_TABLE} ALTER COLUMN ({_NAME}) (?:SET )?(.*)", r"table \1, column \2, options", r"\3"),
    (rf"{_TABLE} ATTACH PARTITION ({_NAME}) (.*)", r"table \2, partition of \1", r"\3"),
    (rf"{_TABLE} DISABLE (?P<kind>TRIGGER|RULE) (.*)", r"table \1, \g<kind> \3", "disabled"),
    (rf"{_TABLE} ENABLE (\w+) (?P<kind>TRIGGER|RULE) (.*)", r"table \1, \g<kind> \4", r"ENABLE \2"),
    (rf"{_TABLE} ENABLE ROW LEVEL SECURITY", r"table \1, row security", "enabled"),
    (rf"{_TABLE} FORCE ROW LEVEL SECURITY", r"table \1, row security", "forced"),
    (rf"{_TABLE} REPLICA IDENTITY (.*)", r"table \1, replica identity", r"\2"),
    (rf"{_TABLE} (.*)", r"table \1, options", r"\2"),
    (rf"CREATE (UNIQUE )?INDEX ({_NAME}) ON (?:ONLY )?({_NAME}) USING (.*)", r"table \3, index \2", r"\1\4"),
    (
        rf"CREATE (?:CONSTRAINT )?TRIGGER ({_NAME}) (.*?) ON ({_NAME}) .*EXECUTE \w+ ({_NAME}).*",
        r"table \3, trigger \1",
        r"\2, runs \4",
    ),
    (rf"CREATE RULE ({_NAME}) AS (ON \w+) TO ({_NAME}) .*", r"table \3, rule \1", r"\2"),
    (rf"CREATE POLICY ({_NAME}) ON ({_NAME}) ?(.*)", r"table \2, policy \1", r"\3"),
    (rf"CREATE (?:OR REPLACE |MATERIALIZED )?VIEW ({_NAME}) .*", r"view \1, definition", ""),
    (rf"CREATE (?:UNLOGGED )?SEQUENCE ({_NAME}) AS (.*)", r"sequence \1, range", r"\2"),
    (rf"CREATE (?:UNLOGGED )?SEQUENCE ({_NAME}) (.*)", r"sequence \1, range", r"bigint \2"),
    (rf"ALTER SEQUENCE ({_NAME}) OWNED BY (.*)", r"sequence \1, column", r"\2"),
    (rf"ALTER DOMAIN ({_NAME}) ADD CONSTRAINT ({_NAME}) (.*)", r"domain \1, constraint \2", r"\3"),
    (rf"ALTER PUBLICATION ({_NAME}) ADD TABLE (?:ONLY )?({_NAME}) ?(.*)", r"publication \1, table \2", r"\3"),
    (rf"CREATE (?P<kind>TYPE|DOMAIN|PUBLICATION|STATISTICS) ({_NAME}) ?(?:AS )?(.*)", r"\g<kind> \2", r"\3"),
    (rf"CREATE EVENT TRIGGER ({_NAME}) (.*) EXECUTE \w+ ({_NAME}).*", r"event trigger \1", r"\2, runs \3"),
    (rf"CREATE USER MAPPING FOR ({_NAME}) SERVER ({_NAME}).*", r"foreign server \2, user mapping of \1", ""),
    (rf"COMMENT ON COLUMN ({_NAME})\.({_NAME}) IS .*", r"table \1, column \2, comment", ""),
    (rf"COMMENT ON (?P<kind>{_KIND}) ({_NAME}) ON ({_NAME}) IS .*", r"table \3, \g<kind> \2, comment", ""),
    (rf"COMMENT ON (?P<kind>{_KIND}) (.*) IS .*", r"\g<kind> \2, comment", ""),
    (rf"GRANT (.*) ON (?P<kind>{_KIND}) ({_NAME}) TO ({_NAME})(.*)", r"\g<kind> \3, privileges of \4", r"\1\5"),
    (rf"REVOKE (.*) ON (?P<kind>{_KIND}) ({_NAME}) FROM ({_NAME})", r"\g<kind> \3, privileges of \4", r"\1 revoked"),
    (rf"GRANT ({_NAME}) TO ({_NAME}) ?(.*?) ?(?:GRANTED BY .*)?", r"role \2, membership in \1", r"\3"),
    (rf"ALTER (?P<kind>{_KIND}) ({_NAME}).* OWNER TO (.*)", r"\g<kind> \2, owner", r"\3"),
    (rf"ALTER (?P<kind>{_KIND}) ({_NAME}) ([^\0]*)", r"\g<kind> \2, options", r"\3"),
    (rf"CREATE (?P<kind>{_KIND}) ({_NAME}).*", r"\g<kind> \2", ""),
)
# allow(prose): the SQL of a dump
_CREATE_TABLE = re.compile(rf"CREATE (?:UNLOGGED |FOREIGN )?TABLE ({_NAME}) ?((?:OF {_NAME})?) ?(.*)")
# allow(prose): the SQL of a dump
_COLUMN = re.compile(rf"({_NAME}) ?(.*?)(?: ?DEFAULT (.*?))?((?: CONSTRAINT {_NAME})? NOT NULL.*?)?( COLLATE {_NAME})?")
# The options of a foreign table can hold a password, and the rest are defaults that would fill the line.
# allow(prose): the SQL of a dump
_UNSHOWN = re.compile(r" ?(OPTIONS \([^)]*\)|SEQUENCE NAME \S+|NO M(IN|AX)VALUE|START WITH 1\b|CACHE 1\b)")


class Dump:
    """The text of a dump, as statements with placeholders."""

    def __init__(self, text: str) -> None:
        self._quoted: list[str] = []
        self._text = _TOKEN.sub(self._replace_token, text)

    def list_items(self) -> Iterator[Line]:
        for text in _STATEMENT.findall(self._text):
            statement = " ".join(text.removesuffix(";").split())
            statement = statement.replace("( ", "(").replace(" )", ")")
            statement = re.sub(r"(?<![\w.$])public\.", "", statement)  # the queries' names lack it too
            if _LISTED_BY_QUERY.match(statement):
                continue
            for name, value, definition in self._describe(statement):
                shown = _UNSHOWN.sub("", value).replace("( ", "(").strip()
                digest = hashlib.sha256(self._restore(definition).encode()).hexdigest()
                yield self._restore(name), self._restore(shown), digest

    def _describe(self, statement: str) -> Iterator[Line]:
        """Yield the name, the value and the whole definition of each item in a statement."""
        if table := _CREATE_TABLE.fullmatch(statement):
            yield from _describe_table(*table.groups())
            return
        for pattern, name, value in _FORMS:
            if match := re.fullmatch(pattern, statement):
                kind = match.groupdict().get("kind", "")
                name = name.replace(r"\g<kind>", _KIND_NAMES.get(kind, kind.lower()))
                yield match.expand(name), match.expand(value), statement
                return
        yield _PLACEHOLDER.sub(self._hide_string, statement), "", statement

    def _replace_token(self, token: re.Match[str]) -> str:
        if token["skipped"]:
            return ""
        self._quoted.append(token["quoted"])
        return f"\0{len(self._quoted) - 1}\0"  # allow(platform): a placeholder, and no socket name

    def _hide_string(self, placeholder: re.Match[str]) -> str:
        is_name = self._quoted[int(placeholder[1])].startswith('"')
        return placeholder[0] if is_name else "'…'"

    def _restore(self, text: str) -> str:
        return _PLACEHOLDER.sub(lambda placeholder: self._quoted[int(placeholder[1])], text)


def _describe_table(table: str, row_type: str, body: str) -> Iterator[Line]:
    elements, options = _split_list(body)
    if options := f"{row_type} {options}".strip():
        yield f"table {table}, options", options, options
    for element in elements:
        # allow(prose): the SQL of a dump
        if constraint := re.fullmatch(rf"CONSTRAINT ({_NAME}) (.*)", element):
            yield f"table {table}, constraint {constraint[1]}", constraint[2], element
        # allow(prose): the SQL of a dump
        elif not element.startswith("NOT NULL ") and (column := _COLUMN.fullmatch(element)):
            name, data_type, default, not_null, collation = column.groups("")
            definition = data_type + not_null + collation
            yield f"table {table}, column {name}", definition, definition
            if default:
                yield f"table {table}, default of {name}", default, default
        elif element:
            yield f"table {table}, {element}", "", element


def _split_list(text: str) -> tuple[list[str], str]:
    """Split `(a, b(1, 2)) rest` into the elements of its list, if it begins with one, and the rest."""
    if not text.startswith("("):
        return [], text
    elements = []
    depth = 0
    start = 1
    for mark in re.finditer(r"[][(),]", text):
        if mark[0] in "([":
            depth += 1
        elif mark[0] in ")]":
            depth -= 1
        if depth == 0 or (depth == 1 and mark[0] == ","):
            elements.append(text[start : mark.start()].strip())
            start = mark.end()
        if depth == 0:
            break
    return elements, text[start:].strip()


def _quote_setting(value: str) -> str:
    return "'" + value.replace("\\", "\\\\").replace("'", "\\'") + "'"


def _run_dump(folder: str, program: str, arguments: Sequence[str]) -> str:
    """Prefer the program in the server's own `folder`, because an older one refuses to dump it."""
    path = os.path.join(folder, program)
    command = [path if os.access(path, os.X_OK) else program, "--no-password", "--encoding=UTF8", *arguments]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S, check=False)
    except subprocess.TimeoutExpired:
        sys.exit(f"{program} did not finish within {_TIMEOUT_S} s")
    except OSError as error:
        sys.exit(f"cannot run {program}: {error.strerror}; install the one of the server's version")
    if done.returncode:
        errors = done.stderr.decode(errors="replace").splitlines()
        sys.exit(errors[0] if errors else f"{program} exited with {done.returncode}")
    return done.stdout.decode(errors="backslashreplace")


def _print_items(dump: str) -> None:
    for line in Dump(dump).list_items():
        fields = [re.sub(r"\s", " ", field) for field in line]
        sys.stdout.buffer.write("\t".join(fields).encode() + b"\n")


def main() -> None:
    """Connect as the psql that runs this program, which has set the variables."""
    server = json.loads(os.environ["LISTER_SERVER"])
    # A connection string among psql's options can hold a password. Its other settings agree with the variables.
    connection = os.environ.get("LISTER_CONNECTION") or f"dbname={_quote_setting(server['database'])}"
    options = [f"--dbname={connection}", "--lock-wait-timeout=4000"]
    _print_items(_run_dump(server["programs"], "pg_dumpall", ["--globals-only", *options]))
    options += [f"--exclude-table={name}" for name in server["skipped"]]
    _print_items(_run_dump(server["programs"], "pg_dump", ["--schema-only", *options]))
    if server["locked"]:
        sys.exit(f"another session has locked {server['locked']}")


if __name__ == "__main__":
    main()
