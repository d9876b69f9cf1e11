"""Converts typed characters to Textual's key names, for input that does not come from a terminal."""

from textual.keys import _character_to_key


def key_name(character: str) -> str:
    """Return the name of the key that types `character`, such as "a", "slash" or "question_mark"."""
    return _character_to_key(character)
