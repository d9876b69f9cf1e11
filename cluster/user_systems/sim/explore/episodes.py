"""Plans the overlapping faults and actions of an explored seed.

Independent random faults rarely meet, unless they are so frequent that the cluster does nothing. Here they come in
*episodes*, with time to recover between them. Each has an outage or an action, and more that happens around it:

    2.0 s  isolate n3 for 4s            The outage. n3 falls behind,
    3.9 s  action compact n1            and the others discard what it has missed.
    6.0 s  disk n3 slow 50ms for 2s     The *aftershocks* strike while it catches up,
    6.3 s  crash n1 for 200ms           and also strike the servers on which it depends.
"""

from collections.abc import Sequence
from typing import Final

from cluster.core.types import NodeId
from cluster.sim.rng import SeededRng
from cluster.user_systems.sim.explore.choices import Exploration
from cluster.user_systems.targets import TargetKind

OUTAGE_KINDS: Final = ("partition", "pause", "crash", "power")
_SLOWING_KINDS: Final = ("disk", "latency")  # they widen the moments in which the other faults matter
_FIRST_MS: Final = (500, 2_000)  # the clients must first have something to lose
_OUTAGES_MS: Final = (300, 1_500, 3_000, 6_000)  # from unnoticed to longer than most elections
_ELECTION_MS: Final = 2_500  # an action before the usual election has ended would only fail
_AFTERSHOCKS_MS: Final = (50, 300, 1_500, 4_000)
_AFTERSHOCK_COUNTS: Final = (0, 1, 1, 2, 3)
_DELAYS_MS: Final = (0, 0, 10, 100, 1_000)  # catching up takes from one round trip to a reconnection's timeout
_GAPS_MS: Final = (500, 1_500, 4_000)
_ROUTINE_CHANCE: Final = 0.5  # for an action to also repeat throughout a seed, as if from a timer
_ROUTINE_GAPS_MS: Final = (400, 1_500)
_HEALTHY_MS: Final = 6_000  # many systems change their members only after some seconds of health


def list_trigger_kinds(kinds: Sequence[str], target: TargetKind, exploration: Exploration) -> tuple[str, ...]:
    """Return those of `kinds` that a milestone can trigger: the outages, and the actions that can run at any time."""
    unsuitable = (*exploration.costly_actions, *exploration.member_actions)
    suitable = (*OUTAGE_KINDS, *(name for name in target.actions if name not in unsuitable))
    return tuple(kind for kind in target.omit_undos(kinds) if kind in suitable and exploration.milestones)


