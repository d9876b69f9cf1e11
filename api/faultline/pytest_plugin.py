"""The pytest plugin: the fixtures `lab` and `make_lab`, which give a test a local cluster (a *lab*).

If the test fails, the plugin keeps each lab's *recording*: the saved events, which `faultline replay` plays back.

Invariant: pytest loads this module in every run. Until a test requests a fixture, it imports nothing that pytest has
not loaded already, and it never requires pytest-asyncio.
"""

from __future__ import annotations

import inspect
import os
import shlex
import shutil
import sys
from collections.abc import AsyncIterator, Generator, Iterator
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any

import pytest

import faultline

if TYPE_CHECKING:
    from _pytest.terminal import TerminalReporter

# An attribute of a test report. xdist copies it from the workers to the process that prints the summary.
_REPORT_ATTRIBUTE = "faultline_artifacts"


class _TestLabs:
    """The labs of one test, and the directory for their recordings and logs."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.labs: list[faultline.Lab] = []
        self.log_dirs: list[Path] = []
        self.has_failed = False

    def describe_artifacts(self) -> list[str]:
        """Return a `replay` command for each recording, and the location of the nodes' logs."""
        recordings = [lab.recording for lab in self.labs if lab.recording is not None and lab.recording.exists()]
        return [
            *(shlex.join([*_find_command(), "replay", str(path)]) for path in recordings),
            *(f"logs: {path}" for path in self.log_dirs if path.exists()),
        ]


_LABS = pytest.StashKey[_TestLabs]()


def _find_command() -> list[str]:
    """Return a command that starts this installation of faultline, even if its environment is not activated."""
    beside_python = Path(sys.executable).with_name("faultline")
    on_path = shutil.which("faultline")
    if beside_python.is_file():
        return ["faultline" if on_path and os.path.samefile(on_path, beside_python) else str(beside_python)]
    launcher = Path(__file__).resolve().parents[2] / "faultline"  # of a source checkout
    return [str(launcher) if launcher.is_file() else "faultline"]


@pytest.fixture
def make_lab(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[faultline.LabFactory]:
    """Create faultline labs: `async with make_lab(nodes=3) as lab`. Their recordings are kept if the test fails."""
    test = request.node.stash[_LABS] = _TestLabs(tmp_path_factory.mktemp("faultline"))

    class RecordedLab(faultline.Lab):
        def __init__(self, **options: Any) -> None:
            name = f"lab{len(test.labs) + 1}"
            options["record"] = options.get("record") or test.directory / f"{name}.flt"
            options["log_dir"] = options.get("log_dir") or test.directory / f"{name}-logs"
            super().__init__(**options)
            test.labs.append(self)
            test.log_dirs.append(Path(options["log_dir"]))

    yield RecordedLab
    # An exception from a signal handler, such as a timeout or Ctrl-C, abandons the test inside its `async with` block.
    for each in test.labs:
        each._terminate()


# `pytest_configure` registers one of these two functions as the fixture `lab`: the first if pytest-asyncio is active,
# and otherwise the second, which fails the test. Their docstrings are the fixture's help in `pytest --fixtures`.
async def _start_lab(request: pytest.FixtureRequest, make_lab: faultline.LabFactory) -> AsyncIterator[faultline.Lab]:
    """A running faultline lab. Pass the options of `faultline.Lab` with `@pytest.mark.faultline(nodes=3)`."""
    options: dict[str, Any] = {}
    for marker in reversed(list(request.node.iter_markers("faultline"))):  # the closest marker wins
        if marker.args:
            raise faultline.UsageError("the `faultline` marker takes only keyword arguments, such as nodes=3")
        options.update(marker.kwargs)
    async with make_lab(**options) as running:
        yield running


def _require_pytest_asyncio() -> None:
    """A running faultline lab. It needs pytest-asyncio, which is not active."""
    pytest.fail("the `lab` fixture needs pytest-asyncio: install it (pip install pytest-asyncio)", pytrace=False)


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker, and the fixture `lab`, whose definition depends on whether pytest-asyncio is active."""
    config.addinivalue_line("markers", "faultline(**options): options of faultline.Lab for the `lab` fixture")
    plugin = sys.modules.get("pytest_asyncio.plugin")
    fixtures = ModuleType("faultline_lab_fixture")
    if plugin is not None and config.pluginmanager.is_registered(plugin):
        # Versions before 0.24 have no `loop_scope`, and always use the test's loop.
        has_loop_scope = "loop_scope" in inspect.signature(plugin.fixture).parameters
        scope = {"loop_scope": "function"} if has_loop_scope else {}
        vars(fixtures)["lab"] = plugin.fixture(name="lab", **scope)(_start_lab)
    else:
        vars(fixtures)["lab"] = pytest.fixture(name="lab")(_require_pytest_asyncio)
    config.pluginmanager.register(fixtures)


@pytest.hookimpl(hookwrapper=True, tryfirst=True)  # outermost, to see the outcome after `xfail` has been applied
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    outcome = yield
    test = item.stash.get(_LABS, None)
    if test is None:
        return
    report = outcome.get_result()
    test.has_failed |= report.failed
    if report.when != "teardown":
        return
    del item.stash[_LABS]
    if test.has_failed:
        setattr(report, _REPORT_ATTRIBUTE, test.describe_artifacts())
    else:
        shutil.rmtree(test.directory, ignore_errors=True)


def pytest_terminal_summary(terminalreporter: TerminalReporter) -> None:
    reports = [
        report
        for reports in terminalreporter.stats.values()
        for report in reports
        if getattr(report, _REPORT_ATTRIBUTE, None)
    ]
    if reports:
        terminalreporter.section("faultline recordings")
    for report in reports:
        terminalreporter.line(report.nodeid)
        for line in getattr(report, _REPORT_ATTRIBUTE):
            terminalreporter.line(f"  {line}")
