"""Importing the API has no side effects, and a user's modules named like faultline's are handled."""

import ast
import json
import shutil
from pathlib import Path

import pytest

import faultline
from tests.api.projects import CHECKOUT, write_colliding_project

pytestmark = pytest.mark.exhaustive

COMPARE_STATE = """
    import asyncio, atexit, gc, json, logging, os, random, signal, sys, threading, warnings

    def new_closed_loop():
        loop = asyncio.new_event_loop()
        loop.close()
        return loop

    def snapshot():
        return {
            "path": list(sys.path),
            "gc": (gc.isenabled(), gc.get_threshold(), gc.get_freeze_count()),
            "signals": [signal.getsignal(number) for number in signal.valid_signals()],
            "loop": type(new_closed_loop()),
            "environment": dict(os.environ),
            "warnings": list(warnings.filters),
            "hooks": (sys.excepthook, sys.stdout, sys.stderr, sys.getrecursionlimit(), list(logging.root.handlers)),
            "others": (os.getcwd(), threading.active_count(), random.getstate()),
            "meta_path": list(sys.meta_path),
        }

    def report():
        changed = [name for name, value in snapshot().items() if value != before[name]]
        print(json.dumps([changed, sorted({name.partition(".")[0] for name in sys.modules} - loaded)]))

    before = snapshot()
    loaded = {name.partition(".")[0] for name in sys.modules}
    import faultline
    report()
    from faultline import *
    report()
    gc.disable()
    report()
"""


def test_import_loads_no_ui_and_changes_no_global_state(project):
    project.write("state.py", COMPARE_STATE)
    imported, used, planted = map(json.loads, project.run("state.py").splitlines())
    assert imported[0] == []
    assert set(imported[1]) == {"faultline"}
    assert used[0] == []
    assert not {"cluster", "tui", "textual", "rich", "click", "scenarios", "pytest", "uvloop"} & set(used[1])
    assert "gc" in planted[0]


def test_names_are_the_same_for_type_checkers_at_run_time_and_in_the_manual():
    tree = ast.parse(Path(faultline.__file__).read_text())
    typed = {node.name for node in ast.walk(tree) if isinstance(node, ast.alias)}
    assert typed == set(faultline.__all__) <= set(dir(faultline))
    manual = (CHECKOUT / "docs/guides/python-api.md").read_text()
    assert [name for name in typed if f"`{name}`" not in manual and f"faultline.{name}" not in manual] == []
    assert not hasattr(faultline, "Labs")


@pytest.mark.processes
def test_project_uses_the_api_and_its_own_modules(project):
    write_colliding_project(project, "flat")
    project.environ["PYTHONPATH"] = f"{project.directory}:{project.environ['PYTHONPATH']}"
    project.run(*project.pytest_command())


@pytest.mark.parametrize("own", ["", "cluster.py", "cluster/__init__.py", "cluster/part.py", "editable/cluster.py"])
def test_installed_package_is_the_last_resort(project, own):
    """The folder `site` imitates an installation, and `editable` one that a later import finder provides."""
    project.write("site/faultline_packages/cluster/__init__.py", "")
    for name in ("faultline_fallback.py", "faultline.pth"):
        shutil.copy(CHECKOUT / "api" / name, project.directory / "site")
    project.write(own or "unrelated.py", "")
    project.write(
        "main.py",
        """
        import importlib, importlib.machinery, importlib.util, os, site, sys

        class EditableFinder:
            def find_spec(name, path, target=None):
                return importlib.machinery.PathFinder.find_spec(name, [os.path.abspath("editable")])

        site.addsitedir("site")
        sys.meta_path.append(EditableFinder)
        sys.path_importer_cache.clear()
        print(importlib.util.find_spec("cluster"))
        sys.path.insert(0, os.path.abspath("site/faultline_packages"))
        print(importlib.util.find_spec("cluster"))
        """,
    )
    in_project, in_faultline = project.run("-E", "main.py").splitlines()
    assert in_project != "None"
    assert ("faultline_packages" in in_project) == (not own)
    assert "faultline_packages" in in_faultline