class EpisodePlanner:
    """`kinds` has the seed's kinds of fault and its actions.

    Attributes:
        costly_end_ms: When the last outage ends in which a server misses a costly action, or 0.
    """

    def __init__(
        self,
        kinds: Sequence[str],
        nodes: Sequence[NodeId],
        target: TargetKind,
        exploration: Exploration,
        rng: SeededRng,
    ) -> None:
        self._nodes = target.omit_drivers(nodes)
        self._target = target
        self._rng = rng
        self._outages = [kind for kind in kinds if kind in OUTAGE_KINDS]
        if (
            "partition" in kinds
        ):  # half of the outages, because most aftershocks and all crash points are of other kinds
            self._outages += ["partition"] * (len(self._outages) - 2)
        self._aftershocks = [kind for kind in kinds if kind in OUTAGE_KINDS + _SLOWING_KINDS]
        actions = [kind for kind in target.omit_undos(kinds) if kind in target.actions]
        self._costly = [name for name in actions if name in exploration.costly_actions]
        self._actions = [name for name in actions if name not in self._costly]
        self._member_actions = exploration.member_actions
        self._timed: list[tuple[int, str]] = []
        self.costly_end_ms = 0

    def plan(self, horizon_ms: int) -> list[tuple[int, str]]:
        """Return the commands with their times in ms, in any order."""
        rng = self._rng
        for name in self._actions:
            is_brief = not self._target.actions[name].undo and name not in self._member_actions
            if is_brief and rng.chance(_ROUTINE_CHANCE):
                self._add_routine(name, horizon_ms)
        gap_ms = rng.choice(_GAPS_MS)
        at_ms = rng.between(*_FIRST_MS)
        while at_ms < horizon_ms:
            at_ms = self._add_episode(at_ms) + self._vary(gap_ms)
        return self._timed

    def _vary(self, typical_ms: int) -> int:
        return self._rng.between(typical_ms // 2, typical_ms * 3 // 2)

    def _add_routine(self, name: str, horizon_ms: int) -> None:
        gap_ms = self._rng.choice(_ROUTINE_GAPS_MS)
        at_ms = 0
        while (at_ms := at_ms + self._vary(gap_ms)) < horizon_ms:
            self._add_action(at_ms, name)

    def _add_episode(self, at_ms: int) -> int:
        """Return the time at which it ends."""
        rng = self._rng
        name = self._costly.pop() if (is_costly := bool(self._costly)) else rng.choice([*self._actions, ""])
        if name in self._member_actions:
            at_ms += _HEALTHY_MS
        # A costly action gets only one chance, and does the most while a server misses it.
        is_missed = len(self._nodes) > 1 and name not in self._member_actions and (is_costly or rng.chance(0.5))
        if name and not (is_missed and self._outages):
            return self._add_aftershocks(*self._add_action(at_ms, name))
        victim = rng.choice(self._nodes)
        length_ms = self._vary(rng.choice(_OUTAGES_MS))
        if name:
            self._add_action(at_ms + _ELECTION_MS, name, absent=victim)
            length_ms += _ELECTION_MS
        if is_costly:
            self.costly_end_ms = at_ms + length_ms
        if self._outages:
            self._add_fault(at_ms, rng.choice(self._outages), victim, length_ms)
        return self._add_aftershocks(victim, at_ms + length_ms)

    def _add_action(self, at_ms: int, name: str, absent: NodeId = "") -> tuple[NodeId, int]:
        """Return its server, and the time at which its last command starts."""
        owners = self._target.list_owners(name)
        node = self._rng.choice([each for each in owners if each != absent] or owners)
        length_ms = self._vary(self._rng.choice(_OUTAGES_MS)) if self._target.actions[name].undo else 0
        self._timed.append((at_ms, self._target.add_duration(f"action {name} {node}", length_ms)))
        return node, at_ms + length_ms

    def _add_aftershocks(self, victim: NodeId, at_ms: int) -> int:
        rng = self._rng
        others = rng.sample([node for node in self._nodes if node != victim], len(self._nodes) - 1)
        # Either the victim's recovery is disturbed, or the others fail while it is still behind.
        nodes = rng.choice(([victim], others or [victim], [victim, *others]))
        delay_ms = rng.choice(_DELAYS_MS)
        end_ms = at_ms
        for index in range(rng.choice(_AFTERSHOCK_COUNTS) if self._aftershocks else 0):
            kind, length_ms = rng.choice(self._aftershocks), self._vary(rng.choice(_AFTERSHOCKS_MS))
            begin_ms = at_ms + (0 if kind in _SLOWING_KINDS else rng.between(0, delay_ms))
            self._add_fault(begin_ms, kind, nodes[index % len(nodes)], length_ms)
            end_ms = max(end_ms, begin_ms + length_ms)
        return end_ms

    def _add_fault(self, at_ms: int, kind: str, node: NodeId, length_ms: int) -> None:
        delay_ms = length_ms // self._rng.choice((4, 20))  # so that several slow steps fit into the fault
        commands = {
            "partition": f"isolate {node}",
            "disk": f"disk {node} slow {delay_ms}ms",
            "latency": f"latency {node} {delay_ms}ms",
        }
        self._timed.append((at_ms, f"{commands.get(kind, f'{kind} {node}')} for {length_ms}ms"))
