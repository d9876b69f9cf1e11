"""Exchanges Maelstrom messages with an adapter.

An adapter reads JSON messages on stdin and writes them to stdout, like a Maelstrom node without peers. It acknowledges
the `init` message, and responds to each client request.
"""

import asyncio
import os
from collections.abc import Callable, Sequence
from typing import Protocol

from cluster.user_systems.clients.requests import SETUP_CLIENT, decode_response
from cluster.user_systems.protocol.message import (
    LINE_BYTES_MAX,
    Body,
    InvalidMessage,
    LineSplitter,
    Message,
    build_line,
    parse_line,
    quote_value,
)
from cluster.user_systems.router.pipes import NodePipes, read_available

_UNSENT_BYTES_MAX = 8 * 1024 * 1024


class Channel(Protocol):
    """The stdin of an adapter."""

    def send(self, line: bytes) -> None: ...

    def close(self) -> None: ...


OpenChannel = Callable[[Callable[[bytes], None]], Channel]  # takes the receiver of the adapter's stdout


class PipeChannel:
    def __init__(self, pipes: NodePipes, on_output: Callable[[bytes], None]) -> None:
        self._pipes = pipes
        self._on_output = on_output
        self._loop = asyncio.get_running_loop()
        self._unsent = bytearray()
        self._loop.add_reader(pipes.stdout, self._read)

    def send(self, line: bytes) -> None:
        """Queue a request. If the adapter has stopped reading, the request is dropped and times out."""
        if len(self._unsent) < _UNSENT_BYTES_MAX:
            self._unsent += line + b"\n"
            self._write()

    def close(self) -> None:
        self._loop.remove_reader(self._pipes.stdout)
        self._loop.remove_writer(self._pipes.stdin)
        self._pipes.close_stdin()
        os.close(self._pipes.stdout)

    def _write(self) -> None:
        del self._unsent[: len(self._pipes.write(self._unsent, 0))]
        if self._unsent:
            self._loop.add_writer(self._pipes.stdin, self._write)
        else:
            self._loop.remove_writer(self._pipes.stdin)

    def _read(self) -> None:
        data = read_available(self._pipes.stdout)
        if data == b"":
            self._loop.remove_reader(self._pipes.stdout)
        self._on_output(data or b"")


class Adapter:
    """The protocol on the stdin and stdout of one adapter process.

    Args:
        node: The server that the adapter represents.
        setup: The requests that it must acknowledge, in order, before `on_ready` is called.
        on_message: Receives each response for a client, and may raise `InvalidMessage`.
        on_error: Receives each violation of the protocol.
    """

    def __init__(
        self,
        node: str,
        open_channel: OpenChannel,
        setup: Sequence[Body],
        on_ready: Callable[[], None],
        on_message: Callable[[Message], None],
        on_error: Callable[[str], None],
    ) -> None:
        self._node = node
        self._setup = list(setup)
        self._on_ready = on_ready
        self._on_message = on_message
        self._on_error = on_error
        self._splitter = LineSplitter()
        self.channel = open_channel(self._receive)
        self._send_setup()

    @property
    def is_ready(self) -> bool:
        return not self._setup

    def _send_setup(self) -> None:
        self.channel.send(build_line(SETUP_CLIENT, self._node, {**self._setup[0], "msg_id": len(self._setup)}))

    def _receive(self, data: bytes) -> None:
        for line in self._splitter.feed(data):
            try:
                self._handle_line(line)
            except InvalidMessage as error:
                self._on_error(str(error))

    def _handle_line(self, line: bytes | None) -> None:
        if line is None:
            raise InvalidMessage(f"discarded a line of more than {LINE_BYTES_MAX >> 20} MiB on stdout")
        if not line.strip():
            return
        message = parse_line(0, self._node, line)
        if message.dest != SETUP_CLIENT or not self._setup:
            self._on_message(message)
            return
        request_type = self._setup[0]["type"]
        body = decode_response(message, request_type)
        if body["type"] == "error":
            raise InvalidMessage(f"rejected {request_type}: {quote_value(body)}")
        del self._setup[0]
        if self._setup:
            self._send_setup()
        else:
            self._on_ready()
