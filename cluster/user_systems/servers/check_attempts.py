"""Runs the command of a check once, and compares the output of its attempts."""

import asyncio
import os
import re
from collections.abc import Sequence
from typing import NamedTuple

from cluster.check.violation import OK, UNKNOWN, VIOLATED
from cluster.server_file.log_secrets import LogMasker
from cluster.server_file.model import Check
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.event_types.check_output import CheckOutput, Decline, Excerpt
from cluster.text.plaintext import mask_controls
from cluster.user_systems.servers.commands import COMMAND_RUNNER

_OUTPUT_BYTES_MAX = 1 << 20  # of each stream, because a check can print a whole table
# With these limits, both streams fit in one event. The end of a stream has a traceback's error, or a test summary.
_HEAD_LINES = 30
_TAIL_LINES = 20
_LINE_CHARS_MAX = 300
# The last two attempts can be a moment apart, so progress is measured over this share of the wait. A backlog that has
# not moved for `_RECENT_MAX_S` has stopped draining, however long the wait was.
_RECENT_SHARE = 0.25
_RECENT_MAX_S = 10.0
_COUNTDOWN_VALUES_MIN = 3  # two falling numbers could be two IDs
# allow(prose): Python's traceback
_SYNTAX_ERROR = re.compile(r'\s+File ".+", line \d+$')  # Python reports it without the usual first line
# As in `x.py:3: DeprecationWarning: …`, `NOTICE:  …`, `mysql: [Warning] …` and `WARN something`.
_WARNING = re.compile(r"(?i:warning|\bwarn|\bnotice)[]:]|^\W*WARN(?:ING)?\b")
# allow(prose): the lines that Python, PostgreSQL and Node.js add to a warning
_WARNING_DETAIL = re.compile(r"\s|DETAIL:|HINT:|\(Use `node --trace-")
_NUMBER = re.compile(r"\b[0-9]{1,15}\b")  # a longer one is no count


class Attempt(NamedTuple):
    """A check's state and evidence. Only a violation has `output`."""

    state: str
    evidence: str = ""
    output: CheckOutput | None = None

    def describe_error(self) -> str:
        """Return the evidence, and any standard error that it leaves out."""
        if self.output and self.output.stdout.head and self.output.stderr.head:
            return f"{self.evidence}; standard error: {self.output.stderr.summarize()}"
        return self.evidence


async def attempt_check(check: Check, timeout_s: float) -> Attempt:
    program = os.path.basename(check.command[0])
    command = ("/bin/sh", "-c", 'cd "$0" && exec "$@"', check.cwd, *check.command) if check.cwd else check.command
    try:
        async with asyncio.timeout(timeout_s):
            result = await COMMAND_RUNNER.get()(command, check.env, _OUTPUT_BYTES_MAX, separates_streams=True)
    except TimeoutError:
        return Attempt(UNKNOWN, f"{program} did not finish within {timeout_s:g} s (ready_timeout)")
    except OSError as error:
        return Attempt(UNKNOWN, f"cannot execute {program}: {error.strerror}")
    stdout = build_excerpt(result.stdout, check.masked)
    stderr = build_excerpt(result.stderr, check.masked)
    if not result.status and not stdout.head and _has_only_warnings(result.stderr):
        return Attempt(OK)
    output = CheckOutput(stdout, stderr, result.status)
    text = output.findings.summarize()
    if status := result.status:
        ending = f"exited with {status}" if status > 0 else f"was killed by signal {-status}"
        text = f"{text} ({program} {ending})" if text else f"{program} {ending}"
    return Attempt(VIOLATED, text, output) if text else Attempt(OK)


def _has_only_warnings(stderr: bytes) -> bool:
    """Any other line fails a check, because a pipeline such as `cat MISSING | sort` also exits with 0."""
    is_in_warning = False
    for line in filter(str.strip, stderr.decode(errors="replace").splitlines()):
        is_in_warning = bool(_WARNING.search(line) or (is_in_warning and _WARNING_DETAIL.match(line)))
        if not is_in_warning:
            return False
    return True


def build_excerpt(data: bytes, passwords: Sequence[str]) -> Excerpt:
    text = data.decode(errors="replace")
    if len(data) >= _OUTPUT_BYTES_MAX and text.strip():
        text += "…\n[the rest was discarded]"  # the ellipsis also lets a password that was cut in two be masked
    lines = [line for line in mask_passwords(text, passwords).splitlines() if line.strip()]
    log = LogMasker()
    head = tuple(_clean_line(line, log) for line in lines[:_HEAD_LINES])
    rest = lines[_HEAD_LINES:]
    tail = tuple(_clean_line(line, log) for line in rest[-_TAIL_LINES:])
    # allow(prose): Python's traceback
    has_traceback = "Traceback (most recent call last):" in lines or bool(lines and _SYNTAX_ERROR.match(lines[0]))
    return Excerpt(head, len(rest) - len(tail), tail, has_traceback=has_traceback)


def _clean_line(line: str, log: LogMasker) -> str:
    line = log.mask(line).expandtabs().rstrip()
    if len(line) > _LINE_CHARS_MAX:
        line = f"{line.lstrip()[:_LINE_CHARS_MAX]}…"
    return mask_controls(line)


def find_decline(history: Sequence[tuple[float, CheckOutput]]) -> Decline | None:
    """Return how far the output has shrunk, if it still did so at the end. Each has the seconds since the first.

    A check shows a backlog as one line for each job, or as one line with a count, such as "12 jobs are waiting".
    """
    waited_s, last = history[-1]
    # An attempt that could not connect has printed an error, whose length says nothing about the backlog.
    kind = (last.status, bool(last.stdout.head))
    excerpts = {at_s: each.findings for at_s, each in history if (each.status, bool(each.stdout.head)) == kind}
    countdown = _read_countdown(list(excerpts.values()))
    sizes = countdown or [each.line_count for each in excerpts.values()]
    recent_s = min(waited_s * _RECENT_SHARE, _RECENT_MAX_S)
    earlier = [size for at_s, size in zip(excerpts, sizes, strict=True) if at_s <= waited_s - recent_s]
    if not earlier or earlier[-1] <= sizes[-1]:
        return None
    return Decline(max(sizes), sizes[-1], is_number=bool(countdown))


def _read_countdown(excerpts: Sequence[Excerpt]) -> list[int]:
    """Return the first number of each output, if they are single lines in which that number only falls."""
    numbers = []
    for excerpt in excerpts:
        if excerpt.line_count != 1 or not (found := _NUMBER.search(excerpt.head[0])):
            return []
        numbers.append(int(found[0]))
    is_falling = numbers == sorted(numbers, reverse=True)
    return numbers if is_falling and len(set(numbers)) >= _COUNTDOWN_VALUES_MIN else []
