"""Masks what looks like a secret in the lines that an application's programs and checks print."""

# allow-file(prose): finds secrets in the output of other programs

import re

from cluster.server_file.passwords import MASK
from cluster.server_file.secret_patterns import is_secret, is_secret_name, mask_secrets

# A line that any pattern can change has one of these, in lower case, or a card's digits. Most lines have neither.
_HINT = re.compile(
    r"pass|pwd|secret|token|credential|auth|cookie|sig|jwt|csrf|crypt|key|session|otp|cv[vc]|eyj|bearer|scram|@"
    r"|identified|-cli|setuser| -u|-user|_user|user add|failing row|parameter|: \.\.\.|copy "
)
_CARD_HINT = re.compile(r"[2-6][0-9]{3}(?:[ +-]|%20)?[0-9]{4}")
# PostgreSQL and its clients print these values without the names of their columns.
_UNNAMED_VALUES = re.compile(
    r"""(?x) ( Failing\ row\ contains\ \( ) (?: .*(?=\)\.) | .* )
    | ( [Pp]arameters?:?\ (?=\$\d) | \[parameters:\ (?!\{) | LINE\ \d+:\ \.\.\.
      | COPY\ \S{1,200},\ line\ \d[^:]{0,80}:\  ) .*"""
)
_KEY_DETAIL = re.compile(r"(?P<name>Key \([^=]{1,200}\)=\()(?P<value>.*(?=\) (?:already|is|conflicts) )|.*)")
_HEADER = re.compile(r"(?i)\b(authorization: (?:basic|bearer|token) |cookie: (?=[\w.-]+=))[^\"']+")
# Prose has colons too, as in "invalid token: expired", so a value needs quotes, or a digit and a secret's length.
_SETTING = re.compile(
    r"""(?x) (?<![\w-]) (?P<name> [\w-]++ (?: :\ | \ =\ | "\ ?=>\ ? ) )
    (?P<value> "[^"]*"? | '[^']*'? | (?=[^\s\d]{0,64}\d) [\w.+/=~-]{8,} )"""
)
_SQL = re.compile(r"statement: |query: |insert into |update \S{1,200} set |select |line \d+: ")
_ERROR_DETAIL = re.compile(r"(?:STATEMENT|DETAIL|CONTEXT|QUERY):  |LINE \d+: ")
_FROM_FIRST_STRING = re.compile(r"(?<!\w)(?:[EeN]?'|\$[A-Za-z_]*\$).*")


class LogMasker:
    """Masks the lines of one program, in their order.

    PostgreSQL logs a statement's further lines after a tab, so a value can come lines after the name of its column.
    Since a line can begin or end within a string, a statement that names a secret is masked from its first string on.
    Without `keeps_values`, the statement and the details of every error of PostgreSQL are masked.
    """

    def __init__(self, *, keeps_values: bool = True) -> None:
        self._keeps_values = keeps_values
        self._is_in_statement = False
        self._names_secret = False
        self._masks_rest = False
        self._is_in_private_key = False

    def mask(self, line: str) -> str:
        if self._is_in_private_key and re.fullmatch(r"\s*[\w+/=]+", line):
            return MASK
        self._is_in_private_key = line.endswith("PRIVATE KEY-----") and "-BEGIN " in line
        if not line.startswith("\t"):
            self._is_in_statement = self._names_secret = self._masks_rest = False
        if self._masks_rest:
            return f"\t{MASK}"
        if not self._keeps_values and (detail := _ERROR_DETAIL.search(line)):
            self._masks_rest = True
            line = line[: detail.end()] + MASK
        lowered = line.lower()
        if self._is_in_statement:
            line = self._mask_statement(line)
        elif sql := _SQL.search(lowered):
            self._is_in_statement = True
            line = line[: sql.start()] + self._mask_statement(line[sql.start() :])
        if not _HINT.search(lowered) and not _CARD_HINT.search(line):
            return line
        line, count = _UNNAMED_VALUES.subn(rf"\1\2{MASK}", line)
        if count:
            self._masks_rest = True
        line = _HEADER.sub(rf"\1{MASK}", line)
        line = _KEY_DETAIL.sub(_mask_named_value, line)
        line = _SETTING.sub(_mask_named_value, line)
        return mask_secrets(line)

    def _mask_statement(self, sql: str) -> str:
        self._names_secret |= is_secret_name(sql)
        if not self._names_secret:
            return sql
        sql, count = _FROM_FIRST_STRING.subn(MASK, sql)
        self._masks_rest |= bool(count)
        return sql


def mask_output(text: str) -> str:
    """Mask some lines of one program, or a sentence that quotes them."""
    return "\n".join(map(LogMasker().mask, text.split("\n")))


def _mask_named_value(found: re.Match[str]) -> str:
    name = found["name"]
    is_exception = name.endswith(("Error: ", "Exception: "))  # such as TokenError
    if is_secret(name, found["value"]) and not is_exception:
        return name + MASK
    return found[0]
