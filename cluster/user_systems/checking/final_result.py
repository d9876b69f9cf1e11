"""The result of checking the complete history of client operations at the end of a run."""

import re
from typing import NamedTuple

from cluster.check.violation import CheckStatus
from cluster.telemetry.event_types.run_results import CitedOperation


class FinalResult(NamedTuple):
    """The outcome of a workload's final check.

    If the history gave the checker nothing to test, the check is *vacuous*, and `vacuous_reason` says why. Otherwise
    `vacuous_reason` is empty. `cited` links the rows of `witness` to their messages. `warnings` describes
    irregularities that show no lost or wrong data.
    """

    status: CheckStatus
    witness: tuple[str, ...] = ()
    vacuous_reason: str = ""
    metrics: dict[str, float] | None = None
    cited: tuple[CitedOperation, ...] = ()
    warnings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    anomaly: str = ""  # the name of the first anomaly, such as "lost", if the checker names them


def format_message_ids(operation: CitedOperation) -> str:
    """Return the text that follows the times in a witness row, such as `, m33 and m36`. It is "" without messages."""
    names = [f"m{number}" for number in (operation.request_id, operation.response_id) if number]
    return f", {' and '.join(names)}" if names else ""


def omit_message_ids(result: FinalResult) -> FinalResult:
    """Remove the IDs from the witness of simulated servers, where they only link operations to the plan."""
    return result._replace(witness=tuple(re.sub(r"(?<= s), m\d+", "", row, count=1) for row in result.witness))
