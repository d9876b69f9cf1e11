"""Parses the options of `faultline own` and creates its log directories.

The command accepts option values in the syntax of Jepsen's Maelstrom, such as `--availability total`.
"""

import re
import secrets
import time
from collections.abc import Container, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import click

from cluster.commands.quantities import parse_duration, parse_number
from cluster.core.errors import UsageError
from cluster.core.types import MS, NODES_MAX, SECOND, Micros, NodeId
from cluster.runtime.retention import list_results, remove_oldest
from cluster.text.input_files import read_text
from cluster.text.output_files import check_output
from cluster.text.output_marks import OutputKind
from cluster.user_systems.nemesis import check_kinds, resolve_kinds
from cluster.user_systems.programs.options import PYTHON_NAME, parse_nodes
from cluster.user_systems.targets import MESSAGE_NODES
from tui.cli.completers import complete
from tui.cli.exits import GOOD, INTERRUPTED, print_error
from tui.cli.option_groups import GroupedCommand
from tui.cli.user_paths import state_home

# Of the earlier runs that passed, and again of all others. That is a day of work, in space that a laptop can spare.
LOG_DIRS_KEPT = 50
KEPT_BYTES_MAX = 1024**3
SERVER_OPTIONS = ("param", "log_dir")  # those of `faultline sim` that need a server file

_LATENCY_MAX_US: Micros = 60 * SECOND
_NODES_FILE_BYTES_MAX = 64 * 1024
_OPTION_ESCAPE = "\0"  # makes click treat an option as an argument; no real argument can contain it
_LOG_DIR_NAME = re.compile(r"[0-9]{8}-[0-9]{6}-[0-9a-f]{4}")
_PASSED_MARK = "passed"

watch_option = click.option(
    "--watch",
    "watches",
    multiple=True,
    metavar="NAME=EXPR",
    help="With a Python PROGRAM: Read a field of each node's state after every step, as in term=raft.current_term. "
    "The fields role, term, voted_for, commit and log switch on Raft's safety checks. Repeatable.",
)
invariant_option = click.option(
    "--invariant",
    "invariants",
    multiple=True,
    metavar="FILE",
    shell_complete=complete(files=True),
    help="With PROGRAM or servers: Check each function of this Python file against the states of all nodes. "
    "Repeatable.",
)


def _check_page(ctx: click.Context, _param: click.Parameter, path: str) -> str:
    if path and not ctx.resilient_parsing:
        check_output("--page", path, OutputKind.PAGE)
    return path


page_option = click.option(
    "--page",
    type=click.Path(dir_okay=False),
    default="",
    callback=_check_page,
    help="Write the run's HTML page to this file, even if it passes.  [default: beside a failure's recording]",
)


def remove_options(arguments: Sequence[str], flags: Container[str]) -> list[str]:
    """Return a command's arguments without these options and their values."""
    words = iter(arguments)
    kept = []
    for word in words:
        if word == "--":
            kept += [word, *words]
        elif word in flags:
            next(words, None)
        elif word.partition("=")[0] not in flags:
            kept.append(word)
    return kept


class ProgramCommand(GroupedCommand):
    """A command whose `program` argument may have options right after an interpreter, as in `java -jar node.jar`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        ctx.meta.setdefault("arguments", tuple(args))  # a report can suggest a variant of this command
        flags = {"--", *(flag for param in self.get_params(ctx) for flag in (*param.opts, *param.secondary_opts))}
        words = []
        follows_interpreter = False
        for word in args:
            flag = word.partition("=")[0] if word.startswith("--") else word[:2]
            if follows_interpreter and word.startswith("-") and flag not in flags:
                words.append(_OPTION_ESCAPE + word)
            else:
                words.append(word)
                name = Path(word).name
                follows_interpreter = name in ("java", "ruby") or bool(PYTHON_NAME.fullmatch(name))
        rest = super().parse_args(ctx, words)
        ctx.params["program"] = tuple(word.removeprefix(_OPTION_ESCAPE) for word in ctx.params.get("program") or ())
        return rest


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
    if ratio is None or not 0 <= ratio <= 1:
        raise UsageError(f"--availability: expected 'total' or a ratio from 0 to 1, got {text[:40]!r}")
    return ratio


def parse_nemesis(text: str, *, has_servers: bool) -> tuple[str, ...]:
    """Return the kinds of fault that `--nemesis` lists, or () for "none"."""
    kinds = tuple(dict.fromkeys(text.lower().replace(",", " ").split()))
    if kinds == ("none",):
        return ()
    if has_servers:  # their file decides which kinds there are
        return kinds
    kinds = resolve_kinds(kinds, MESSAGE_NODES.nemesis_kinds)
    check_kinds(kinds, MESSAGE_NODES)
    return kinds


def select_nodes(options: dict[str, Any]) -> tuple[NodeId, ...]:
    """Return the node IDs. As in Maelstrom, the lists of IDs are joined, and a node count overrides them."""
    count = options["node_count"]
    names = [read_text(options["nodes_file"], _NODES_FILE_BYTES_MAX)] if options["nodes_file"] else []
    names.append(options["node_names"])
    for text in options["node"]:
        if text.strip().lstrip("+-").isdecimal():
            count = click.IntRange(1, NODES_MAX).convert(text, click.Option(["-n"]), None)
        else:
            names.append(text)
    listed = " ".join(names).strip()
    nodes = parse_nodes(count, listed)
    if listed and nodes != parse_nodes(None, listed):
        print_error(f"ignoring --nodes: --node-count {count} overrides it", GOOD)
    return nodes


def create_log_dir() -> str:
    """Create a directory for this run's node logs, and remove the oldest log directories.

    Return the new directory's path, or print a warning and return "" if it cannot be created.
    """
    home = state_home()
    if home is None:
        print_error("the nodes' logs will not be kept: cannot create the state directory", GOOD)
        return ""
    directory = home / "own" / f"{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(2)}"
    try:
        directory.parent.mkdir(mode=0o700, exist_ok=True)
        remove_oldest(list_results(directory.parent, _LOG_DIR_NAME), _has_passed, LOG_DIRS_KEPT, KEPT_BYTES_MAX)
        directory.mkdir(mode=0o700)
    except OSError as error:
        print_error(f"the nodes' logs will not be kept: cannot create {directory}: {error.strerror}", GOOD)
        return ""
    return str(directory)


def mark_unless_failed(log_dir: str, code: int) -> None:
    """Let later passing runs displace the log directory of a run that has ended with the exit code `code`."""
    if log_dir and code in (GOOD, INTERRUPTED):
        with suppress(OSError):  # the directory is then kept as long as a failure's
            Path(log_dir, _PASSED_MARK).touch(0o600)


def _has_passed(log_dir: Path) -> bool:
    return (log_dir / _PASSED_MARK).exists()
