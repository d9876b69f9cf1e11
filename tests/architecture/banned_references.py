"""Finds references to development machines, private notes and package registries.

The patterns are assembled from pieces, so that this file does not match them.
"""

from __future__ import annotations

import re

from tests.architecture.source import Finding

# Lock files and exported requirements have to name the registry.
MAY_NAME_REGISTRIES = re.compile(r"uv\.lock|requirements/[\w-]+\.txt")


def _joined(*pieces: str) -> str:
    return "".join(re.escape(piece) for piece in pieces)


def _folder(*pieces: str) -> str:
    """Return a pattern for a top-level directory, which does not match inside a longer path."""
    return r"(?<![\w.~$}-])" + _joined("/", *pieces, "/")


_ORIGIN = re.compile(
    "|".join(
        (
            _folder("wo", "rk"),
            _folder("ro", "ot"),
            r"/opt/" + _joined("py", "pi"),
            r"\.\./" + _joined("sha", "red"),
            r"\b" + _joined("sha", "red/") + r"[\w-]+\.(md|toml|txt)\b",
            r"\b" + _joined("develop", "ers.md"),
            r"\b" + _joined("seed-", "incidents"),
            r"\b" + _joined("sty", "le.md"),
            r"\b" + _joined("layers", ".toml"),
            r"\b" + _joined("proto", "cols.md"),
            r"\b" + _joined("screens", ".md"),
        )
    ),
    re.IGNORECASE,
)
_REGISTRY = re.compile(
    "|".join(
        (
            _joined("py", "pi.org"),
            _joined("python", "hosted.org"),
            _joined("deb.", "debian.org"),
            _joined("npm", "js.org"),
        )
    )
)
# Every match of either pattern contains one of these in lower case. Files with none skip the slow search.
_FRAGMENTS = ("rk/", "ot/", "/opt/", "/sha", "red/", ".md", "seed-", "ers.toml", ".org")


def find_banned_references(path: str, text: str) -> list[Finding]:
    """Find the banned references in a file."""
    lowered = text.lower()
    fragments = [fragment for fragment in _FRAGMENTS if fragment in lowered]
    if not fragments:
        return []
    findings = []
    for number, line in enumerate(text.splitlines(), 1):
        if not any(fragment in line.lower() for fragment in fragments):
            continue
        if match := _ORIGIN.search(line):
            findings.append(Finding(path, number, f"'{match.group()}' is not part of the project: remove it"))
        if (match := _REGISTRY.search(line)) and not MAY_NAME_REGISTRIES.fullmatch(path):
            findings.append(Finding(path, number, f"'{match.group()}': only lock files may name a registry"))
    return findings
