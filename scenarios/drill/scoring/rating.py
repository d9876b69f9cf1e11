"""The rating that a drill's debrief gives to each setting change, from "full fix" to "worsens impact"."""

from enum import Enum, auto


class Rating(Enum):
    """The measured effect of changing one setting, compared with the incident's original, broken configuration."""

    FIXES = auto()
    PART_OF_FIX = auto()
    MITIGATES = auto()
    NONE = auto()
    WORSENS = auto()

    @property
    def text(self) -> str:
        return _DISPLAY_TEXTS[self]

    @property
    def json_value(self) -> str:
        """Return this rating as `drill --json` prints it in `changed[].does`. These public values must not change."""
        return _JSON_VALUES[self]


_DISPLAY_TEXTS = {
    Rating.FIXES: "full fix",
    Rating.PART_OF_FIX: "part of the fix",
    Rating.MITIGATES: "reduces impact",
    Rating.NONE: "no effect",
    Rating.WORSENS: "worsens impact",
}
_JSON_VALUES = {
    Rating.FIXES: "cures it",
    Rating.PART_OF_FIX: "a part of the cure",
    Rating.MITIGATES: "relieves",
    Rating.NONE: "changes nothing",
    Rating.WORSENS: "makes it worse",
}
