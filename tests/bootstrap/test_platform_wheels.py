"""Every package has a locked wheel for every supported platform, because the bootstrap never builds from source."""

import re
from collections.abc import Iterable
from typing import Any

import pytest
from packaging import tags
from packaging.utils import parse_wheel_filename

from tests.bootstrap.test_locks import LOCK, PROJECT, exported

pytestmark = pytest.mark.exhaustive

OLDEST_MACOS = (11, 0)
OLDEST_GLIBC_MINOR = 28
PYTHONS = [
    (3, int(match[1]))
    for classifier in PROJECT["project"]["classifiers"]
    if (match := re.fullmatch(r"Programming Language :: Python :: 3\.(\d+)", classifier))
]


def linux_platforms(machine: str) -> list[str]:
    return [
        *(f"manylinux{version}_{machine}" for version in ("1", "2010", "2014")),  # glibc 2.5, 2.12 and 2.17
        *(f"manylinux_2_{minor}_{machine}" for minor in range(5, OLDEST_GLIBC_MINOR + 1)),
    ]


PLATFORMS = {
    "macos-arm64": list(tags.mac_platforms(OLDEST_MACOS, "arm64")),
    "macos-x86_64": list(tags.mac_platforms(OLDEST_MACOS, "x86_64")),
    "linux-aarch64": linux_platforms("aarch64"),
    "linux-x86_64": linux_platforms("x86_64"),
}


def without_wheel(packages: Iterable[dict[str, Any]], platform: str, python: tuple[int, int]) -> list[str]:
    """Return the names of the lock entries that have no wheel for this platform and CPython version."""
    interpreter = f"cp{python[0]}{python[1]}"
    accepted = {
        *tags.cpython_tags(python, [interpreter], PLATFORMS[platform]),
        *tags.compatible_tags(python, interpreter, PLATFORMS[platform]),
    }
    return [package["name"] for package in packages if not accepted & wheel_tags(package)]


def wheel_tags(package: dict[str, Any]) -> set[tags.Tag]:
    filenames = [wheel["url"].rpartition("/")[2] for wheel in package.get("wheels", ())]
    return {tag for filename in filenames for tag in parse_wheel_filename(filename)[3]}


@pytest.mark.parametrize("python", PYTHONS, ids=lambda python: f"3.{python[1]}")
@pytest.mark.parametrize("platform", PLATFORMS)
def test_every_exported_package_has_a_wheel(platform: str, python: tuple[int, int]) -> None:
    names = sorted({name for kind in ("runtime", "dev", "native") for name in exported(kind)})
    assert without_wheel((LOCK[name] for name in names), platform, python) == []


def test_only_the_benchmark_baseline_is_locked_without_wheels() -> None:
    """PySyncObj publishes only source. It is pure Python, and `./faultline` does not install it."""
    assert {name for name, package in LOCK.items() if not package.get("wheels")} == {"faultline", "pysyncobj"}


@pytest.mark.parametrize(
    ("tag", "fits"),
    [
        ("py3-none-any", True),
        ("cp39-abi3-macosx_10_9_x86_64", True),
        ("cp312-cp312-macosx_11_0_universal2", True),
        ("cp39-abi3-macosx_11_0_arm64", False),
        ("cp312-cp312-macosx_14_0_x86_64", False),
        ("cp313-abi3-macosx_10_9_x86_64", False),
        ("cp311-cp311-macosx_10_9_x86_64", False),
        ("cp312-cp312-manylinux_2_17_x86_64", False),
    ],
)
def test_wheel_for_another_platform_or_python_does_not_count(tag: str, fits: bool) -> None:
    package = {"name": "planted", "wheels": [{"url": f"packages/planted-1.0-{tag}.whl"}]}
    assert without_wheel([package], "macos-x86_64", (3, 12)) == ([] if fits else ["planted"])
