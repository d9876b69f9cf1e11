"""Opens a client history from a file, standard input, a string or a recording."""

import re
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from cluster.check.formats import detect_format, jsonl, parse_entries
from cluster.check.formats.entry import HistoryEntry, Malformed, SkipReasons
from cluster.check.formats.line_limits import LineLimits
from cluster.core.errors import UsageError
from cluster.text.input_files import RECORDING_MAGIC, read_input, starts_with
from cluster.text.input_limits import HISTORY_BYTES_MAX
from cluster.text.plaintext import TextDecodeError, decode_text
lazy from cluster.lab.session.playback import Recording
lazy from cluster.reports.skips import INCOMPLETE_FILE
lazy from cluster.telemetry.events import LabOpened

TEXT_SOURCE_NAME = "history"  # in messages, the name of a history that is not in a file
_JEPSEN_MAGIC = b"JEPSEN"  # magic bytes of test.jepsen
# Files in a Jepsen store directory, in order of preference.
_JEPSEN_HISTORY_FILES = ("history.edn", "history.txt", "jepsen.log")
# Maelstrom records an error response as `[:name "text"]`.
_MAELSTROM_ERROR = re.compile(
    r'\[:(?:key-does-not-exist|precondition-failed|temporarily-unavailable|not-supported|txn-conflict) (?:"|nil)'
)


class RecordedWorkload(NamedTuple):
    """The workload and consistency models stored in a recording. Both are empty if faultline's own nodes ran."""

    workload: str = ""
    consistency: tuple[str, ...] = ()
    is_complete: bool = True  # False if the recording is cut off or damaged


class OpenHistory(NamedTuple):
    """A history whose entries are parsed on demand."""

    path: str  # "" if the history is not read from a file
    entries: Iterator[HistoryEntry]
    skipped: SkipReasons  # why input was skipped; it grows as `entries` is consumed
    recorded_workload: RecordedWorkload | None  # None unless the source is a recording
    parser: Iterator[HistoryEntry]  # the original `entries`, kept for `close` in case a caller wraps `entries`
    is_jepsen: bool = False  # whether the history is in one of Jepsen's formats
    is_maelstrom: bool = False  # whether it also has an error that only Maelstrom's clients record

    def close(self) -> None:
        """Free the text of a partly read history."""
        if isinstance(self.parser, Generator):
            self.parser.close()

    @property
    def is_incomplete_recording(self) -> bool:
        return self.recorded_workload is not None and not self.recorded_workload.is_complete

    @property
    def display_name(self) -> str:
        return source_name(self.path) or TEXT_SOURCE_NAME


def source_name(path: str) -> str:
    """Return the name of a history file for messages."""
    return "standard input" if path == "-" else path


def open_history_file(
    path: str, format_name: str, warn: Callable[[str], None], *, names_servers: bool = False, data: bytes | None = None
) -> OpenHistory:
    """Open a history file or a recording, or standard input if `path` is "-".

    If `format_name` is "", detect the format. The input text is freed after the last entry has been read.
    """
    if Path(path).is_dir():
        inside = next((str(file) for name in _JEPSEN_HISTORY_FILES if (file := Path(path, name)).is_file()), "")
        raise UsageError(f"{path} is a directory{f': check {inside} instead' if inside else ', not a history file'}")
    if path != "-" and starts_with(path, RECORDING_MAGIC):
        skipped = SkipReasons()
        entries, recorded_workload = _read_recording(path, skipped, warn, names_servers=names_servers)
        return OpenHistory(path, entries, skipped, recorded_workload, parser=entries)
    data = read_input(path, HISTORY_BYTES_MAX, LineLimits().check, data)
    if data.startswith(RECORDING_MAGIC):
        if path == "-" or not Path(path).is_file():
            raise UsageError("a recording cannot be read from standard input or a pipe: pass its file name")
        raise UsageError(f"{path} is a compressed recording: decompress it first")
    if data.startswith(_JEPSEN_MAGIC):
        raise Malformed(1, "Jepsen's binary format is not supported: check history.edn in the same directory")
    text = _decode(data, format_name)
    format_name = format_name or detect_format(text)
    # In the other formats, a cut record is a syntax error. Here, `:ok :read 12` may have been `:ok :read 123`.
    if format_name == "jepsen-log" and not text.rstrip(" \t").endswith(("\n", "\r")):
        warn(f"{source_name(path)}: the last line has no line break, so the file may be truncated")
    return open_history_text(text, format_name)._replace(path=path)


def open_history_text(text: str, format_name: str) -> OpenHistory:
    """Open the history in `text`. If `format_name` is "", detect the format."""
    skipped = SkipReasons()
    format_name = format_name or detect_format(text)
    entries = parse_entries(text, format_name, skipped)
    is_jepsen = format_name != "jsonl"
    is_maelstrom = is_jepsen and _MAELSTROM_ERROR.search(text) is not None
    return OpenHistory("", entries, skipped, None, parser=entries, is_jepsen=is_jepsen, is_maelstrom=is_maelstrom)


def _decode(data: bytes, format_name: str) -> str:
    """Decode a history. Tolerate invalid bytes in a Jepsen log, which also contains other programs' output.

    The log parser still rejects invalid bytes inside an operation.
    """
    try:
        return decode_text(data)
    except TextDecodeError:
        text = decode_text(data, keep_invalid=True)
        with suppress(Malformed):
            if (format_name or detect_format(text)) == "jepsen-log":
                return text
        raise


def _read_recording(
    path: str, skipped: SkipReasons, warn: Callable[[str], None], *, names_servers: bool
) -> tuple[Iterator[HistoryEntry], RecordedWorkload]:
    """Return a recording's client history, and its workload and consistency models.

    A recording has no text lines, so each entry's position serves as its line number.
    """
    with closing(Recording(path)) as recording:
        if recording.history_gaps:
            raise UsageError(f"{recording.damage_warning}: a history with gaps cannot be checked")
        for warning in recording.list_warnings():
            if warning.code == INCOMPLETE_FILE:
                warn(warning.text)
        first = recording.event(0) if recording.event_count else None
        run = (
            RecordedWorkload(first.workload, first.consistency) if isinstance(first, LabOpened) else RecordedWorkload()
        )
        run = run._replace(is_complete=recording.is_complete)
        servers = first.servers if names_servers and isinstance(first, LabOpened) else ()
        names = {server.node: server.name for server in servers}
        lines = (replace(line, node=names[line.node]) if line.node in names else line for line in recording.history())
        return iter(list(jsonl.entries_of_recording(lines, skipped))), run
