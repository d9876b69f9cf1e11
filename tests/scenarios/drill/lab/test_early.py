"""Actions before the cluster has started are rejected."""

from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from scenarios.drill.lab.plan import plan_lab_drill
from scenarios.drill.lab.spec import build_spec
from scenarios.drill.launch.factory import create_session
from scenarios.drill.model.actions import DrillAction


@pytest.mark.parametrize("deed", [DrillAction("set", "transfer=n1"), DrillAction("restart", "n1")])
def test_actions_are_rejected_before_the_cluster_is_up(deed: DrillAction, tmp_path: Path) -> None:
    shift = create_session(build_spec(1), plan_lab_drill(1, 2), (), tmp_path, 1.0, {}, lambda text: None)
    with pytest.raises(UsageError, match="not running"):
        shift.perform(deed)
    assert not shift.actions
