"""What the last steps of an application's run need from real time and from simulation."""

from collections import Counter
from collections.abc import Callable
from typing import Final, NamedTuple

from cluster.core.types import MS, Micros, NodeId
from cluster.telemetry.applications.activity import Baseline
from cluster.telemetry.applications.work import Work
from cluster.user_systems.application.habits import Key
from cluster.user_systems.protocol.control import Problem

POLL_US: Final[Micros] = 500 * MS  # in real time, the counts arrive no more often


class Wait(NamedTuple):
    """Let the programs run for `timeout_us`, or `until` a condition holds. `reason` explains an unusual wait."""

    timeout_us: Micros
    until: Callable[[], bool] = lambda: False
    reason: str = ""


class Runtime(NamedTuple):
    """The state of a run, and the actions on it.

    Attributes:
        are_ready: It ignores the programs that stay down.
        restart: Kills a program, and starts it again. That is no fault.
        run_control: Repeats the run so far without its faults, and a little longer. It also tries to exceed the given
            numbers of successes. It returns None if that fails. Real time has none.
    """

    now_us: Callable[[], Micros]
    are_ready: Callable[[], bool]
    is_running: Callable[[NodeId], bool]
    stays_down: Callable[[NodeId], bool]
    stop_drivers: Callable[[], None]
    restart: Callable[[NodeId], None]
    read_work: Callable[[], Work]
    report: Callable[[Problem], None]
    run_control: Callable[[Counter[Key]], Baseline | None] | None = None
