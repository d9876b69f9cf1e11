"""The styles of the dashboard, read once for each set of colours.

Textual reads them all again whenever a theme is put on, and so when it starts: that is a tenth of the time until the first picture.
"""

from __future__ import annotations

from textual.css.stylesheet import Stylesheet


class StylesReadOnce(Stylesheet):
    """Does nothing where Textual would read the same styles with the same colours."""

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
