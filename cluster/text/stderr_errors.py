"""Recognizes error messages in a program's stderr, and finds the user's line in their stack traces."""

# allow-file(prose): parses the errors of other programs

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from cluster.text.phrases import shorten

# Matches the first line of an error message in Python, Go, Rust, JavaScript, Java, C# and Ruby, but not the lines of a
# stack trace. It also matches Go's errors for command-line flags, which the usage text would otherwise hide.
ERROR_LINE: Final = re.compile(
    r"""(?:[\w.$]*(?:error|exception)(?:\ \[\w+\])?(?::|$)
      | panic: | fatal\ error: | thread\ .*\ panicked | exception\ in\ thread | unhandled\ exception | caused\ by:
      | flag\ provided\ but\ not\ defined: | invalid\ .*value\ .*\ for\ (?:flag\ )?-
      | \S.*\(\w+Error\)$)""",
    re.IGNORECASE | re.VERBOSE,
)
# A correct server logs these when a peer is unreachable, a disk fails or it is stopped. They must not hide a bug.
FAULT_SYMPTOM: Final = re.compile(
    r"""Connect\w*(?:Error|Exception|Failed|Refused|Reset|Closed) | Timeout(?:Error|Exception) | Disconnected | EOF
      | SocketException | ClosedChannel | Interrupt | UNAVAILABLE | ECONN | EPIPE
      | (?i:connection\ (?:refused|reset|closed) | broken\ pipe | timed\ out | no\ space\ left | input/output)""",
    re.VERBOSE,
)
_RECOVERED_PANIC = re.compile(r"panic serving \S+: (.*)")  # Go's HTTP server logs it, and continues
_EXCEPTION = re.compile(r"[\w.<>]+(?:: |$)")  # any class name, such as queue.Empty
_GROUP_MARGIN = re.compile(r"^ +\| ")  # before the tracebacks of an exception group

# Each pattern captures a file and a line. Python prints the innermost frame last, and then the message. The others
# start with the message and the innermost frame.
_PYTHON_FRAME = re.compile(r'  File "(.+)", line (\d+)')
_RUST_PANIC = re.compile(r"thread .* panicked at (?:'.*', )?(.+\.rs):(\d+):\d+:?$")
_FRAMES = (
    re.compile(r"\t(.+\.go):(\d+)"),
    re.compile(r"\s+at [^(]*\((?:file://)?(.+?):(\d+)(?::\d+)?\)"),  # the JVM and Node.js
    re.compile(r"\s+at (?:async )?(?:file://)?(.+?):(\d+):\d+"),  # Rust and Node.js
)
# Standard libraries, and the folders of package managers. A JVM frame has no folder, so common packages are listed.
_LIBRARY_FRAME = re.compile(
    r"""/lib(?:64)?/python[\d.]+t?/ | -packages/ | /faultline_shim/ | File\ "<(?!string>)
      | (?:^\t|/(?:go|go-?1[^/]*|golang|libexec|x64)/src/)
        (?:bufio|bytes|container|context|encoding|fmt|internal|io|log|math|net|os|reflect|runtime|slices|sort|strings
          |sync|time)/
      | @v\d | /vendor/ | /rustc[/-] | \blibrary/(?:std|core|alloc)/ | cargo/(?:registry|git)/
      | /node_modules/ | [( ]node:
      | \bat\ (?:javax?|jdk|sun|com\.(?:sun|google|fasterxml)|kotlinx?|scala|clojure|io\.(?:netty|grpc)
          |org\.(?:apache\.commons|eclipse|rocksdb|springframework))\.""",
    re.VERBOSE,
)
# If the command names a main class, the JVM frames of every other organization belong to libraries too.
_ORGANIZATION = r"(?:com|org|io|net)\.\w+"
_MAIN_CLASS = re.compile(rf"({_ORGANIZATION})(?:\.\w+)*\.[A-Z]\w*")
_ORGANIZATION_FRAME = re.compile(rf"\s+at ({_ORGANIZATION})\.")
_TRACE_GAP_LINES_MAX = 8  # a trace has a few lines without a location; a later frame belongs to something else
_LINE_CHARS_MAX = 1_000
_TEXT_CHARS_MAX = 200
_ERROR_WORD = re.compile(r"(?i)(?:error|exception|fatal|panic)\b")


