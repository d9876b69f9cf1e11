"""Benchmark results: reports, performance targets, quantile summaries and text tables."""

from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from cluster.text.columns import align_columns

# Prints a progress line to standard error while a benchmark runs.
Progress = Callable[[str], None]


class Target(msgspec.Struct, frozen=True):
    """A performance target. It is met if `measured` ≤ `limit`, or with `at_least`, if `measured` ≥ `limit`."""

    label: str = msgspec.field(name="what")
    limit: float
    measured: float
    unit: str
    at_least: bool = False

    @property
    def is_met(self) -> bool:
        return self.measured >= self.limit if self.at_least else self.measured <= self.limit

    def build_document(self) -> dict[str, Any]:
        return {**msgspec.to_builtins(self), "met": self.is_met}

    def format_line(self) -> str:
        mark = "✓" if self.is_met else "✗"
        relation = "≥" if self.at_least else "≤"
        return f"  {mark} {self.label:<58} {self.measured:8.2f} {self.unit:<3} (target {relation} {self.limit:g})"


class Report(msgspec.Struct, frozen=True):
    """A benchmark's result. `document` is the `--json` output, and `lines` the text; the CLI adds `targets` to both."""

    document: dict[str, Any]
    lines: tuple[str, ...]
    targets: tuple[Target, ...] = ()


class Summary(msgspec.Struct, frozen=True):
    """Quantiles of one metric.

    `timed_out` (JSON key `late`) counts the samples that timed out. Each is included with the timeout as its value.
    """

    count: int
    p50: float
    p90: float
    p99: float
    max: float
    timed_out: int = msgspec.field(default=0, name="late")


def summarise(values: Sequence[float], timed_out: int = 0) -> Summary:
    """Compute the nearest-rank quantiles of a non-empty sample. Each quantile is a measured value."""
    ordered = sorted(values)
    assert ordered, "nothing was measured"
    p50, p90, p99, most = (round(_nearest_rank_quantile(ordered, share), 1) for share in (0.5, 0.9, 0.99, 1.0))
    return Summary(len(ordered), p50, p90, p99, most, timed_out)


def _nearest_rank_quantile(ordered: Sequence[float], fraction: float) -> float:
    return ordered[max(0, -(-int(fraction * 1_000) * len(ordered) // 1_000) - 1)]


def table(heading: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    """Format a table with the first column aligned left and the others aligned right."""
    return align_columns([heading, *rows], "<>", indent="  ")
