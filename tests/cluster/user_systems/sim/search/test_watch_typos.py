"""Which failing `--watch` expressions are rejected at the start of a run."""

import pytest

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.user_systems.sim.runtimes.turns import Turn, Watched
from cluster.user_systems.sim.search.watch_typos import WatchTypos

SOURCE = """
class RaftNode:
    def lead(self):
        self.next_index, self.__entries = {}, ["term"]
"""
LACKS = "AttributeError: 'RaftNode' object has no attribute "


def check(tmp_path, source="", **errors):
    path = tmp_path / "node.py"
    path.write_text(SOURCE + source)
    WatchTypos(str(path)).check(SECOND, Turn([], [], None, watched=Watched("{}", errors)))


@pytest.mark.parametrize("error", [LACKS + "'term'", LACKS + "'__entries'", "NameError: name 'rfat' is not defined"])
def test_name_that_the_program_cannot_create_is_rejected_with_the_other_errors(tmp_path, error):
    with pytest.raises(UsageError, match=f"--watch a never had a value: {error}; --watch b has no value yet"):
        check(tmp_path, a=error, b=LACKS + "'next_index'")


@pytest.mark.parametrize(
    ("error", "source"),
    [
        (LACKS + "'next_index'", ""),
        (LACKS + "'_RaftNode__entries'", ""),
        (LACKS + "'term'", "setattr(node, name, 1)"),
        (LACKS + "'term'", "def later():\n    import election"),
        (LACKS + "'term'", "lazy import election"),
        (LACKS + "'term'", "__lazy_modules__ = ['election']"),
        (LACKS + "'term'", "class Leader:\n    term: int"),
        (LACKS + "'term'", "class RaftNode(library.Base): pass"),
        ("AttributeError: 'NoneType' object has no attribute 'term'", ""),
        ("NameError: name 'raft' is not defined", ""),
        ("NameError: name 'term' is not defined", "globals().update(body)"),
        ("KeyError: 'n1'", ""),
    ],
)
def test_name_that_may_appear_later_is_accepted(tmp_path, error, source):
    check(tmp_path, source, a=error)
