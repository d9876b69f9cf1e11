"""`ExitLog`: the output of a program whose exit has failed the baseline. Its last line rarely says why."""

# allow-file(prose): finds a failure in the output of test runners

import re
from typing import Final, NamedTuple

from cluster.server_file.model import Server, ServerFile
from cluster.telemetry.event_types.traffic import StderrLogged
from cluster.text.escaping import strip_colors
from cluster.text.plaintext import mask_controls
from cluster.user_systems.app_cells.runs import Run

_EXCERPT_LINES_MAX: Final = 12  # a short traceback, and the report still fits 24 rows
_MESSAGE_LINES_MAX: Final = 5
_FAILED_TEST: Final = re.compile(
    r"\s*--- FAIL: "  # Go
    r"|(?:FAILED|ERROR) \S+\.py\b"  # pytest's summary, which has each error's message
    r"|(?:FAIL|ERROR): \w+ \("  # unittest
    r"|---- \S+ stdout ----"  # Cargo
    r"|\s*not ok \d|\s*● .* › "  # TAP and Jest
)


class ExitLog(NamedTuple):
    """`lines` are masked. `is_complete` is false if a rate or size limit has dropped lines of any program."""

    program: Server
    lines: tuple[str, ...]
    is_complete: bool

    def choose_excerpt(self) -> list[str]:
        """Return the lines about a suite's first failed test, or else the last lines."""
        lines = [line for line in self.lines if line.strip()]
        failures = (index for index, line in enumerate(lines) if _FAILED_TEST.match(line))
        failure = next(failures, None) if self.program.is_suite else None
        if failure is None:
            return lines[-_EXCERPT_LINES_MAX:]
        start = failure
        # `go test -v` prints a test's messages, which it indents, before its result.
        while start > max(0, failure - _MESSAGE_LINES_MAX) and lines[start - 1].startswith(" "):
            start -= 1
        return lines[start : start + _EXCERPT_LINES_MAX]


def read_exit_log(file: ServerFile, run: Run, check: str) -> ExitLog | None:
    """Return None unless an exit has violated the check, and that program has printed something."""
    detail = run.records.violations[check].detail
    if detail is None or detail.exit is None:
        return None
    program = next((server for server in file.servers if server.node in detail.nodes), None)
    if program is None:  # an adapter
        return None
    batches = [item for item in run.items if isinstance(item, StderrLogged)]
    texts = [line.text for batch in batches for line in batch.lines if line.node == program.node]
    if not any(map(str.strip, texts)):
        return None
    lines = tuple(mask_controls(strip_colors(text).expandtabs()) for text in texts)
    return ExitLog(program, lines, is_complete=not any(batch.skipped for batch in batches))
