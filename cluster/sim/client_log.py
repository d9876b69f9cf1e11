"""`ClientLog`: what the clients of a traced run sent and received, and when. The trace has only the nodes' side."""

from collections.abc import Callable
from functools import partial

import msgspec

from cluster.core.kv.ops import Operation, Reply
from cluster.core.types import Micros, NodeId

Moment = tuple[int, Micros]  # a step and its time


class Attempt(msgspec.Struct, gc=False):
    """One request to one node. `arrived` is None if it has not reached the node, and `answered` if no reply came."""

    token: int
    node: NodeId
    sent: Moment
    arrived: Moment | None = None
    answered: Moment | None = None
    reply: Reply | None = None


class LoggedOperation(msgspec.Struct):
    """An operation of the client with this number, with its attempts in order. `zone` is "" without zones."""

    client: int
    zone: str
    operation: Operation
    attempts: list[Attempt]

    @property
    def began_us(self) -> Micros:
        return self.attempts[0].sent[1]


class ClientLog:
    """`read_clock` returns the current moment.

    Attributes:
        operations: In the order in which they began.
        answers: The result of each `get` that the user has typed, in words. It is "" until there is one.
    """

    def __init__(self, read_clock: Callable[[], Moment]) -> None:
        self._read_clock = read_clock
        self.operations: list[LoggedOperation] = []
        self.answers: list[str] = []
        self._newest: dict[int, LoggedOperation] = {}  # by client
        self._attempts: dict[int, Attempt] = {}  # by token

    def expect_answer(self) -> Callable[[str], None]:
        """Add an empty answer, and return the function that fills it in."""
        self.answers.append("")
        return partial(self.answers.__setitem__, len(self.answers) - 1)

    def record_start(self, client: int, zone: str, operation: Operation) -> None:
        self._newest[client] = LoggedOperation(client, zone, operation, [])

    def record_request(self, client: int, token: int, node: NodeId) -> None:
        logged = self._newest[client]
        if not logged.attempts:
            self.operations.append(logged)
        self._attempts[token] = Attempt(token, node, self._read_clock())
        logged.attempts.append(self._attempts[token])

    def record_arrival(self, token: int) -> None:
        if attempt := self._attempts.get(token):  # a staged request has no network, and is not logged
            attempt.arrived = self._read_clock()

    def record_reply(self, token: int, reply: Reply) -> None:
        if attempt := self._attempts.pop(token, None):
            attempt.answered = self._read_clock()
            attempt.reply = reply
