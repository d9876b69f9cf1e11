"""Importing the API has no side effects, and a user's modules named like faultline's are handled."""

from __future__ import annotations

import ast
import json
from pathlib import Path

import pytest

import faultline
from tests.api.projects import CHECKOUT

COMPARE_STATE = """
    import asyncio, atexit, gc, json, logging, os, random, signal, sys, threading, warnings

    def snapshot():
        return {
            "path": list(sys.path),
            "gc": (gc.isenabled(), gc.get_threshold(), gc.get_freeze_count()),
            "signals": [signal.getsignal(number) for number in signal.valid_signals()],
            "policy": asyncio.get_event_loop_policy(),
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
    assert set(imported[1]) - {"__future__"} == {"faultline"}
    assert used[0] == ["meta_path"]  # the hooks for released names, which apply only to faultline's packages
    assert not {"tui", "textual", "rich", "click", "scenarios", "pytest", "uvloop"} & set(used[1])
    assert "gc" in planted[0]


def test_names_are_the_same_for_type_checkers_at_run_time_and_in_the_manual():
    tree = ast.parse(Path(faultline.__file__).read_text())
    typed = {node.asname for node in ast.walk(tree) if isinstance(node, ast.alias) and node.asname}
    assert typed == set(faultline.__all__) <= set(dir(faultline))
    manual = (CHECKOUT / "docs" / "python-api.md").read_text()
    assert [name for name in typed if f"`{name}`" not in manual and f"faultline.{name}" not in manual] == []
    assert not hasattr(faultline, "Labs")


@pytest.mark.parametrize("path", ["cluster.py", "cluster/__init__.py"])
@pytest.mark.parametrize("first", ["pass", "import cluster"])
def test_users_cluster_module_is_named_in_one_line(project, path, first):
    project.write(path, "")
    last_line = project.run("-c", f"{first}; import faultline; faultline.Lab", code=1).splitlines()[-1]
    assert last_line.startswith(f"ImportError: {project.directory / path} shadows")


@pytest.mark.exhaustive
@pytest.mark.processes
def test_other_name_collisions_do_not_affect_a_lab_or_its_processes(project):
    project.write("cluster/notes.txt", "")
    project.write("scenarios/__init__.py", "raise ValueError")
    project.write("tui.py", "raise ValueError")
    project.write("later/cluster.py", "raise ValueError")
    project.write(
        "main.py",
        """
        import asyncio, os, faultline

        async def main():
            os.environ["PYTHONPATH"] = os.path.abspath("later")  # only child processes see this
            async with faultline.Lab(nodes=1) as lab:
                await lab.put("k", "v")
            print("lab works", flush=True)
            await faultline.run_incident("retry-double-charge")

        asyncio.run(main())
        """,
    )
    lines = project.run("main.py", code=1).splitlines()
    assert lines[0] == "lab works"
    assert lines[-1].startswith(f"ImportError: {project.directory / 'scenarios/__init__.py'} shadows")
