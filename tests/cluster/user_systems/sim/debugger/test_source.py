import pytest

from cluster.core.errors import UsageError
from cluster.user_systems.sim.debugger.source import SourceDebugger
from cluster.user_systems.sim.debugger.stops import Stop
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.runtimes.interpreters import NodeJsRuntime


def test_inspector_rejects_a_stop_without_a_node_before_the_rerun():
    launcher = Launcher(NodeJsRuntime(("node", "node.js"), "node.js"))
    with pytest.raises(UsageError, match="opens in one node"):
        SourceDebugger(Stop(), console=None).run(launcher, setup=None)
