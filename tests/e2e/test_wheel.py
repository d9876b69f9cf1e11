"""The built wheel has every file, and works outside the checkout. These tests need a package index."""

import re
import shlex
import subprocess
import zipfile
from contextlib import ExitStack, closing

import click
import pytest

from cluster import __version__
from cluster.runtime import native
from tests.bootstrap.test_locks import CHECKOUT
from tests.cluster.sim.sweep.test_dask_engine import Farm
from tests.e2e.terminal import Terminal
from tests.installations import EXTRAS, PACKAGES, build_wheel, install_wheel
from tests.marks import slow_except
from tests.programs import needs
from tui.cli import LazyCommandGroup

pytestmark = [pytest.mark.exhaustive, pytest.mark.processes, pytest.mark.timeout(1_200)]


@pytest.fixture
def base(shared_path):
    return install_wheel(shared_path)


@pytest.fixture
def full(shared_path):
    return install_wheel(shared_path, *EXTRAS)


def command_lines(group, words=()):
    """Yield the words that name `group` and each command below it."""
    yield words
    if isinstance(group, click.Group):
        context = click.Context(group)
        for name in group.list_commands(context):
            yield from command_lines(group.get_command(context, name), (*words, name))


@needs("git")
def test_wheel_has_type_markers_and_every_file_of_the_packages(shared_path):
    with zipfile.ZipFile(build_wheel(shared_path)) as archive:
        names = archive.namelist()
    assert [name for name in names if not name.startswith("faultline")] == []
    shipped = {name.removeprefix("faultline_packages/") for name in names}
    tracked = subprocess.run(
        ["git", "ls-files", *PACKAGES, "docs"], cwd=CHECKOUT, capture_output=True, text=True, check=True
    ).stdout
    assert {f"{package}/py.typed" for package in PACKAGES} <= shipped
    assert set(tracked.splitlines()) - shipped == set()


def test_wheel_and_command_have_the_version_of_the_source(base, shared_path):
    assert build_wheel(shared_path).name == f"faultline-{__version__}-py3-none-any.whl"
    assert base.run(base.script, "--version").strip() == f"faultline, version {__version__}"


def test_every_command_prints_its_help(base):
    commands = list(command_lines(LazyCommandGroup()))
    assert {("live",), ("bench", "raft")} <= set(commands)
    program = f"from tui.cli import run\nfor words in {commands}: assert run([*words, '--help']) == 0"
    usages = [line for line in base.run(base.python, "-c", program).splitlines() if line.startswith("Usage: ")]
    for words, usage in zip(commands, usages, strict=True):
        assert usage.startswith(" ".join(("Usage: faultline", *words)))


@pytest.mark.parametrize("command", ["help", "own", "examples", "new"])
def test_help_names_installed_pages_of_the_manual(base, command):
    pages = re.findall(r"\S+\.md", base.run(base.script, command, "--help"))
    assert pages
    assert [page for page in pages if not (base.folder / page).is_file()] == []


def test_every_module_can_be_imported(full):
    program = """if True:
        import importlib, pkgutil, sys
        for package in map(importlib.import_module, sys.argv[1:]):
            assert package.__file__.startswith(sys.prefix), package.__file__
            for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
                # The screenshot modules need development packages.
                if not module.name.endswith(".__main__") and not module.name.startswith("tui.tools.screenshots."):
                    importlib.import_module(module.name)
    """
    full.run(full.python, "-c", program, *PACKAGES)


@pytest.mark.processes
@needs("tmux")
@pytest.mark.parametrize("fixture", slow_except(["base", "full"], ["base"]))
def test_dashboard_draws_and_applies_a_fault(fixture, request, runtime):
    installation = request.getfixturevalue(fixture)
    settings = [f"{name}={value}" for name, value in installation.settings.items()]
    command = [
        "env",
        "-u",
        "PYTHONPATH",
        f"XDG_RUNTIME_DIR={runtime}",
        *settings,
        str(installation.script),
        "live",
        "--seed",
        "3",
    ]
    with closing(Terminal(runtime, 120, 36)) as terminal:
        terminal.type_line(f"cd {runtime}; clear; {shlex.join(command)}; echo over $?")
        terminal.until("✓ QUORUM +5 of 5", r"★ n\d leads")
        terminal.type_line(":crash n2")
        terminal.until("✓ QUORUM +4 of 5")
        terminal.press("q", "q")
        assert "over 0" in terminal.wait_for_exit()


@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(("outbox-double-publish",), id="mqtt", marks=pytest.mark.slow),
        pytest.param(("lock-leak-crash",), id="redis", marks=pytest.mark.slow),
        pytest.param(("stale-lock-holder", "--backend", "kv=etcd"), id="etcd", marks=needs("etcd")),
    ],
)
def test_incident_fails_when_broken_and_passes_when_fixed(full, arguments):
    report = full.report("pair", *arguments)
    assert (report["broken"]["verdict"], report["canonical"]["verdict"]) == ("FAIL", "PASS")


def test_dask_workers_produce_the_same_traces(full):
    sweep = ("sim", "--seeds", "0..7", "--steps", "1500")
    with ExitStack() as stack:
        farm = Farm(stack, full.folder, python=str(full.python), path=full.folder)
        farm.add_worker("only")
        remote = full.report(*sweep, "--engine", farm.address)
    assert remote["trace_hash"] == full.report(*sweep)["trace_hash"]


@needs("native")
def test_native_runtime_is_built_from_the_wheel(full):
    node = CHECKOUT / "cluster/examples/echo.py"
    sweep = ("sim", str(full.python), str(node), "--runtime", "native", "-w", "echo", "-n", "1", "--seeds", "0..0")
    assert "PASS" in full.run("env", f"XDG_CACHE_HOME={full.folder}", full.script, *sweep)
    assert list(full.folder.glob("faultline/runtime/*/faultline-runtime"))


def test_benchmark_runs_beside_pysyncobj(full):
    assert "pysyncobj" in full.run(
        full.script, "bench", "raft", "--against", "pysyncobj", "--inflight", "16", "--for", "1s", "--rounds", "1"
    )


@pytest.mark.slow
@needs("cc", "Python.h")
def test_hot_path_compiles(full):
    assert full.report("compile")["modules"] == len(native.MODULES)
