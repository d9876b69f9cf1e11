"""Builds the story of a failure."""

from __future__ import annotations

from cluster.causes.own.diagnosis import Diagnosis
from cluster.causes.own.story.model import FailureStory, StoryLine
from cluster.causes.own.story.records import StoryRecords


def build_failure_story(
    records: StoryRecords, diagnosis: Diagnosis | None = None, check: str = ""
) -> FailureStory | None:
    """Return the story of a check, or None if it was not violated."""
    for name, status in records.violations.items():
        if check in ("", name):
            line = StoryLine(status.at_us, "check", (), status.evidence, f"{status.at_us / 1e6:.1f} s", is_wrong=True)
            return FailureStory(name, "A check failed.", (line,))
    return None
