"""`KindState`: what `work` remembers about one kind of request, and from which `stalls` draws its conclusions."""

from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.commands.targets import without_port
from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.applications.work import RequestKind
from cluster.user_systems.decoding.model import Blocking

RECURRING_MIN: Final = 3  # fewer requests of a kind may be a login or another first step
LONG_POLL_MIN_US: Final[Micros] = 100 * MS  # on one machine, a server that has the answer takes far less time


def generalize(shape: str) -> str:
    """Return `GET …` for `GET /users/alice`. A plain word in a path or a key gives each request its own shape."""
    return f"{shape.partition(' ')[0]} …"


class Route(NamedTuple):
    """The ends of a connection: a node or `ALL_CLIENTS`, and a port such as "n1.http"."""

    source: str
    port: str

    @property
    def target(self) -> NodeId:
        return without_port(self.port)


@dataclass(slots=True)
class Aftermath:
    """The errors of the requests that were sent after the latest fault. In a *timeout*, the caller stopped waiting.

    Failed connections also count before the first fault.
    """

    refusals: int = 0
    failures: int = 0
    timeouts: int = 0
    failed_connections: int = 0  # in a row
    unconnected_us: Micros = 0  # the last of them, even during the fault

    @property
    def error_count(self) -> int:
        return self.refusals + self.failures + self.timeouts + self.failed_connections


@dataclass(slots=True, eq=False)
class KindState:
    counts: RequestKind
    blocks: Blocking
    route: Route  # of the latest success
    waiting: dict[Attempt, None] = field(default_factory=dict)  # the oldest is first
    aftermath: Aftermath = field(default_factory=Aftermath)
    error_texts: dict[str, str] = field(default_factory=dict)  # the first, by status
    first_success_us: Micros = 0
    last_success_us: Micros = 0
    error: str = ""  # the latest since that success
    failed_us: Micros = 0
    slow_before: int = 0  # the requests before the first fault that took as long as a long poll
    was_held: bool = False  # whether one of them had no response, until its timeout or that fault
    failures_before: int = 0  # in a row, until the first fault
    has_recurred: bool = False  # whether it has succeeded twice without a fault in between
    was_timing_out: bool = False  # whether its callers were already giving up on it when the first fault began
    has_met_fault: bool = False
    is_startup: bool = True  # whether each request has only repeated one of its caller's first start
    has_found_data: bool = False
    has_found_nothing: bool = False

    def is_held(self, now_us: Micros) -> bool:
        """Return whether a request has been waiting for as long as a long poll does."""
        return any(now_us - attempt.sent_us >= LONG_POLL_MIN_US for attempt in self.waiting)

    def copy_counts(self) -> RequestKind:
        return replace(self.counts, statuses=dict(self.counts.statuses), errors=dict(self.counts.errors))


@dataclass(slots=True, eq=False)
class Attempt:
    """One request. It has no `kind` if it belongs to the set-up or to the last checks."""

    kind: KindState | None
    route: Route
    sent_us: Micros
    is_counted: bool = False
    is_lost: bool = False
    is_empty: bool = False
    is_new_write: bool = False  # see `NewWork`

    @property
    def is_poll(self) -> bool:
        """Whether such requests sometimes find data, and sometimes find nothing."""
        return self.kind is not None and self.kind.has_found_data and self.kind.has_found_nothing
