"""Reads from `uv.lock` what the exported requirements lack: the wheels' URLs, and which packages are optional.

It uses only the standard library. Parsing the lock takes 0.2 s, so that happens only when uv or a wheel is missing.
"""

import re
import tomllib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

CHECKOUT = Path(__file__).resolve().parent.parent
PROJECT = "faultline"
# One exported requirement, including its hash lines.
_REQUIREMENT = re.compile(r"^([A-Za-z0-9._-]+)==(?:.*\\\n)*.*\n", re.MULTILINE)


class BootstrapError(Exception):
    """The environment cannot be built. The message is one line with the cause and the remedy."""


@dataclass(frozen=True)
class RequirementGroup:
    """An optional package `name` with its dependencies, or the required packages if `name` is empty."""

    name: str
    requirements: str


def locked_pip(lock_text: str) -> tuple[str, str]:
    """Return the URL and the hex SHA-256 of pip's wheel in `uv.lock`."""
    for package in tomllib.loads(lock_text)["package"]:
        if package["name"] == "pip":
            wheel = package["wheels"][0]
            return wheel["url"], wheel["hash"].removeprefix("sha256:")
    raise BootstrapError(
        "this Python has no pip, and uv.lock does not list it; "
        "install pip (Debian, Ubuntu: apt-get install python3-venv)"
    )


def write_locked_index(lock_text: str, folder: Path) -> None:
    """Write a package index (PEP 503) that links to the locked wheels on PyPI, and to nothing else."""
    for package in tomllib.loads(lock_text)["package"]:
        (folder / package["name"]).mkdir(parents=True, exist_ok=True)
        # The lock can have several versions of a package.
        with (folder / package["name"] / "index.html").open("a", encoding="utf-8") as page:
            page.write("<!DOCTYPE html>\n")
            page.writelines(f'<a href="{wheel["url"]}"></a>\n' for wheel in package.get("wheels", ()))


def count_requirements(requirements: str) -> int:
    return len(_REQUIREMENT.findall(requirements))


def group_requirements(kind: str, requirements: str, lock_text: str) -> list[RequirementGroup]:
    """Split the requirements into the required packages, followed by one group per optional package."""
    packages = {package["name"]: package for package in tomllib.loads(lock_text)["package"]}
    project = packages.get(PROJECT)
    if project is None or kind == "native":
        return [RequirementGroup("", requirements)]
    pinned = {match[1]: match[0] for match in _REQUIREMENT.finditer(requirements)}
    needed = _with_dependencies(_names(project["dependencies"]), packages)
    if kind == "dev":
        needed |= _with_dependencies(_names(project["dev-dependencies"]["dev"]), packages)
    extras = sorted(
        {name for names in project["optional-dependencies"].values() for name in _names(names)} & pinned.keys() - needed
    )
    found = [RequirementGroup("", "".join(text for name, text in pinned.items() if name in needed))]
    for extra in extras:
        together = _with_dependencies([extra], packages) - needed
        found.append(RequirementGroup(extra, "".join(text for name, text in pinned.items() if name in together)))
    return found


def _names(dependencies: Iterable[Mapping[str, Any]]) -> list[str]:
    return [dependency["name"] for dependency in dependencies]


def _with_dependencies(names: Iterable[str], packages: Mapping[str, Mapping[str, Any]]) -> set[str]:
    """Return `names` and their transitive dependencies, including extras: the lock lists only those in use."""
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
