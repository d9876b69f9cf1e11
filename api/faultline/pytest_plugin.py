"""The pytest plugin: the fixtures `lab`, `sync_lab` and `make_lab`, which give a test a local cluster (a *lab*).

When a lab's scope ends, the plugin runs its final checks, and fails the test for a violation, or if the lab itself has
failed. That happens in teardown, because the project's other fixtures may use the lab until then. If the test fails,
the plugin keeps each lab's *recording*: the saved events, which `faultline replay` plays back.

Invariants:
- pytest loads this module in every run. Until a test requests a fixture, it imports nothing that pytest has not loaded
  already.
- The fixtures are synchronous, so they depend on no plugin for asynchronous tests and on no event loop. Only a
  project's `make_lab` that runs its own asynchronous code needs pytest-asyncio.
- Any other fixture of the same name takes precedence.
"""

from __future__ import annotations  # pytest inspects each fixture, and evaluating `faultline.Lab` would load the API

import os
import shlex
import shutil
import sys
from collections.abc import AsyncIterator, Generator, Iterator
from contextlib import AbstractAsyncContextManager, ExitStack
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any

import pytest

import faultline

if TYPE_CHECKING:
    from _pytest.terminal import TerminalReporter

    from faultline._base_lab import BaseLab


# An attribute of a test report. xdist copies it from the workers to the process that prints the summary.
_REPORT_ATTRIBUTE = "faultline_artifacts"
_SCOPES = ("function", "module", "session")
_ASYNCIO_PLUGIN = "faultline_asyncio"
_earlier_fixtures: set[str] = set()


class _ScopeLabs:
    """The labs of one test, module or session, and the directory for their recordings and logs.

    Attributes:
        shared: The labs that the fixtures have started, each with its options.
        has_passed_test: Whether a test has used a lab and passed. Otherwise, a verdict would add nothing.
    """

    def __init__(self, name: str, directory: Path) -> None:
        self.name = name
        self.directory = directory
        self.log_dirs: dict[BaseLab, Path] = {}
        self.shared: list[tuple[object, BaseLab]] = []
        self.is_needed_for_failure = False
        self.has_passed_test = False
        self.has_ended = False

    def finish(self, lab: BaseLab) -> None:
        """Run the final checks of a lab that is still running, and stop it."""
        try:
            if self.has_passed_test and lab._is_running:
                lab._request_finish().wait()
        finally:
            lab._stop()

    def require_verdicts(self) -> None:
        if not self.has_passed_test:
            return
        failures = list(filter(None, map(self._describe_failure, self.log_dirs)))
        if failures:
            self.is_needed_for_failure = True
            pytest.fail("\n\n".join(failures), pytrace=False)

    def _describe_failure(self, lab: BaseLab) -> str:
        """Return why a stopped lab fails the test, or "". A short test is often inconclusive, which is no failure."""
        if lab._is_report_taken or not lab._was_entered:
            return ""
        if lab._updates.failure:
            return f"faultline: the lab stopped before its final checks: {lab._updates.failure}"
        if lab._finishing is None:
            return ""
        report = lab._finishing.wait()
        is_inconclusive = report.verdict in ("vacuous", "unknown")
        if report.passed or (is_inconclusive and not lab._options["strict"]):
            return ""
        lines = [f"faultline: {report.verdict.upper()}: {report.reason}", *(f"  {row}" for row in report.witness)]
        if self.name != "function":
            lines.append(f"The tests of this {self.name} shared the lab, so any of them may be the cause.")
            lines.append(_format_replay_command(lab))
        lines.append("If the test expects this verdict, call finish() in it, and assert on the report.")
        return "\n".join(lines)


class _TestLabs:
    """The labs that one test has used, each with its scope.

    Attributes:
        has_factory: Whether this plugin's `make_lab` was set up, alone or under a project's override.
        is_fixture_calling: Whether `lab` or `sync_lab` is calling `make_lab`. A shared lab may replace the result.
    """

    def __init__(self) -> None:
        self.scopes: dict[BaseLab, _ScopeLabs] = {}
        self.has_failed = False
        self.has_factory = False
        self.is_fixture_calling = False

    def add(self, lab: BaseLab, scope: _ScopeLabs) -> None:
        """Add a lab that has not started, and give it default paths for its recording and logs."""
        prefix = scope.directory / f"lab{len(scope.log_dirs) + 1}"
        options = lab._options
        options["record"] = options["record"] or f"{prefix}.flt"
        options["log_dir"] = options["log_dir"] or f"{prefix}-logs"
        scope.log_dirs[lab] = Path(options["log_dir"])
        self.scopes[lab] = scope
        lab._is_from_fixture = True

    def describe_artifacts(self) -> Iterator[str]:
        """Yield a `replay` command for each recording, and the location of the nodes' logs."""
        for lab, scope in self.scopes.items():
            if lab.recording is not None and lab.recording.exists():
                yield _format_replay_command(lab)
            if scope.log_dirs[lab].exists():
                yield f"logs: {scope.log_dirs[lab]}"


