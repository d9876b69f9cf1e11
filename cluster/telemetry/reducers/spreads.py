"""Infers from the logged messages how each value of the `broadcast` workload reached the user's nodes.

The format of a body is unknown, and values are small integers, which also occur as counters and terms. A number in a
message between two nodes therefore counts as a value only if it is in one of these places:
- A field that is named like the workload's own, such as `message` or `values`.
- Any other list, until that field has held a duplicate or a number that no client has broadcast, as a vector clock
  does.
"""

import re
from collections.abc import Iterable, Iterator
from operator import attrgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from cluster.core.errors import UNDECODABLE
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.messages import MESSAGE_DELIVERED, MessageRecord, MessagesLogged
from cluster.telemetry.reducers.bounded import keep_newest

VALUES_MAX: Final = 200
_IGNORED_FIELDS_MAX: Final = 64
_VALUE_FIELD = re.compile(r"(?:^|_)(?:message|msg|value|val)s?$", re.IGNORECASE)
_DEPTH_MAX: Final = 4


class Receipt(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The first readable message that delivered a value to a node.

    `may_be_late` is set if the node may have received the value earlier, in a truncated or unlogged message.
    """

    at_us: Micros
    sender: str
    message_id: int
    type: str
    may_be_late: bool = False


Spread = dict[NodeId, Receipt]  # in order of arrival; the first receipt is the client's request


class Spreads(msgspec.Struct, frozen=True):
    """The spread of the newest values, oldest first.

    Attributes:
        unreadable_us: When each node last received a truncated message, or may have received an unlogged one.
        ignored_fields: The lists that hold something other than values, as "TYPE FIELD".
    """

    by_value: dict[int, Spread] = {}
    unreadable_us: dict[NodeId, Micros] = {}
    ignored_fields: frozenset[str] = frozenset()

    def may_have_missed(self, spread: Spread, node: NodeId) -> bool:
        return self.unreadable_us.get(node, 0) >= find_origin(spread)[1].at_us


def find_origin(spread: Spread) -> tuple[NodeId, Receipt]:
    return next(iter(spread.items()))


def fold_spreads(spreads: Spreads, event: MessagesLogged, nodes: Iterable[NodeId]) -> Spreads:
    """Return the spreads after a batch of the router's log."""
    known = frozenset(nodes)
    gaps = dict.fromkeys(known, event.at_us) if event.skipped else {}
    # The dicts are copied once, and then updated in place.
    spreads = replace(spreads, by_value=dict(spreads.by_value), unreadable_us=spreads.unreadable_us | gaps)
    for record in sorted(event.records, key=attrgetter("changed_us", "id")):
        if record.state != MESSAGE_DELIVERED or record.dest not in known:
            continue
        try:
            body = msgspec.json.decode(record.body, type=dict[str, object])
        except UNDECODABLE:
            spreads.unreadable_us[record.dest] = max(record.changed_us, spreads.unreadable_us.get(record.dest, 0))
            continue
        if record.cause_kind != "client":
            spreads = _add_receipts(spreads, record, body)
        elif record.type == "broadcast" and type(value := body.get("message")) is int:
            spreads.by_value.setdefault(value, {record.dest: _build_receipt(record)})
    return replace(spreads, by_value=keep_newest(spreads.by_value, VALUES_MAX))


def _add_receipts(spreads: Spreads, record: MessageRecord, body: dict[str, object]) -> Spreads:
    highest = max(spreads.by_value, default=-1)
    for name, numbers, is_list in _find_numbers("", body, _DEPTH_MAX):
        if not _VALUE_FIELD.search(name):
            field = f"{record.type} {name}"
            if not is_list or field in spreads.ignored_fields:
                continue
            if len(set(numbers)) < len(numbers) or max(numbers) > highest:
                if len(spreads.ignored_fields) < _IGNORED_FIELDS_MAX:
                    spreads = replace(spreads, ignored_fields=spreads.ignored_fields | {field})
                continue
        for value in numbers:
            spread = spreads.by_value.get(value)
            if spread and record.dest not in spread and find_origin(spread)[1].at_us <= record.sent_us:
                receipt = _build_receipt(record, may_be_late=spreads.may_have_missed(spread, record.dest))
                spreads.by_value[value] = {**spread, record.dest: receipt}
    return spreads


def _build_receipt(record: MessageRecord, *, may_be_late: bool = False) -> Receipt:
    return Receipt(record.changed_us, record.sender, record.id, record.type, may_be_late)


def _find_numbers(name: str, value: object, depth: int) -> Iterator[tuple[str, list[int], bool]]:
    """Yield the name of each field that holds integers, those integers, and whether they are in a list."""
    if type(value) is int:
        yield name, [value], False
    elif isinstance(value, list) and value and all(type(item) is int for item in value):
        yield name, value, True
    elif isinstance(value, list | dict) and depth:
        for key, item in value.items() if isinstance(value, dict) else (("", item) for item in value):
            yield from _find_numbers(key, item, depth - 1)
