"""A plain stream of frames as an asyncio protocol: messages in, messages out, and one word when it ends.

Law 1: whoever sends what is no message of the expected union is cut off.
Law 2: the end is told once, however the connection ended.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Generic, TypeVar, cast

from cluster.core.errors import ProtocolError
from cluster.net.framing import Codec, FrameSplitter

T = TypeVar("T")


class FramedConnection(asyncio.Protocol, Generic[T]):
    """Subclasses say what a message does (`received`), and what the end does (`ended`)."""

    def __init__(self, codec: Codec[T]) -> None:
        self._codec = codec
        self._frames = FrameSplitter()
        self._transport: asyncio.Transport | None = None

    def received(self, message: T) -> None:
        """May raise `ProtocolError`: then the other side is cut off."""
        raise NotImplementedError

    def ended(self) -> None:
        """Nothing is heard or sent any more."""

    @property
    def gone(self) -> bool:
        return self._transport is None or self._transport.is_closing()

    def send(self, codec: Codec[Any], message: Any) -> None:
        """Nothing happens when the connection is gone: the end is told."""
        if self._transport is not None and not self._transport.is_closing():
            self._transport.write(codec.encode(message))

    def abort(self) -> None:
        """At once; what is still on its way out is lost."""
        if self._transport is not None:
            self._transport.abort()

    # ---- asyncio.Protocol ---------------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)  # uvloop's is no subclass

    def data_received(self, data: bytes) -> None:
        try:
            for body in self._frames.feed(data):
                self.received(self._codec.decode_body(body))
        except ProtocolError:
            self.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        self.ended()


class CallbackConnection(FramedConnection[T]):
    """For whoever has many of them: `heard(line, message)` for every message, `over(line)` at the end."""

    def __init__(
        self,
        codec: Codec[T],
        heard: Callable[[CallbackConnection[T], T], None],
        over: Callable[[CallbackConnection[T]], None],
    ) -> None:
        super().__init__(codec)
        self._on_message = heard
        self._on_end = over

    def received(self, message: T) -> None:
        self._on_message(self, message)

    def ended(self) -> None:
        self._on_end(self)