_TEST_LABS = pytest.StashKey[_TestLabs]()
_CUSTOM_BLOCK = pytest.StashKey[AbstractAsyncContextManager[object]]()
_OPEN_SCOPES = pytest.StashKey[list[_ScopeLabs]]()


def _format_replay_command(lab: BaseLab) -> str:
    return shlex.join([*_find_command(), "replay", str(lab.recording)])


def _find_command() -> list[str]:
    """Return a command that starts this installation of faultline, even if its environment is not activated."""
    beside_python = Path(sys.executable).with_name("faultline")
    on_path = shutil.which("faultline")
    if beside_python.is_file():
        return ["faultline" if on_path and os.path.samefile(on_path, beside_python) else str(beside_python)]
    launcher = Path(__file__).resolve().parents[2] / "faultline"  # of a source checkout
    return [str(launcher) if launcher.is_file() else "faultline"]


def _provide_scope(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[_ScopeLabs]:
    scope = _ScopeLabs(request.scope, tmp_path_factory.mktemp("faultline"))
    request.config.stash.setdefault(_OPEN_SCOPES, []).append(scope)
    yield scope
    try:
        # Stop those of `make_lab` too: an exception from a signal handler can abandon a test in its `async with` block.
        with ExitStack() as stack:
            for each in scope.log_dirs:
                stack.callback(scope.finish, each)
        scope.require_verdicts()
    finally:
        scope.has_ended = True


_faultline_function = pytest.fixture(scope="function", name="_faultline_function")(_provide_scope)
_faultline_module = pytest.fixture(scope="module", name="_faultline_module")(_provide_scope)
_faultline_session = pytest.fixture(scope="session", name="_faultline_session")(_provide_scope)


@pytest.fixture
def make_lab(request: pytest.FixtureRequest, _faultline_function: _ScopeLabs) -> faultline.LabFactory:
    """Create faultline labs: `async with make_lab(nodes=3) as lab`. Their recordings are kept if the test fails."""
    test = request.node.stash.setdefault(_TEST_LABS, _TestLabs())
    test.has_factory = True

    class RecordedLab(faultline.Lab):
        def _validate(self) -> None:
            # A fixture's lab is validated when it starts. Until then, a shared lab may be using its fixed ports.
            if not test.is_fixture_calling:
                super()._validate()
                test.add(self, _faultline_function)

    return RecordedLab


@pytest.fixture
def lab(request: pytest.FixtureRequest, make_lab: object) -> Iterator[faultline.Lab]:
    """A running `faultline.Lab`. Set its options with `@pytest.mark.faultline(nodes=3, scope="module")`."""
    yield from _provide_lab(request, faultline.Lab, make_lab)


@pytest.fixture
def sync_lab(request: pytest.FixtureRequest, make_lab: object) -> Iterator[faultline.SyncLab]:
    """A running `faultline.SyncLab`. Set its options with `@pytest.mark.faultline(nodes=3, scope="module")`."""
    # A project may have chosen this fixture because its own `lab` and `make_lab` are unrelated to faultline.
    is_related = request.node.stash.setdefault(_TEST_LABS, _TestLabs()).has_factory
    yield from _provide_lab(request, faultline.SyncLab, make_lab if is_related else None)


def _provide_lab[AnyLab: BaseLab](
    request: pytest.FixtureRequest, lab_type: type[AnyLab], factory: object
) -> Iterator[AnyLab]:
    """Yield the scope's running lab that has the test's options, or start one. Heal a shared lab after the test."""
    __tracebackhide__ = True
    options = _read_markers(request.node)
    scope_name = options.pop("scope", "function")
    if scope_name not in _SCOPES:
        raise faultline.UsageError(
            f"unknown scope {scope_name!r} in the `faultline` marker (choose from {', '.join(_SCOPES)})"
        )
    scope: _ScopeLabs = request.getfixturevalue(f"_faultline_{scope_name}")
    test = request.node.stash.setdefault(_TEST_LABS, _TestLabs())
    made = None
    if callable(factory):
        test.is_fixture_calling = True
        try:
            made = factory(**options)
        finally:
            test.is_fixture_calling = False
        if not _is_plain_lab(made):
            yield _enter_custom_block(request, made, scope_name)
            return
        options = dict(made._options)
    candidates = (each for used, each in scope.shared if used == options and each._is_running)
    running = next((each for each in candidates if isinstance(each, lab_type)), None)
    if running is None:
        running = made if isinstance(made, lab_type) else lab_type(**options)
        test.add(running, scope)
        running._start()
        scope.shared.append((options, running))
    test.scopes[running] = scope
    yield running
    if scope_name == "function":
        scope.finish(running)
    elif running._is_running:
        try:
            running._request(type(None), "heal").wait()
            if idle := running._request_idle_faults():
                idle.wait()  # the next test is not responsible for them
        except BaseException:
            running._stop()  # the next test starts a new lab
            raise


def _is_plain_lab(made: object) -> bool:
    return all(getattr(type(made), name, None) is getattr(faultline.Lab, name) for name in ("__aenter__", "__aexit__"))


def _enter_custom_block(request: pytest.FixtureRequest, made: object, scope_name: str) -> Any:
    """Enter the asynchronous context manager that a project's `make_lab` returned, in the test's event loop."""
    __tracebackhide__ = True
    problem = f"the `make_lab` fixture created a {type(made).__name__}"
    if not isinstance(made, AbstractAsyncContextManager):
        raise faultline.UsageError(f"{problem}: return a faultline.Lab, or rename that fixture")
    has_asyncio = request.config.pluginmanager.has_plugin(_ASYNCIO_PLUGIN)
    if request.fixturename != "lab" or scope_name != "function" or not has_asyncio:
        raise faultline.UsageError(f"{problem}, which needs pytest-asyncio and the `lab` fixture without a scope")
    if isinstance(made, faultline.Lab):
        request.node.stash[_TEST_LABS].add(made, request.getfixturevalue("_faultline_function"))
    request.node.stash[_CUSTOM_BLOCK] = made
    return request.getfixturevalue("_faultline_block")


async def _faultline_block(request: pytest.FixtureRequest) -> AsyncIterator[object]:
    block = request.node.stash[_CUSTOM_BLOCK]
    del request.node.stash[_CUSTOM_BLOCK]
    async with block as running:
        yield running


def _read_markers(item: pytest.Item) -> dict[str, Any]:
    options: dict[str, Any] = {}
    for marker in reversed(list(item.iter_markers("faultline"))):  # the closest marker wins
        if marker.args:
            raise faultline.UsageError("the `faultline` marker takes only keyword arguments, such as nodes=3")
        options.update(marker.kwargs)
    return options


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "faultline(scope='function', **options): options for the fixtures `lab` and `sync_lab`"
    )
    plugin = sys.modules.get("pytest_asyncio.plugin")
    if plugin is not None and config.pluginmanager.is_registered(plugin):
        fixtures = ModuleType(_ASYNCIO_PLUGIN)
        vars(fixtures)["_faultline_block"] = plugin.fixture(loop_scope="function")(_faultline_block)
        config.pluginmanager.register(fixtures)


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Note the fixtures of the plugins that were loaded before this one. pytest would let ours override them."""
    _earlier_fixtures.clear()
    for plugin in pluginmanager.get_plugins():
        if isinstance(plugin, ModuleType) and plugin.__name__ != __name__:
            for name, value in vars(plugin).items():
                if type(value) is type(lab):  # before pytest 8.4, this is any function
                    _earlier_fixtures.add(getattr(value, "name", name))


def __dir__() -> list[str]:
    """List the names among which pytest looks for this module's fixtures."""
    return [name for name in globals() if name not in _earlier_fixtures & {"lab", "sync_lab", "make_lab"}]


