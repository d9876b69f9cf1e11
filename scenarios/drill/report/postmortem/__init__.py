"""The post-mortem and the timeline of a drill, as Markdown.

Invariants:
- Every number, time and status comes from the saved drill. The incident spec supplies only explanations.
- All text from the drill and the spec is escaped, so it cannot add markup or control the terminal.
"""

from scenarios.drill.report.postmortem.document import render_postmortem, render_timeline

__all__ = ["render_postmortem", "render_timeline"]
