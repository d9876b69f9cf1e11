"""Finds the flags of a JSON response, by which many APIs report an error under the status 200."""

import re
from typing import Final

import msgspec

_FLAGS_MAX: Final = 4  # more are a record's data, and not the result of the request
_FLAG_NAME: Final = re.compile(r"[A-Za-z_]{1,30}")  # any other key is data, such as an ID
_ERROR_KEYS: Final = ("error", "errors", "err", "exception")
_NO_ERROR: Final = (b"null", b"false", b'""', b"[]", b"{}", b"0")
_MAY_HAVE_FLAGS: Final = re.compile(rb'(?i)true|false|"e(?:rr|xception)')
_DECODER: Final = msgspec.json.Decoder(dict[str, msgspec.Raw])


def describe_flags(body: bytes) -> str:
    """Return `with error, ok=false` for `{"ok": false, "error": "no session"}`, or "" if the body has no flags."""
    if not _MAY_HAVE_FLAGS.search(body):
        return ""
    try:
        fields = _DECODER.decode(body)
    except ValueError, RecursionError:  # it is no object, or only the start of one
        return ""
    errors = []
    booleans = []
    for name in sorted(fields):
        value = bytes(fields[name])
        if name.lower() in _ERROR_KEYS:
            if value not in _NO_ERROR:
                errors.append(name)
        elif value in (b"true", b"false") and _FLAG_NAME.fullmatch(name):
            booleans.append(f"{name}={value.decode()}")
    flags = errors + booleans if len(booleans) <= _FLAGS_MAX else errors
    return f"with {', '.join(flags)}" if flags else ""
