"""A newcomer finds the module for a thing by asking for the thing."""

from __future__ import annotations

from tests.architecture.modules import lines


def test_modules_are_found_by_the_words_that_they_open_with() -> None:
    modules = [
        (
            "cluster/faults/leases.py",
            '"""Every fault in force, as leases: who asked,\nwhat it does.\n\nLaw 1: nobody."""',
        ),
        ("tui/shell/frame_clock.py", '"""When the screen is painted."""'),
    ]
    assert list(lines(modules)) == [
        "cluster/faults/leases.py: Every fault in force, as leases: who asked, what it does.",
        "tui/shell/frame_clock.py: When the screen is painted.",
    ]
    assert list(lines(modules, ["FAULT", "lease"])) == [
        "cluster/faults/leases.py: Every fault in force, as leases: who asked, what it does."
    ]
    assert list(lines(modules, ["nobody"])) == []
