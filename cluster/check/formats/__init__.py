"""Written histories -> entries: which format a text has is told by its content.

Law 1: what only one format could have written decides; a text that no format could have written is refused.
Law 2: the colours of a terminal (`jq -C`, a build's log) say nothing.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from cluster.check.formats import jepsen_edn, jepsen_log, jsonl
from cluster.check.formats.edn import BLANK
from cluster.check.formats.entry import REMARK, HistoryEntry, Malformed, SkipReasons
from cluster.text.input_limits import HISTORY_RECORD_CHARS_MAX

FORMATS: dict[str, Callable[[str, SkipReasons | None], Iterator[HistoryEntry]]] = {
    "jsonl": jsonl.entries,
    "edn": jepsen_edn.entries,
    "jepsen-log": jepsen_log.entries,
}

_COLOUR = re.compile(r"\x1b\[[\d;]*[mK]")
_BLANKS_AND_REMARKS = re.compile(rf"(?:[{BLANK}]|{REMARK.pattern})*+")
_JSON = re.compile(
    rf"""(?:\[[{BLANK}]*)?(?:\{{[{BLANK}]*(?:"[^"\\]*+(?:\\.[^"\\]*+)*+"[{BLANK}]*:|\w+:|\}}|['\u201c\u201d])|\])"""
)
_EDN = re.compile(rf"(?:\#[\w./-]++[{BLANK}]*+)*+[\[({{]")
# What `docker logs`, `journalctl` or `grep` put before a record; and what `kubectl logs --prefix` does, which might begin a vector.
_LOG_PREFIX = re.compile(rf"""[^\x00-\x20\[({{#"'][^{{\n]*\{{[{BLANK}]*["':]""")
_NAME_IN_BRACKETS = re.compile(rf"""\[[^\]{{}}"\s]+\][{BLANK}]*\{{[{BLANK}]*["':]""")


def detected_format(text: str) -> str:
    """The name of the format. Raises `Malformed`; an empty text is "jsonl" (without a record)."""
    text = _uncoloured(text)
    start = _BLANKS_AND_REMARKS.match(text).end()  # type: ignore[union-attr]  # it matches everywhere
    if start == len(text):
        return "jsonl"
    if jepsen_log.is_jepsen_log(text):
        return "jepsen-log"
    for name, beginning in (("jsonl", _JSON), ("edn", _EDN)):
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
    known = f"{', '.join(FORMATS)} (see `faultline check --help` for examples)"
    raise Malformed(number, f"unrecognized format in {line.strip()[:40]!r}: expected one of {known}")


def entries(text: str, name: str = "", passed: SkipReasons | None = None) -> Iterator[HistoryEntry]:
    """The records of clients in a history of the format `name` ("": `detected_format`), one after the other. Raises `Malformed`.

    `passed` counts what is no operation, by reason.
    """
    text = _uncoloured(text)
    return FORMATS[name or detected_format(text)](text, SkipReasons() if passed is None else passed)


def read(text: str, name: str = "", passed: SkipReasons | None = None) -> list[HistoryEntry]:
    """All `entries` at once."""
    return list(entries(text, name, passed))


def _uncoloured(text: str) -> str:
    return _COLOUR.sub("", text) if "\x1b" in text else text
