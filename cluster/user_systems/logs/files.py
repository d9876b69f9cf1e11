"""Opens an input so that it can be read more than once, and decides whether it is a log."""

import codecs
import gzip
import os
import re
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from tempfile import SpooledTemporaryFile
from typing import IO, Final, NamedTuple

from cluster.check.states.lines import LINE_BYTES_MAX
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.input_files import RECORDING_MAGIC, build_size_error, input_name, stream_input
from cluster.text.input_limits import HISTORY_BYTES_MAX, MIB
from cluster.text.plaintext import GZIP_MAGIC

INSTRUCTIONS: Final = (
    'to check the log of a Raft, have each node print lines such as faultline-state {"faultline_id": 0, '
    '"role": "leader", "term": 3, "voted_for": 0}; `faultline examples DIR` has functions that do. '
    "Include stderr, and give `go test` the option -v"
)
_STATE_LINE: Final = re.compile(rb"faultline[-_]state:?(?:\x1b\[[\d;:]*m|[ \t])*\{")
_INVOCATION: Final = re.compile(rb"""[:"']invoke\b|\b\d+\s+invoke\s""")  # every history has one
# An invocation in the syntax of a history, also inside a JSON string. A program's own output can have the bare word.
_OPERATION: Final = re.compile(
    rb"(?:\d|\\t)\s*:invoke(?:\s|\\t)+:\w|:type\s+:invoke\b|\d\tinvoke\t\w"
    rb'|"type\\?"\s*:\s*\\?":?invoke\\?"[^{}]{0,500}"(?:process|f)\\?"'
    rb'|"(?:process|f)\\?"[^{}]{0,500}"type\\?"\s*:\s*\\?":?invoke\\?"'
)
_REPRO: Final = re.compile(rb'"format":\s*"faultline repro')
_PREAMBLE_BYTES_MAX: Final = 64 * MIB  # nodes report as they start, so a large history need not be searched to its end
_OVERLAP_BYTES: Final = 64
_DAMAGED_GZIP: Final = (gzip.BadGzipFile, EOFError, zlib.error)


class Input(NamedTuple):
    """A file, or a copy of a pipe's contents."""

    name: str
    file: IO[bytes]
    is_copy: bool

    def read_copy(self) -> bytes | None:
        self.file.seek(0)
        return self.file.read() if self.is_copy else None

    @property
    def has_state_lines(self) -> bool:
        return self._contains(_STATE_LINE)

    @property
    def may_be_history(self) -> bool:
        return self._contains(_INVOCATION)

    @property
    def has_operations(self) -> bool:
        return self._contains(_OPERATION)

    @property
    def may_be_repro(self) -> bool:
        return self._contains(_REPRO)

    @property
    def is_other_text(self) -> bool:
        self.file.seek(0)
        start = self.file.read(1_024)
        return not self.may_be_history and b"\0" not in start and not start.startswith(RECORDING_MAGIC)

    def read_lines(self) -> Iterator[str]:
        """Yield the lines with their line breaks. A very long line is truncated, but stays too long for a state."""
        file = self._rewind()
        read_part = partial(file.readline, 2 * LINE_BYTES_MAX)
        try:
            for line in iter(read_part, b""):
                rest = line
                while rest and not rest.endswith(b"\n"):
                    rest = read_part()
                yield line.decode(errors="replace") + ("\n" if rest and rest is not line else "")
        except _DAMAGED_GZIP as error:
            raise UsageError(f"{self.name}: corrupt gzip file ({error})") from None

    def _rewind(self) -> IO[bytes] | gzip.GzipFile | codecs.StreamRecoder:
        self.file.seek(0)
        start = self.file.read(len(GZIP_MAGIC))
        self.file.seek(0)
        if start in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE):  # as PowerShell's `>` writes
            return codecs.EncodedFile(self.file, "utf-8", "utf-16", errors="replace")
        return gzip.GzipFile(fileobj=self.file, mode="rb") if start == GZIP_MAGIC else self.file

    def _contains(self, pattern: re.Pattern[bytes]) -> bool:
        file = self._rewind()
        text = b""
        with suppress(*_DAMAGED_GZIP):  # the reader reports it
            while file.tell() < _PREAMBLE_BYTES_MAX and (chunk := file.read(MIB)):
                if not text and chunk.startswith(RECORDING_MAGIC):
                    break
                text = text[-_OVERLAP_BYTES:] + chunk.lower()
                if pattern.search(text):
                    return True
        return False


@contextmanager
def open_input(path: str) -> Iterator[Input]:
    """Open a file, a pipe or standard input ("-"). Raise `UsageError` if it is unreadable."""
    name = input_name(path)
    with ExitStack() as stack:
        if path != "-" and os.path.isfile(path) and os.access(path, os.R_OK):
            yield Input(name, stack.enter_context(open(path, "rb")), is_copy=False)
            return
        copy = stack.enter_context(SpooledTemporaryFile(16 * MIB))
        is_log = False
        for chunk in stream_input(path, HISTORY_BYTES_MAX):
            is_log = is_log or (copy.tell() < _PREAMBLE_BYTES_MAX and bool(_STATE_LINE.search(chunk)))
            if not is_log and copy.tell() + len(chunk) > HISTORY_BYTES_MAX:
                raise build_size_error(name, HISTORY_BYTES_MAX)
            try:
                copy.write(chunk)
            except OSError as error:
                raise EnvironmentFailed(f"cannot copy {name} to a temporary file: {error.strerror}") from None
        yield Input(name, copy, is_copy=True)
