"""Keyword search over module summaries."""

from tests.architecture.modules import search_summaries


def test_search_matches_all_keywords_in_path_and_summary() -> None:
    modules = [
        ("cluster/faults/fault_table.py", '"""Active faults,\nheld as leases.\n\nInvariants: none."""'),
        ("tui/shell/painting/frame_clock.py", '"""Frame scheduling."""'),
    ]
    leases = "cluster/faults/fault_table.py: Active faults, held as leases."
    assert list(search_summaries(modules)) == [leases, "tui/shell/painting/frame_clock.py: Frame scheduling."]
    assert list(search_summaries(modules, ["FAULT", "lease"])) == [leases]
    assert list(search_summaries(modules, ["invariants"])) == []
