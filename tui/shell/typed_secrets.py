"""Hides a known secret in what the user types, because browsers can mirror the screen.

Each character becomes an asterisk, so that the caret keeps its place. The command itself keeps the real text.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from tui.state import Prompt

_START_CHARS = 4  # a secret is hidden while it is still being typed; a shorter start would match ordinary words


def hide_typed(text: str, secrets: Sequence[str]) -> str:
    """Hide each secret, and each start of one."""
    shown = list(text)
    for secret in secrets:
        for start in range(len(text)):
            length = 0
            while length < len(secret) and text.startswith(secret[length], start + length):
                length += 1
            if length >= min(_START_CHARS, len(secret)):
                shown[start : start + length] = "*" * length
    return "".join(shown)


def hide_in_prompt(prompt: Prompt, secrets: Sequence[str]) -> Prompt:
    preview = tuple(line._replace(text=hide_typed(line.text, secrets)) for line in prompt.preview)
    return replace(prompt, value=hide_typed(prompt.value, secrets), preview=preview)