class Frame(NamedTuple):
    path: str
    line: int
    is_library: bool

    def __str__(self) -> str:
        return f"{self.path.rpartition('/')[2]}, line {self.line}"


def _read_frame(found: re.Match[str], organizations: Sequence[str] = ()) -> Frame:
    owner = _ORGANIZATION_FRAME.match(found[0])
    is_foreign = organizations and owner and owner[1] not in organizations
    return Frame(found[1], int(found[2]), is_library=bool(is_foreign or _LIBRARY_FRAME.search(found[0])))


def _choose_frame(inner: Frame | None, outer: Frame | None) -> Frame | None:
    return min(filter(None, (inner, outer)), key=lambda frame: frame.is_library, default=None)


class LastError:
    """Follows the stderr of one process, whose thread or task can die without ending it.

    Attributes:
        message: The last error message, or "". A Python exception takes precedence over a logged error.
    """

    def __init__(self, command: Sequence[str] = ()) -> None:
        self.message = ""
        self._organizations = [found[1] for found in map(_MAIN_CLASS.fullmatch, command) if found]
        self._frame: Frame | None = None
        self._wrapper_frame: Frame | None = None  # Java omits the frames that a cause shares with its wrapper
        self._python_frame: Frame | None = None  # while a traceback is being printed
        self._has_traceback = False
        self._trace_lines_left = 0

    @property
    def frame(self) -> Frame | None:
        """The error's innermost frame in the user's code, or else in a library. None without a stack trace."""
        return _choose_frame(self._frame, self._wrapper_frame)

    @property
    def is_recent(self) -> bool:
        """Whether so few lines have followed the error that they may still belong to its stack trace."""
        return self._trace_lines_left > 0

    @property
    def location(self) -> str:
        """A suffix such as " (node.py, line 3)", unless the message has the location."""
        frame = self.frame
        return f" ({frame})" if frame and f"{frame.path}:{frame.line}:" not in self.message else ""

    @property
    def text(self) -> str:
        return self.message + ("…" if len(self.message) == _TEXT_CHARS_MAX else "") + self.location

    def feed(self, line: str) -> bool:
        """Read a line, and return whether it is part of the last error."""
        line = _GROUP_MARGIN.sub("", line[:_LINE_CHARS_MAX])
        if found := _PYTHON_FRAME.match(line):
            self._python_frame = _choose_frame(_read_frame(found), self._python_frame)
            return False
        if self._python_frame and _EXCEPTION.match(line):
            self._begin(line, self._python_frame)
            self._python_frame = None
            self._has_traceback = True
        elif self._trace_lines_left and (found := next(filter(None, (each.match(line) for each in _FRAMES)), None)):
            self._frame = _choose_frame(self._frame, _read_frame(found, self._organizations))
            self._trace_lines_left = _TRACE_GAP_LINES_MAX
        elif self.message.endswith(":"):  # Rust prints the message on the next line
            self.message += f" {line[:_TEXT_CHARS_MAX].rstrip(':')}"
        elif found := _RUST_PANIC.match(line):
            self._begin(line, _read_frame(found))
        elif found := _RECOVERED_PANIC.search(line):
            self._begin(f"panic: {found[1]}")
        elif not self._has_traceback and ERROR_LINE.match(line):
            self._begin(line)
        else:
            is_other_stack = self._frame is not None and line.startswith("goroutine ")
            self._trace_lines_left = 0 if is_other_stack else max(0, self._trace_lines_left - 1)
            return False
        return True

    def clear(self) -> None:
        self._begin("")

    def _begin(self, line: str, frame: Frame | None = None) -> None:
        self._wrapper_frame = self.frame if line.startswith("Caused by: ") else None
        self.message = line.removeprefix("Caused by: ")[:_TEXT_CHARS_MAX]
        self._frame = frame
        self._trace_lines_left = _TRACE_GAP_LINES_MAX


def quote_last_line(lines: Sequence[str]) -> str:
    """Return an error suffix for a program that has timed out. It has survived any earlier error."""
    line = next((line.strip() for line in reversed(lines) if line.strip()), "")
    if not line:
        return "; it printed no line, or did not flush its output"
    return f'; its last line was "{shorten(line, _TEXT_CHARS_MAX)}"'


def names_error(line: str) -> bool:
    """Return whether a log line is about an error, in any logger's format. The frames of a stack trace are indented."""
    return not line[:1].isspace() and bool(_ERROR_WORD.search(line))
