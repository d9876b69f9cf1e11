"""Finds when the TLS certificates of a server file were issued, so that its servers can see a later date.

That date depends only on the files, so a seed gives the same run on every day.
"""

import base64
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from cluster.server_file.model import Server

_SUFFIXES: Final = (".pem", ".crt", ".cert", ".cer")
_WORD: Final = re.compile(r"[\w./+@~-]+")
# allow(prose): RFC 7468 fixes these words
_CERTIFICATE: Final = re.compile(r"-----BEGIN CERTIFICATE-----([^-]+)-----END")
_VALIDITY: Final = re.compile(rb"\x30[\x1e\x20]\x17\x0d(\d{12})Z")  # in DER, the sequence that begins with notBefore
_FILE_BYTES_MAX: Final = 256 * 1024  # a larger file is no configuration
_CERTIFICATES_MAX: Final = 20  # a path with more is the machine's trust store, which must not change the date


def find_latest_issue_s(server: Server, cwd: str) -> int:
    """Return the latest start of validity among the PEM certificates of an expanded server, or 0.

    Its table must contain or name a certificate, its directory, or a file that names it.
    """
    variables = [value for name, value in server.env.items() if name != "PATH"]
    text = "\n".join((*server.command, *server.init, *variables, *server.files.values()))
    dates = list(_list_dates(text))
    for word in set(_WORD.findall(text)):
        found = [date for each in _read_related(Path(cwd, word), cwd) for date in _list_dates(each)]
        if len(found) <= _CERTIFICATES_MAX:
            dates += found
    return max(dates, default=0)


def _read_related(path: Path, cwd: str) -> Iterator[str]:
    """Yield the text of a file, and of the certificate files that it names or that a directory holds."""
    text = _read(path)
    yield text
    names = {word for word in _WORD.findall(text) if word.endswith(_SUFFIXES)}
    paths = {Path(folder, name) for name in names for folder in (cwd, path.parent)}
    with suppress(OSError):
        paths.update(each for each in path.iterdir() if each.suffix in _SUFFIXES)
    yield from map(_read, paths)


def _read(path: Path) -> str:
    with suppress(OSError):
        if os.path.isfile(path) and 0 < path.stat().st_size <= _FILE_BYTES_MAX:  # a file in /proc has no size
            return path.read_text(encoding="utf-8", errors="replace")
    return ""


def _list_dates(text: str) -> Iterator[int]:
    for body in _CERTIFICATE.findall(text):
        with suppress(ValueError):
            if validity := _VALIDITY.search(base64.b64decode(body)):
                yield int(datetime.strptime(validity[1].decode(), "%y%m%d%H%M%S").replace(tzinfo=UTC).timestamp())
