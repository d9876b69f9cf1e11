"""pyproject.toml, uv.lock and the exported requirements files list the same packages."""

import re
import tomllib
from pathlib import Path
from typing import Any

import pytest
from packaging.requirements import Requirement
from packaging.specifiers import SpecifierSet
from packaging.version import Version

pytestmark = pytest.mark.preflight

CHECKOUT = Path(__file__).resolve().parents[2]
PROJECT: dict[str, Any] = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())
LOCK: dict[str, dict[str, Any]] = {
    package["name"]: package for package in tomllib.loads((CHECKOUT / "uv.lock").read_text())["package"]
}
PIN = re.compile(r"([a-z0-9._-]+)==(\S+)")


def name_of(requirement: str) -> str:
    return re.split(r"[\[<>=~!; ]", requirement, maxsplit=1)[0].lower()


def exported(kind: str) -> dict[str, tuple[str, set[str]]]:
    """Return the version and SHA-256 hashes of each package in an exported requirements file."""
    found: dict[str, tuple[str, set[str]]] = {}
    for block in (CHECKOUT / "requirements" / f"{kind}.txt").read_text().replace("\\\n", "").splitlines():
        if pin := PIN.match(block):
            found[pin[1]] = (pin[2], set(re.findall(r"--hash=sha256:([0-9a-f]{64})", block)))
    return found


@pytest.mark.parametrize("kind", ["runtime", "dev", "native"])
def test_export_matches_locked_versions_and_hashes(kind: str) -> None:
    for name, (version, hashes) in exported(kind).items():
        locked = {wheel["hash"].removeprefix("sha256:") for wheel in LOCK[name]["wheels"]}
        assert version == LOCK[name]["version"]
        assert hashes & locked, f"{name}: no wheel's hash"


@pytest.mark.parametrize("kind", ["runtime", "dev", "native"])
def test_export_contains_no_index_url(kind: str) -> None:
    assert "://" not in (CHECKOUT / "requirements" / f"{kind}.txt").read_text()


def test_lock_lists_the_declared_dependencies() -> None:
    metadata = LOCK["faultline"]["metadata"]
    wanted = set(PROJECT["project"]["dependencies"]).union(*PROJECT["project"]["optional-dependencies"].values())
    assert {entry["name"] for entry in metadata["requires-dist"]} == {name_of(one) for one in wanted}
    assert {entry["name"] for entry in metadata["requires-dev"]["dev"]} == {
        name_of(one) for one in PROJECT["dependency-groups"]["dev"]
    }


def test_exports_contain_all_declared_dependencies() -> None:
    extras = PROJECT["project"]["optional-dependencies"]
    runtime = {name_of(one) for one in (*PROJECT["project"]["dependencies"], *extras["fast"], *extras["incidents"])}
    assert runtime <= exported("runtime").keys()
    assert runtime | {name_of(one) for one in PROJECT["dependency-groups"]["dev"]} <= exported("dev").keys()


def test_lock_refers_only_to_pypi() -> None:
    hosts = set(re.findall(r"https?://([^/\"]+)", (CHECKOUT / "uv.lock").read_text()))
    assert hosts == {"py" + "pi.org", "files.python" + "hosted.org"}


def declared_requirements() -> list[Requirement]:
    """Return the base dependencies and those of all extras."""
    project = PROJECT["project"]
    return [
        Requirement(line)
        for lines in (project["dependencies"], *project["optional-dependencies"].values())
        for line in lines
    ]


def test_lock_was_made_from_the_declared_ranges() -> None:
    locked = {
        entry["name"]: SpecifierSet(entry.get("specifier", ""))
        for entry in LOCK["faultline"]["metadata"]["requires-dist"]
    }
    assert locked == {requirement.name: requirement.specifier for requirement in declared_requirements()}


def test_every_lower_bound_is_the_locked_release() -> None:
    for requirement in (*declared_requirements(), *map(Requirement, PROJECT["dependency-groups"]["dev"])):
        lower_bounds = [bound.version for bound in requirement.specifier if bound.operator == ">="]
        assert lower_bounds == [LOCK[requirement.name]["version"]], requirement.name


def test_launcher_and_project_require_the_same_python() -> None:
    version = (CHECKOUT / ".python-version").read_text().strip()
    assert PROJECT["project"]["requires-python"] == f">={version}"
    assert set(re.findall(r"\b3\.\d+", (CHECKOUT / "faultline").read_text())) == {version}


@pytest.mark.parametrize("name", ["aiomqtt", "amqtt", "textual"])
def test_package_whose_private_api_we_use_is_bounded_to_the_locked_minor_version(name: str) -> None:
    (requirement,) = (one for one in declared_requirements() if one.name == name)
    locked = Version(LOCK[name]["version"])
    assert locked in requirement.specifier
    assert f"{locked.major}.{locked.minor + 1}" not in requirement.specifier
