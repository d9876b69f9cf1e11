"""What `uv.lock` says beyond the exported requirements: pip's own wheel, and which packages the lab can do without.

Standard library only, and read only when something is missing: it takes a fifth of a second.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

CHECKOUT = Path(__file__).resolve().parent.parent
PROJECT = "faultline"
# One requirement of an export, with the lines of its hashes.
_REQUIREMENT = re.compile(r"^([A-Za-z0-9._-]+)==(?:.*\\\n)*.*\n", re.MULTILINE)


class Trouble(Exception):
    """What is missing and how to get it, in one line."""


@dataclass(frozen=True)
class Part:
    """Requirements that are of use only together. `name`: the package wanted for itself; empty: what the lab cannot do without."""

    name: str
    requirements: str


def locked_pip(lock_text: str) -> tuple[str, str]:
    """URL and SHA-256 (hex) of pip's wheel in `uv.lock`."""
    for package in tomllib.loads(lock_text)["package"]:
        if package["name"] == "pip":
            wheel = package["wheels"][0]
            return wheel["url"], wheel["hash"].removeprefix("sha256:")
    raise Trouble(
        "this Python has no pip, and uv.lock does not list it; install pip (Debian, Ubuntu: apt-get install python3-venv)"
    )


def parts(kind: str, requirements: str, lock_text: str) -> list[Part]:
    """The requirements in parts: first what must be there, then one for each package that serves incidents or speed."""
    packages = {package["name"]: package for package in tomllib.loads(lock_text)["package"]}
    project = packages.get(PROJECT)
    if project is None or kind == "native":
        return [Part("", requirements)]
    pinned = {match[1]: match[0] for match in _REQUIREMENT.finditer(requirements)}
    needed = _with_dependencies(_names(project["dependencies"]), packages)
    if kind == "dev":
        needed |= _with_dependencies(_names(project["dev-dependencies"]["dev"]), packages)
    extras = sorted(
        {name for names in project["optional-dependencies"].values() for name in _names(names)} & pinned.keys() - needed
    )
    found = [Part("", "".join(text for name, text in pinned.items() if name in needed))]
    for extra in extras:
        together = _with_dependencies([extra], packages) - needed
        found.append(Part(extra, "".join(text for name, text in pinned.items() if name in together)))
    return found


def _names(dependencies: Iterable[Mapping[str, Any]]) -> list[str]:
    return [dependency["name"] for dependency in dependencies]


def _with_dependencies(names: Iterable[str], packages: Mapping[str, Mapping[str, Any]]) -> set[str]:
    """These and all that they need. The lock names of a package's extras only those that somebody asked for: they count."""
    found: set[str] = set()
    waiting = list(names)
    while waiting:
        name = waiting.pop()
        if name in found:
            continue
        found.add(name)
        package = packages[name]
        waiting += _names(package.get("dependencies", ()))
        for extra in package.get("optional-dependencies", {}).values():
            waiting += _names(extra)
    return found
