"""The rule for pasting into any text field: a paste is inserted in full, or rejected with a message.

Every field holds one line. Several lines are rejected, because `put color red` and `heal` on one line would be a
different command.
"""

from collections.abc import Callable

from cluster.text.phrases import format_count

# At 80 columns, each message fits in one line of a toast. A second line would move the prompt.
SEVERAL_LINES = "Nothing pasted: paste one line at a time."
NO_FIELD = "Nothing pasted: no text field is open."
CUT_PASTE = "Nothing pasted: the text was cut off. Try again."


def accept_paste(text: str, room: int, on_reject: Callable[[str], None]) -> str:
    """Return the text to insert into a field with `room` free characters, or "" after calling `on_reject`."""
    lines = [line for line in text.splitlines() if line.strip()]
    if len(lines) > 1:
        on_reject(SEVERAL_LINES)
        return ""
    if len(text) > room:
        limit = format_count(max(0, room), "character")
        on_reject(f"Nothing pasted: too long ({limit} left).")
        return ""
    # A tab separates words. So does a final line break, from those of the next paste.
    text = text.replace("\r\n", "\n")
    return "".join(character if character.isprintable() else " " for character in text)
