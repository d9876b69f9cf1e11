"""A stylesheet that is parsed once per set of theme colours.

Textual reparses all CSS whenever a theme is applied, including at startup. Parsing accounts for a tenth of the time
from launch to the first frame.
"""

from textual.css.stylesheet import Stylesheet


class CachedStylesheet(Stylesheet):
    """Skips reparsing if the CSS variables are unchanged."""

    def __init__(self, variables: dict[str, str]) -> None:
        super().__init__(variables=variables)
        self._known = variables
        self._changed = False

    def set_variables(self, variables: dict[str, str]) -> None:
        self._changed = variables != self._known
        if self._changed:
            self._known = variables
            super().set_variables(variables)

    def reparse(self) -> None:
        if self._changed:
            super().reparse()
