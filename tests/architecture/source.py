"""The checkout's files as input for the checks. Files that git ignores, such as build output, are left out.

A check receives a `Source` and never reads files itself, so a test can also run it on a string.

A `Rule` has legitimate exceptions. Each is marked by a comment that gives the reason:

    time.sleep(STALL_S)  # allow(sleep): this is the injected stall

A comment on a line of its own excuses the next line of code. In a file whose whole job breaks the rule, write
`# allow-file(RULE): REASON` above the imports. A comment that excuses nothing is itself a finding.
"""

import ast
import gc
import io
import os
import re
import subprocess
import tokenize
from collections.abc import Iterable, Iterator
from configparser import ConfigParser, SectionProxy
from contextlib import contextmanager
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cache, cached_property
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
CONTRACTS_FILE = CHECKOUT / ".importlinter"
PRODUCT = ("api/", "cluster/", "scenarios/", "tui/")
_LEAVES = {ast.Name, ast.Constant, ast.alias}
# Users' programs, and the samples of released versions, which repros identify by their hashes.
_RELEASED_FOLDER = re.compile(r"tests/released/[^/]+/")
_EXEMPTION = re.compile(r"# *allow(?P<file>-file)?\((?P<rule>[^)]*)\)(?::(?P<reason>[^#]*))?")


class Rule(StrEnum):
    """The rules from which a comment can exempt code. The other checks allow no exceptions."""

    EXECUTION = "execution"
    LOOSE_TASK = "loose-task"
    PLATFORM = "platform"
    PROSE = "prose"
    SLEEP = "sleep"


@dataclass(frozen=True)
class Finding:
    """A rule violation at one line. The message says how to fix it."""

    path: str
    line: int
    message: str

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.message}"


@dataclass(frozen=True)
class Exemption:
    """An `allow` or `allow-file` comment, which may be malformed.

    Attributes:
        code_line: The line that the comment excuses, or None for the whole file.
    """

    line: int
    rule: str
    reason: str
    code_line: int | None

    def covers(self, finding: Finding) -> bool:
        return self.code_line in (None, finding.line)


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

    @cached_property
    def exemptions(self) -> tuple[Exemption, ...]:
        if not self.mentions("allow(", "allow-file("):
            return ()
        return tuple(_parse_exemptions(self.text))


def _parse_exemptions(text: str) -> Iterator[Exemption]:
    """Read the tokens, because a string can contain text that looks like a comment."""
    lines = text.split("\n")
    unread = len(_EXEMPTION.findall(text))
    for token in tokenize.generate_tokens(io.StringIO(text).readline):
        if not unread:
            return  # tokenizing is slow
        if token.type != tokenize.COMMENT:
            continue
        line = token.start[0]
        for match in _EXEMPTION.finditer(token.string):
            unread -= 1
            code_line = None if match["file"] else _find_code_line(lines, line)
            reason = (match["reason"] or "").strip()
            yield Exemption(line, match["rule"], reason, code_line)


def _find_code_line(lines: list[str], line: int) -> int:
    """Return the number of the first line, from `line` on, that has more than a comment."""
    while line < len(lines) and lines[line - 1].lstrip().startswith("#"):
        line += 1
    return line


def apply_exemptions(rule: Rule, findings: list[Finding], files: Iterable[Source]) -> list[Finding]:
    """Return the findings that no comment excuses, and a finding for each comment of `rule` that excuses nothing.

    Pass the files that the rule does not apply to as well, so that a needless comment in them is reported.
    """
    remaining = list(findings)
    needless = []
    for source in files:
        if not source.mentions(f"allow({rule})", f"allow-file({rule})"):
            continue
        for exemption in source.exemptions:
            if exemption.rule != rule or not exemption.reason:
                continue
            excused = [each for each in remaining if each.path == source.path and exemption.covers(each)]
            remaining = [each for each in remaining if each not in excused]
            if not excused:
                needless.append(Finding(source.path, exemption.line, f"allow({rule}) excuses nothing: remove it"))
    advice = f"If this is intended, write `# allow({rule}): REASON` on or above the line"
    return [replace(each, message=f"{each.message}. {advice}") for each in remaining] + needless


def malformed_exemptions(source: Source) -> list[Finding]:
    """Find comments with an unknown rule or no reason, and `allow-file` comments that a reader could overlook."""
    findings = []
    for exemption in source.exemptions:
        if exemption.rule not in list(Rule):
            message = f"unknown rule {exemption.rule!r}: use one of {', '.join(Rule)}"
        elif not exemption.reason:
            message = f"no reason: write `# allow({exemption.rule}): REASON`"
        elif exemption.code_line is None and _has_code_before(source, exemption.line):
            message = "allow-file after the first statement: move it above the imports"
        else:
            continue
        findings.append(Finding(source.path, exemption.line, message))
    return findings


def _has_code_before(source: Source, line: int) -> bool:
    statements = source.tree.body
    if ast.get_docstring(source.tree) is not None:
        statements = statements[1:]
    return any(statement.lineno <= line for statement in statements)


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
    """Return the Python files whose paths start with any of `under`, or all of them if none is given.

    The folders in `tests/released/` are left out, because their files must not be edited.
    """
    python = [path for path in paths() if path.endswith(".py") and not _RELEASED_FOLDER.match(path)]
    return [_load(path) for path in python if path.startswith(under or "")]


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
