"""Client operations with JSON values, and the pairing of invocations with their completions.

An operation is *indefinite* if its outcome is `info`: it may or may not have taken effect.

The table shows the values of each operation, in the format of Maelstrom and Jepsen. A JSON array may be a Python list
or a tuple.

    workload         f                       invocation value        value of an `ok` completion
    echo             echo                    payload                 the response body: {"echo": payload}
    unique-ids       generate                null                    ID
    broadcast        broadcast               message                 ignored
    g-set            add                     element                 ignored
    broadcast, g-set read                    null                    [element, …]
    counters         add                     integer                 ignored
                     read                    null                    integer
    kafka            send                    [["send", key, msg]]    [["send", key, [offset, msg]]]
                     poll                    [["poll"]]              [["poll", {key: [[offset, msg], …]}]]
                     assign, subscribe       [key, …]                ignored; see `Operation.keeps_positions`
                     crash                   null                    ignored; the process's next poll may start anywhere
                     commit_offsets          {key: offset}           ignored
                     list_committed_offsets  [key, …]                {key: offset}
    txn-list-append  txn                     [["append", key, element], ["r", key, null], …]    with reads filled in
    txn-rw-register  txn                     [["w", key, value], ["r", key, null], …]           with reads filled in

Messages and elements must be unique within a history (per key for kafka and transactions).
"""

from typing import Any, Final, Literal

import msgspec

from cluster.check.formats.entry import Malformed

Outcome = Literal["ok", "fail", "info"]
NEVER: Final = 1 << 62  # a position after every record


class Operation(msgspec.Struct, gc=False, eq=False):
    """An invocation and its completion.

    Attributes:
        value: The value of the invocation.
        invoked_at: The position of the invocation among all records. Positions define the real-time order.
        line: The line of the invocation in the history file, or its 1-based record number.
        is_final: Whether this is a final read, sent after the workload stopped and all faults were healed.
        outcome: "ok", "fail" or "info". A pending operation is also "info".
        result: The value of an `ok` completion.
        completed_at: The position of an `ok` or `fail` completion, otherwise `NEVER`.
        completion_line: Like `line`, for the completion; 0 if there is none.
        keeps_positions: Whether a Kafka `assign` keeps the client's position in the keys that stay assigned.
        has_true_clocks: Whether the servers' clocks kept pace with the history's, as far as is known.
    """

    process: str
    f: str
    value: Any
    invoked_at: int
    line: int
    invoked_ns: int | None = None
    node: str = ""
    is_final: bool = False
    outcome: Outcome = "info"
    result: Any = None
    completed_at: int = NEVER
    completion_line: int = 0
    completed_ns: int | None = None
    keeps_positions: bool = False
    has_true_clocks: bool = True


class History:
    """Collects operations in invocation order. Call `invoke` and `complete` in real-time order."""

    def __init__(self) -> None:
        self.operations: list[Operation] = []
        self._pending: dict[str, Operation] = {}
        self._position = 0

    def invoke(
        self,
        process: int | str,
        f: str,
        value: Any = None,
        *,
        time_ns: int | None = None,
        node: str = "",
        is_final: bool = False,
        line: int = 0,
    ) -> Operation:
        """Start an operation. Raise `Malformed` if the process already has one pending."""
        self._position += 1
        line = line or self._position
        name = str(process)
        pending = self._pending.get(name)
        if pending is not None:
            raise Malformed(
                line, f"process {name} invokes {f} while its {pending.f} from line {pending.line} is still pending"
            )
        operation = Operation(name, f, value, self._position, line, time_ns, node, is_final)
        self._pending[name] = operation
        self.operations.append(operation)
        return operation

    def complete(
        self, process: int | str, outcome: Outcome, value: Any = None, *, time_ns: int | None = None, line: int = 0
    ) -> Operation:
        """Complete the pending operation of a process. Raise `Malformed` if it has none."""
        self._position += 1
        line = line or self._position
        operation = self._pending.pop(str(process), None)
        if operation is None:
            raise Malformed(line, f"unexpected `{outcome}` record: process {process} has no pending operation")
        operation.outcome = outcome
        operation.completion_line = line
        operation.completed_ns = time_ns
        if outcome != "info":
            operation.completed_at = self._position
        if outcome == "ok":
            operation.result = value
        return operation
