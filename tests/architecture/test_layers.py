"""The checkout satisfies the contracts in `.importlinter`, and each contract detects planted imports."""

import ast
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import pytest

from tests.architecture.source import CHECKOUT, CONTRACTS_FILE, PRODUCT, Source, read_contracts, sources

pytestmark = pytest.mark.exhaustive

CONTRACTS = read_contracts()
# (contract, file, code that breaks the contract)
PLANTED = [
    ("direction", "cluster/lab/__init__.py", "import scenarios"),
    ("cluster-layers", "cluster/net/http.py", "import cluster.user_systems.proxy"),
    ("cluster-layers", "cluster/lab/supervisor/lab.py", "def f():\n    import cluster.user_systems.live"),
    ("lab-layers", "cluster/lab/node/__init__.py", "import cluster.lab.supervisor"),
    ("cluster-layers", "cluster/stray.py", ""),
    ("sweep", "cluster/sim/run.py", "import cluster.sim.sweep.seeds"),
    ("systems-layers", "cluster/user_systems/proxy/__init__.py", "import cluster.user_systems.live"),
    (
        "servers-need-no-engine",
        "cluster/user_systems/servers/gateway.py",
        "import cluster.user_systems.maelstrom.engine",
    ),
    ("simulator-layers", "cluster/user_systems/sim/run/parts.py", "import cluster.user_systems.sim.servers.actions"),
    ("simulator-layers", "cluster/user_systems/sim/stray.py", ""),
    ("protocols", "cluster/core/raft/log.py", "import cluster.core.gossip"),
    ("debugger-layers", "cluster/debugger/gossip/claims.py", "import cluster.debugger.raft"),
    ("debugger-layers", "cluster/debugger/answers/why.py", "import cluster.debugger.raft.claims"),
    ("built-in-simulator-layers", "cluster/sim/world.py", "import cluster.sim.branches"),
    ("drill-layers", "scenarios/drill/scoring/score.py", "import scenarios.drill.engine"),
    ("server-drill-layers", "scenarios/drill/servers/loading/model.py", "import scenarios.drill.servers.own"),
    ("incident-layers", "scenarios/spec/model.py", "import scenarios.run"),
    ("families", "scenarios/incidents/quorum/__init__.py", "import scenarios.incidents.election"),
    ("tui-layers", "tui/widgets/__init__.py", "import tui.shell"),
    ("tui-layers", "tui/stray.py", ""),
    ("mode-order", "tui/modes/incidents/__init__.py", "import tui.modes.lab"),
    ("mode-order", "tui/modes/stray.py", ""),
    ("mode-parts", "tui/modes/lab/state.py", "import tui.modes.lab.panes"),
    ("lab-panes", "tui/modes/lab/panes/raft/__init__.py", "import tui.modes.lab.panes.gossip"),
    ("pure", "cluster/core/errors.py", "import asyncio"),
    ("pure", "tui/modes/lab/panes/title.py", "def now():\n    import time"),
    ("virtual-time", "cluster/sim/__init__.py", "import datetime"),
    ("views", "tui/modes/lab/screens/live.py", "import cluster.core.types"),
    ("painting", "tui/modes/lab/panes/__init__.py", "import tui.shell.store"),
    ("app-knows-no-mode", "tui/app.py", "import tui.modes.lab"),
    ("no-screen", "cluster/lab/node/process.py", "import rich.text"),
    ("api-no-ui", "api/faultline/__init__.py", "import click"),
    ("api-client", "api/faultline/_lab.py", "import cluster.core"),
    ("light", "cluster/supervisor_main/process.py", "def f():\n    import redis.asyncio"),
    ("zygote", "cluster/processes/zygote.py", "import threading"),
    ("oracles", "scenarios/incidents/quorum/stale_config_read/oracle.py", "import cluster.core.types"),
]


def lint(tree: Path, *options: str) -> str:
    """Check `tree` against the checkout's contracts. Return the linter's output on failure, else ""."""
    program = "from importlinter.cli import lint_imports_command; lint_imports_command()"
    done = subprocess.run(
        [sys.executable, "-c", program, "--config", CONTRACTS_FILE, "--no-cache", *options],
        cwd=tree,
        env={"PYTHONPATH": str(tree / "api"), "COLUMNS": "200"},
        capture_output=True,
        text=True,
        check=False,
    )
    return "" if done.returncode == 0 else done.stdout + done.stderr


def is_broken(contract: str, output: str) -> bool:
    heading = f"{CONTRACTS[contract]['name']} BROKEN"
    return any(line.startswith(heading) for line in output.splitlines())  # a count of warnings can follow


@pytest.fixture(scope="module")
def skeleton(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A copy of the product in which every module is empty."""
    tree = tmp_path_factory.mktemp("skeleton")
    for source in sources(*PRODUCT):
        path = tree / source.path
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    return tree


@contextmanager
def planted(path: Path, text: str) -> Iterator[None]:
    existed = path.exists()
    path.write_text(text)
    try:
        yield
    finally:
        if existed:
            path.write_text("")
        else:
            path.unlink()


@pytest.mark.preflight
def test_checkout_satisfies_import_contracts() -> None:
    found = lint(CHECKOUT)
    assert not found, found


def test_skeleton_satisfies_import_contracts(skeleton: Path) -> None:
    assert lint(skeleton) == ""


@pytest.mark.preflight
def test_planted_imports_break_every_contract(skeleton: Path) -> None:
    """Plant all violations at once, because each run of the linter needs a new process."""
    with ExitStack() as stack:
        for _, path, text in PLANTED:
            stack.enter_context(planted(skeleton / path, text))
        output = lint(skeleton)
    assert [contract for contract in CONTRACTS if not is_broken(contract, output)] == []


@pytest.mark.slow
@pytest.mark.parametrize(("contract", "path", "text"), PLANTED)
def test_planted_import_alone_breaks_its_contract(skeleton: Path, contract: str, path: str, text: str) -> None:
    with planted(skeleton / path, text):
        assert is_broken(contract, lint(skeleton, "--contract", contract))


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


@pytest.mark.preflight
@pytest.mark.parametrize("package", ["cluster/", "scenarios/", "tui/"])
def test_package_has_no_import_cycle(package: str) -> None:
    check_for_cycles(sources(package))


def test_cycle_through_a_lazy_import_is_found() -> None:
    cycle = [Source.of("tui/a.py", "def f():\n    from tui import b"), Source.of("tui/b.py", "from tui.a import f")]
    with pytest.raises(CycleError):
        check_for_cycles(cycle)
