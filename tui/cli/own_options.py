"""Interprets the options of `faultline own`, including Maelstrom's spellings, and locates the program and its logs."""

from __future__ import annotations

import os
import re
import secrets
import shlex
import shutil
import time
from pathlib import Path

import click

from cluster.commands.quantities import read_duration, read_number
from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.core.types import MS, NODES_MAX, SECOND, Micros, NodeId, is_node_id
from cluster.maelstrom.nemesis import NEMESES
from tui.cli.user_paths import state_home

DEFAULT_NODES = 5
RUNS_KEPT = 50  # log directories to keep, one per run

_LATENCY_MAX_US: Micros = 60 * SECOND
_CLIENTS = re.compile(r"([0-9]{1,6})(n?)\Z")
_RUN_NAME = re.compile(r"[0-9]{8}-[0-9]{6}-[0-9a-f]{4}\Z")


class Latency(click.ParamType[Micros]):
    """A delay such as `100ms`, where a plain number is in milliseconds, converted to microseconds."""

    name = "duration"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> Micros:
        text = str(value)[:40]
        number = read_number(text)
        latency_us = read_duration(text) if number is None else round(number * MS)
        if latency_us is None or not 0 <= latency_us <= _LATENCY_MAX_US:
            self.fail(f"expected a delay from 0 to 60s, such as 100ms, got {text!r}", param, ctx)
        return latency_us


def parse_nodes(count: int | None, names: str) -> tuple[NodeId, ...]:
    """Return the node IDs from `--node-count` and `--nodes`, which is a count or a list."""
    names = names.strip().lower()
    if not names:
        return tuple(f"n{number}" for number in range(count or DEFAULT_NODES))
    if names.isascii() and names.isdigit():
        if not 1 <= int(names[:9]) <= NODES_MAX:
            raise UsageError(f"--nodes: a lab must have 1 to {NODES_MAX} nodes, not {names[:20]}")
        nodes = tuple(f"n{number}" for number in range(int(names)))
    else:
        nodes = tuple(names.replace(",", " ").split())
    for node in nodes or (names,):
        if node != "n0" and not is_node_id(node):
            raise UsageError(f"--nodes: invalid node ID {node[:40]!r}; use n and a number, as in n1,n2,n3")
    if len(set(nodes)) < len(nodes):
        raise UsageError(f"--nodes: {next(node for node in nodes if nodes.count(node) > 1)} is listed twice")
    if count is not None and count != len(nodes):
        raise UsageError(f"--node-count is {count}, but --nodes has {len(nodes)}; pass only one of them")
    return nodes


def parse_clients(text: str, nodes: int) -> int:
    """Return the number of clients from `--clients`: a count, or a count per node such as `2n`."""
    found = _CLIENTS.match(text.strip().lower())
    if found is None:
        raise UsageError(f"--clients: expected a number, or a number per node such as 2n, got {text[:40]!r}")
    return int(found[1]) * (nodes if found[2] else 1)


def parse_availability(text: str) -> float:
    """Return the required ratio of successful operations, or 0 if there is no requirement."""
    word = text.strip().lower()
    ratio = {"": 0.0, "total": 1.0}.get(word, read_number(word[:40]))
    if ratio is None or (word and not 0 < ratio <= 1):
        raise UsageError(f"--availability: expected 'total' or a ratio above 0 and up to 1, got {text[:40]!r}")
    return ratio


def parse_nemesis(text: str, nodes: int) -> tuple[str, ...]:
    """Return the kinds of fault that `--nemesis` lists, or () for "none"."""
    kinds = tuple(dict.fromkeys(text.lower().replace(",", " ").split()))
    if kinds == ("none",):
        return ()
    for kind in kinds:
        if kind not in NEMESES:
            hint = did_you_mean(kind, NEMESES) or f" (choose from {', '.join(NEMESES)})"
            raise UsageError(f"--nemesis: unknown fault {kind[:40]!r}{hint}")
    if "partition" in kinds and nodes < 2:
        raise UsageError("--nemesis partition needs at least 2 nodes")
    return kinds


def parse_leader(text: str) -> tuple[str, str]:
    """Return the message type and the term field of `--leader TYPE[.FIELD]`."""
    if not text:
        return "", "term"
    kind, dot, field = text.strip().partition(".")
    if not kind or (dot and not field.replace("-", "_").isidentifier()):
        raise UsageError(f"--leader: expected TYPE or TYPE.FIELD, such as append_entries.term, got {text[:40]!r}")
    return kind, field


def resolve_command(words: list[str]) -> tuple[bytes, ...]:
    """Return the command line of a node. Raise `UsageError` if its program is missing or not executable.

    Unlike in a shell, a file in the current directory needs no `./`.
    """
    if not words or not words[0]:
        raise UsageError("no program given; for example: faultline own ./node.py -w echo")
    name = words[0]
    if name.endswith(".toml"):
        raise UsageError(f"{name} is not a program; pass one that speaks the Maelstrom protocol on stdin and stdout")
    if "/" not in name and os.path.isfile(name) and (os.access(name, os.X_OK) or not shutil.which(name)):
        name = f"./{name}"
    if " " in name.strip() and not os.path.exists(name) and not shutil.which(name):
        raise UsageError(f"program not found: {name!r}; if this includes arguments, pass them as separate words")
    if "/" not in name:
        if not shutil.which(name):
            raise UsageError(f"program not found: {name} is neither in the current directory nor on PATH")
    elif not os.path.exists(name):
        raise UsageError(f"program not found: {name} does not exist")
    elif os.path.isdir(name):
        raise UsageError(f"{name} is a directory; pass the program's file")
    elif not os.access(name, os.X_OK):
        raise UsageError(
            f"{name} is not executable; run chmod +x {shlex.quote(name)}, or put its interpreter before it"
        )
    elif _has_crlf_shebang(name):
        raise UsageError(f"{name} has Windows line endings, which break its #! line; convert it to LF")
    return tuple(map(os.fsencode, (name, *words[1:])))


def _has_crlf_shebang(path: str) -> bool:
    if not os.path.isfile(path) or not os.access(path, os.R_OK):
        return False
    with open(path, "rb") as file:
        first_line = file.readline(256)
    return first_line.startswith(b"#!") and first_line.endswith(b"\r\n")


def user_python_path() -> bytes:
    """Return PYTHONPATH as it was before the launcher of a source checkout replaced it."""
    return os.environb.get(b"FAULTLINE_PYTHONPATH", os.environb.get(b"PYTHONPATH", b""))


def create_log_dir() -> str:
    """Create a directory for the nodes' logs, and remove the oldest ones. Return "" if that is impossible."""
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
    for old in sorted(path for path in parent.iterdir() if _RUN_NAME.match(path.name))[:-RUNS_KEPT]:
        shutil.rmtree(old, ignore_errors=True)
