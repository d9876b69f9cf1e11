"""Opens an input so that it can be read more than once, and decides whether it is a log."""

import gzip
import io
import json
import os
import re
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from itertools import islice
from tempfile import SpooledTemporaryFile
from typing import IO, Final, NamedTuple, cast

from cluster.check.states.lines import LINE_BYTES_MAX
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.text.escaping import COLOR_CODE
from cluster.text.input_files import RECORDING_MAGIC, build_size_error, input_name, stream_input
from cluster.text.input_limits import HISTORY_BYTES_MAX, MIB
from cluster.text.plaintext import GZIP_MAGIC, MIXED_ENCODINGS, mixes_encodings

INSTRUCTIONS: Final = (
    'to check the log of a Raft, have each node print lines such as faultline-state {"faultline_id": 0, '
    '"role": "leader", "term": 3, "voted_for": 0}; `faultline examples DIR` has functions that do. '
    "Include stderr, and give `go test` the option -v"
)
_STATE_LINE: Final = re.compile(rb"faultline[-_]state:?(?:%b|[ \t])*\{" % COLOR_CODE.pattern.encode())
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
_SIGNATURE_BYTES: Final = 4  # enough to recognize gzip data and each encoding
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
        try:
            with self._open_text() as text:
                read_part = partial(text.readline, 2 * LINE_BYTES_MAX)
                for number, line in enumerate(iter(read_part, ""), 1):
                    if mixes_encodings(line, text.encoding):
                        raise UsageError(f"{self.name}:{number}: {MIXED_ENCODINGS}")
                    rest = line
                    while rest and not rest.endswith("\n"):
                        rest = read_part()
                    yield line + ("\n" if rest and rest is not line else "")
        except _DAMAGED_GZIP as error:
            raise UsageError(f"{self.name}: corrupt gzip file ({error})") from None

    @contextmanager
    def _open_text(self) -> Iterator[io.TextIOWrapper]:
        self.file.seek(0)
        stream = self.file
        if _peek_signature(stream).startswith(GZIP_MAGIC):
            stream = cast(IO[bytes], gzip.GzipFile(fileobj=stream, mode="rb"))
        encoding = json.detect_encoding(_peek_signature(stream))
        # Only "\n" ends a line, as for `grep -n`: progress bars print "\r".
        text = io.TextIOWrapper(stream, encoding, errors="replace", newline="\n")
        try:
            yield text
        finally:
            if not text.closed:
                text.detach()  # otherwise the wrapper closes the file

    def _contains(self, pattern: re.Pattern[bytes]) -> bool:
        searched = b""
        with suppress(*_DAMAGED_GZIP), self._open_text() as text:  # the reader reports the damage
            for part in islice(iter(partial(text.read, MIB), ""), _PREAMBLE_BYTES_MAX // MIB):
                chunk = part.encode()
                if not searched and chunk.startswith(RECORDING_MAGIC):
                    break
                searched = searched[-_OVERLAP_BYTES:] + chunk.lower()
                if pattern.search(searched):
                    return True
        return False


def _peek_signature(stream: IO[bytes]) -> bytes:
    signature = stream.read(_SIGNATURE_BYTES)
    stream.seek(0)
    return signature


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
