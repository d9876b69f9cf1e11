"""The compatibility table is loaded only by a process that uses an old name."""

import os
import subprocess
import sys

import pytest

from tests.e2e.cli_process import ROOT, environment, faultline
from tests.e2e.terminal import Terminal
from tests.programs import needs

pytestmark = [pytest.mark.processes]

LAZY_MODULES = {"cluster.compat.table", "cluster.compat.resolver", "cluster.compat.structs", "cluster.compat_adapters"}
# Every Python process that has this file on its path logs its imports.
SITECUSTOMIZE = """
import pathlib
import sys

class ImportLogger:
    def find_spec(self, name, path, target=None):
        with open(pathlib.Path(__file__).with_name("imports"), "a") as log:
            log.write(name + "\\n")

sys.meta_path.insert(0, ImportLogger())
"""


@pytest.fixture
def search_path(tmp_path):
    (tmp_path / "sitecustomize.py").write_text(SITECUSTOMIZE)
    return os.pathsep.join((str(ROOT), str(tmp_path)))


def read_imports(folder):
    return set((folder / "imports").read_text().split())


def run_code(code, runtime, search_path):
    subprocess.run([sys.executable, "-P", "-c", code], env=environment(runtime, PYTHONPATH=search_path), check=True)


@pytest.mark.parametrize("code", ["import scenarios.kit.locks", "from scenarios.kit.idempotency import Once"])
def test_old_name_loads_the_table(code, runtime, search_path, tmp_path):
    run_code(code, runtime, search_path)
    assert "cluster.compat.table" in read_imports(tmp_path)


@pytest.mark.exhaustive
def test_current_modules_do_not_load_the_table(runtime, search_path, tmp_path):
    """This also shows that no module imports an old name at its top level."""
    files = [
        file.relative_to(ROOT) for package in ("cluster", "scenarios", "tui") for file in (ROOT / package).rglob("*.py")
    ]
    names = [
        ".".join(file.with_suffix("").parts).removesuffix(".__init__") for file in files if file.stem != "__main__"
    ]
    standalone = ("tui.tools.bench.baselines.", "cluster.examples.")
    current = [name for name in names if name not in LAZY_MODULES and not name.startswith(standalone)]
    run_code("\n".join(f"import {name}" for name in current), runtime, search_path)
    assert read_imports(tmp_path) & LAZY_MODULES == set()


@pytest.mark.exhaustive
def test_headless_lab_does_not_load_the_table(runtime, search_path, tmp_path):
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "1s", PYTHONPATH=search_path)
    assert done.returncode == 0, done.stderr
    imported = read_imports(tmp_path)
    assert "cluster.lab.node.process" in imported
    assert "tui.cli.dashboard" not in imported
    assert imported & LAZY_MODULES == set()


@pytest.mark.exhaustive
@pytest.mark.processes
@needs("tmux")
def test_dashboard_does_not_load_the_table(runtime, search_path, tmp_path):
    terminal = Terminal(runtime, 120, 36)
    try:
        terminal.start("live", "-n", "3", PYTHONPATH=search_path)
        terminal.until("3 of 3 voters", r"★ n\d leads")
        terminal.press("q", "q")  # a killed lab could still be using its directory while the fixture removes it
        terminal.wait_for_exit()
    finally:
        terminal.close()
    imported = read_imports(tmp_path)
    assert "tui.app" in imported
    assert imported & LAZY_MODULES == set()
