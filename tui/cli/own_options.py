"""Parses the options of `faultline own` and creates its log directories.

The command tests a user's own node program. It accepts option values in the syntax of Jepsen's Maelstrom, such as
`--availability total`.
"""

from __future__ import annotations

import re
import secrets
import shutil
import time
from pathlib import Path

import click

from cluster.commands.quantities import parse_duration, parse_number
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros
from cluster.maelstrom.nemesis import NEMESIS_KINDS
from tui.cli.user_paths import state_home

LOG_DIRS_KEPT = 50  # each run has its own log directory, and only this many of the newest are kept

_LATENCY_MAX_US: Micros = 60 * SECOND
_LOG_DIR_NAME = re.compile(r"[0-9]{8}-[0-9]{6}-[0-9a-f]{4}\Z")


class Latency(click.ParamType[Micros]):
    """A delay such as `100ms`, where a plain number is in milliseconds, converted to microseconds."""

    name = "duration"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> Micros:
        text = str(value)[:40]
        number = parse_number(text)
        latency_us = parse_duration(text) if number is None else round(number * MS)
        if latency_us is None or not 0 <= latency_us <= _LATENCY_MAX_US:
            self.fail(f"expected a delay from 0 to 60s, such as 100ms, got {text!r}", param, ctx)
        return latency_us


def parse_availability(text: str) -> float:
    """Return the required ratio of successful operations, or 0 if there is no requirement."""
    word = text.strip().lower()
    ratio = {"": 0.0, "total": 1.0}.get(word, parse_number(word[:40]))
    if ratio is None or (word and not 0 < ratio <= 1):
        raise UsageError(f"--availability: expected 'total' or a ratio greater than 0 and at most 1, got {text[:40]!r}")
    return ratio


def parse_nemesis(text: str) -> tuple[str, ...]:
    """Return the kinds of fault that `--nemesis` lists, or () for "none"."""
    kinds = tuple(dict.fromkeys(text.lower().replace(",", " ").split()))
    if kinds == ("none",):
        return ()
    for kind in kinds:
        if kind not in NEMESIS_KINDS:
            hint = did_you_mean(kind, NEMESIS_KINDS) or f" (choose from {', '.join(NEMESIS_KINDS)})"
            raise UsageError(f"--nemesis: unknown fault {kind[:40]!r}{hint}")
    return kinds


def check_nemesis(kinds: tuple[str, ...], node_count: int) -> None:
    """Raise `UsageError` if there are too few nodes for one of the faults."""
    if "partition" in kinds and node_count < 2:
        raise UsageError("--nemesis partition needs at least 2 nodes")


def create_log_dir() -> str:
    """Create a directory for this run's node logs, and remove the oldest log directories.

    Return the new directory's path, or "" if it cannot be created.
    """
    home = state_home()
    if home is None:
        return ""
    directory = home / "own" / f"{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(2)}"
    try:
        directory.parent.mkdir(mode=0o700, exist_ok=True)
        directory.mkdir(mode=0o700)
        _remove_old_logs(directory.parent)
    except OSError:
        return ""
    return str(directory)


def _remove_old_logs(parent: Path) -> None:
    for old in sorted(path for path in parent.iterdir() if _LOG_DIR_NAME.match(path.name))[:-LOG_DIRS_KEPT]:
        shutil.rmtree(old, ignore_errors=True)
