"""`RouteState` and `QueueState`: what monitoring shows of the traffic between an application's programs."""

from collections.abc import Sequence

import msgspec

from cluster.text.columns import align_columns

COLUMNS = ("rate", "usual", "errors", "p99", "usual")


class RouteState(msgspec.Struct, frozen=True):
    """The last few seconds of a route. None means that it had no request to measure.

    Attributes:
        name: Such as "web → db".
        symptom: What is unusual, such as "no response for 12 s", or "".
        is_waiting: Whether the caller has waited too long for a response.
    """

    name: str
    rate: float
    usual_rate: float
    error_percent: float | None
    latency_s: float | None
    usual_latency_s: float | None
    symptom: str = ""
    is_rate_unusual: bool = False
    has_unusual_errors: bool = False
    is_latency_unusual: bool = False
    is_waiting: bool = False

    def format_cells(self) -> tuple[str, ...]:
        """Return a text for each of `COLUMNS`."""
        errors = "-" if self.error_percent is None else f"{self.error_percent:.0f}%"
        latencies = map(format_latency, (self.latency_s, self.usual_latency_s))
        return format_rate(self.rate), format_rate(self.usual_rate), errors, *latencies


class QueueState(msgspec.Struct, frozen=True):
    """A queue on `server`, from which the program `consumer` takes jobs.

    Attributes:
        depth: The number of waiting jobs, or None if the server does not report it now.
        growth_per_s: Negative if it shrinks, and 0 if it has no trend.
    """

    name: str
    consumer: str
    server: str
    depth: int | None
    growth_per_s: float = 0.0

    @property
    def is_growing(self) -> bool:
        return self.growth_per_s > 0

    def describe_depth(self) -> str:
        if self.depth is None:
            return f"depth unknown: cannot read it from {self.server}"
        text = f"{self.depth:,} waiting for {self.consumer}"
        if not self.growth_per_s:
            return text
        return f"{text}, {'growing' if self.is_growing else 'shrinking'} by {format_rate(abs(self.growth_per_s))}"


def format_rate(rate: float) -> str:
    number = f"{rate:.1f}".removesuffix(".0") if rate < 10 else f"{rate:.0f}"
    return f"{number}/s"


def format_latency(latency_s: float | None) -> str:
    if latency_s is None:
        return "-"
    return f"{latency_s:.1f} s" if latency_s >= 1 else f"{max(1, round(1_000 * latency_s))} ms"


def format_routes(routes: Sequence[RouteState], queues: Sequence[QueueState]) -> list[str]:
    rows = [("ROUTE", *map(str.upper, COLUMNS), "")]
    rows += [(route.name, *route.format_cells(), route.symptom) for route in routes]
    lines = [line.rstrip() for line in align_columns(rows)]
    return lines + [f"queue {queue.name} on {queue.server}: {queue.describe_depth()}" for queue in queues]
