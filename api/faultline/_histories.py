"""`check`: checks a client history for consistency anomalies, like `faultline check`."""

import json
import os
import re
import warnings
from collections.abc import Iterable, Mapping
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path

from faultline._connection import Connection, StrPath, borrow_engine, require_numbers
from faultline._errors import UsageError
from faultline._verdicts import BaseReport

_SYMLINKS_MAX = 40
_THREAD_DIRECTORY = re.compile(r"/task/[0-9]+")  # Linux also lists the descriptors under each thread


class _Initial(Enum):
    UNKNOWN = "unknown"


@dataclass(frozen=True, kw_only=True)
class CheckReport(BaseReport):
    """The result of `check`. For a violation, `reason` has several lines and shows the counterexample.

    Attributes:
        linearizable: None if the checker could not decide, or the workload is not "lin-kv".
        anomalies: The names of the anomalies that were found, such as "G-single" or "not-linearizable".
    """

    reason: str = field(repr=False)
    linearizable: bool | None
    workload: str
    operations: int
    anomalies: tuple[str, ...]


def check(
    history: StrPath | Iterable[Mapping[str, object]],
    *,
    workload: str | None = None,
    consistency: str | None = None,
    initial: str | int | _Initial | None = _Initial.UNKNOWN,
    steps: int | None = None,
    strict: bool = False,
) -> CheckReport:
    """Check a client history. Raise `UsageError` if it is malformed or cannot be read.

    Args:
        history: The path of a history file or a recording, or the history itself as mappings. Each mapping has the
            fields of one line of a JSON Lines history file.
        workload: The kind of history, such as "lin-kv" or "txn-list-append". By default it is detected.
        consistency: The consistency models for transactions, separated by commas.
        initial: The initial value of every key of a "lin-kv" history, or None if the keys start absent. By default, the
            initial value is unknown.
        steps: The maximum number of search steps, after which the verdict is "unknown".
        strict: Whether an oddity that loses no data, such as a duplicate, makes the verdict "violation".
    """
    require_numbers(steps=steps)
    with ExitStack() as stack:
        descriptor = None
        if isinstance(history, str | os.PathLike):
            source: dict[str, object] = {"path": history}
            descriptor = _find_descriptor(os.fsdecode(history))
        else:
            source = {"text": _encode_records(history)}
        if descriptor == 0:  # the engine starts with its requests on that number
            descriptor = source["stdin"] = os.dup(0)
            stack.callback(os.close, descriptor)
        engine = stack.enter_context(borrow_engine() if descriptor is None else closing(Connection([descriptor])))
        report, messages = engine.call(
            tuple[CheckReport, list[str]],
            "check",
            workload=workload,
            consistency=consistency,
            initial=None if initial is _Initial.UNKNOWN else json.dumps(initial),
            steps=steps,
            strict=bool(strict),
            **source,
        ).wait()
    for message in messages:
        warnings.warn(message, stacklevel=2)
    return report


def _find_descriptor(name: str) -> int | None:
    """Return the file descriptor of this process to which a path such as /dev/stdin or /dev/fd/63 refers, if any."""
    directory = os.path.realpath("/dev/fd")
    path = Path(name)
    for _ in range(_SYMLINKS_MAX):
        for part in (path, *path.parents):
            if part.name.isdecimal() and _THREAD_DIRECTORY.sub("", os.path.realpath(part.parent)) == directory:
                if not os.path.exists(part):
                    raise UsageError(f"cannot read {name}: file descriptor {part.name} is not open")
                return int(part.name)
        if not os.path.islink(path):
            break
        path = path.parent / path.readlink()
    return None


def _encode_records(records: Iterable[Mapping[str, object]]) -> str:
    """Return the records as JSON Lines, so that the line number in an error is the number of the record."""
    lines = []
    for number, record in enumerate(records, 1):
        try:
            lines.append(json.dumps({**record}, allow_nan=False))
        except (TypeError, ValueError) as error:
            raise UsageError(f"history:{number}: a record must be a mapping of JSON values: {error}") from None
    return "\n".join(lines)
