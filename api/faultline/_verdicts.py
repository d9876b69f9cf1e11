"""The verdict that all reports of the Python API share."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

Verdict = Literal["pass", "violation", "vacuous", "unknown", "error"]


@dataclass(frozen=True)
class Violation:
    """A failed check. `evidence` is one line for people to read."""

    check: str
    evidence: str

    def __str__(self) -> str:
        return f"{self.check} violated: {self.evidence}"


@dataclass(frozen=True, kw_only=True)
class BaseReport:
    """The fields that every report has.

    Attributes:
        verdict: "vacuous" if too little happened to prove anything, "unknown" if a checker could not decide, and
            "error" if the environment failed.
        reason: Why the verdict is not "pass", for people to read.
        details: The document that the corresponding command prints with `--json`.
        warnings: Harmless irregularities, and what the run did not test, for people to read.
    """

    verdict: Verdict
    reason: str
    details: Mapping[str, Any] = field(repr=False)
    warnings: tuple[str, ...] = ()

    @property
    def passed(self) -> bool:
        return self.verdict == "pass"

    def __bool__(self) -> bool:
        """Return `passed`, so that `assert report` cannot succeed by accident."""
        return self.passed
