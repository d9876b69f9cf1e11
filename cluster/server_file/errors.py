"""The error for an invalid key in a server file."""

from cluster.core.errors import UsageError
from cluster.text.escaping import escape_line
from cluster.text.phrases import shorten

_QUOTED_CHARS_MAX = 60


class ServerFileError(UsageError):
    """A server file is invalid. `key` is the dotted key at fault, such as "server.etcd.command"."""

    def __init__(self, path: str, key: str, reason: str) -> None:
        super().__init__(escape_line(f"{path}: {key[: 2 * _QUOTED_CHARS_MAX]}: {reason}"))
        self.key = key
        self.reason = reason


def quote(text: str) -> str:
    """Quote a value from the file for an error message, shortening it if necessary."""
    return repr(shorten(text, _QUOTED_CHARS_MAX))
