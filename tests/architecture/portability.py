"""Finds platform checks and Linux-only interfaces, which belong in `cluster/runtime/platform/` alone."""

import ast
import re
from collections.abc import Iterator
from contextlib import suppress

from tests.architecture.source import Finding, Source
from tests.macos.linux_only import LINUX_ONLY, LINUX_ONLY_PATH, PSUTIL_PROCESS_METHODS

PLATFORM_PACKAGE = "cluster/runtime/platform/"
# A probe guards these packages, whose /proc paths are those of the simulated host.
NATIVE_RUNTIME = ("cluster/user_systems/sim/runtimes/native/", "cluster/user_systems/sim/servers/")

_RELEVANT_NODES = (ast.Attribute, ast.ImportFrom, ast.Call, ast.Constant, ast.BinOp, ast.JoinedStr)
_SYSTEM_FLAGS = ("IS_LINUX", "IS_MACOS", "IS_WINDOWS")
_PLATFORM_CHECKS = {
    "sys": re.compile("platform"),
    "os": re.compile("name|uname"),
    "platform": re.compile("system|uname|platform|mac_ver"),
    "psutil": re.compile("LINUX|MACOS|OSX|WINDOWS|BSD"),
    "select": re.compile("kqueue|kevent|KQ_.*"),
    "fcntl": re.compile("F_FULLFSYNC|F_NOCACHE"),
    "ctypes": re.compile("CDLL|cdll"),
}
# An abstract socket's name, or a loopback address other than the one that macOS configures.
_LINUX_ONLY_ADDRESS = re.compile(r"\x00[a-z]{2}|127\.0\.0\.([2-9]|1\d)")


def platform_dependencies(source: Source) -> list[Finding]:
    """Find platform-dependent expressions, including those in Python code that is embedded as a string."""
    if source.path.startswith((PLATFORM_PACKAGE, *NATIVE_RUNTIME)):
        return []
    return [
        Finding(source.path, getattr(node, "lineno", 0), f"{what} depends on the platform: use {PLATFORM_PACKAGE}")
        for node in source.nodes
        if isinstance(node, _RELEVANT_NODES)
        for what in _dependencies(node)
    ]


def _dependencies(node: ast.AST) -> Iterator[str]:
    for module, name in _references(node):
        if _is_platform_specific(module, name) or name in _SYSTEM_FLAGS:
            yield f"{module}.{name}"
    match node:
        case ast.Constant(value=str(text)) if LINUX_ONLY_PATH.match(text) or _LINUX_ONLY_ADDRESS.match(text):
            yield repr(text)
        case (
            ast.BinOp(op=ast.Add(), left=ast.Constant(value="\0"))
            | ast.JoinedStr(values=[ast.Constant(value="\0"), *_])
        ):
            yield "an abstract socket name"
        case ast.Constant(value=str(text)) if text.startswith("import "):
            with suppress(SyntaxError):  # ordinary text
                for inner in ast.walk(ast.parse(text)):
                    yield from _dependencies(inner)


def _is_platform_specific(module: str, name: str) -> bool:
    if name == "prctl" or name in PSUTIL_PROCESS_METHODS:
        return True
    if module not in LINUX_ONLY and module not in _PLATFORM_CHECKS:
        return False
    return any(module in table and table[module].fullmatch(name) for table in (LINUX_ONLY, _PLATFORM_CHECKS))


def _references(node: ast.AST) -> list[tuple[str, str]]:
    """Return the (owner, attribute) pairs that a node refers to."""
    match node:
        case ast.Attribute(value=owner, attr=name):
            return [(owner.id if isinstance(owner, ast.Name) else "", name)]
        case ast.ImportFrom(module=str(module), names=aliases):
            return [(module, alias.name) for alias in aliases]
        case ast.Call(
            func=ast.Name(id="getattr" | "hasattr"), args=[ast.Name(id=module), ast.Constant(value=str(name)), *_]
        ):
            return [(module, name)]
    return []
