"""A user's project that runs the API in separate processes, and the search for what those processes leave behind."""

import os
import subprocess
import sys
import textwrap
from contextlib import suppress
from pathlib import Path

import psutil

CHECKOUT = Path(__file__).resolve().parents[2]
EXAMPLES = CHECKOUT / "cluster" / "examples"
DEADLINE_S = 200


class Project:
    """An empty directory. Without `python`, it uses the checkout as the manual describes, and only named plugins."""

    def __init__(self, directory: Path, python: Path | None = None) -> None:
        directory.mkdir()
        self.directory = directory
        self.python = str(python or sys.executable)
        self.is_installed = python is not None
        dropped = ("PYTHONPATH", "PYTEST_", "FAULTLINE_")
        self.environ = {name: value for name, value in os.environ.items() if not name.startswith(dropped)}
        self.environ["XDG_STATE_HOME"] = str(directory.parent / "state")
        if not self.is_installed:
            self.environ["PYTHONPATH"] = str(CHECKOUT / "api")
            self.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"

    def write(self, name: str, text: str) -> None:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(textwrap.dedent(text))

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        """Start Python, with its standard error merged into its standard output."""
        return subprocess.Popen(
            [self.python, *arguments],
            cwd=self.directory,
            env=self.environ,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, *arguments: str, code: int = 0, deadline_s: float = DEADLINE_S) -> str:
        """Run Python, assert its exit code and return its output."""
        with self.start(*arguments) as process:
            try:
                output, _ = process.communicate(timeout=deadline_s)
            finally:
                process.kill()
        assert process.returncode == code, output
        return output

    def pytest_command(self, *arguments: str, plugins: tuple[str, ...] = ("pytest_asyncio.plugin",)) -> list[str]:
        named = [] if self.is_installed else [f"-p{name}" for name in ("faultline.pytest_plugin", *plugins)]
        # pytest-asyncio warns about its own default for the loop scope.
        strict = ["--strict-markers", "-Werror", "-Wignore:The configuration option"]
        return ["-m", "pytest", *named, *strict, f"--basetemp={self.basetemp}", *arguments]

    @property
    def basetemp(self) -> Path:
        return self.directory.parent / "basetemp"


# Each layout has the test's file, and the project's own modules that are named like faultline's packages.
COLLIDING_LAYOUTS = {
    "flat": ("test_it.py", ["cluster.py", "scenarios/__init__.py", "tui/__init__.py"]),
    "namespaces": ("test_it.py", ["cluster/nodes.py", "scenarios/failover.py", "tui/app.py"]),
    "tests": ("tests/cluster/test_it.py", ["tests/cluster/__init__.py", "tests/scenarios.py"]),
}
COLLIDING_TEST = """
    import asyncio, importlib, pytest, faultline

    @pytest.mark.faultline(nodes=1)
    def test_it(sync_lab):
        sync_lab.put("k", "v")
        assert faultline.check([]).verdict == "unknown"
        assert faultline.simulate(seeds=range(1), steps=100).seeds == 1
        with pytest.raises(faultline.UsageError, match="retry-double-charge"):
            asyncio.run(faultline.run_incident("retry-double-charg"))
        assert [importlib.import_module(name).OWNER for name in {modules}] == ["project"] * len({modules})
"""


def write_colliding_project(project: Project, layout: str) -> None:
    test, files = COLLIDING_LAYOUTS[layout]
    for file in files:
        project.write(file, "OWNER = 'project'")
    names = [file.removeprefix("tests/").removesuffix(".py").removesuffix("/__init__") for file in files]
    project.write(test, COLLIDING_TEST.format(modules=[name.replace("/", ".") for name in names]))


def processes_of(runtime: Path) -> list[psutil.Process]:
    """Return the other live processes that a test with this `runtime` fixture has started, directly or not."""
    found = {}
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if process.pid != os.getpid() and process.environ().get("XDG_RUNTIME_DIR") == str(runtime):
                found |= {each.pid: each for each in (process, *process.children(recursive=True))}
    return list(filter(_is_alive, found.values()))


def find_process(runtime: Path, argument: str) -> psutil.Process:
    """Return the oldest process of `processes_of` that has `argument`. The supervisor's forks have its arguments."""
    found = {process.pid: process for process in processes_of(runtime) if argument in process.cmdline()}
    (oldest,) = (process for process in found.values() if process.ppid() not in found)
    return oldest


def _is_alive(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def wait_for_exit(processes: list[psutil.Process]) -> list[psutil.Process]:
    """Wait until the processes have exited, and return those that have not. An orphan may stay a zombie."""
    for _ in range(300):
        if not (processes := list(filter(_is_alive, processes))):
            break
        psutil.wait_procs(processes, timeout=0.1)
    return processes


def run_directories(runtime: Path) -> list[Path]:
    return [path for path in runtime.glob("*/*") if path.is_dir()]


def assert_nothing_left(runtime: Path) -> None:
    assert [process.cmdline() for process in wait_for_exit(processes_of(runtime))] == []
    assert run_directories(runtime) == []
