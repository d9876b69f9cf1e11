"""`faultline examples [DIR]`: list the example files, or copy them for editing.

Invariant: no existing file is overwritten.
"""

import difflib
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

import click

import cluster
from cluster.core.errors import UsageError
from cluster.processes.rundir import absolute_path, require_utf8
from cluster.runtime.manual import locate_page
from cluster.text.columns import align_columns
from cluster.text.documents import has_toml_suffix
from cluster.text.output_files import write_new_file
from cluster.text.plaintext import mask_controls
from tui.cli.exits import GOOD, print_error
from tui.cli.incident.options import JSON_OPTION, print_result

EXAMPLES_DIR = Path(cluster.__file__).parent / "examples"


class Example(NamedTuple):
    """An example file.

    `options` holds the options with which `command` runs the file. It is None for a library or a drill's file.
    """

    name: str
    description: str
    options: str | None = None
    command: str = "own"


# For each server file: its name, what it runs, and what must be installed.
SERVERS = (
    ("etcd", "a three-member etcd cluster", "etcd"),
    ("consul", "three Consul servers: Raft and gossip", "consul"),
    ("serf", "three Serf agents: gossip over UDP", "serf"),
    ("redis", "Redis with Sentinel", "redis-server"),
    ("redis-cluster", "Redis Cluster", "redis-server 7 or later, and redis-cli"),
    ("patroni", "PostgreSQL under Patroni", "Patroni and etcd"),
    ("postgres", "a single PostgreSQL server", "PostgreSQL"),
)
EXAMPLES = (
    Example("echo.py", "The smallest node", "-w echo -n 1"),
    Example("unique_ids.py", "Unique IDs without coordination", "-w unique-ids -n 3"),
    Example("gossip.py", "Broadcast with retries (disable: -- --no-retry)", "-w broadcast --nemesis partition"),
    Example(
        "buggy_broadcast.py", "Broadcast with the bug that the node tutorial fixes", "-w broadcast --nemesis partition"
    ),
    Example("counter.py", "A counter on the seq-kv service", "-w g-counter -n 3"),
    Example("raft.py", "Raft key-value store (inject a bug: -- --ack-bug)", "-w lin-kv --nemesis partition"),
    Example("pysyncobj_kv.py", "Adapter for a real Raft library (needs PySyncObj)", "--ordered --nemesis partition"),
    Example("node.py", "Library for the Python nodes"),
    Example("echo.mjs", "The smallest node in JavaScript (needs Node.js)", "-w echo -n 1"),
    Example("broadcast.mjs", "Batched broadcast in JavaScript (needs Node.js)", "-w broadcast --nemesis partition"),
    Example("node.mjs", "Library for the JavaScript nodes"),
    *(Example(f"{name}.toml", f"Server file for {servers} (needs {needs})", "") for name, servers, needs in SERVERS),
    Example("shop.toml", "Server file for shop.py, with a driver and a check", "", command="app"),
    Example("shop.py", "An application with the application tutorial's double charge"),
    Example("faultline_state.go", "Function that reports a Raft server's state, in Go"),
    Example("faultline_state.rs", "The same in Rust"),
    Example("FaultlineState.java", "The same in Java"),
    Example("faultline_state.py", "The same in Python"),
    Example("election.toml", "Server file for election.py, with only state lines", ""),
    Example("election.py", "Raft's election, with the server tutorial's double vote"),
    Example("socket-raft.toml", "Server file for socket_raft.py, with the server tutorial's bug", ""),
    Example("socket_raft.py", "raft.py as a server with sockets"),
    Example("socket_raft_adapter.py", "Workload client for socket_raft.py"),
    Example("postgres_adapter.py", "Workload client for the PostgreSQL files (needs psycopg)"),
    *(
        Example(f"{system}-drill{suffix}", f"{contents} of `drill --servers {system}`")
        for system in ("postgres", "redis", "etcd", "patroni")
        for suffix, contents in ((".toml", "Servers"), (".causes.toml", "Causes and answers"))
    ),
)
SERVER_NAMES = tuple(name for name, _, _ in SERVERS)
# What the real programs print as their version. Redis has no program with the name of its server files.
_SERVER_VERSION = re.compile(rb"etcd Version: |Consul v|Agent Protocol: |patroni \d|postgres \(PostgreSQL\)")
_SERVER_MODULE = rb"^module (go\.etcd\.io/etcd|github\.com/hashicorp/consul)(/v\d+)?$"
_TYPO_SIMILARITY_MIN = 0.75  # one wrong letter in four, so that `raft` is not taken for `serf`
_VERSION_TIMEOUT_S = 10  # Patroni takes a few seconds on a busy machine


def find_shipped_server(word: str, command: str = "own") -> str | None:
    """Return the path of the shipped server file for `etcd` or `etcd.toml`, unless that is a user's file or program."""
    name = word.lower().removesuffix(".toml").replace("postgresql", "postgres")
    is_file = os.path.lexists(word) and not os.path.isdir(word)
    if name not in SERVER_NAMES and word.isalpha() and not (os.path.lexists(word) or shutil.which(word)):
        for close in difflib.get_close_matches(name, SERVER_NAMES, n=1, cutoff=_TYPO_SIMILARITY_MIN):
            raise UsageError(f"program not found: {word}; did you mean the shipped server file {close!r}?")
    if name not in SERVER_NAMES or is_file or (shutil.which(word) and not _is_real_server(word)):
        return None
    if _is_go_node(Path(word)):
        if command == "sim":
            return None
        print_error(f"using the shipped file; to run the Go program in ./{word}, build it first", GOOD)
    elif has_toml_suffix(word):
        print_error(f"{word} is not in the current directory; using the shipped file", GOOD)
    elif os.path.exists(f"{name}.toml"):
        print_error(f"using the shipped file; for your own, run: faultline {command} ./{name}.toml", GOOD)
    return str(EXAMPLES_DIR / f"{name}.toml")


