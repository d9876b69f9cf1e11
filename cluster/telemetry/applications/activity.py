"""When an application's programs work, and what a cell of `faultline app` expects of them.

`cluster.user_systems.application.habits` has the rules. Recordings and repros store these structs by field name.
"""

import msgspec

from cluster.core.types import Micros


class Pace(msgspec.Struct):
    """How often something has happened, and when."""

    count: int = 0
    first_us: Micros = 0
    last_us: Micros = 0
    longest_gap_us: Micros = 0

    @property
    def span_us(self) -> Micros:
        return self.last_us - self.first_us

    def add(self, now_us: Micros) -> None:
        self.extend(now_us)
        self.count += 1

    def extend(self, now_us: Micros) -> None:
        """Record that the latest occurrence has lasted until now."""
        if not self.count:
            self.first_us = self.last_us = now_us
        self.longest_gap_us = max(self.longest_gap_us, now_us - self.last_us)
        self.last_us = max(self.last_us, now_us)


class Activity(msgspec.Struct, kw_only=True):
    """The real requests of one kind or, if `target` and `shape` are "", all those of the table `caller`.

    Attributes:
        tries: The requests and the failed connections. Each lasts until its result.
        answers: The responses that are no failures. A blocking read counts for as long as it waits.
        successes: A poll that has found nothing is none, unless a driver has sent it.
        statuses: Each status that it has ever got.
        latest: The statuses of the last few requests, if those were sent after the last fault.
        failed_us: When such a request failed last, or 0.
    """

    caller: str
    target: str = ""
    shape: str = ""
    tries: Pace = msgspec.field(default_factory=Pace)
    answers: Pace = msgspec.field(default_factory=Pace)
    successes: Pace = msgspec.field(default_factory=Pace)
    statuses: tuple[str, ...] = ()
    latest: tuple[str, ...] = ()
    failed_us: Micros = 0


class Habit(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What an `Activity` was like without faults.

    Attributes:
        tries, span_us: How many there were, and for how long.
        successes: How many of them succeeded.
        rest_us: The longest silence that is still normal.
        is_steady: Whether it kept succeeding for as long as the drivers did.
        is_endless: Whether it would go on by itself, as a driver's loop or a worker's polling does.
        exits: Whether it is a driver's that ends by itself.
        statuses, may_fail: Those that it got, and whether any was a failure. Only a driver's are compared.
    """

    caller: str
    target: str = ""
    shape: str = ""
    is_driver: bool = False
    tries: int = 0
    span_us: Micros = 0
    successes: int = 0
    rest_us: Micros = 0
    is_steady: bool = False
    is_endless: bool = False
    exits: bool = False
    statuses: tuple[str, ...] = ()
    may_fail: bool = False

    def describe(self) -> str:
        return f"`{self.shape}` from {self.caller} to {self.target}" if self.shape else self.caller


class Baseline(msgspec.Struct, frozen=True):
    """A cell continues until its application has shown the `habits` again, and for at least `trial_us`."""

    habits: tuple[Habit, ...] = ()
    trial_us: Micros = 0
