"""Shared queries for the oracles, which check the records that an incident's run leaves behind."""

from collections.abc import Iterable

import msgspec

from scenarios.records.lines import Line

IN_PROGRESS = 409  # the response status for "still in progress"; the client retries


class IntentOutcomes(msgspec.Struct, frozen=True):
    """The outcomes of a client's intents, by intent ID, each with the history record that shows it.

    An intent is one logical operation, such as a payment. The client may send several requests for it.

    Attributes:
        succeeded: Intents that succeeded.
        rejected: Intents that were definitively rejected.
        given_up: Intents that the client stopped retrying after too many timeouts. They may have taken effect.
        unfinished: The IDs of the intents that had none of these outcomes when the run ended.
    """

    succeeded: dict[str, Line]
    rejected: dict[str, Line]
    given_up: dict[str, Line]
    unfinished: tuple[str, ...]


def classify_intents(intent_ids: Iterable[str], history: Iterable[Line], timeouts_max: int) -> IntentOutcomes:
    """Classify intents by their outcome in a client's history.

    The client gives up on an intent once it has had more than `timeouts_max` timeouts.
    """
    succeeded: dict[str, Line] = {}
    rejected: dict[str, Line] = {}
    timeouts: dict[str, list[Line]] = {}
    intents: dict[int, str] = {}
    for line in history:
        # A completion may hold only an error; its intent is then that of the request with the same index.
        intent = intents.setdefault(line["index"], line["value"].get("intent", ""))
        if line["type"] == "ok":
            succeeded[intent] = line
        elif line["type"] == "fail" and line["value"].get("status") not in (None, IN_PROGRESS):
            rejected[intent] = line
        elif line["type"] == "info":
            timeouts.setdefault(intent, []).append(line)
    answered = succeeded.keys() | rejected.keys()
    given_up = {
        intent_id: lines[-1]
        for intent_id, lines in timeouts.items()
        if intent_id not in answered and len(lines) > timeouts_max
    }
    return IntentOutcomes(
        succeeded,
        rejected,
        given_up,
        tuple(intent_id for intent_id in dict.fromkeys(intent_ids) if intent_id not in answered | given_up.keys()),
    )


def first_dump_ns(dumps: Iterable[Line]) -> int:
    """Return when the first of several disk dumps began. Later writes may be missing from the dumps.

    A dump is a record of one database node's rows, which `scenarios.kit.storedump` writes.
    """
    return min((line.get("from_ns") or line["mono_ns"] for line in dumps), default=0)


def arrived_exactly_once(sends: Iterable[Line], arrivals: Iterable[Line]) -> bool:
    """Return whether each request that passed a rate limiter reached the service behind it exactly once.

    `sends` are the clients' history records (`scenarios.kit.traffic`), and `arrivals` are the service's ledger records.
    """
    sent = set[str]()
    confirmed = 0
    unanswered = 0
    for line in sends:
        value = line["value"]
        if line["type"] == "invoke":
            sent |= {*value["requests"]}
            unanswered += len(value["requests"])
        elif line["type"] == "ok":
            forwarded = value.get("served", 0) + value.get("dropped", 0)
            confirmed += forwarded
            unanswered -= forwarded + value["refused"]
    requests = [line["request"] for line in arrivals]
    unique = len({*requests}) == len(requests)
    # A request that got no response may be in the ledger or missing from it.
    return unique and sent.issuperset(requests) and confirmed <= len(requests) <= confirmed + unanswered
