"""Detects a connection's protocol from the client's first bytes, and runs that protocol's decoder."""

from collections.abc import Sequence

from cluster.user_systems.decoding.http import REQUEST_LINE, HttpDecoder
from cluster.user_systems.decoding.model import Reporter, Request, RequestEvent, Settlement
from cluster.user_systems.decoding.postgres import PostgresDecoder
from cluster.user_systems.decoding.redis import FIRST_INLINE_COMMAND, RedisDecoder
from cluster.user_systems.decoding.stream import Reading, Stream


class ConnectionDecoder:
    """Decodes one connection.

    Without `keeps_values`, a request's text is its shape, and a result is only a status. `passwords` are masked
    wherever they occur, in addition to whatever looks like a secret.
    """

    def __init__(self, keeps_values: bool = True, passwords: Sequence[str] = ()) -> None:
        self._reporter = Reporter(keeps_values, passwords)
        self._client, self._server = Stream(), Stream()
        self._readers = {self._client: self._read_client()}
        self._database: PostgresDecoder | RedisDecoder | None = None
        self._http: HttpDecoder | None = None

    @property
    def is_opaque(self) -> bool:
        return not self._readers

    @property
    def is_http(self) -> bool:
        return self._http is not None

    @property
    def knows_protocol(self) -> bool:
        return self._server in self._readers

    @property
    def has_unknown_data(self) -> bool:
        """Whether the client has sent data that does not yet show its protocol, such as a line without its end."""
        return not self.knows_protocol and bool(self._client.buffer)

    @property
    def has_pushed(self) -> bool:
        """Whether the server has sent a notification or a published message, which no event shows."""
        return self._reporter.has_pushed

    @property
    def is_in_transaction(self) -> bool:
        """Whether the responses so far have left a transaction open."""
        return self._database is not None and self._database.fates.transaction.has_begun

    @property
    def awaits_continue(self) -> bool:
        return self._http is not None and self._http.awaits_continue

    def describe_unfinished(self) -> Request | None:
        """Return the HTTP request of which the client has sent only a part. A database never acts on such a part."""
        return self._http.describe_unfinished() if self._http else None

    def report_unfinished(self) -> list[RequestEvent]:
        """Report that request as sent. Its rest then has no event."""
        try:
            if self._http:
                self._http.report_request()
        except ValueError:
            self.give_up()
        return self._take_events()

    def take_settlements(self) -> list[Settlement]:
        """Return the fates that the latest `feed_server` has decided."""
        settlements, self._reporter.settlements = self._reporter.settlements, []
        return settlements

    def predict_end(self) -> list[Settlement]:
        """Return the remaining fates if the connection ends now. A write that is not among them is in doubt."""
        return self._database.predict_end() if self._database else []

    def give_up(self) -> None:
        """Make the connection opaque."""
        self._readers.clear()
        self._database = None
        self._http = None
        self._client.buffer.clear()
        self._server.buffer.clear()

    def feed_client(self, data: bytes) -> list[RequestEvent]:
        return self._feed(self._client, data)

    def feed_server(self, data: bytes) -> list[RequestEvent]:
        """Decode the server's data. Empty `data` ends the stream, which is how some HTTP responses end."""
        self._server.is_closed = not data
        self._reporter.settlements.clear()
        return self._feed(self._server, data)

    def _feed(self, stream: Stream, data: bytes) -> list[RequestEvent]:
        if self.is_opaque:
            return []
        stream.buffer += data
        try:
            next(self._readers[stream])  # the server has no reader if it sends first, as MySQL does
        except StopIteration, ValueError, LookupError:
            self.give_up()
        return self._take_events()

    def _take_events(self) -> list[RequestEvent]:
        events, self._reporter.events = self._reporter.events, []
        return events

    def _read_client(self) -> Reading[None]:
        first = yield from self._client.peek()
        line = (yield from self._client.peek_line()) if first.isalpha() else b""
        decoder: PostgresDecoder | HttpDecoder | RedisDecoder
        if first == b"\0":
            decoder = self._database = PostgresDecoder(self._reporter)
        elif REQUEST_LINE.match(line):
            decoder = self._http = HttpDecoder(self._reporter)
        elif first == b"*" or FIRST_INLINE_COMMAND.match(line):
            decoder = self._database = RedisDecoder(self._reporter)
        else:
            return
        self._readers[self._server] = decoder.read_server(self._server)
        yield from decoder.read_client(self._client)
