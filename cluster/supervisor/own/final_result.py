"""The result of checking the complete history of client operations at the end of a run."""

from __future__ import annotations

from typing import NamedTuple

from cluster.check.violation import CheckStatus


class FinalResult(NamedTuple):
    """The outcome of a workload's final check.

    `witness` describes the operations that prove a violation. If the history gave the checker nothing to test, the
    check is *vacuous*, and `vacuous_reason` says why. Otherwise `vacuous_reason` is empty.
    """

    status: CheckStatus
    witness: tuple[str, ...] = ()
    vacuous_reason: str = ""
    metrics: dict[str, float] | None = None
