"""The result of exporting a run from the debugger as Mermaid, ShiViz, Chrome trace, SVG or HTML."""

import msgspec


class Export(msgspec.Struct, frozen=True):
    """An exported document, with the counts from which `export_notes` builds hints for the user."""

    document: str
    event_count: int = 0  # ShiViz: the number of events
    ends_before_step: int | None = None  # Mermaid: the first step that did not fit
    rows_omitted: int = 0  # SVG: the number of rows that did not fit
    steps: tuple[int, int] | None = None  # HTML: the first and the last step of the clip