@pytest.hookimpl(trylast=True)  # after the test function, and only if that passed
def pytest_runtest_call(item: pytest.Item) -> None:
    __tracebackhide__ = True
    scopes = item.stash.get(_TEST_LABS, _TestLabs()).scopes
    for each in scopes:
        if idle := each._request_idle_faults():
            each._report_idle_faults(idle.wait(), (str(item.path), (item.location[1] or 0) + 1))
    for scope in scopes.values():
        scope.has_passed_test = True


@pytest.hookimpl(tryfirst=True)  # before pytest tears down what an interrupted session has left
def pytest_sessionfinish(session: pytest.Session) -> None:
    for scope in session.config.stash.get(_OPEN_SCOPES, []):
        scope.has_passed_test = False  # stop its labs at once, without their final checks


@pytest.hookimpl(hookwrapper=True, tryfirst=True)  # outermost, to see the outcome after `xfail` has been applied
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any]:
    outcome = yield
    test = item.stash.get(_TEST_LABS, None)
    if test is not None:
        test.has_failed |= outcome.get_result().failed
    if call.when != "teardown":
        return
    if test is not None:
        del item.stash[_TEST_LABS]
        if test.has_failed:
            setattr(outcome.get_result(), _REPORT_ATTRIBUTE, list(test.describe_artifacts()))
            for scope in test.scopes.values():
                scope.is_needed_for_failure = True
    _remove_ended_scopes(item.config.stash.get(_OPEN_SCOPES, []))


def _remove_ended_scopes(scopes: list[_ScopeLabs]) -> None:
    for scope in [scope for scope in scopes if scope.has_ended]:
        scopes.remove(scope)
        if not scope.is_needed_for_failure:
            shutil.rmtree(scope.directory, ignore_errors=True)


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
