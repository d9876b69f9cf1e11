"""Converts a user's `put` or `get` command to a key-value operation, and builds the response for the user."""

from typing import Any

from cluster.commands import model
from cluster.text.phrases import shorten
from cluster.user_systems.protocol.control import Response
from cluster.user_systems.protocol.message import canonical_json
from cluster.user_systems.workloads import lin_kv
from cluster.user_systems.workloads.base import Operation

_SHOWN_VALUE_CHARS_MAX = 60_000


def build_operation(command: model.Put | model.Get) -> Operation:
    key = lin_kv.parse_key_or_value(command.key)
    if isinstance(command, model.Put):
        return lin_kv.build_write(key, lin_kv.parse_key_or_value(command.value))
    return lin_kv.build_read(key)


def build_response(request: int, command: model.Put | model.Get, node: str, outcome: str, result: Any) -> Response:
    """Build the response to the command with the number `request`, whose operation was sent to `node`.

    `outcome` is "ok", "fail" or "info" (unknown). `result` is the operation's value if it succeeded, or else the error.
    """
    if outcome != "ok":
        effect = "; the outcome is unknown" if outcome == "info" else ""
        return Response(request, False, f"{result} (request sent to {node}){effect}")
    if isinstance(command, model.Put):
        return Response(request, True, f"written by {node}")
    if result[0] is None:
        return Response(request, True, f"{command.key} does not exist ({node})")
    text = result[0] if isinstance(result[0], str) else canonical_json(result[0])
    value = shorten(text, _SHOWN_VALUE_CHARS_MAX)
    return Response(request, True, f"{command.key} = {value} ({node})", value)
