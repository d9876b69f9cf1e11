"""Hints printed after an export: which viewer opens the file, and what was left out of it."""

from collections.abc import Iterator
from typing import Final

from cluster.debugger.exports.export import Export
from cluster.debugger.exports.mermaid import CHARACTERS_MAX

# ShiViz parses in quadratic time: 5,000 events take 2 s, and 12,000 take 20 s.
_SHIVIZ_FAST_EVENTS_MAX: Final = 5_000


def export_hints(format_name: str, export: Export) -> Iterator[str]:
    """Yield the hints to print after an export: which viewer opens it, and what was left out."""
    if format_name == "shiviz":
        yield "open the file in ShiViz: click “Try out ShiViz”, then “Select a file”"
        if export.event_count > _SHIVIZ_FAST_EVENTS_MAX:
            yield f"ShiViz is slow with {export.event_count:,} events: use 'from' and 'to' to select fewer steps"
    if format_name == "chrome":
        yield "open the file in Perfetto: https://ui.perfetto.dev"
    if (step := export.ends_before_step) is not None:
        yield (
            f"GitHub renders at most {CHARACTERS_MAX:,} characters, "
            f"so the diagram ends before step {step}: continue with 'from {step}'"
        )
    if export.rows_omitted:
        yield f"rows omitted at the end: {export.rows_omitted:,}; use 'from' and 'to' to select fewer steps"
