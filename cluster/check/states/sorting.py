"""`ClusterSorter`: finds the cluster of each state line in the output of a test process.

Every test has its own S0 and its own term 1. Lines of two clusters that are checked together therefore show violations
that never happened, and a cluster that is split in two hides real ones. These rules apply, in this order:

1. A line that names its test belongs to that test's cluster. Any other belongs to the cluster of its instance, or else
   to the current one.
2. The late lines of a replaced instance are ignored, because a test cannot stop its threads.
3. A new instance is a restart, unless a test or subtest has started or ended since. `newcomers` decides then.
4. While tests run in parallel, a late line or a second start shows that two clusters are *mixed*. Their lines are
   ignored until those tests have ended.

Where the lines leave a real choice, `doubt` says so, and the log cannot pass.
"""

from collections.abc import Iterable
from typing import Final

from cluster.check.invariants.monitor import forget_oldest
from cluster.check.states.advice import Doubt
from cluster.check.states.members import TEST_FIELD, Cluster, Ignored, Member, NodeLine
from cluster.check.states.newcomers import Origin, find_origin, has_saved_state
from cluster.check.states.runner import Case, RunnerOutput
from cluster.core.types import Micros

_NODES_MAX: Final = 50
_INSTANCES_MAX: Final = 10_000  # an instance's threads end long before this many others have started
_OPEN_CLUSTERS_MAX: Final = 64  # Go runs as many tests at once as there are cores
_NAME_CLUSTERS: Final = f'give each cluster a name of its own, in "{TEST_FIELD}"'


_PARALLEL: Final = Doubt(
    "tests ran in parallel, and their state lines cannot be told apart",
    f"run one test at a time (in Go, with -parallel 1 or -run NAME), or {_NAME_CLUSTERS}",
)
_UNCLEAR_START: Final = Doubt("a node either restarts without its state, or begins a new cluster", _NAME_CLUSTERS)
_TOO_MANY_NODES: Final = Doubt(f"a test has more than {_NODES_MAX} node IDs", _NAME_CLUSTERS)


