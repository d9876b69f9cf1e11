"""Finds the *carriers* of a client's write: the messages whose bodies contain its key and its value.

The format of a body is unknown, so it is searched as text. Values are small numbers, which also occur as terms, indexes
and offsets. A value therefore does not count as the whole value of an unrelated field, as 29 is in `"start": 29`.

A body can also hold a value in an encoding, such as base64 or an array of bytes, in which no search finds it.
"""

import re
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from cluster.debugger.traces.trace import TracedMessage
from cluster.debugger.user_systems.exchanges import record_of
from cluster.telemetry.tracing.observed import ObservedMessage
from cluster.text.plaintext import mask_controls

# The field of a request that holds the written value. The values of a counter are not unique, so it has no carriers.
_VALUE_FIELD_BY_TYPE: Final = {"broadcast": "message", "add": "element", "write": "value", "cas": "to", "send": "msg"}
_ENCODED_TEXT: Final = re.compile(r'"[\w+/=-]{16,}(?:"(?!\s*:)|$)|=="|\\u00')
# A string that is neither a key, the body's type nor the name of a node or client, or the start of an array of numbers.
_POSSIBLE_PAYLOAD: Final = re.compile(r'[:,\[]\s*"(?![nc]\d+")(?:[^"\\]|\\.)+(?:"(?!\s*:)|$)|\[\s*-?\d')
_TYPE_FIELD: Final = re.compile(r'"type"\s*:\s*"[^"]*"')


class Search(NamedTuple):
    """The carriers of a write, and the other messages that contain its key and value, in an unrelated field."""

    carriers: list[TracedMessage]
    doubtful: list[TracedMessage]


def list_writes(request: dict[str, Any]) -> list[tuple[str, ...]]:
    """Return each write of a request's body as (key, value), or as (value,) in a workload without keys."""
    steps = request.get("txn")
    if isinstance(steps, list):
        writes = [step[1:] for step in steps if isinstance(step, list) and len(step) == 3 and step[0] != "r"]
    elif (field := _VALUE_FIELD_BY_TYPE.get(str(request.get("type")))) in request:
        writes = [[request[name] for name in ("key", field) if name in request]]
    else:
        writes = []
    return [tuple(mask_controls(str(part)) for part in write) for write in writes]


def find_carriers(messages: Sequence[TracedMessage], write: tuple[str, ...]) -> Search:
    """Search `messages`, which are the messages since the write's request, oldest first."""
    matches = [each for each in messages if all(map(ObservedMessage(record_of(each.sent)).contains, write))]
    value = write[-1]
    field_pattern = re.compile(rf'"([^"\\]+)"\s*:\s*{re.escape(value)}(?=\s*[,}}])')
    related_fields = {*_VALUE_FIELD_BY_TYPE.values(), *write[:-1]}

    def is_carrier(message: TracedMessage) -> bool:
        record = record_of(message.sent)
        body = field_pattern.sub(lambda field: field[0] if field[1] in related_fields else "", record.body)
        return ObservedMessage(replace(record, body=body)).contains(value)

    # The first match normally passes the write on, so it shows what the nodes call the value.
    if matches and not is_carrier(matches[0]):
        related_fields.update(field_pattern.findall(record_of(matches[0].sent).body))
    search = Search([], [])
    for message in matches:
        (search.carriers if is_carrier(message) else search.doubtful).append(message)
    return search


def may_hide_value(message: TracedMessage, *, is_sent_plainly: bool) -> bool:
    """Return whether a body may contain an encoded value. If no message shows the value plainly, any payload may."""
    body = _TYPE_FIELD.sub("", record_of(message.sent).body)
    return (_ENCODED_TEXT if is_sent_plainly else _POSSIBLE_PAYLOAD).search(body) is not None
