"""One line of a client history: the invocation or the completion of an operation, in Jepsen's terms."""

from typing import NamedTuple

import msgspec

from cluster.core.types import SECOND, Micros

# The `error` of a compare-and-set that found another value. Its history line has the kind `fail`.
NOT_SWAPPED = "not swapped"
# The `error` of an operation whose response could not be interpreted.
INVALID_RESPONSE = "invalid response"
# The `error` of an optional operation that the server does not have.
NOT_SUPPORTED = "not supported"

# Keys with this prefix have one writer, and are checked for lost writes instead of linearizability.
SINGLE_WRITER_KEY_PREFIX = "slot/"
# A write counts as lost once it has been missing for this long. That is well above the usual delay of a replica or an
# index, which is about a second, and short enough to add to each run while it is shrunk.
LOST_AFTER_US: Micros = 3 * SECOND

# The `f` of the history line that records an operator's `reset` of the cluster.
RESET_OPERATION = "reset"


class Revisions(NamedTuple):
    """The revisions in a response of etcd."""

    cluster: str
    current: int  # of the whole store
    modified: int  # of the value that was written or read, or 0 if there is none


class HistoryLine(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One line of a Jepsen-style history.

    Attributes:
        process: Identifies a sequential caller. A workload client takes a new number after each "info" line.
        kind: "invoke" (started), "ok" (succeeded), "fail" (had no effect) or "info" (outcome unknown).
        f: The operation (Jepsen's "function"): "read", "write" or "cas".
        value: `[new]` for a write, and `[expected, new]` for a CAS. A read has `[]` on its "invoke" line and `[result]`
            on its "ok" line. The result is None if the key is absent.
        node: The node that responded. Without a response, it is the node to which the request was sent.
        error: Why the operation did not succeed. On an "ok" line, it says why Maelstrom would have discarded the
            response: the checkers use the result, but the operation does not count as a success.
        is_json: Whether `value` instead holds one element, a JSON text. This is true in every workload except the
            register workload (reads, writes and CAS).
        is_final: Whether this is a final read, sent after the workload stopped and all faults were healed.
        message_id: For user-supplied nodes, the ID of the request on an "invoke" line, and of the response on any
            other line. 0 if there was no such message.
        is_read: For user-supplied nodes, whether the operation changes nothing, as a poll or a read-only transaction.
    """

    process: int
    kind: str
    f: str
    key: str
    value: tuple[str | None, ...]
    at_us: Micros
    node: str
    error: str = ""
    is_json: bool = False
    is_final: bool = False
    message_id: int = 0
    is_read: bool = False
    revisions: Revisions | None = None

    @property
    def is_write(self) -> bool:
        # The built-in clients and older recordings do not set `is_read`. Kafka's `assign` sends no request.
        return not self.is_read and self.f not in ("read", "assign")
