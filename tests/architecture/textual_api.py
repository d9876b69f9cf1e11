"""Finds uses of Textual's private API, which can change in any release and is confined to `tui/terminal/`."""

import ast
import inspect
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

from textual._compositor import Compositor
from textual.app import App
from textual.drivers.linux_driver import LinuxDriver
from textual.screen import Screen

from tests.architecture.source import Finding, Source

ALLOWED = "tui/terminal/"
_ADVICE = f"is private to Textual: wrap it in {ALLOWED}"


def _is_private(name: str) -> bool:
    return name.startswith("_") and not name.startswith("__")


@cache
def _private_members() -> frozenset[str]:
    """Return the private methods and attributes of the Textual classes that the dashboard extends or reaches."""
    classes = {base for leaf in (App, Screen, LinuxDriver, Compositor) for base in leaf.__mro__}
    classes = {each for each in classes if each.__module__.startswith("textual.")}
    names = {name for each in classes for name in vars(each)}
    for file in {inspect.getfile(each) for each in classes}:
        names.update(re.findall(r"self\.(\w+)(?::[^=\n]+)? = ", Path(file).read_text(encoding="utf-8")))
    return frozenset(filter(_is_private, names))


def private_api_uses(source: Source) -> Iterator[Finding]:
    """Find imports of private names, and members whose name is one of Textual's private ones.

    Members of `self` count only in files that import Textual, because only those can define a subclass.
    """
    if source.path.startswith(ALLOWED):
        return
    imports = [(line, path) for line, path in _imports(source) if path.partition(".")[0] == "textual"]
    for line, path in imports:
        if any(map(_is_private, path.split("."))):
            yield Finding(source.path, line, f"{path} {_ADVICE}")
    for node in source.nodes:
        match node:
            case ast.Attribute(value=ast.Name(id="self"), attr=name) | ast.FunctionDef(name=name):
                is_suspect = bool(imports)
            case ast.Attribute(value=ast.Name(id="os")):  # os._exit
                continue
            case ast.Attribute(attr=name):
                is_suspect = True
            case _:
                continue
        if is_suspect and name in _private_members():
            yield Finding(source.path, node.lineno, f"{name} {_ADVICE}")


def _imports(source: Source) -> Iterator[tuple[int, str]]:
    for node in source.nodes:
        if isinstance(node, ast.Import | ast.ImportFrom):
            prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            yield from ((node.lineno, prefix + alias.name) for alias in node.names)
