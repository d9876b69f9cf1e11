"""`FailureFiles`: gives each failure a file of its own, across commands.

Two repros show the *same failure* if their program, failed check and setup are equal, apart from measured times. For
example, a sweep saves a failure as `a.json`, and then replaces that *draft* with the shrunk run. The same sweep again
finds `a.json` taken by another setup, and saves its draft as `a.2.json`. Its shrunk run is the failure in `a.json`, so
it goes there, and the draft is deleted.

Invariant: a command deletes only its own drafts, and replaces only those or a repro of the same failure.
"""

import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from cluster.sim.repros.repro_format import REPRO_BYTES_MAX
from cluster.text.output_files import is_replaceable, list_numbered_paths, save_new_output, write_output
from cluster.text.output_marks import OutputKind, identify_output


class _Program(msgspec.Struct, frozen=True):
    command: str = ""
    options: tuple[str, ...] = ()


class _Finding(msgspec.Struct, frozen=True):
    check: str = ""
    code: str = ""


class _Failure(msgspec.Struct, frozen=True):
    """The fields that identify a failure, in a repro of any kind and version."""

    setup: dict[str, Any]
    monitor: str = ""
    finding: _Finding | None = None
    program: _Program | None = None


class FailureFiles:
    """The repros that one command saves. A recording can take a repro's place, but no two show the same failure."""

    def __init__(self) -> None:
        self._drafts: set[Path] = set()

    def save(self, default: Path, content: bytes, previous: str = "") -> Path:
        """Save a failure as `default` or a numbered variant, and return the path. Raise `OSError` on error.

        `previous` is the path that this method last returned for the failure.
        """
        default.parent.mkdir(parents=True, exist_ok=True)
        path = _find_same_failure(default, content)
        if path is None and Path(previous) in self._drafts and _is_intact(Path(previous), content):
            path = Path(previous)
        if path is None:
            path = save_new_output(filter(_has_room_for_page, list_numbered_paths(default)), content)
            self._drafts.add(path)
            return path
        write_output(path, content)
        if path != Path(previous):
            self._drafts.discard(path)  # two failures of this command may now share it
            self.discard(previous)
        return path

    def discard(self, file: str) -> None:
        """Delete a repro, if this command has created it for one failure alone."""
        path = Path(file)
        if path not in self._drafts:
            return
        self._drafts.remove(path)
        with suppress(OSError):  # it is then only a second repro of the same bug
            path.unlink()


def _is_intact(draft: Path, content: bytes) -> bool:
    kind = identify_output(content)
    return kind is not None and is_replaceable(draft, kind)


def _has_room_for_page(repro: Path) -> bool:
    """If the page had to move on alone, it would take the name of the next repro's page."""
    return is_replaceable(repro.with_suffix(".html"), OutputKind.PAGE)


def _find_same_failure(default: Path, content: bytes) -> Path | None:
    numbered = re.compile(rf"{re.escape(default.stem)}(\.\d+)?{re.escape(default.suffix)}")
    names = sorted(filter(numbered.fullmatch, os.listdir(default.parent)))
    if not names or identify_output(content) is not OutputKind.REPRO:
        return None
    failure = _identify_failure(content)
    for path in map(default.with_name, names):
        if _has_room_for_page(path) and _read_failure(path) == failure:
            return path
    return None


def _identify_failure(content: bytes) -> _Failure:
    failure = msgspec.json.decode(content, type=_Failure)
    # `app` measures these in its run without faults, so any edit of the application changes them slightly.
    failure.setup.pop("duration_us", None)
    if isinstance(options := failure.setup.get("options"), dict):
        options.pop("baseline", None)
    return failure


def _read_failure(path: Path) -> _Failure | None:
    with suppress(OSError, msgspec.DecodeError):
        if path.is_file() and path.stat().st_size <= REPRO_BYTES_MAX and is_replaceable(path, OutputKind.REPRO):
            return _identify_failure(path.read_bytes())
    return None
