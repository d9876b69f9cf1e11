import pytest

from cluster.core.errors import UsageError
from cluster.systems.sim.debugger.source import SourceDebugger
from cluster.systems.sim.debugger.stops import Stop
from cluster.systems.sim.run.launcher import Launcher
from cluster.systems.sim.runtimes.interpreters import NodeJsRuntime


def test_inspector_rejects_a_stop_without_a_node_before_the_rerun():
    launcher = Launcher(NodeJsRuntime(("node", "node.js"), "node.js"))
    with pytest.raises(UsageError, match="opens in one node"):
        SourceDebugger(Stop(), console=None).run(launcher, setup=None)
