"""Decides whether a node that starts after the boundary of a test or subtest belongs to the previous cluster.

Such a *newcomer* in term 0 can be the first node of a new cluster, or a restarted node that has lost its state. Its
line is the same in both cases. The wrong choice either fails a correct Raft or passes a broken one, so this module
reads ahead. If the old cluster's other nodes, the *survivors*, go on and get the newcomer's vote, it is a restart.
"""

import enum
from collections.abc import Iterable, Iterator

from cluster.check.states.lines import find_update, parse_update
from cluster.check.states.log import InvalidState
from cluster.check.states.members import Cluster, NodeLine
from cluster.check.states.runner import is_boundary
from cluster.text.escaping import strip_colors


class Origin(enum.Enum):
    SAME_CLUSTER = enum.auto()
    NEW_CLUSTER = enum.auto()
    UNCLEAR = enum.auto()


def has_saved_state(cluster: Cluster, line: NodeLine) -> bool:
    """Return whether a newcomer starts in the term that its predecessor had reached."""
    predecessor = cluster.members.get(line.own_id)
    # Unless the cluster reported its own start in term 0, a new one can first report in a later term too.
    if predecessor is None or not cluster.began_in_term_0 or len(cluster.members) < 2:
        return False
    return bool(line.term) and line.term == predecessor.last.term


def find_origin(cluster: Cluster, first: NodeLine, upcoming: Iterable[str], *, is_in_use: bool) -> Origin:
    """Decide about the newcomer `first`. The cluster `is_in_use` if the test that started it is still running."""
    newcomers = {first.own_id}
    survivors: set[str] = set()  # only those that report
    has_boundary = False
    for line in _read_ahead(upcoming, first.test):
        if line is None:
            has_boundary = True
        elif line.own_id in newcomers:
            is_predecessor = bool(line.instance) and cluster.find_member(line) is not None
            if line.term and line.vote in survivors and not is_predecessor:
                return Origin.SAME_CLUSTER
        elif line.term != 0 and not cluster.is_newcomer(line):
            survivors.add(line.own_id)
            if line.term and line.vote in newcomers - cluster.members.keys():  # a node has been added
                return Origin.SAME_CLUSTER
        elif has_boundary:
            break  # this newcomer gets its own decision
        else:
            newcomers.add(line.own_id)
            survivors.discard(line.own_id)
        if newcomers >= cluster.members.keys():
            break
    # Several newcomers can be a smaller cluster, beside nodes that the previous test has left running.
    is_lone_restart = len(newcomers) == 1 and bool(survivors)
    if is_in_use:
        return Origin.SAME_CLUSTER if is_lone_restart else Origin.UNCLEAR
    # Without a further boundary, the log may just be cut off before the other nodes start.
    return Origin.UNCLEAR if is_lone_restart and has_boundary else Origin.NEW_CLUSTER


def _read_ahead(lines: Iterable[str], test: str) -> Iterator[NodeLine | None]:
    """Yield the lines of live nodes that name no other test, and None for each boundary."""
    for text in lines:
        update = find_update(text)
        if update is None:
            if is_boundary(strip_colors(text)):
                yield None
            continue
        try:
            line = NodeLine.read(parse_update(update))
        except InvalidState:
            continue  # the reader reports it when it gets there
        if line.test and not line.own_id:
            return
        if line.own_id and not line.is_killed and line.test in ("", test):
            yield line
