"""The checkout's files as input for the checks. Files that git ignores, such as build output, are left out.

A check receives a `Source` and never reads files itself, so a test can also run it on a string.
"""

from __future__ import annotations

import ast
import gc
import os
import subprocess
from collections.abc import Iterator
from configparser import ConfigParser, SectionProxy
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
CONTRACTS_FILE = CHECKOUT / ".importlinter"
PRODUCT = ("api/", "cluster/", "scenarios/", "tui/")
_LEAVES = {ast.Name, ast.Constant, ast.alias}


@dataclass(frozen=True)
class Finding:
    """A rule violation at one line. The message says how to fix it."""

    path: str
    line: int
    message: str

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.message}"


@dataclass(frozen=True)
class Source:
    """A Python file, which is parsed and walked at most once, on first use.

    Attributes:
        path: The POSIX path, relative to the checkout.
    """

    path: str
    text: str

    @classmethod
    def of(cls, path: str, text: str) -> Source:
        return cls(path, text)

    def mentions(self, *words: str) -> bool:
        """Return whether the text contains any of `words`. Checks use this to skip a file without parsing it."""
        return any(word in self.text for word in words)

    @cached_property
    def tree(self) -> ast.Module:
        with gc_paused():
            return ast.parse(self.text, filename=self.path)

    @cached_property
    def nodes(self) -> tuple[ast.AST, ...]:
        """All nodes in breadth-first order, except for the `Load` and `Store` markers.

        This is faster than `ast.walk`.
        """
        nodes: list[ast.AST] = [self.tree]
        for node in nodes:
            if type(node) in _LEAVES:
                continue
            for field in node._fields:
                value = getattr(node, field)
                if isinstance(value, list):
                    nodes += [item for item in value if isinstance(item, ast.AST)]
                elif field != "ctx" and isinstance(value, ast.AST):
                    nodes.append(value)
        return tuple(nodes)


@contextmanager
def gc_paused() -> Iterator[None]:
    """Disable garbage collection, which would repeatedly scan the new nodes and find nothing to free."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@cache
def paths() -> tuple[str, ...]:
    """Return the paths of all files that are tracked, or untracked and not ignored."""
    if not (CHECKOUT / ".git").exists():  # an unpacked archive
        return tuple(sorted(_walk()))
    listed = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=CHECKOUT,
        capture_output=True,
        check=True,
    ).stdout.decode()
    return tuple(sorted({path for path in listed.split("\0") if path and (CHECKOUT / path).is_file()}))


def _walk() -> Iterator[str]:
    for folder, folders, names in os.walk(CHECKOUT):
        folders[:] = [name for name in folders if name == ".ci" or not name.startswith((".", "__pycache__"))]
        for name in names:
            yield (Path(folder) / name).relative_to(CHECKOUT).as_posix()


@cache
def _load(path: str) -> Source:
    return Source(path, (CHECKOUT / path).read_text(encoding="utf-8"))


def sources(*under: str) -> list[Source]:
    """Return the Python files whose paths start with any of `under`, or all of them if none is given."""
    return [_load(path) for path in paths() if path.endswith(".py") and path.startswith(under or "")]


def read_contracts() -> dict[str, SectionProxy]:
    """Return the import contracts by id."""
    config = ConfigParser()
    config.read_string(CONTRACTS_FILE.read_text(encoding="utf-8"))
    return {name.rpartition(":")[2]: section for name, section in config.items() if ":contract:" in name}


def release_sources() -> None:
    """Drop the cached syntax trees, which would slow down every later garbage collection."""
    _load.cache_clear()


def report(findings: list[Finding]) -> str:
    """Format findings as an assertion message, one per line."""
    return "\n" + "\n".join(str(finding) for finding in findings)
