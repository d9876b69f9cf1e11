"""Tampers with records: removes, duplicates or moves a line, and can rebuild a ledger's hash chain to hide that."""

from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec

from scenarios.record_writer import GENESIS_HASH, digest, encode

Touch = Callable[[list[bytes], int], list[bytes]]


def _gone(lines: list[bytes], at: int) -> list[bytes]:
    return lines[:at] + lines[at + 1 :]


def _twice(lines: list[bytes], at: int) -> list[bytes]:
    return lines[: at + 1] + lines[at:]


def _moved(lines: list[bytes], at: int) -> list[bytes]:
    return [*_gone(lines, at), lines[at]]


TOUCHES: dict[str, Touch] = {"gone": _gone, "twice": _twice, "moved": _moved}


def tampered_versions(file: Path) -> Iterator[tuple[str, bytes]]:
    """Return named modifications: the last line removed, a middle line duplicated, the first line moved to the end."""
    lines = file.read_bytes().splitlines(keepends=True)
    for at, what in ((len(lines) - 1, "gone"), (len(lines) // 2, "twice"), (0, "moved")) if lines else ():
        changed = b"".join(TOUCHES[what](lines, at))
        if changed != b"".join(lines):
            yield f"line {at + 1} {what}", changed


def rechained(lines: list[bytes]) -> bytes:
    """Return the ledger with a rebuilt, valid hash chain."""
    before, made = GENESIS_HASH, b""
    for number, line in enumerate(lines):
        fields = {**msgspec.json.decode(line), "seq": number, "prev_sha": before}
        made += encode(fields)
        before = digest(encode(fields))
    return made
