"""Maelstrom's error codes."""

from enum import IntEnum
from typing import Any


class ErrorCode(IntEnum):
    TIMEOUT = 0
    NODE_NOT_FOUND = 1
    NOT_SUPPORTED = 10
    TEMPORARILY_UNAVAILABLE = 11
    MALFORMED_REQUEST = 12
    CRASH = 13
    ABORT = 14
    KEY_DOES_NOT_EXIST = 20
    KEY_ALREADY_EXISTS = 21
    PRECONDITION_FAILED = 22
    TXN_CONFLICT = 30


_NAMES = {code.value: code.name.lower().replace("_", "-") for code in ErrorCode}


def is_definite(code: int) -> bool:
    """Return whether the code guarantees that the operation never takes effect."""
    return code in _NAMES and code not in (ErrorCode.TIMEOUT, ErrorCode.CRASH)


def describe_code(code: int) -> str:
    return f"error {code} ({_NAMES[code]})" if code in _NAMES else f"error {code}"


def error_body(code: ErrorCode, text: str) -> dict[str, Any]:
    return {"type": "error", "code": code.value, "text": text}
