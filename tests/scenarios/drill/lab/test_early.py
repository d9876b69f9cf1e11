"""Whoever acts before the cluster is up is told so."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from scenarios.drill.deeds import Deed
from scenarios.drill.kinds import new_shift
from scenarios.drill.lab.troubles import card, planned


@pytest.mark.parametrize("deed", [Deed("set", "transfer=n1"), Deed("restart", "n1")])
def test_nothing_can_be_done_to_a_cluster_that_is_not_there(deed: Deed, tmp_path: Path) -> None:
    shift = new_shift(card(1), planned(1, 2), (), tmp_path, 1.0, {}, lambda text: None)
    with pytest.raises(UsageError, match="not running"):
        shift.do(deed)
    assert not shift.deeds
