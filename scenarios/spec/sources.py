"""The syntax with which an incident spec selects records and tests their fields.

A source is written `FOLDER[/PROCESS]:KIND`. For example, `ledger/payd:charged` selects the records of kind `charged` in
the file `ledger/payd.jsonl`. Without a process, as in `trace:lock.acquired`, a source covers the files of all
processes.

FOLDER is one of the three directories to which a run writes its records: `ledger`, `history` or `trace`.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Any

import msgspec

from scenarios.spec.messages import format_choices

_SOURCE = re.compile(r"(ledger|history|trace)(?:/([a-z][a-z0-9]{0,11}))?:([\w.-]+)\Z")
_SOURCE_SYNTAX_ERROR = (
    "expected FOLDER:KIND or FOLDER/PROCESS:KIND, where FOLDER is ledger, history or trace, and PROCESS is in this spec"
)
COMPARISON = re.compile(r"(>=|<=|==|!=|>|<) ?(\S.*)\Z")
# Record directory -> the field that holds a record's kind.
KIND_FIELD_BY_FOLDER = {"ledger": "kind", "history": "type", "trace": "event"}


class Source(msgspec.Struct, frozen=True):
    """A parsed record source, such as `ledger/payd:charged`.

    Attributes:
        folder: "ledger", "history" or "trace".
        name: The process that writes the records, such as "payd"; "" for every process.
        kind: The kind of record, such as "charged".
    """

    folder: str
    name: str
    kind: str

    def matches_file(self, file: str) -> bool:
        """Return whether this source selects records from a file such as `ledger/payd.jsonl`."""
        folder, _, name = file.partition("/")
        return folder == self.folder and self.name in ("", name.removesuffix(".jsonl"))


@lru_cache(maxsize=256)
def parse_source(text: str) -> Source:
    """Parse a source from a validated spec."""
    source = find_source(text)
    assert source is not None, text
    return source


def find_source(text: str) -> Source | None:
    """Parse a source, or return None if `text` is not one."""
    match = _SOURCE.match(text)
    return None if match is None else Source(match[1], match[2] or "", match[3])


def source_errors(key: str, text: str, processes: tuple[str, ...]) -> Iterator[str]:
    """Yield an error if `text` is not a valid record source, or names a process that is not in `processes`."""
    match = _SOURCE.match(text)
    if match is None:
        yield f"{key}: invalid record source {text!r}; {_SOURCE_SYNTAX_ERROR}"
    elif match[2] and match[2] not in processes:
        choices = format_choices(match[2], processes)
        yield f"{key}: invalid record source {text!r}: unknown process {match[2]!r}{choices}"


def kind_of(file: str, record: dict[str, Any]) -> str:
    """Return the kind of a record from `file`, or "" if it has none."""
    return str(record.get(KIND_FIELD_BY_FOLDER.get(file.partition("/")[0], ""), ""))


def record_field(record: dict[str, Any], name: str) -> Any:
    """Return a field of a record, or None. If the record has an object named `value`, look in that object too."""
    # History records nest their fields in `value`, the payload. Looking there lets a spec use the same field names for
    # histories and ledgers.
    payload = record_payload(record)
    if name in record and record[name] is not payload:  # if `value` is the payload, look for `value` inside it
        return record[name]
    return payload.get(name)


def record_payload(record: dict[str, Any]) -> dict[str, Any]:
    """Return the object in a record's `value` field, or an empty one."""
    inner = record.get("value")
    return inner if isinstance(inner, dict) else {}


def format_value(value: object) -> str:
    """Format a value for display and comparison. List items are joined by spaces."""
    return " ".join(map(format_value, value)) if isinstance(value, list | tuple) else str(value)


def evaluate_test(test: str, value: object) -> bool:
    """Return whether `value` passes a test such as `> 1`.

    Values other than numbers support only `==` and `!=`. If `test` is "", the result is False.
    """
    match = COMPARISON.match(test)
    if match is None:
        return False
    operator = match[1]
    wanted = match[2]
    text = format_value(value)
    try:
        left = float(text)
        right = float(wanted)
    except ValueError:
        return {"==": text == wanted, "!=": text != wanted}.get(operator, False)
    return {
        ">": left > right,
        "<": left < right,
        ">=": left >= right,
        "<=": left <= right,
        "==": left == right,
        "!=": left != right,
    }[operator]
