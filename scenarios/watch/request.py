"""The first words between a front and the runner that it starts, before there is a socket: a `RunRequest` in, `Accepted` or `Refused` out.

Law 1: the front's end of the runner's standard input is the run's life line: when it is closed, however, the run ends in order.
"""

from __future__ import annotations

from typing import BinaryIO

import msgspec

from cluster.core.errors import ProtocolError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.net.framing import HEADER_BYTES, Codec


class RunOptions(msgspec.Struct, frozen=True):
    """What somebody wants of a run. `without`: "faults" or "workload" are left out, to see that nothing passes for nothing.

    `by_hand`: where a fault would land, the run stands still and asks. `answers`: what it is told then, in this order, and asks nobody.
    `waits`: once everything is up, the workload and the faults wait until a seat says `GO`.
    """

    variant: str = "broken"
    settings: tuple[str, ...] = ()
    seed: int | None = None  # None: drawn
    scale: float = 1.0
    backends: dict[str, tuple[str, ...]] = {}
    without: tuple[str, ...] = ()
    waits: bool = False
    by_hand: bool = False
    answers: tuple[str, ...] | None = None


class RunRequest(msgspec.Struct, frozen=True, array_like=True, tag="run"):
    slug: str
    options: RunOptions
    runs: str  # where run directories are kept


class Accepted(msgspec.Struct, frozen=True, array_like=True, tag="accepted"):
    """There are seats now."""

    socket: str
    run_dir: str


class Refused(msgspec.Struct, frozen=True, array_like=True, tag="refused"):
    """There will be no run. `usage`: because of what was asked; else because of this machine."""

    why: str
    usage: bool


REQUESTS: Codec[RunRequest] = Codec(RunRequest)
REPLIES: Codec[Accepted | Refused] = Codec(Accepted | Refused)


def read_request(stream: BinaryIO) -> RunRequest:
    """One frame from the front. Raises `ProtocolError`."""
    header = stream.read(HEADER_BYTES)
    length = int.from_bytes(header, "big")
    if len(header) < HEADER_BYTES or length > FRAME_BYTES_MAX:
        raise ProtocolError("expected a run request on standard input")
    return REQUESTS.decode_body(stream.read(length))
