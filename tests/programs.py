"""The external programs that tests need. Python packages are in the development requirements, and are just imported.

A test whose program is missing is skipped, with advice on what to install. With FAULTLINE_TEST_REQUIRE_PROGRAMS=1,
which `.ci/run` sets, it fails instead.
"""

import glob
import os
import re
import shutil
import subprocess
import sysconfig
import tomllib
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

import pytest

REQUIRE_VARIABLE = "FAULTLINE_TEST_REQUIRE_PROGRAMS"
_OXLINT_VERSION = "1.101.0"  # each release adds rules; `.ci/run` reads this line
SYSTEM_PYTHON = "/usr/bin/python3"  # a user's interpreter, which may be older than faultline's own

# `@needs("etcd", "etcdctl")` calls `require` for each program, before the test's fixtures are set up.
needs = pytest.mark.needs


def _find_server(name: str) -> str | None:
    return shutil.which(name) or shutil.which(name, path="/usr/sbin")  # outside an ordinary user's PATH on Debian


def _find_chromium(name: str) -> str | None:
    return shutil.which(name) or shutil.which("chromium-browser") or shutil.which("google-chrome")


def _find_postgres(name: str) -> str | None:
    example = Path(__file__).parents[1] / "cluster/examples/postgres.toml"
    patterns = tomllib.loads(example.read_text(encoding="utf-8"))["server"]["db"]["path"]
    folders = [folder for pattern in patterns for folder in glob.glob(pattern)]
    return shutil.which(name, path=os.pathsep.join([*os.get_exec_path(), *folders]))


def _find_release(minimum: tuple[int, ...], option: str, name: str) -> str | None:
    """Find a program that prints a version of at least `minimum` when it is run with `option`."""
    path = shutil.which(name)
    if path is None:
        return None
    return path if _read_version(path, option) >= minimum else None


@cache
def _read_version(path: str, option: str) -> tuple[int, ...]:
    output = subprocess.run([path, option], capture_output=True, text=True, check=False).stdout
    version = re.search(r"\d+(\.\d+)*", output)
    if version is None:
        return ()
    return tuple(map(int, version[0].split(".")))


def _find_oxlint(name: str) -> str | None:
    path = shutil.which(name)
    if path is None:
        return None
    output = subprocess.run([path, "--version"], capture_output=True, text=True, check=False).stdout
    return path if _OXLINT_VERSION in output.split() else None


def _find_python_header(name: str) -> str | None:
    path = Path(sysconfig.get_path("include"), name)
    return str(path) if path.is_file() else None


def _find_native_runtime(_name: str) -> str | None:
    from cluster.user_systems.sim.runtimes.native.build import explain_unavailable, find_build

    return None if explain_unavailable() else str(find_build().directory)


def _find_cpu_counter(name: str) -> str | None:
    from cluster.core.errors import EnvironmentFailed
    from cluster.runtime.platform.cpu_time import check_cpu_counter

    try:
        check_cpu_counter()
    except EnvironmentFailed:
        return None
    return name


class Program(NamedTuple):
    """How to install a program on each system, and how to find its path from its name."""

    debian: str
    macos: str
    find: Callable[[str], str | None] = shutil.which


_INSTALL_PATRONI = "pipx install 'patroni[etcd3,psycopg3]'"
_INSTALL_OXLINT = f"npm install --global oxlint@{_OXLINT_VERSION}"
_INSTALL_RUST = "rustup default stable, for Rust 1.100 or later"
_INSTALL_GCC = "micromamba install -c conda-forge gcc=16 gxx=16"
PROGRAMS = {
    # The shim supports Python 3.9, but the programs that test it use the features of 3.11.
    SYSTEM_PYTHON: Program("apt-get install python3", "not available", partial(_find_release, (3, 11), "--version")),
    "Python.h": Program("uv python install 3.15", "brew install python", _find_python_header),
    "c++": Program(_INSTALL_GCC, "xcode-select --install"),
    "cc": Program(_INSTALL_GCC, "xcode-select --install"),
    "chromium": Program("apt-get install chromium", "brew install --cask chromium", _find_chromium),
    "clang-format-22": Program("apt-get install clang-format-22", "brew install llvm@22"),
    "consul": Program("micromamba install -c conda-forge consul", "brew install hashicorp/tap/consul"),
    "cppcheck": Program(
        "micromamba install -c conda-forge cppcheck",
        "brew install cppcheck",
        partial(_find_release, (2, 20), "--version"),  # Debian 12's release predates C23
    ),
    "etcd": Program("apt-get install etcd-server", "brew install etcd"),
    "etcdctl": Program("apt-get install etcd-client", "brew install etcd"),
    "gdb": Program("apt-get install gdb", "not needed"),
    "git": Program("apt-get install git", "xcode-select --install"),
    "go": Program("install Go 1.27 from go.dev", "brew install go", partial(_find_release, (1, 27), "version")),
    "javac": Program(
        "micromamba install -c conda-forge openjdk=25",
        "brew install openjdk",
        partial(_find_release, (25,), "--version"),
    ),
    "mosquitto": Program("apt-get install mosquitto", "brew install mosquitto", _find_server),
    "native": Program("see 'native sim' in faultline doctor", "not available", _find_native_runtime),
    "nginx": Program("apt-get install nginx-light", "brew install nginx", _find_server),
    "node": Program("nvm install 26", "brew install node", partial(_find_release, (26,), "--version")),
    "openssl": Program("apt-get install openssl", "brew install openssl"),
    "perf_event": Program("sysctl kernel.perf_event_paranoid=2", "not available", _find_cpu_counter),
    "oxlint": Program(_INSTALL_OXLINT, _INSTALL_OXLINT, _find_oxlint),
    "patroni": Program(_INSTALL_PATRONI, _INSTALL_PATRONI),
    "postgres": Program("apt-get install postgresql", "brew install postgresql@17", _find_postgres),
    "promtool": Program("apt-get install prometheus", "brew install prometheus"),
    "python3.15": Program("uv python install 3.15", "brew install python@3.15"),
    "redis-cli": Program("apt-get install redis-tools", "brew install redis"),
    "redis-server": Program("apt-get install redis-server", "brew install redis"),
    "ruby": Program("apt-get install ruby", "brew install ruby"),
    "rustc": Program(_INSTALL_RUST, "brew install rust", partial(_find_release, (1, 100), "--version")),
    "serf": Program("apt-get install serf", "go install github.com/hashicorp/serf/cmd/serf@latest"),
    "setpriv": Program("apt-get install util-linux", "not available"),
    "shellcheck": Program("apt-get install shellcheck", "brew install shellcheck"),
    "tmux": Program("apt-get install tmux", "brew install tmux"),
    "zsh": Program("apt-get install zsh", "brew install zsh"),
}


def require(name: str) -> str:
    """Return the path of a program in `PROGRAMS`. If it is missing, skip or fail the test."""
    program = PROGRAMS[name]
    if path := program.find(name):
        return path
    message = f"needs {name} (Debian: {program.debian}; macOS: {program.macos})"
    if os.environ.get(REQUIRE_VARIABLE) == "1":
        pytest.fail(message, pytrace=False)
    pytest.skip(message)
