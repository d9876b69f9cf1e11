"""Parses the command-line options for a local cluster whose nodes run the user's own program."""

import os
import re
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path

from cluster.core.errors import UsageError
from cluster.core.types import NODES_MAX, NodeId, is_node_id
from cluster.server_file.passwords import MASK, is_masked_value
from cluster.text.documents import has_toml_suffix

DEFAULT_NODES = 5
PYTHON_NAME = re.compile(r"python[0-9.]*")

_ADVICE_BY_SUFFIX = {
    ".jar": "use: java -jar {}",
    ".json": "pass only one repro, and then its program or server file",
    **dict.fromkeys((".log", ".txt"), "to check a log, use: faultline check {}"),
    ".rb": "use: ruby {}",
    ".java": "compile it, and use java -cp or java -jar",
    **dict.fromkeys((".rs", ".c", ".cc", ".cpp"), "compile it, and pass the executable"),
}
_TYPESCRIPT_SUFFIXES = (".ts", ".mts", ".cts")
_JAVASCRIPT_SUFFIXES = (".js", ".mjs", ".cjs", *_TYPESCRIPT_SUFFIXES)
_CLIENT_COUNT = re.compile(r"([0-9]{1,6})(n?)\Z")


def parse_nodes(count: int | None, names: str) -> tuple[NodeId, ...]:
    """Return the node IDs. `count` is `--node-count`, and `names` is `--nodes`, such as "3" or "n1,n2,n3".

    As in Maelstrom, `count` overrides a different number of `names`.
    """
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
            raise UsageError(f"--nodes: invalid node ID {node[:40]!r}; use 'n' followed by a number, as in n1,n2,n3")
    if len(set(nodes)) < len(nodes):
        raise UsageError(f"--nodes: {next(node for node in nodes if nodes.count(node) > 1)} is listed twice")
    if count is not None and count != len(nodes):
        return parse_nodes(count, "")
    return nodes


def parse_clients(text: str, node_count: int) -> int:
    """Return the number of clients from `--clients`: a count, or a count per node such as `2n`."""
    found = _CLIENT_COUNT.match(text.strip().lower())
    if found is None:
        raise UsageError(f"--clients: expected a number, or a number per node such as 2n, got {text[:40]!r}")
    return int(found[1]) * (node_count if found[2] else 1)


def parse_leader(text: str) -> tuple[str, str]:
    """Return the message type and the term field of `--leader TYPE[.FIELD]`.

    The option tells faultline how to recognize the leader: only a leader sends messages of type TYPE, and their field
    FIELD holds its term.
    """
    if not text:
        return "", "term"
    kind, dot, field = text.strip().partition(".")
    if not kind or (dot and not field.replace("-", "_").isidentifier()):
        raise UsageError(f"--leader: expected TYPE or TYPE.FIELD, such as append_entries.term, got {text[:40]!r}")
    return kind, field


def reject_masked_arguments(words: Sequence[str]) -> None:
    """Raise `UsageError` if an argument still has the mask of a command that faultline has printed."""
    for word in words:
        if is_masked_value(word):
            raise UsageError(f"the argument {word} is masked; replace {MASK} with the real value")


def resolve_command(words: list[str]) -> tuple[bytes, ...]:
    """Return the command line of a node. Raise `UsageError` if its program is missing or not executable.

    Unlike in a shell, a file in the current directory needs no `./`.
    """
    if not words or not words[0]:
        raise UsageError("no program given; for example: faultline own ./node.py -w echo")
    reject_masked_arguments(words)
    name = words[0]
    if "://" in name and not os.path.exists(name):
        raise UsageError("expected a program, not a URL; for a running server, use `own URL` or Lab(servers=URL)")
    if has_toml_suffix(name):
        raise UsageError(f"{name} is a server file, not a program; pass it without --bin")
    if "/" not in name and os.path.isfile(name) and (os.access(name, os.X_OK) or not shutil.which(name)):
        name = f"./{name}"
    if " " in name.strip() and not os.path.exists(name) and not shutil.which(name):
        raise UsageError(
            f"program not found: {name!r}; pass the program and its arguments separately, not as one quoted string"
        )
    if "/" not in name and (shutil.which(name) or not os.path.isdir(name)):
        if not shutil.which(name):
            raise UsageError(f"program not found: {name} is neither in the current directory nor on PATH")
    elif not os.path.exists(name):
        raise UsageError(f"program not found: {name} does not exist")
    elif os.path.isdir(name):
        hint = ", which cargo build puts in target/debug" if os.path.exists(f"{name}/Cargo.toml") else ""
        raise UsageError(f"{name} is a directory; pass the path of an executable file{hint}")
    elif not os.access(name, os.X_OK):
        advice = _ADVICE_BY_SUFFIX.get(Path(name).suffix, "run chmod +x {}, or start the command with an interpreter")
        raise UsageError(f"{name} is not executable; {advice.format(shlex.quote(name))}{advise_on_typescript([name])}")
    elif _has_crlf_shebang(name):
        raise UsageError(f"{name} has Windows line endings, which break its #! line; convert it to LF")
    return tuple(map(os.fsencode, (name, *words[1:])))


def add_interpreter(words: list[str]) -> list[str]:
    """If the command starts with a script, prepend the interpreter that its #! line or its suffix names."""
    if not os.path.isfile(words[0]) or not os.access(words[0], os.R_OK) or PYTHON_NAME.fullmatch(Path(words[0]).name):
        return words
    with open(words[0], "rb") as file:
        first_line = os.fsdecode(file.readline(256))
    interpreter = first_line[2:].split() if first_line.startswith("#!") else []
    if interpreter and os.path.basename(interpreter[0]) == "env":
        interpreter = interpreter[2:] if interpreter[1:2] == ["-S"] else interpreter[1:]
    if not interpreter and words[0].endswith(".py"):
        interpreter = ["python3"]
    if not interpreter and words[0].endswith(_JAVASCRIPT_SUFFIXES):
        interpreter = ["node"]
    return interpreter + words


def advise_on_typescript(words: Sequence[str]) -> str:
    """Return an error suffix that explains how to run the command's TypeScript file, or "" if it has none."""
    script = next((word for word in words if word.endswith(_TYPESCRIPT_SUFFIXES)), None)
    if script is None:
        return ""
    transpile = f"npx esbuild {shlex.quote(script)} --bundle --platform=node --format=esm --outfile=bundle.mjs"
    return f"; run TypeScript with node 22.18 or later, or transpile it: {transpile}"


def _has_crlf_shebang(path: str) -> bool:
    if not os.path.isfile(path) or not os.access(path, os.R_OK):
        return False
    with open(path, "rb") as file:
        first_line = file.readline(256)
    return first_line.startswith(b"#!") and first_line.endswith(b"\r\n")


def user_python_path() -> bytes:
    """Return the user's own PYTHONPATH, which the `./faultline` script of a source checkout saves and replaces."""
    return os.environb.get(b"FAULTLINE_PYTHONPATH", os.environb.get(b"PYTHONPATH", b""))
