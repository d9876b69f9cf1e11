"""A failed `put` or `get` shows display text, while the history stores the `Reply.error` value unchanged."""

import pytest

from cluster.core.kv.ops import NO_SESSION, Get, Put, Reply
from cluster.telemetry.history.histories import completion_fields, describe_reply


@pytest.mark.parametrize("operation", [Put("k", "v"), Get("k")], ids=["put", "get"])
@pytest.mark.parametrize(
    ("error", "text"),
    [
        ("handing over to n3", "leadership is being transferred to n3"),
        ("no connection: Connection refused", "cannot connect: Connection refused"),
        ("no connection in time", "connection timed out"),
        ("not a voter", "the node is not a member of the Raft cluster"),
        ("overloaded", "the node has too many pending requests"),
        (NO_SESSION, "the client session has expired or does not exist"),
        ("not leader", "not leader"),
    ],
)
def test_error_is_reworded_for_display_only(operation, error, text):
    reply = Reply("fail", error=error)
    assert describe_reply(operation, reply, "n2") == f"{text} (request sent to n2)"
    assert completion_fields(operation, reply)[2] == error
