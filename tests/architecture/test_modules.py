"""Keyword search over module summaries."""

from __future__ import annotations

from tests.architecture.modules import lines


def test_search_matches_all_keywords_in_path_and_summary() -> None:
    modules = [
        ("cluster/faults/leases.py", '"""Active faults,\nheld as leases.\n\nInvariants: none."""'),
        ("tui/shell/frame_clock.py", '"""Frame scheduling."""'),
    ]
    leases = "cluster/faults/leases.py: Active faults, held as leases."
    assert list(lines(modules)) == [leases, "tui/shell/frame_clock.py: Frame scheduling."]
    assert list(lines(modules, ["FAULT", "lease"])) == [leases]
    assert list(lines(modules, ["invariants"])) == []