class ClusterSorter:
    """`current` is the cluster of the last line that was placed. The caller takes and clears `doubt`."""

    def __init__(self, runner: RunnerOutput) -> None:
        self.current = Cluster(runner.current, 0, is_closed=True)
        self.doubt: Doubt | None = None
        self._runner = runner
        self._process_count = 0
        self._doubted_root: int | None = None  # the number of the last top-level test with a doubt
        self._open: list[Cluster] = []
        self._instances: dict[tuple[Cluster | None, str, str], Member] = {}
        self._reuses_names = False  # whether the names of instances repeat in each test
        self._late_voters: dict[tuple[int, str], str] = {}  # by term and candidate

    def begin_test(self, label: str, at_us: Micros) -> None:
        """Handle a line that names a test, but no node."""
        self._follow_runner()
        if not self._is_mixing:
            self._begin(label, at_us)

    def place(self, line: NodeLine, at_us: Micros, upcoming: Iterable[str]) -> Cluster | Ignored:
        """Return the cluster of a node's line, or why it has none. `upcoming` has the next lines, if they are known."""
        self._follow_runner()
        if self._is_mixing and not line.test:
            return Ignored.UNKNOWN_CLUSTER
        cluster = self._find_cluster(line)
        if reason := self._check_lateness(cluster, line):
            return reason
        if cluster is None or self._starts_cluster(cluster, line, upcoming):
            cluster = self._begin(line.test, at_us)
            # Without instances, nothing would show that an earlier test's nodes are still reporting.
            if not line.instance and self._is_parallel(line) and self._count_running_owners() > 1:
                return self.mark_mixed()
        elif self._is_parallel(line) and line.own_id in cluster.members and self._is_second_start(cluster, line):
            return self.mark_mixed()
        if line.own_id not in cluster.members and len(cluster.members) >= _NODES_MAX:
            self._raise_doubt(_TOO_MANY_NODES)
            return Ignored.UNKNOWN_CLUSTER
        self._record(cluster, line)
        return cluster

    def mark_mixed(self) -> Ignored:
        self.current.is_mixed = True
        self._raise_doubt(_PARALLEL)
        return Ignored.UNKNOWN_CLUSTER

    def _raise_doubt(self, doubt: Doubt) -> None:
        self.doubt = doubt
        self._doubted_root = self._runner.root_count

    @property
    def _is_mixing(self) -> bool:
        return self.current.is_mixed and not self.current.is_closed

    def _is_parallel(self, line: NodeLine) -> bool:
        """Return whether several tests can have printed `line`."""
        return not line.test and len(self._runner.list_running()) > 1

    def _count_running_owners(self) -> int:
        return sum(case.has_nodes for case in self._runner.list_running())

    def _is_second_start(self, cluster: Cluster, line: NodeLine) -> bool:
        """Return whether a node starts afresh, as that of another test would. A restarted node has a term."""
        return cluster.is_newcomer(line) and not line.term

    def _is_in_later_test(self, cluster: Cluster) -> bool:
        """Return whether the top-level test that started a cluster is over."""
        return cluster.root_count != self._runner.root_count or cluster.owner.root.has_result

    def _is_past_boundary(self, cluster: Cluster) -> bool:
        return cluster.was_left or cluster.boundary_count != self._runner.boundary_count

    def _follow_runner(self) -> None:
        if self._process_count != self._runner.process_count:  # the next process may reuse the names of instances
            self._process_count = self._runner.process_count
            self._instances.clear()
            for cluster in list(self._open):
                self._close(cluster)
        if self.current.root_count != self._runner.root_count and (self.current.is_mixed or not self.current.members):
            self._close(self.current)

    def _find_cluster(self, line: NodeLine) -> Cluster | None:
        if line.test:
            return next((each for each in self._open if line.test == (each.label or each.owner.name)), None)
        member = self._instances.get(self._key(self.current, line))
        if member and not member.cluster.is_closed and not member.is_started_over(line):
            return member.cluster
        return None if self.current.is_closed else self.current

    def _key(self, cluster: Cluster | None, line: NodeLine) -> tuple[Cluster | None, str, str]:
        return cluster if self._reuses_names else None, line.own_id, line.instance

    # ---- late lines -------------------------------------------------------------------------------------------------

    def _check_lateness(self, cluster: Cluster | None, line: NodeLine) -> Ignored | None:
        """Return why a line's instance is no longer part of any cluster, or None if it is."""
        if not line.instance:
            return None
        earlier = self._instances.get(self._key(cluster, line))
        if earlier and self._is_name_reused(earlier, cluster, line):
            self._reuses_names = True
            return None
        if cluster and (member := cluster.find_member(line)):
            is_over = cluster.root_count != self._runner.root_count and cluster.owner.has_ended
            if is_over and (line.is_killed or member.is_killed) and not member.is_started_over(line):
                member.is_killed = True
                return Ignored.KILLED
            return None
        if line.is_killed or (earlier and earlier.is_killed):  # an unknown one is from a test that was cut from the log
            return Ignored.KILLED
        if earlier is None:
            return None
        return self.mark_mixed() if self._shows_parallel_test(earlier, line) else Ignored.REPLACED

    def _is_name_reused(self, earlier: Member, cluster: Cluster | None, line: NodeLine) -> bool:
        """Return whether another test has an instance of the same name, such as a count of the node's starts."""
        if cluster and line.own_id in cluster.members and not self._is_past_boundary(cluster):
            return False
        starts_in_other_test = line.term == 0 and line.test != earlier.first.test and bool(line.test)
        return starts_in_other_test or earlier.is_started_over(line)

    def _shows_parallel_test(self, replaced: Member, line: NodeLine) -> bool:
        """Return whether an instance that seemed replaced is a live node of another test."""
        if self._is_parallel(line):
            return True
        owner = replaced.cluster.owner
        if replaced.cluster.is_closed:
            return owner.is_parallel and not owner.has_ended
        # Without -v, Go does not say that tests are parallel. Their nodes replace each other as they start, and then
        # hold an election. A node that was really replaced is disconnected, and cannot do that.
        if replaced.last.term or not line.term or not line.vote:
            return False
        first_voter = self._late_voters.setdefault((line.term, line.vote), line.own_id)
        forget_oldest(self._late_voters, _INSTANCES_MAX)
        return first_voter != line.own_id

    # ---- new clusters -----------------------------------------------------------------------------------------------

    def _starts_cluster(self, cluster: Cluster, line: NodeLine, upcoming: Iterable[str]) -> bool:
        if not cluster.members or not self._is_past_boundary(cluster):
            return False
        if not line.instance and not cluster.has_instances and self._follows_whole_test(cluster, line):
            return True
        if not cluster.is_newcomer(line):
            return False
        origin = self._find_origin(cluster, line, upcoming)
        if origin is Origin.UNCLEAR:
            self._raise_doubt(_PARALLEL if self._is_parallel(line) else _UNCLEAR_START)
        return origin is not Origin.SAME_CLUSTER  # a part of a cluster can still be checked, but a mixture cannot

    def _follows_whole_test(self, cluster: Cluster, line: NodeLine) -> bool:
        """Return whether another top-level test has started. Without instances, that is all there is to go by."""
        if cluster.owner.is_parallel and not cluster.owner.has_ended and line.test:
            return False
        return self._is_in_later_test(cluster) and (bool(self._runner.list_running()) or not line.term)

    def _find_origin(self, cluster: Cluster, line: NodeLine, upcoming: Iterable[str]) -> Origin:
        owner = cluster.owner
        is_same_test = not self._is_in_later_test(cluster)
        is_running = is_same_test and not owner.has_ended
        if line.test and is_running and any(case.is_parallel for case in owner.list_lineage()):
            return Origin.SAME_CLUSTER  # the boundary was probably that of another test
        if self._names_earlier_test(cluster, line):
            return Origin.SAME_CLUSTER
        is_still_starting = line.own_id not in cluster.members and not _has_held_election(cluster)
        if is_still_starting and is_same_test and (line.test or is_running):
            return Origin.SAME_CLUSTER
        is_shared = cluster.live_root_count == self._runner.root_count != cluster.root_count
        if (is_same_test or is_shared) and has_saved_state(cluster, line):
            return Origin.SAME_CLUSTER
        if cluster.killed_boundary_count not in (None, self._runner.boundary_count):
            is_in_use = False  # a test that crashes all nodes would also restart them
        elif cluster.was_left:
            is_in_use = is_same_test and cluster.is_interleaved
        else:
            is_in_use = is_running and (cluster.is_guessed or owner in self._runner.current.list_lineage())
        return find_origin(cluster, line, upcoming, is_in_use=is_in_use)

    def _names_earlier_test(self, cluster: Cluster, line: NodeLine) -> bool:
        """Return whether a line names the finished test that started `cluster`. No new cluster would take that name."""
        if not line.test or line.test != cluster.owner.name or not cluster.owner.has_ended:
            return False
        running_names = [each.name for case in self._runner.list_running() for each in case.list_lineage()]
        return bool(running_names) and line.test not in running_names

    def _begin(self, label: str, at_us: Micros) -> Cluster:
        for each in list(self._open):
            if each.label == label or not each.is_labelled_by_nodes:
                self._close(each)
        if len(self._open) >= _OPEN_CLUSTERS_MAX:
            self._close(self._open[0])
        known_owner = self._find_owner(label, at_us)
        owner = known_owner or Case("", at_us, is_parallel=True)
        cluster = Cluster(owner, at_us if owner.has_nodes else owner.start_us, label)
        cluster.root_count = self._runner.root_count
        cluster.is_guessed = known_owner is None
        cluster.may_be_partial = self._doubted_root == cluster.root_count
        owner.has_nodes = True
        self._open.append(cluster)
        self._late_voters.clear()
        self.current.was_left = True
        self.current = cluster
        return cluster

    def _find_owner(self, label: str, at_us: Micros) -> Case | None:
        """Return the test that is starting a cluster, or None if several may be."""
        running = self._runner.list_running()
        if not running:
            return self._runner.begin_unannounced(at_us)
        candidates = [case for case in running if case.name == label]
        candidates = candidates or [case for case in running if not case.has_nodes] or running
        return candidates[0] if len(candidates) == 1 else None

    def _close(self, cluster: Cluster) -> None:
        if not cluster.is_closed:
            cluster.is_closed = True
            self._open.remove(cluster)

    def _record(self, cluster: Cluster, line: NodeLine) -> None:
        if cluster is not self.current:
            cluster.is_interleaved |= not line.is_killed
            if line.test:
                self.current.was_left = True
                self.current = cluster
        if line.test:
            cluster.label = line.test
            cluster.is_labelled_by_nodes = True
            cluster.is_guessed = False
        if not cluster.members:
            cluster.began_in_term_0 = line.term == 0
        if not cluster.members or cluster.is_newcomer(line):
            cluster.boundary_count = self._runner.boundary_count
            cluster.was_left = False
        member = cluster.find_member(line) or Member(cluster, first=line, last=line)
        member.is_killed |= line.is_killed
        if line.term is not None and not line.is_killed:
            member.last = line
            cluster.live_root_count = self._runner.root_count
        cluster.members[line.own_id] = member
        if not all(each.is_killed for each in cluster.members.values()):
            cluster.killed_boundary_count = None
        elif cluster.killed_boundary_count is None:
            cluster.killed_boundary_count = self._runner.boundary_count
        if line.instance:
            self._instances[self._key(cluster, line)] = member
            forget_oldest(self._instances, _INSTANCES_MAX)


def _has_held_election(cluster: Cluster) -> bool:
    return any(member.last.term and member.last.vote for member in cluster.members.values())
