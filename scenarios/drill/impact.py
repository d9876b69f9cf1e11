"""Classifies the effect of a single setting on an incident."""

from __future__ import annotations

from enum import Enum, auto


class Impact(Enum):
    """The measured effect of one setting, compared with the broken variant."""

    FIXES = auto()
    PART_OF_FIX = auto()
    MITIGATES = auto()
    NONE = auto()
    WORSENS = auto()

    @property
    def text(self) -> str:
        """Describe the effect for display."""
        return _TEXTS[self]

    @property
    def json_value(self) -> str:
        """Return the released value of `changed[].does` in `drill --json`."""
        return _JSON_VALUES[self]


_TEXTS = {
    Impact.FIXES: "full fix",
    Impact.PART_OF_FIX: "part of the fix",
    Impact.MITIGATES: "reduces impact",
    Impact.NONE: "no effect",
    Impact.WORSENS: "worsens impact",
}
_JSON_VALUES = {
    Impact.FIXES: "cures it",
    Impact.PART_OF_FIX: "a part of the cure",
    Impact.MITIGATES: "relieves",
    Impact.NONE: "changes nothing",
    Impact.WORSENS: "makes it worse",
}
