"""`Traffic`: what a server drill needs from its customers, whichever application they use.

`OrderTraffic` runs faultline's own application, and `own.traffic.DriverTraffic` watches the drivers of a team's
application. The alerts, batches and scores see only their `Request`s.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

if TYPE_CHECKING:
    from cluster.lab.session.commander import LabCommander
    from scenarios.drill.model.server_outcome import Inspection, ServerOutcome
    from scenarios.drill.servers.alerts import ServerAlertMonitor
    from scenarios.drill.servers.observer import ServerObserver
    from scenarios.drill.servers.outcome.final_steps import FinalSteps
    from scenarios.drill.servers.releases import Deployment
    from scenarios.drill.servers.shell.shells import ScriptResult
    from scenarios.drill.servers.workbench import Workbench

FAILED_SHARE_MAX: Final = 0.05
LATENCY_MAX_S: Final = 0.5

Clock = Callable[[], float]
ShellCommand = Callable[[Sequence[str]], str]  # takes the arguments, and returns the output


class Request(NamedTuple):
    """A customer's completed request. Times are seconds since the drill started.

    Attributes:
        operation: One of `Thresholds.operations`.
        order: The number of its order, in faultline's own application.
        is_server_stopped: Whether a server was down that the incident had not stopped.
        is_missed: Whether it only stands for a request that a stalled driver would usually have completed by now.
    """

    operation: str
    order: int
    sent_s: float
    answered_s: float
    error: str = ""
    is_server_stopped: bool = False
    attempts: int = 1
    latency_max_s: float = LATENCY_MAX_S
    is_missed: bool = False

    @property
    def latency_s(self) -> float:
        return self.answered_s - self.sent_s

    @property
    def is_slow(self) -> bool:
        return not self.error and self.latency_s > self.latency_max_s

    @property
    def has_failed(self) -> bool:
        """Whether the request missed the objective."""
        return bool(self.error) or self.is_slow


class Thresholds(NamedTuple):
    """The figures that depend on how many requests the customers send. The defaults are those of `OrderTraffic`.

    Attributes:
        requests_per_s: The rate on which a healthy service can count.
        window_s, firing_count_min: An alert needs this many failures within this time. A stall of the host delays
            only the few requests that are in flight.
        slowness: How an alert describes slow requests.
        operations: The kinds of request, each of which has an equal share.
    """

    requests_per_s: float = 10.0
    window_s: int = 3
    firing_count_min: int = 5
    slowness: str = f"took over {LATENCY_MAX_S:g} s"
    operations: tuple[str, ...] = ("read", "write")

    def count_requests(self, period_s: float) -> int:
        return max(1, round(self.requests_per_s * period_s))


class Connection(NamedTuple):
    """The parts of a running drill to which its traffic reports."""

    lab: LabCommander
    workbench: Workbench
    observer: ServerObserver
    monitor: ServerAlertMonitor
    on_request: Callable[[Request], None]


class Traffic(Protocol):
    """The methods are listed in the order in which a drill calls them.

    Attributes:
        alert: An alert of its own that keeps a batch from being clean, as a cause's probe does, or "".
    """

    thresholds: Thresholds
    alert: str

    @property
    def deployments(self) -> Mapping[str, Deployment[Any]]:
        """The releases and settings of the application, or of each of its programs, by `Release.program`."""

    @property
    def commands(self) -> Mapping[str, ShellCommand]:
        """Its commands in the shell."""

    @property
    def is_up(self) -> bool:
        """False while the trainee has stopped the application."""

    @property
    def has_overdue_request(self) -> bool:
        """Whether a request in progress has already missed the objective."""

    @property
    def lost_count(self) -> int:
        """The number of acknowledged writes that are known to be missing."""

    @property
    def unrestored_count(self) -> int:
        """The number of writes that a partial restore has left missing, beyond the limit of `loses_writes_s`."""

    def connect(self, connection: Connection) -> None: ...

    def publish_releases(self) -> Sequence[str]:
        """Put the changes of the `deployments` into effect, and return the programs that must restart for them."""

    async def run(self) -> None:
        """Report each request, until cancelled."""

    def request_audit(self) -> None:
        """Look for lost writes soon, because a command has ended."""

    def begin_injection(self, at_s: float) -> None: ...

    def end_injection(self, at_s: float) -> None: ...

    async def follow_incident(self, paged_s: float, check_cause: Callable[[], Awaitable[ScriptResult]]) -> None:
        """Do what depends on the trainee's progress, from the page until cancelled."""

    async def audit(self, steps: FinalSteps, *, has_recovered: bool) -> None:
        """After the last batch, look for lost writes."""

    async def inspect(self, inspection: Inspection) -> Inspection:
        """Add its own checks to the results of the health checks."""

    async def run_for_trial(self, clock: Clock, on_request: Callable[[Request], None]) -> None:
        """Like `run`, but nothing of it counts towards the drill."""

    async def run_last_test(self, inspection: Inspection, steps: FinalSteps, *, is_repaired: bool) -> Inspection:
        """Run the test after which the servers are of no further use."""

    def complete(self, outcome: ServerOutcome) -> ServerOutcome:
        """Add what it has found so far."""
