"""When an application's programs work and how they are answered, and what a run expects of them after its faults.

`cluster.user_systems.application.habits` has the rules. Recordings and repros store these structs by field name.

An *answer* is what a response shows without its values: its status, the target of a redirect, and the flags of a JSON
body. Examples are `429`, `302 to /login` and `200 with ok=false`.
"""

from typing import Literal

import msgspec

from cluster.core.types import Micros

AnswerOutcome = Literal["ok", "refused", "failed"]


class Pace(msgspec.Struct):
    """How often something has happened, and when. `longest_gap_us` leaves out the gaps that a fault has met."""

    count: int = 0
    first_us: Micros = 0
    last_us: Micros = 0
    longest_gap_us: Micros = 0

    @property
    def span_us(self) -> Micros:
        return self.last_us - self.first_us


class AnswerPace(Pace):
    outcome: AnswerOutcome = "ok"


class Activity(msgspec.Struct, kw_only=True):
    """The real requests of one kind or, if `target` and `shape` are "", all those of the table `caller`.

    Attributes:
        tries: The requests and the failed connections. Each lasts until its result.
        answers: The responses that are no failures. A blocking read counts for as long as it waits.
        successes: A poll that has found nothing is none, unless a driver has sent it.
        statuses: Each answer to a request that no fault has met. `paces` says when it was given.
        latest: The last few of those answers, if their requests were sent after the last fault.
        failed_us: When such a request failed last, or 0.
        before: What `latest` was when the first fault began.
        successes_before, successes_after: How many came before the first fault, and how many since the last one.
        failures_after: The failures of requests that were sent after the last fault.
        may_be_waiting: Whether any request of `caller` has no result yet. In undecoded traffic, that can always be so.
        is_unanswered: Whether a request that may be a long poll, or wait for a lock, has timed out or is being held.
        was_held: Whether one had already gone unanswered when the first fault began.
        usual: The first good answer that has recurred, or else the only one before the first fault, or "".
        new_writes, tasks: Of a table, see `NewWork`.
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
    paces: dict[str, AnswerPace] = {}
    before: tuple[str, ...] = ()
    successes_before: int = 0
    successes_after: int = 0
    failures_after: int = 0
    may_be_waiting: bool = False
    is_unanswered: bool = False
    was_held: bool = False
    usual: str = ""
    new_writes: int = 0
    tasks: int = 0

    @property
    def key(self) -> tuple[str, str, str]:
        return self.caller, self.target, self.shape

    @property
    def has_ended_in_error(self) -> bool:
        """Whether its last request has failed, or is still waiting."""
        return self.answers.last_us < self.tries.last_us

    def describe_failure_share(self) -> str:
        return f"{self.failures_after:,} of {self.failures_after + self.successes_after:,} times"


class Habit(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What an `Activity` is like without faults.

    Attributes:
        tries, span_us: How many there were, and for how long.
        successes: How many of them succeeded.
        rest_us: The longest silence that is still normal.
        is_steady: Whether it kept succeeding for as long as the drivers did.
        is_endless: Whether it would go on by itself, as a driver's loop or a worker's polling does.
        exits: Whether it is a driver's that ends by itself.
        usual: The answer that it should get again. If that is "", any good one will do.
        statuses: The other answers on which it may end, such as the refusal of a shop that has sold out.
        others: Those that it gets at times.
        may_fail: Whether any of them is a failure.
        may_wait: Whether it may go unanswered for good, although it `is_steady`.
        is_lasting: Whether a run without faults has shown that it still works at the end.
        share: Its successes for each success of the drivers, or 0 if that is unknown.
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
    usual: str = ""
    statuses: tuple[str, ...] = ()
    others: tuple[str, ...] = ()
    may_fail: bool = False
    may_wait: bool = False
    is_lasting: bool = False
    share: float = 0.0

    @property
    def key(self) -> tuple[str, str, str]:
        return self.caller, self.target, self.shape

    def describe(self) -> str:
        return f"`{self.shape}` from {self.caller} to {self.target}" if self.shape else self.caller


class Baseline(msgspec.Struct, frozen=True):
    """A run continues until its application has shown the `habits` again, and for at least `trial_us`.

    It `is_presumed` if the habits are only those of the run itself, and not of another run without faults. The kinds
    of request in `failing`, each a caller, a target and a shape, end up failing even without faults.
    """

    habits: tuple[Habit, ...] = ()
    trial_us: Micros = 0
    is_presumed: bool = False
    failing: tuple[tuple[str, str, str], ...] = ()
