"""Extracts plain text and styles from rendered rows."""

from collections.abc import Sequence

from tui.state import Row


def lines(rows: Sequence[Row]) -> list[str]:
    """Return each row as a string without trailing spaces."""
    return ["".join(text for text, _ in row).rstrip() for row in rows]


def joined_text(rows: Sequence[Row]) -> str:
    """Join all rows with single spaces, so that assertions do not depend on line wrapping."""
    return " ".join(" ".join(lines(rows)).split())


def line_with(rows: Sequence[Row], text: str) -> str:
    """Return the first line that contains `text`."""
    found = [line for line in lines(rows) if text in line]
    assert found, f"no line contains {text!r}:\n" + "\n".join(lines(rows))
    return found[0]


def style_of(rows: Sequence[Row], text: str) -> str:
    """Return the style of the first span that contains `text`."""
    found = [style for row in rows for span, style in row if text in span]
    assert found, f"no span contains {text!r}"
    return found[0]
