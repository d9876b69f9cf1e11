"""Derives the leader from the results of the servers' role probes.

Several servers can claim to be the leader at once. The *current* leader is the claimant with the highest term. If the
servers report no terms, it is the server that began to claim leadership most recently. The other claimants are *stale*.
In a command such as `pause leader`, the target is the current leader.

In a sharded system, all of this applies to each shard separately.

Invariant: the term of the current leader never decreases while any server is running.
"""

from collections import defaultdict

from cluster.core.types import NodeId, Role
from cluster.telemetry.event_types.servers import CANDIDATE, FOLLOWER, LEADER, UNRESPONSIVE
from cluster.telemetry.events import RoleReported
from cluster.user_systems.protocol.outbox import Clock, Outbox


class RoleTracker:
    """Emits `RoleReported` when the current leader changes or a leader steps down.

    Attributes:
        roles: The latest role and term of each running server that has been probed.
        has_changed: Set whenever `roles` changes. The caller resets it.
    """

    def __init__(self, clock: Clock, outbox: Outbox) -> None:
        self._clock = clock
        self._outbox = outbox
        # Node -> term, oldest claim first. An unresponsive server keeps its claim, so it is not new when it responds.
        self._claims: dict[NodeId, int] = {}
        self._current: tuple[NodeId, int] | None = None
        self._latest: tuple[NodeId, int] = ("", 0)  # the last current leader, even if it is gone
        self.roles: dict[NodeId, tuple[str, int]] = {}
        self.has_changed = False

    @property
    def leaders(self) -> list[NodeId]:
        """The servers that reported themselves as leader in their latest probe."""
        return [node for node in self._claims if self.roles[node][0] == LEADER]

    @property
    def leader(self) -> NodeId | None:
        return None if self._current is None else self._current[0]

    @property
    def stale_leaders(self) -> dict[NodeId, int]:
        return {node: self._claims[node] for node in self.leaders if node != self.leader}

    def observe(self, node: NodeId, *, is_leader: bool, term: int, may_follow: bool = True) -> None:
        is_repeated = self.roles.get(node) == (LEADER, term)
        if is_leader and node not in self.roles:
            # A server that starts as a leader was not elected. It is typically a former primary with its old settings.
            self._claims = {node: term, **self._claims}
        other_role = FOLLOWER if may_follow else CANDIDATE
        self._set_role(node, LEADER if is_leader else other_role, term)
        if is_leader:
            self._claims[node] = term
        elif (led_term := self._claims.pop(node, None)) is not None:
            reason = "no longer reports that it is the leader"
            self._outbox.emit(RoleReported(node, self._clock.machine_us, Role.FOLLOWER.value, led_term, None, reason))
        # A new etcd leader briefly reports the term of its predecessor, so wait for its next probe.
        is_doubtful = is_leader and 0 < term == self._latest[1] and node != self._latest[0] and not is_repeated
        if not is_doubtful:
            self._choose_leader(node)

    def mark_unresponsive(self, node: NodeId) -> None:
        self._set_role(node, UNRESPONSIVE, self.roles.get(node, ("", 0))[1])

    def forget(self, node: NodeId) -> None:
        """End the role of a server whose process has exited."""
        self.has_changed |= self.roles.pop(node, None) is not None
        self._claims.pop(node, None)
        if node == self.leader:
            self._current = None
        if not self.roles:  # the servers may be wiped, and count their terms from the start
            self._latest = ("", 0)

    def _set_role(self, node: NodeId, role: str, term: int) -> None:
        self.has_changed |= self.roles.get(node) != (role, term)
        self.roles[node] = (role, term)

    def _choose_leader(self, node: NodeId) -> None:
        """Update the current leader after a probe of `node`."""
        term = self._claims.get(node)
        if term is None:
            if node == self.leader:
                self._current = None
            return
        if (node, term) == self._current or term < self._latest[1]:
            return
        if self._current is not None and term == self._current[1]:
            oldest_first = list(self._claims)
            if oldest_first.index(node) < oldest_first.index(self._current[0]):
                return
        self._current = self._latest = (node, term)
        reason = "reports that it is the leader"
        self._outbox.emit(RoleReported(node, self._clock.machine_us, Role.LEADER.value, term, node, reason))


class ShardRoles:
    """Keeps one `RoleTracker` per shard. A server belongs to the shard that it last led, or else to the shard "".

    If a shard's current leader reports another name, as after resharding, the old name is *retired* until it has a
    leader again.
    """

    def __init__(self, clock: Clock, outbox: Outbox) -> None:
        self._trackers: defaultdict[str, RoleTracker] = defaultdict(lambda: RoleTracker(clock, outbox))
        self._last_led: dict[NodeId, str] = {}
        self._retired: set[str] = set()

    @property
    def shards(self) -> dict[NodeId, str]:
        """The shard of each server that has reported one, unless its name is retired."""
        return {node: shard for node, shard in self._last_led.items() if shard not in self._retired}

    @property
    def leaders(self) -> list[NodeId]:
        return [node for tracker in self._trackers.values() for node in tracker.leaders]

    @property
    def leader(self) -> NodeId | None:
        """The current leader of any shard."""
        return next(filter(None, (tracker.leader for tracker in self._trackers.values())), None)

    @property
    def stale_leaders(self) -> dict[NodeId, int]:
        return {node: term for tracker in self._trackers.values() for node, term in tracker.stale_leaders.items()}

    @property
    def is_settled(self) -> bool:
        """Whether every shard has exactly one leader."""
        shards = set(self.shards.values()) or {""}
        return all(len(self._trackers[shard].leaders) == 1 for shard in shards)

    @property
    def has_changed(self) -> bool:
        return any(tracker.has_changed for tracker in self._trackers.values())

    def mark_reported(self) -> None:
        for tracker in self._trackers.values():
            tracker.has_changed = False

    def role_of(self, node: NodeId) -> tuple[str, int]:
        """Return a server's latest role and term, or ("", 0) if it has not been probed since it started."""
        return self._tracker_of(node).roles.get(node, ("", 0))

    def observe(self, node: NodeId, *, is_leader: bool, term: int, shard: str = "", may_follow: bool = True) -> None:
        if is_leader and shard and shard != self._last_led.get(node):
            if node in self._last_led and self._tracker_of(node).leader == node:
                self._retired.add(self._last_led[node])
            was_running = bool(self.role_of(node)[0])
            self.forget(node)
            self._last_led[node] = shard
            if was_running:  # it was promoted, unlike a server that starts as a leader
                self._tracker_of(node).observe(node, is_leader=False, term=term)
        self._tracker_of(node).observe(node, is_leader=is_leader, term=term, may_follow=may_follow)
        if self._tracker_of(node).leader == node:
            self._retired.discard(shard)

    def mark_unresponsive(self, node: NodeId) -> None:
        self._tracker_of(node).mark_unresponsive(node)

    def forget(self, node: NodeId) -> None:
        self._tracker_of(node).forget(node)

    def _tracker_of(self, node: NodeId) -> RoleTracker:
        return self._trackers[self._last_led.get(node, "")]
