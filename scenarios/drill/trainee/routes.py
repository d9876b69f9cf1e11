"""`RouteState`: what monitoring shows of the requests from one program to another, and its table."""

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


def format_rate(rate: float) -> str:
    number = f"{rate:.1f}".removesuffix(".0") if rate < 10 else f"{rate:.0f}"
    return f"{number}/s"


def format_latency(latency_s: float | None) -> str:
    if latency_s is None:
        return "-"
    return f"{latency_s:.1f} s" if latency_s >= 1 else f"{max(1, round(1_000 * latency_s))} ms"


def format_routes(routes: Sequence[RouteState]) -> list[str]:
    rows = [("ROUTE", *map(str.upper, COLUMNS), "")]
    rows += [(route.name, *route.format_cells(), route.symptom) for route in routes]
    return [line.rstrip() for line in align_columns(rows)]
