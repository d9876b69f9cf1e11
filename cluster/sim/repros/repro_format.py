"""What the two kinds of repro file share: the version, the size limits, and the first steps of reading one.

A repro is of a user's system if it has a `program`, and otherwise of the built-in cluster. Each kind has its own
`migrations`, which list what each version added.

Invariant: this module does not import the built-in simulator, which the repro of a user's system does not need.
"""

import re
from typing import Any, Final, NamedTuple

import msgspec

from cluster.core.errors import NewerFormat, UsageError
from cluster.text.documents import DocumentError, decode_json
from cluster.text.plaintext import TextDecodeError, decode_text

VERSION: Final = 15
FORMAT: Final = f"faultline repro {VERSION}"
REPRO_BYTES_MAX: Final = 64 * 1024 * 1024
RECORDING_BYTES_MAX: Final = 8 * 1024 * 1024  # before compression
_ANY_FORMAT = re.compile(r"faultline repro ([1-9][0-9]{0,5})\Z")  # allow(prose): the name of the file format

Document = dict[str, Any]


class _Header(msgspec.Struct):
    format: str


class _Tables(msgspec.Struct):
    """The parts of a document in which a migration looks up keys."""

    setup: Document
    plan: Document | None = None
    program: Document | None = None
    dependencies: Document | None = None


class StoredRepro(NamedTuple):
    """A repro as it is in its file, before any migration."""

    document: Document
    version: int

    @property
    def is_of_program(self) -> bool:
        """Whether it is of a user's message nodes or servers."""
        return self.document.get("program") is not None

    @property
    def is_of_servers(self) -> bool:
        return self.document.get("dependencies") is not None


def parse_repro(data: bytes, name: str) -> StoredRepro:
    """Parse a repro in any common text encoding. `name` is the file name for error messages.

    Raise `NewerFormat` if the file's version is too new for this release, and `UsageError` if the file is invalid.
    """
    try:
        document = decode_json(decode_text(data), dict[str, Any])
    except TextDecodeError as error:
        raise _build_error(f"{name}:{error.line}", error.reason) from None
    except DocumentError as error:
        raise _build_error(error.location(name), error.reason) from error
    written_as = " ".join(convert_document(document, _Header, name).format.split())
    found = _ANY_FORMAT.match(written_as)
    if found is None:
        raise _build_error(name, f"its format is {written_as!r}, not {FORMAT!r}")
    version = int(found[1])
    if version > VERSION:
        raise NewerFormat(name, "repro", version, VERSION)
    convert_document(document, _Tables, name)
    return StoredRepro(document, version)


def convert_document[T](document: Document, kind: type[T], name: str) -> T:
    """Return a document as `kind`. Raise `UsageError` if a field is missing or invalid."""
    try:
        return msgspec.convert(document, kind, str_keys=True)
    except msgspec.ValidationError as error:
        raise _build_error(name, str(error)) from None


def add_defaults(table: Document, **defaults: object) -> Document:
    return defaults | table


def _build_error(location: str, reason: str) -> UsageError:
    return UsageError(f"{location}: not a faultline repro file: {reason}")
