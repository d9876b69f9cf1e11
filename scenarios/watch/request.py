"""The startup handshake between the UI process and a runner.

The runner reads a `RunRequest` from standard input, and writes `Accepted` or `Refused` to standard output.

Invariant: the UI process keeps the runner's standard input open. If that pipe closes for any reason, the run stops.
"""

from typing import BinaryIO

import msgspec

from cluster.core.errors import ProtocolError
from cluster.core.types import FRAME_BYTES_MAX
from cluster.net.framing import HEADER_BYTES, Codec


class RunOptions(msgspec.Struct, frozen=True):
    """The user's options for a run.

    Attributes:
        variant: The preset of settings to start from. "broken" reproduces the incident.
        settings: Overrides of the variant's settings, as `SETTING=VALUE`.
        seed: None to choose a random seed.
        backends: The URLs of external servers, by backend name.
        without: The parts to omit: "faults", "workload" or both. Tests use it to verify that such a run does not pass.
        waits_for_go: Whether to delay the workload and the faults until an attached client sends `GO`.
        is_manual: Whether to freeze at each planned fault and ask the operator what to inject.
        answers: Predefined answers to the prompts of `is_manual`, in order. None to ask the operator.
    """

    variant: str = "broken"
    settings: tuple[str, ...] = ()
    seed: int | None = None
    scale: float = 1.0
    backends: dict[str, tuple[str, ...]] = {}
    without: tuple[str, ...] = ()
    waits_for_go: bool = False
    is_manual: bool = False
    answers: tuple[str, ...] | None = None


class RunRequest(msgspec.Struct, frozen=True, array_like=True, tag="run"):
    """Asks the runner to run the incident `slug`."""

    slug: str
    options: RunOptions
    runs: str  # the directory that holds the run directories
    pack: str = ""  # the directory of an incident that is not built in; `RunSession.open` sets it


class Accepted(msgspec.Struct, frozen=True, array_like=True, tag="accepted"):
    """The run has started, and clients can attach to `socket`."""

    socket: str
    run_dir: str


class Refused(msgspec.Struct, frozen=True, array_like=True, tag="refused"):
    """The run cannot start. `is_usage_error` is True for an invalid request, and False for a machine problem."""

    reason: str
    is_usage_error: bool


REQUESTS: Codec[RunRequest] = Codec(RunRequest)
REPLIES: Codec[Accepted | Refused] = Codec(Accepted | Refused)


def read_request(stream: BinaryIO) -> RunRequest:
    """Read one request frame from the UI process. Raise `ProtocolError` if it is missing or malformed."""
    header = stream.read(HEADER_BYTES)
    length = int.from_bytes(header, "big")
    if len(header) < HEADER_BYTES or length > FRAME_BYTES_MAX:
        raise ProtocolError("expected a run request on standard input")
    return REQUESTS.decode_body(stream.read(length))
