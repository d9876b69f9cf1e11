"""`check`: checks a client history for consistency anomalies, like `faultline check`."""

from __future__ import annotations

import atexit
import json
import os
import warnings
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum

from faultline._connection import Connection, StrPath
from faultline._errors import UsageError
from faultline._verdicts import BaseReport

# A check often takes less time than starting an engine, so engines are reused.
_idle_engines: list[Connection] = []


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
        strict: Whether a warning makes the verdict "violation".
    """
    if isinstance(history, str | os.PathLike):
        source: dict[str, object] = {"path": history, "cwd": os.getcwd()}
    else:
        source = {"text": _encode_records(history)}
    engine = _take_engine()
    try:
        report, messages = engine.call(
            tuple[CheckReport, list[str]],
            "check",
            workload=workload,
            consistency=consistency,
            initial=None if initial is _Initial.UNKNOWN else json.dumps(initial),
            steps=steps,
            strict=strict,
            **source,
        ).wait()
    except BaseException:
        engine.close()  # it may still be checking
        raise
    _idle_engines.append(engine)
    for message in messages:
        warnings.warn(message, stacklevel=2)
    return report


def _take_engine() -> Connection:
    with suppress(IndexError):
        while not (engine := _idle_engines.pop()).is_usable:
            pass
        return engine
    return Connection("functions")


@atexit.register
def close_idle_engines() -> None:
    while _idle_engines:
        _idle_engines.pop().close()


def _encode_records(records: Iterable[Mapping[str, object]]) -> str:
    """Return the records as JSON Lines, so that the line number in an error is the number of the record."""
    lines = []
    for number, record in enumerate(records, 1):
        try:
            lines.append(json.dumps({**record}, allow_nan=False))
        except (TypeError, ValueError) as error:
            raise UsageError(f"history:{number}: a record must be a mapping of JSON values: {error}") from None
    return "\n".join(lines)
