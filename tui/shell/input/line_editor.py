"""Line editing for every text prompt: caret movement, deletion, completion and history.

Invariants:
- Editing is pure. The caller passes the completions and the history with each key.
- The caret is always within the line, and typed text cannot grow the line beyond `LINE_CHARS_MAX`.
"""

import re
from collections.abc import Callable, Sequence

from msgspec.structs import replace

from tui.state import Prompt

LINE_CHARS_MAX = 500


def _previous_word_start(value: str, caret: int) -> int:
    return value[:caret].rstrip().rfind(" ") + 1


def _next_word_start(value: str, caret: int) -> int:
    found = re.search(r"\s\S", value[caret:])
    return caret + found.end() - 1 if found is not None else len(value)


# By key: a function from the line and the caret position to the new caret position.
CARET_MOVES: dict[str, Callable[[str, int], int]] = {
    "left": lambda value, caret: caret - 1,
    "right": lambda value, caret: caret + 1,
    "home": lambda value, caret: 0,
    "end": lambda value, caret: len(value),
    "ctrl+a": lambda value, caret: 0,
    "ctrl+e": lambda value, caret: len(value),
    "ctrl+left": _previous_word_start,
    "ctrl+right": _next_word_start,
}
# By key: the movement in `CARET_MOVES` whose range the key deletes.
DELETION_KEYS = {
    "backspace": "left",
    "delete": "right",
    "ctrl+d": "right",
    "ctrl+w": "ctrl+left",
    "ctrl+u": "home",
    "ctrl+k": "end",
}


def prompt_after_key(
    prompt: Prompt, key: str, character: str = "", *, completions: Sequence[str] = (), history: Sequence[str] = ()
) -> Prompt:
    """Return the prompt after a key press. `key` is Textual's key name, and `character` is the typed or pasted text.

    `completions` are the complete lines that tab can expand to. `history` has the earlier lines for up and down,
    oldest first.
    """
    value = prompt.value
    caret = prompt.caret
    if key == "tab":
        return _complete(prompt, completions)
    if key in ("up", "down"):
        return _line_from_history(prompt, history, 1 if key == "up" else -1)
    if key in CARET_MOVES:
        return _with_value(prompt, value, CARET_MOVES[key](value, caret))
    if key in DELETION_KEYS:
        first, last = sorted((caret, min(max(0, CARET_MOVES[DELETION_KEYS[key]](value, caret)), len(value))))
        return _with_value(prompt, value[:first] + value[last:], first)
    text = "".join(char for char in character if char.isprintable())
    if not text or len(value) + len(text) > LINE_CHARS_MAX:
        return prompt
    return _with_value(prompt, value[:caret] + text + value[caret:], caret + len(text))


def _with_value(prompt: Prompt, value: str, caret: int) -> Prompt:
    return replace(prompt, value=value, caret_index=min(max(0, caret), len(value)))


def _complete(prompt: Prompt, completions: Sequence[str]) -> Prompt:
    """Expand the line to the only completion, or to the common prefix of several."""
    if not completions:
        return prompt
    is_complete_word = len(completions) == 1 and not completions[0].endswith("=")
    value = f"{completions[0]} " if is_complete_word else max(_common_prefix(completions), prompt.value, key=len)
    return _with_value(prompt, value, len(value))


def _common_prefix(lines: Sequence[str]) -> str:
    first = min(lines)
    last = max(lines)
    same = next((i for i, (a, b) in enumerate(zip(first, last, strict=False)) if a != b), min(len(first), len(last)))
    return first[:same]


def _line_from_history(prompt: Prompt, history: Sequence[str], offset: int) -> Prompt:
    """Move `offset` entries back in the history. Moving past the newest entry gives an empty line."""
    back = min(max(0, prompt.history_offset + offset), len(history))
    if back == prompt.history_offset:  # no further entry: keep the current text
        return prompt
    value = history[-back] if back else ""
    return replace(_with_value(prompt, value, len(value)), history_offset=back)
