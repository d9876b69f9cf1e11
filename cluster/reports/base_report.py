"""`Report`: the fields that the reports of all labs and sweeps share.

A report is decided before it is printed. The text output and the Python API read its fields. Its `document` method
returns the JSON report, with the released keys and words, which is only for output.
"""

import msgspec

from cluster.reports.skips import RunWarning
from cluster.scripts.results import LineResult
from cluster.telemetry.verdict import RunVerdict


class Remarks(msgspec.Struct, kw_only=True):
    """The part of a report that a run has even without a verdict, as in the debugger."""

    script: list[LineResult] = []
    notes: list[str] = []
    warnings: list[RunWarning] = []

    def document(self) -> dict[str, object]:
        script = [line.document() for line in self.script]
        return {"script": script, "notes": self.notes, "warnings": msgspec.to_builtins(self.warnings)}


class Report(Remarks, kw_only=True):
    verdict: RunVerdict
    unchecked: dict[str, str]  # what each check that examined nothing lacked
