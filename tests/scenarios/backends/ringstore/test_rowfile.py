"""The row file merges cells like the state machine, in any order, and keeps committed data."""

import itertools
from pathlib import Path

import pytest

from cluster.core.ringstore.cells import Cell, merge_rows
from cluster.core.ringstore.effects import Hint, Persist
from scenarios.backends.ringstore.rowfile import RowFile, read_rows

pytestmark = pytest.mark.exhaustive

CELLS = (Cell(1, "a"), Cell(2, "b"), Cell(2, "é"), Cell(2, None), Cell(1, ""))


def test_rows_merge_as_the_machine_merges_them(tmp_path: Path) -> None:
    for number, order in enumerate(itertools.permutations(CELLS, 3)):
        file = RowFile(str(tmp_path / f"{number}.db"))
        file.write(Persist(i, rows=(("k", {"v": cell}),)) for i, cell in enumerate(order))
        file.close()
        assert read_rows(tmp_path / f"{number}.db") == {"k": merge_rows({"v": cell} for cell in order)}, order


def test_hints_and_purges(tmp_path: Path) -> None:
    file = RowFile(str(tmp_path / "n.db"))
    hint = Hint("n2", "k", {"v": Cell(1, "a")}, 5)
    file.write([Persist(1, rows=(("k", {"v": Cell(3, None), "w": Cell(3, "x")}),), hints=((7, hint), (8, hint)))])
    file.write([Persist(2, deleted_hints=(7,), purged_tombstones=(("k", "v", 2), ("k", "w", 3)))])
    assert file.hints() == {8: hint}
    assert set(dict(file.rows())["k"]) == {"v", "w"}
    file.write([Persist(3, purged_tombstones=(("k", "v", 3),))])
    assert set(dict(file.rows())["k"]) == {"w"}
    file.close()
