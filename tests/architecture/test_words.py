"""No file refers to a development machine, private notes or a package registry."""

from __future__ import annotations

import pytest

from tests.architecture.banned_references import find_banned_references
from tests.architecture.source import CHECKOUT, paths, report


def text_of(path: str) -> str:
    """Return a file's text, or "" for a binary file."""
    body = (CHECKOUT / path).read_bytes()
    return "" if b"\0" in body[:8192] else body.decode(errors="replace")


def test_no_file_has_a_banned_reference() -> None:
    findings = [finding for path in paths() for finding in find_banned_references(path, text_of(path))]
    assert not findings, report(findings)


@pytest.mark.parametrize(
    "line",
    [
        "see /wo" + "rk/main/tui",
        "PATH=/ro" + "ot/bin/x",
        "as ../sha" + "red says",
        "in sha" + "red/design.md",
        "from develop" + "ers.md",
        "of seed-" + "incidents.txt",
        "in sty" + "le.md",
        "index = https://py" + "pi.org/simple",
    ],
)
def test_planted_reference_is_found(line: str) -> None:
    assert len(find_banned_references("planted.md", f"fine\n{line}\n")) == 1


@pytest.mark.parametrize("line", ["the net/wo" + "rk/load", "a ro" + "ot/branch", "shared state", "work/s"])
def test_ordinary_text_is_not_reported(line: str) -> None:
    assert find_banned_references("planted.md", line) == []


def test_lock_file_may_name_its_registry() -> None:
    assert find_banned_references("uv.lock", "https://py" + "pi.org/simple") == []