def _is_go_node(directory: Path) -> bool:
    """Tell a user's Go program from a data directory, a Go library, and a checkout of the real server."""

    def has_line(files: str, pattern: bytes) -> bool:
        readable = (path for path in directory.glob(files) if os.path.isfile(path) and os.access(path, os.R_OK))
        return any(re.search(pattern, path.read_bytes(), re.MULTILINE) for path in readable)

    return has_line("*.go", rb"\bpackage\s+main\b") and not has_line("go.mod", _SERVER_MODULE)


def _is_real_server(program: str) -> bool:
    """Tell the real `etcd` on PATH from a user's node of that name, which exits at the end of its input."""
    argument = "version" if program.lower() == "serf" else "--version"  # `serf --version` prints only a number
    try:
        result = subprocess.run(
            [program, argument], input=b"", capture_output=True, timeout=_VERSION_TIMEOUT_S, check=False
        )
    except OSError, subprocess.TimeoutExpired:
        return False
    return bool(_SERVER_VERSION.search(result.stdout + result.stderr))


_EPILOG = f"""\b
Tutorial for applications: {locate_page("docs/tutorials/application.md")}
Tutorial for nodes: {locate_page("docs/tutorials/own-tutorial.md")}
Guide to servers: {locate_page("docs/guides/servers.md")}
"""


@click.command("examples", epilog=_EPILOG)
@click.argument("directory", metavar="[DIR]", type=click.Path(), required=False)
@JSON_OPTION
def command(directory: str | None, as_json: bool) -> int:
    """List the example files, or copy all of them into the directory DIR.

    The examples are nodes, server files, an application, and the files of the server drills. DIR is only the
    destination, as in `faultline examples lab`. It is created if necessary, and existing files are never overwritten.
    """
    if directory is None:
        _print_list(as_json)
    elif directory:
        _copy_and_print(Path(os.path.expanduser(directory)), as_json)
    else:
        raise UsageError("DIR is empty: pass a destination directory, such as lab")
    return GOOD


def _print_list(as_json: bool) -> None:
    lines = align_columns([(example.name, example.description) for example in EXAMPLES])
    lines += ["", "To copy them all into the directory lab: faultline examples lab"]
    lines.append("A server file also runs by its name: faultline own etcd")
    document = {"examples": [{"name": example.name, "description": example.description} for example in EXAMPLES]}
    print_result(document, lambda: "\n".join(lines), as_json=as_json)


def _copy_and_print(directory: Path, as_json: bool) -> None:
    resolved = Path(os.path.realpath(absolute_path(directory)))
    require_utf8(resolved)
    copied = copy_examples(directory)
    lines = []
    entries = []
    for example in EXAMPLES:
        run = _format_command(example, directory)
        is_copied = example.name in copied
        lines.append(f"{example.name}: {example.description if is_copied else 'already exists, not overwritten'}")
        if run:
            lines.append(f"  {run}")
        entries.append({"name": example.name, "description": example.description, "copied": is_copied, "command": run})
    lines += ["", *_summarize_copy(copied, directory)]  # last, because the list is longer than a screen
    document = {"path": str(resolved), "examples": entries}
    print_result(document, lambda: "\n".join(map(mask_controls, lines)), as_json=as_json)


def _summarize_copy(copied: list[str], directory: Path) -> list[str]:
    destination = shlex.quote(os.path.join(directory, ""))
    if not copied:
        return [f"Copied nothing: the directory {destination} has all {len(EXAMPLES)} example files already."]
    if len(copied) == len(EXAMPLES):
        lines = [f"Copied all {len(EXAMPLES)} example files into the directory {destination}."]
    else:
        lines = [f"Copied {len(copied)} of the {len(EXAMPLES)} example files into the directory {destination}."]
        lines.append("The others were there already, and are unchanged.")
    if any(name.endswith(".causes.toml") for name in copied):
        lines.append("The *.causes.toml files reveal the answers of the server drills.")
    return lines


def _format_command(example: Example, directory: Path) -> str | None:
    if example.options is None:
        return None
    # The prefix keeps a name that starts with a dash from being parsed as an option.
    program = os.path.join(".", directory / example.name)
    return f"faultline {example.command} {shlex.quote(program)} {example.options}".rstrip()


def copy_examples(directory: Path) -> list[str]:
    """Copy the examples that `directory` does not have yet, and return their names."""
    try:
        directory.mkdir(parents=True, exist_ok=True)
    except FileExistsError, NotADirectoryError:
        raise UsageError(f"{directory} or one of its parents is not a directory; choose another path") from None
    return [
        example.name for example in EXAMPLES if _copy_new_file(EXAMPLES_DIR / example.name, directory / example.name)
    ]


def _copy_new_file(source: Path, target: Path) -> bool:
    """Copy a file unless the target exists. Make a copied script executable, even if the source is not."""
    content = source.read_bytes()
    mode = 0o777 if content.startswith(b"#!") else 0o666
    try:
        write_new_file(target, content, mode)
    except FileExistsError:
        return False
    return True
