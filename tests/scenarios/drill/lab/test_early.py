"""Actions before the cluster has started are rejected."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from scenarios.drill.deeds import Deed
from scenarios.drill.kinds import new_shift
from scenarios.drill.lab.troubles import card, planned


@pytest.mark.parametrize("deed", [Deed("set", "transfer=n1"), Deed("restart", "n1")])
def test_actions_are_rejected_before_the_cluster_is_up(deed: Deed, tmp_path: Path) -> None:
    shift = new_shift(card(1), planned(1, 2), (), tmp_path, 1.0, {}, lambda text: None)
    with pytest.raises(UsageError, match="not running"):
        shift.do(deed)
    assert not shift.deeds
