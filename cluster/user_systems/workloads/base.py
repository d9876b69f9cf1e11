"""`Workload`, the base class of all workloads, with its operations, clients and key selection."""

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar

import msgspec

from cluster.core.types import SECOND, Micros, NodeId, Rng
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.message import Body, InvalidMessage, quote_value


class Operation(msgspec.Struct, gc=False):
    """A client operation.

    Attributes:
        f: The operation's name in the history.
        value: The invocation's value in the history (see `cluster.check.workloads.history`).
        request: The request body without `msg_id`. None if the operation sends nothing, such as Kafka's `assign`.
        is_read: Whether the operation changes nothing. If so, an unknown outcome is recorded as a failure.
        key: The register's name in the history. Empty for all workloads but lin-kv.
    """

    f: str
    value: Any
    request: Body | None
    is_read: bool = False
    key: str = ""


class Client:
    """A workload client that is assigned to `node`.

    `process` is the client's number in the history and in its name: process 7 is `c7`. After a timeout, the client
    continues under a new number.
    """

    def __init__(self, node: NodeId, process: int) -> None:
        self.node = node
        self.process = process


class Workload:
    """Generates operations and interprets their responses.

    At the end of a run, one client per node performs the final reads (`final_operations`). They are repeated in rounds
    until they succeed and `has_converged` returns True, or until a deadline passes.
    """

    # The fields of `UserNodeOptions` that this workload uses and others ignore. The CLI warns about an ignored option.
    option_names: ClassVar[tuple[str, ...]] = ()
    # Whether the final reads must succeed on every running node. If False, one node is enough.
    reads_every_node: ClassVar[bool] = False
    # Maelstrom waits this long after the last fault before it reads.
    convergence_timeout_us: ClassVar[Micros] = 10 * SECOND

    def __init__(self, options: UserNodeOptions, nodes: Sequence[NodeId], rng: Rng) -> None:
        self._options = options
        self._nodes = nodes
        self._rng = rng

    @property
    def timeout_us(self) -> Micros:
        return 5 * SECOND

    @property
    def final_batches(self) -> int:
        """How many times the usual time a round of final reads may take."""
        return 1

    def setup_request(self) -> Body | None:
        """Return the request that each node must acknowledge after `init`, if any."""
        return None

    def choose_features(self) -> None:
        """Limit a simulated seed to some of the operations, so that a frequent bug cannot hide the others."""

    def next_operation(self, client: Client) -> Operation:
        raise NotImplementedError

    def complete(self, client: Client, operation: Operation, response: Body) -> Any:
        """Return the history value of a successful operation. Raise `InvalidMessage` if the response is malformed.

        Use `take_field` to read the result, so that the caller can see whether the response has any other field.
        """
        raise NotImplementedError

    def handle_failure(self, operation: Operation) -> None:
        """Update the workload's state after an operation has definitely failed."""

    def excuse_error(self, client: Client, operation: Operation, code: int) -> bool:
        """Return whether an error response only means that the node lacks an optional operation."""
        return False

    def list_unchecked(self) -> dict[str, str]:
        """Return why each optional operation that the nodes lack was not checked."""
        return {}

    def final_operations(self, client: Client) -> Iterator[Operation]:
        """Yield one round of final reads. The round ends early if one of them fails."""
        return iter(())

    def has_converged(self, nodes: Sequence[NodeId]) -> bool:
        """Return whether the last final reads of these nodes show that no update is still propagating."""
        return True


def take_field(response: Body, field: str, expected_type: Any = Any, type_description: str = "") -> Any:
    """Remove a response's field and return it. Raise `InvalidMessage` if it is missing or is not of `expected_type`.

    `type_description` names the expected type in the error message.
    """
    if field not in response:
        raise InvalidMessage(f'{response["type"]} has no "{field}": {quote_value(response)}')
    try:
        msgspec.convert(response[field], expected_type)
    except msgspec.ValidationError:
        text = f'"{field}" in {response["type"]} must be {type_description}, got {quote_value(response[field])}'
        raise InvalidMessage(text) from None
    return response.pop(field)


class KeyPool:
    """A fixed number of active integer keys. A key is replaced by a new one after `uses_max` uses.

    With `is_skewed`, each key is chosen twice as often as the previous one, as in Elle. The resulting contention
    exposes anomalies that uniformly chosen keys would hide.
    """

    def __init__(self, key_count: int, uses_max: int, rng: Rng, *, is_skewed: bool = False) -> None:
        self._uses_max = uses_max
        self._rng = rng
        self._is_skewed = is_skewed
        self._uses = [0] * key_count
        self.active = list(range(key_count))
        self.created = key_count

    def _pick_slot(self) -> int:
        if self._is_skewed:
            return (1 + self._rng.randrange((1 << len(self.active)) - 1)).bit_length() - 1
        return self._rng.randrange(len(self.active))

    def pick(self) -> int:
        """Return a random active key, without counting a use."""
        return self.active[self._pick_slot()]

    def use(self) -> tuple[int, int]:
        """Return a random active key and the number of this use, counted from 1."""
        slot = self._pick_slot()
        if self._uses[slot] >= self._uses_max:
            self.active[slot] = self.created
            self.created += 1
            self._uses[slot] = 0
        self._uses[slot] += 1
        return self.active[slot], self._uses[slot]
