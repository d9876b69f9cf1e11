"""Recognizes histories of the Jepsen models that faultline has no checker for.

Several of them use only `read` and `write`, so the register checker would accept them and report a false violation.
"""

from collections.abc import Sequence
from typing import Any

from cluster.check.formats.edn import EdnSet
from cluster.check.formats.entry import HistoryEntry, Malformed, extract_name

SAMPLE_ENTRIES = 50  # enough entries from the start of a history to recognize its model
_MODELS_BY_OPERATION = {
    "transfer": "bank",
    "acquire": "mutex",
    "release": "mutex",
    "enqueue": "queue",
    "dequeue": "queue",
    "drain": "queue",
}


def reject_unsupported_model(sample: Sequence[HistoryEntry]) -> None:
    """Raise `Malformed` if the first entries of a history belong to a model that is not supported."""
    model = _recognize_model(sample)
    if model:
        raise Malformed(
            sample[0].line,
            f"this looks like a history of Jepsen's {model} model, which is not supported "
            "(`faultline check --help` lists the workloads; select one with --workload)",
        )


def is_transaction(value: Any) -> bool:
    """Return whether a value is a list of steps such as `[:r key value]`."""
    return (
        type(value) is tuple
        and len(value) > 0
        and all(
            type(step) is tuple and len(step) in (2, 3) and extract_name(step[0]) in ("r", "w", "append")
            for step in value
        )
    )


def _recognize_model(sample: Sequence[HistoryEntry]) -> str:
    for entry in sample:
        if entry.f in _MODELS_BY_OPERATION:
            return _MODELS_BY_OPERATION[entry.f]
    if any(entry.f not in ("read", "write") for entry in sample):
        return ""
    if any(entry.f == "read" and entry.kind == "invoke" and is_transaction(entry.value) for entry in sample):
        return "long-fork"
    written = [entry.value for entry in sample if entry.f == "write"]
    results = [entry.value for entry in sample if entry.f == "read" and entry.kind == "ok"]
    if results and written and all(map(_holds_set, results)) and not any(map(_holds_set, written)):
        return "comments"
    is_whole_history = len(sample) < SAMPLE_ENTRIES
    return "bank" if is_whole_history and results and not written and all(map(_is_balances, results)) else ""


def _holds_set(value: Any) -> bool:
    """Return whether a value is a set, or a `[key, set]` pair."""
    return isinstance(value[1] if type(value) is tuple and len(value) == 2 else value, EdnSet)


def _is_balances(value: Any) -> bool:
    """Return whether a value maps numbered accounts to amounts."""
    return (
        isinstance(value, dict)
        and len(value) > 1
        and all(account.strip('"').isdecimal() and type(amount) is int for account, amount in value.items())
    )
