"""Formats the story of a failure as lines of text."""

import sys
from collections.abc import Callable

from cluster.failure_story.model import FailureStory
from cluster.text.wrapping import wrap_words

# Takes a text and its part of the story: "label", "headline", "time", "wrong", "rerun", "remark" or a `LineKind`.
Painter = Callable[[str, str], str]


def format_story(
    story: FailureStory, width: int = sys.maxsize, paint: Painter = lambda text, _: text, heading: str = "VIOLATION"
) -> list[str]:
    def hang(label: str, label_part: str, text: str, part: str) -> list[str]:
        first, *rest = wrap_words(text, width - len(label) - 2, split_long=True) or [""]
        indent = " " * len(label)
        return [f"{paint(label, label_part)}  {paint(first, part)}", *(f"{indent}  {paint(row, part)}" for row in rest)]

    rows = hang(heading, "label", story.headline, "headline")
    time_width = 1 + max((len(line.time) for line in story.lines), default=0)
    indent = " " * time_width
    for line in story.lines:
        rows += hang(line.time.rjust(time_width), "time", line.text, "wrong" if line.is_wrong else line.kind)
        if line.rerun and len(f"{indent}  {line.text} ← {line.rerun}") <= width:
            rows[-1] += paint(f" ← {line.rerun}", "rerun")
        elif line.rerun:
            rows += hang(indent, "", f"← {line.rerun}", "rerun")
    for remark in story.remark.splitlines():
        rows += hang(indent, "", remark, "remark")
    return rows
