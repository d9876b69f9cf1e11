"""A minimal terminal emulator, with which benchmarks detect text on the dashboard's screen.

It ignores colours and unsupported sequences. Each character occupies one cell, which is true of all dashboard glyphs.
"""

import re

# An escape sequence (CSI, OSC, DCS or a short one), a run of printable text, or a control character.
_TOKEN = re.compile(
    r"\x1b\[(?P<parameters>[0-?]*)[ -/]*(?P<final>[@-~])"
    r"|\x1b[\]PX^_].*?(?:\x07|\x1b\\)"
    r"|\x1b[ -/]*[0-OQ-WYZ\\`-~]"
    r"|(?P<text>[^\x00-\x1f\x7f]+)"
    r"|(?P<control>[\x00-\x1a\x1c-\x1f\x7f])",
    re.DOTALL,
)
# An incomplete escape sequence is discarded once it has this many characters.
INCOMPLETE_ESCAPE_CHARS_MAX = 4_096


class Screen:
    """A character grid. `feed` applies terminal output, and `rows` is the visible text."""

    def __init__(self, columns: int, lines: int) -> None:
        self.columns = columns
        self.lines = lines
        self._cells = [[" "] * columns for _ in range(lines)]
        self._x = self._y = 0
        self._unfinished = ""

    @property
    def rows(self) -> list[str]:
        return ["".join(cells) for cells in self._cells]

    def row(self, y: int) -> str:
        return "".join(self._cells[y])

    def feed(self, text: str) -> None:
        """Apply the next piece of output. An incomplete escape sequence is buffered until the rest arrives."""
        text = self._unfinished + text
        end = 0
        for token in _TOKEN.finditer(text):
            if token.start() > end and "\x1b" in text[end : token.start()]:
                break
            end = token.end()
            if token["text"] is not None:
                self._print(token["text"])
            elif token["final"] is not None:
                self._execute_escape(token["final"], token["parameters"])
            elif token["control"] is not None:
                self._execute_control(token["control"])
        rest = text[end:]
        self._unfinished = rest if len(rest) < INCOMPLETE_ESCAPE_CHARS_MAX else ""

    def _print(self, text: str) -> None:
        if self._y < self.lines:
            text = text[: max(0, self.columns - self._x)]
            self._cells[self._y][self._x : self._x + len(text)] = text
            self._x += len(text)

    def _execute_escape(self, final: str, parameters: str) -> None:
        if final in "Hf":
            y, _, x = parameters.partition(";")
            self._y, self._x = int(y or 1) - 1, int(x or 1) - 1
        elif final == "J":
            self._cells = [[" "] * self.columns for _ in range(self.lines)]
        elif final == "K" and self._y < self.lines:
            self._cells[self._y][self._x :] = " " * max(0, self.columns - self._x)

    def _execute_control(self, control: str) -> None:
        if control == "\n":
            self._y += 1
            if self._y == self.lines:
                self._cells = [*self._cells[1:], [" "] * self.columns]
                self._y -= 1
        elif control == "\r":
            self._x = 0
