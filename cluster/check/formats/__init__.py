"""Parses history files into entries, detecting the format from the content.

An *entry* is one invocation or completion, in a form that is the same for all formats.

Detection relies only on syntax that is unique to one format; unrecognized text is rejected. ANSI colour codes, as in
`jq -C` output or CI logs, are ignored.
"""

import re
from collections.abc import Callable, Iterator

from cluster.check.formats import jepsen_edn, jepsen_log, jsonl
from cluster.check.formats.edn import BLANK
from cluster.check.formats.entry import COMMENT, HistoryEntry, Malformed, SkipReasons
from cluster.text.escaping import strip_colors
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX

# The parser of each format, by name. A parser takes the text and a counter for skipped input.
FORMATS: dict[str, Callable[[str, SkipReasons | None], Iterator[HistoryEntry]]] = {
    "jsonl": jsonl.parse_entries,
    "edn": jepsen_edn.parse_entries,
    "jepsen-log": jepsen_log.parse_entries,
}

_BLANKS_AND_COMMENTS = re.compile(rf"(?>[{BLANK}]|{COMMENT.pattern})*+")
_JSON_START = re.compile(
    rf"""(?:\[[{BLANK}]*)?(?:\{{[{BLANK}]*(?:"[^"\\]*+(?>\\.[^"\\]*+)*+"[{BLANK}]*:|\w+:|\}}|['\u201c\u201d])|\])"""
)
_EDN_START = re.compile(rf"(?>\#[\w./-]++[{BLANK}]*+)*+[\[({{]")
# Some tools print a prefix before each record. These patterns detect such a prefix, to give a specific error message.
# `_LOG_PREFIX` is for `docker logs`, `journalctl` and `grep`. `_NAME_IN_BRACKETS` is for `kubectl logs --prefix`, whose
# prefix resembles an EDN vector.
_LOG_PREFIX = re.compile(rf"""[^\x00-\x20\[({{#"'][^{{\n]*\{{[{BLANK}]*["':]""")
_NAME_IN_BRACKETS = re.compile(rf"""\[[^\]{{}}"\s]+\][{BLANK}]*\{{[{BLANK}]*["':]""")


def detect_format(text: str) -> str:
    """Return the name of the text's format ("jsonl" for empty text). Raise `Malformed` if no format matches."""
    text = strip_colors(text)
    start = _BLANKS_AND_COMMENTS.match(text).end()  # type: ignore[union-attr]  # it matches everywhere
    if start == len(text):
        return "jsonl"
    if jepsen_log.is_jepsen_log(text):
        return "jepsen-log"
    for name, beginning in (("jsonl", _JSON_START), ("edn", _EDN_START)):
        if beginning.match(text, start) and not _NAME_IN_BRACKETS.match(text, start):
            return name
    line = text[start : start + HISTORY_RECORD_CHARS_MAX].partition("\n")[0]
    if jepsen_log.begins_operation_list(line):
        return "jepsen-log"
    number = text.count("\n", 0, start) + 1
    if _LOG_PREFIX.match(text, start) or _NAME_IN_BRACKETS.match(text, start):
        raise Malformed(
            number, "unexpected prefix before the record; to strip it: `sed 's/^[^{]*//' FILE | faultline check -`"
        )
    if "jepsen.core" in line:
        raise Malformed(number, "this Jepsen log has no operations: the test ended before its clients started")
    known = f"{', '.join(FORMATS)} (see `faultline check --help` for examples)"
    raise Malformed(number, f"unrecognized format in {line.strip()[:40]!r}: expected one of {known}")


def parse_entries(text: str, format_name: str = "", skipped: SkipReasons | None = None) -> Iterator[HistoryEntry]:
    """Parse a history in the format `format_name`, which is detected if empty.

    `skipped` counts skipped input by reason. Raise `Malformed` for an unrecognized format or an invalid record.
    """
    text = strip_colors(text)
    return FORMATS[format_name or detect_format(text)](text, SkipReasons() if skipped is None else skipped)


def read(text: str, format_name: str = "", skipped: SkipReasons | None = None) -> list[HistoryEntry]:
    """Parse a history into a list; see `parse_entries`."""
    return list(parse_entries(text, format_name, skipped))
