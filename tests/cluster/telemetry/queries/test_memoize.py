"""A result is reused for the same object and recomputed for a different one."""

import msgspec

from cluster.telemetry.queries.memoize import memoize_last, memoize_last_per_node


class Report(msgspec.Struct, frozen=True):
    node: str
    figures: tuple[int, ...]


def test_same_report_is_processed_once() -> None:
    read: list[Report] = []

    @memoize_last_per_node
    def highest(report: Report, least: int) -> int:
        read.append(report)
        return max(least, *report.figures)

    one, other = Report("n1", (3, 4)), Report("n2", (5, 6))
    assert [highest(one, 0), highest(other, 0), highest(one, 0), highest(other, 0)] == [4, 6, 4, 6]
    assert read == [one, other]
    assert highest(one, 9) == 9
    assert highest(Report("n1", (3, 4)), 9) == 9
    assert len(read) == 4  # a different query, and an equal but distinct report


def test_different_object_is_recomputed() -> None:
    asked: list[list[int]] = []

    @memoize_last
    def total(figures: list[int]) -> int:
        asked.append(figures)
        return sum(figures)

    one, other = [1, 2], [1, 2]
    assert [total(one), total(one), total(other), total(one)] == [3, 3, 3, 3]
    assert len(asked) == 3
