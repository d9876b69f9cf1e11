"""The handshake between a new supervisor and the process that started it, over pipes.

The supervisor reads a `LabSpec`, and responds with `StartupSucceeded` or `StartupFailed`.
"""

from typing import BinaryIO

import msgspec

from cluster.core.errors import UNDECODABLE, ProtocolError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.net.framing import HEADER_BYTES, Codec
from cluster.telemetry.specs import LabSpec, StartupFailed, StartupSucceeded

STARTUP_RESPONSE: Codec[StartupSucceeded | StartupFailed] = Codec(StartupSucceeded | StartupFailed)


def read_spec(stream: BinaryIO) -> LabSpec:
    """Read the lab spec from the supervisor's parent process. Raise `ProtocolError` if it is missing or invalid."""
    header = stream.read(HEADER_BYTES)
    length = int.from_bytes(header, "big")
    if len(header) < HEADER_BYTES or length > FRAME_BYTES_MAX:
        raise ProtocolError("no lab spec was received")
    try:
        return msgspec.msgpack.decode(stream.read(length), type=LabSpec)
    except UNDECODABLE as error:
        raise ProtocolError(f"invalid lab spec: {error}") from error
