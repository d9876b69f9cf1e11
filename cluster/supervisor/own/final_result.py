"""The result of checking a complete history."""

from __future__ import annotations

from typing import NamedTuple

from cluster.check.violation import CheckStatus


class FinalResult(NamedTuple):
    """The outcome of a workload's final check.

    `witness` describes the operations that prove a violation. `vacuous_reason` is the reason why the history does not
    exercise the checker, and is empty otherwise.
    """

    status: CheckStatus
    witness: tuple[str, ...] = ()
    vacuous_reason: str = ""
    metrics: dict[str, float] | None = None
