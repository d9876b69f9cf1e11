"""Explains why a key does nothing on a non-Latin keyboard layout.

A terminal sends the letter, not the position of its key, and the layouts of one script differ. Guessing the Latin key
could therefore inject the wrong fault.
"""

import unicodedata

# Each is the first word in the Unicode names of its letters.
_SCRIPTS = (
    "Arabic Armenian Bengali Bopomofo Cherokee Cyrillic Devanagari Ethiopic Georgian Greek Gujarati Gurmukhi Hebrew "
    "Kannada Khmer Lao Malayalam Mongolian Myanmar Oriya Sinhala Syriac Tamil Telugu Thaana Thai Tibetan Tifinagh"
)
_LAYOUT_BY_SCRIPT = {
    **{script.upper(): script for script in _SCRIPTS.split()},
    "CJK": "Chinese or Japanese",
    "FULLWIDTH": "Full-width",
    "HANGUL": "Korean",
    "HIRAGANA": "Japanese",
    "KATAKANA": "Japanese",
}


def find_layout_hint(key: str, *, is_typing: bool) -> str:
    """Return the hint for Textual's key name, or "". With `is_typing`, a text field takes letters without ctrl."""
    *modifiers, name = key.split("+")
    if is_typing and "ctrl" not in modifiers:
        return ""
    if len(name) == 1:
        script = unicodedata.name(name, "").partition(" ")[0]
    else:
        script = name.partition("_")[0].upper()  # Textual calls a vowel sign by its Unicode name
    if script not in _LAYOUT_BY_SCRIPT:
        return ""
    return f"{_LAYOUT_BY_SCRIPT[script]} keyboard layout: switch to a Latin layout, such as English, to use this key."
