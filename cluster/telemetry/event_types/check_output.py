"""`CheckOutput`: what the command of a failed `[check.NAME]` printed, as events and repros store it."""

import re

import msgspec

from cluster.core.types import Micros
from cluster.text.phrases import format_count, shorten

_SUMMARY_CHARS_MAX = 200  # it is a headline
_CANNOT_RUN = (126, 127)  # a shell's exit codes for a program that is not executable, or missing
# The errors of interpreters and SQL clients for a mistake in the check itself.
_OWN_ERROR = re.compile(
    # allow(prose): the errors of a check's command
    r"(?i)syntax ?error|^usage:|can't open file|cannot find module|no such (?:table|column)"
    r"|(?:relation|column) \S+ does not exist"
)


class Excerpt(msgspec.Struct, frozen=True):
    """The lines of one stream that are not blank. Of a long stream, `omitted` lines before the `tail` are missing."""

    head: tuple[str, ...] = ()
    omitted: int = 0
    tail: tuple[str, ...] = ()
    has_traceback: bool = False  # of Python, whose last line has the error

    @property
    def line_count(self) -> int:
        return len(self.head) + self.omitted + len(self.tail)

    def list_lines(self) -> list[str]:
        """Return the lines, with one more in place of the omitted ones."""
        gap = [f"[{format_count(self.omitted, 'line')} omitted]"] if self.omitted else []
        return [*self.head, *gap, *self.tail]

    def summarize(self) -> str:
        """Return the line that says most, and the number of the others."""
        lines = self.list_lines()
        if not lines:
            return ""
        if self.has_traceback:
            return _abridge(lines[-1])
        if self.line_count == 1:
            return _abridge(lines[0])
        return f"{_abridge(lines[0])} (and {format_count(self.line_count - 1, 'more line')})"


class Decline(msgspec.Struct, frozen=True):
    """How far a check's output has shrunk: in lines or, if `is_number`, in the number that its only line has."""

    peak: int
    last: int
    is_number: bool = False


class CheckOutput(msgspec.Struct, frozen=True):
    """The last attempt at a check.

    Attributes:
        status: The exit code, or the negated number of a signal.
        within_us: For how long the check was repeated.
        decline: Set if the output was still shrinking at the end of that time.
        has_within: Whether the file has set that time. Otherwise it was the rest of the time to recover.
    """

    stdout: Excerpt = Excerpt()
    stderr: Excerpt = Excerpt()
    status: int = 0
    within_us: Micros = 0
    decline: Decline | None = None
    has_within: bool = True

    @property
    def may_be_late(self) -> bool:
        """Whether anything suggests that the check would pass if the run went on."""
        return bool(self.within_us) and (self.has_within or self.decline is not None)

    @property
    def findings(self) -> Excerpt:
        """The stream that says what is wrong. Standard error often has only a library's warnings."""
        return self.stdout if self.stdout.head else self.stderr

    @property
    def is_broken(self) -> bool:
        """Whether the check has failed by an error of its own, before it found anything."""
        if self.stdout.head or not self.status:
            return False
        lines = self.stderr.list_lines()
        if self.stderr.has_traceback:  # a check can report its finding with `assert`
            return not any(line.startswith("AssertionError") for line in lines)
        return self.status in _CANNOT_RUN or any(map(_OWN_ERROR.search, lines))

    def document(self) -> dict[str, object]:
        return {
            "stdout": self.stdout.list_lines(),
            "stderr": self.stderr.list_lines(),
            "status": self.status,
            "still_shrinking": self.decline is not None,
        }


def _abridge(line: str) -> str:
    text = " ".join(line.split())
    return shorten(text, _SUMMARY_CHARS_MAX)
