"""The checkout satisfies its import contracts, and the contracts detect planted imports."""

from __future__ import annotations

import ast
import tomllib
from collections.abc import Iterable, Iterator
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from tests.architecture import layers
from tests.architecture.source import CHECKOUT, Source, sources

CONTRACTS = (CHECKOUT / "pyproject.toml").read_text()
# The smallest tree that contains every required layer.
SKELETON = (
    "cluster/__init__.py",
    "cluster/core/__init__.py",
    "cluster/core/types.py",
    "cluster/core/errors.py",
    "cluster/faults/__init__.py",
    "cluster/faults/plan.py",
    "cluster/telemetry/__init__.py",
    "cluster/node/__init__.py",
    "cluster/supervisor/__init__.py",
    "cluster/sim/__init__.py",
    "scenarios/__init__.py",
    "tui/__init__.py",
    "tui/app.py",
    "tui/shell/__init__.py",
    "tui/shell/store.py",
    "tui/modes/__init__.py",
    "tui/modes/lab/__init__.py",
    "tui/modes/lab/controller.py",
    "tui/modes/lab/panes/__init__.py",
    "tui/modes/drill/__init__.py",
    "tui/widgets/__init__.py",
)


def test_checkout_satisfies_import_contracts(tmp_path: Path) -> None:
    found = layers.check_contracts(CHECKOUT, CONTRACTS, tmp_path)
    assert not found, found


def skeleton(tree: Path) -> Path:
    for name in SKELETON:
        path = tree / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    return tree


# (file, code to add, part of the name of the contract that this breaks)
PLANTED = [
    ("cluster/core/types.py", "import cluster.node", "package layers"),
    ("cluster/node/__init__.py", "import cluster.supervisor", "package layers"),
    ("cluster/core/types.py", "from cluster.core import errors", "core layers"),
    ("cluster/core/stray.py", "", "core layers"),
    ("cluster/core/errors.py", "import asyncio", "pure code"),
    ("cluster/telemetry/__init__.py", "def now():\n    import time", "pure code"),
    ("cluster/sim/__init__.py", "import datetime", "virtual time"),
    ("cluster/text/plaintext.py", "import cluster.telemetry", "package layers"),
    ("tui/modes/lab/screens/live.py", "import cluster.core.types", "views never reach"),
    ("tui/widgets/__init__.py", "import tui.shell", "tui layers"),
    ("tui/stray.py", "", "tui layers"),
    ("tui/shell/store.py", "def f():\n    import tui.modes.lab", "tui layers"),
    ("tui/shell/stray.py", "", "shell layers"),
    ("tui/app.py", "import tui.modes.lab", "only through the registry"),
    ("tui/modes/incidents/__init__.py", "import tui.modes.lab", "modes are independent"),
    ("tui/modes/lab/controller.py", "import tui.modes.drill", "modes are independent"),
    ("tui/modes/stray/__init__.py", "", "modes are independent"),
    ("tui/modes/lab/state.py", "import tui.modes.lab.panes", "parts of a mode"),
    ("tui/modes/lab/panes/__init__.py", "import time", "pure code"),
    ("tui/modes/lab/panes/__init__.py", "import tui.shell.store", "rendering does not"),
    ("api/faultline/__init__.py", "def f():\n    import tui.app", "the Python API"),
    ("cluster/node/__init__.py", "import rich.text", "no terminal"),
    ("cluster/supervisor/__init__.py", "def f():\n    import redis.asyncio", "no heavy packages"),
    ("cluster/processes/zygote.py", "import threading", "the zygote"),
    ("scenarios/clocks/lease/oracle.py", "import cluster.core.types", "an oracle"),
]


def plant(tree: Path, path: str, text: str) -> None:
    """Append `text` to a module, creating the module and its packages if necessary."""
    (tree / path).parent.mkdir(parents=True, exist_ok=True)
    for package in Path(path).parents[:-1]:
        (tree / package / "__init__.py").touch()
    with (tree / path).open("a") as module:
        module.write(f"{text}\n")


def broken_contracts(tree: Path) -> str:
    return "\n".join(
        line for line in layers.check_contracts(tree, CONTRACTS, tree.parent).splitlines() if "BROKEN" in line
    )


def test_planted_imports_break_their_contracts(tmp_path: Path) -> None:
    """Plant all violations at once, because each run of the linter needs a new process."""
    tree = skeleton(tmp_path / "tree")
    for path, text, _ in PLANTED:
        plant(tree, path, text)
    broken = broken_contracts(tree)
    assert [contract for _, _, contract in PLANTED if contract not in broken] == []


@pytest.mark.exhaustive
@pytest.mark.parametrize(("path", "text", "contract"), PLANTED)
def test_planted_import_alone_breaks_its_contract(tmp_path: Path, path: str, text: str, contract: str) -> None:
    tree = skeleton(tmp_path / "tree")
    plant(tree, path, text)
    assert contract in broken_contracts(tree)


def test_skeleton_satisfies_import_contracts(tmp_path: Path) -> None:
    assert layers.check_contracts(skeleton(tmp_path / "tree"), CONTRACTS, tmp_path) == ""


def test_direction_contract_covers_all_of_cluster() -> None:
    contracts = tomllib.loads(CONTRACTS)["tool"]["importlinter"]["contracts"]
    direction = next(contract for contract in contracts if contract["id"] == "direction")
    covered = {name.strip(" ()") for layer in direction["layers"] for name in layer.split("|")}
    modules = {source.path.removesuffix(".py").replace("/", ".") for source in sources("cluster/")}
    uncovered = {module for module in modules if not any(f"{module}.".startswith(f"{name}.") for name in covered)}
    assert uncovered == {"cluster.__init__", "cluster.external.__init__"}


def imported_names(node: ast.AST) -> Iterator[str]:
    """Yield what a module imports at run time, also inside functions."""
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        yield from (f"{node.module}", *(f"{node.module}.{alias.name}" for alias in node.names))
    elif not isinstance(node, ast.expr) and not (
        isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING"
    ):
        for child in ast.iter_child_nodes(node):
            yield from imported_names(child)


def check_for_cycles(modules: Iterable[Source]) -> None:
    """Raise `CycleError` if the modules import each other in a cycle. Packages themselves are not considered."""
    graph = {source.path.removesuffix(".py").replace("/", "."): set(imported_names(source.tree)) for source in modules}
    TopologicalSorter(graph).prepare()


def test_tui_has_no_import_cycle() -> None:
    check_for_cycles(sources("tui/"))


def test_cycle_through_a_lazy_import_is_found() -> None:
    planted = [Source.of("tui/a.py", "def f():\n    from tui import b"), Source.of("tui/b.py", "from tui.a import f")]
    with pytest.raises(CycleError):
        check_for_cycles(planted)
