"""`ServerStriker`: stops or cuts off a server just after it has acknowledged a write.

Failover takes from a second to a minute, so no fixed length suits every system. Most strikes on a leader therefore last
until the role probes have found its successor. The next strike waits until the service works again.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from cluster.commands.script import ScriptLine
from cluster.core.types import MS, Micros, NodeId
from cluster.external.nemesis import Nemesis
from cluster.external.sim.run.strikes import FIRST_ROUND_WRITES, StrikeQueue
from cluster.external.sim.setup import ProgramSetup, list_verbs

_ROUND_WRITES: Final = (1, 2, 4, 12)
_DELAYS_US: Final = (1, 1, 300, 3 * MS)  # mostly before a sync or replication that the acknowledgement did not await
_FAILOVER_CHANCE: Final = 0.6  # the other strikes test quick restarts, followers and odd partitions
_FAILOVER_MAX_MS: Final = 90_000  # Patroni and Sentinel take 30 s by default, and more if the first attempt fails
_OVERLAP_MS: Final = (300, 3_000)  # after the failover, so that both leaders get requests
_QUICK_MS: Final = (20, 1_500)
_LONG_MS: Final = (1_000, 10_000)  # enough for most failure detectors
_REST_MS: Final = (0, 2_000)  # so that some strikes hit a server that is still catching up
_ACTION_REST_MS: Final = (0, 12_000)  # etcd and Consul change their members only after 5 and 10 s of health


class ServerStriker(StrikeQueue):
    """Call `record_write` after each acknowledged write, and `record_leader` for each new leader."""

    def __init__(
        self, setup: ProgramSetup, inject: Callable[[ScriptLine], int], end_early: Callable[[int], None]
    ) -> None:
        super().__init__(setup, inject, end_early)
        assert setup.options.servers is not None
        self._voters = [server.node for server in setup.options.servers.servers if server.role]
        self._nemesis = Nemesis(("partition",), setup.nodes, self._rng, self._voters)
        self._leader: NodeId | None = None
        self._deposed: NodeId | None = None  # the leader whose successor the current strike awaits
        self._release_us: Micros | None = None
        has_actions = "action" in list_verbs(setup)
        self._rest_ms = _ACTION_REST_MS if has_actions else _REST_MS
        # Without a retired member, the others may be too few to fail over.
        self._failover_max_ms = max(_LONG_MS) if has_actions else _FAILOVER_MAX_MS
        self._write_count = 0
        self._writes_left = FIRST_ROUND_WRITES
        self._rest_until_us = self._sample_us(_REST_MS)

    def _sample_us(self, range_ms: tuple[int, int]) -> Micros:
        return self._rng.between(*range_ms) * MS

    @property
    def next_due_us(self) -> Micros | None:
        return super().next_due_us or self._release_us or (None if self._setup.operations else self._rest_until_us)

    def advance(self, now_us: Micros) -> None:
        if self._release_us is not None and self._release_us <= now_us:
            self._release_us = None
            self._end_exclusive(now_us)
            self._rest_until_us = now_us + self._sample_us(self._rest_ms)
        if not self._setup.operations and now_us >= self._rest_until_us:
            self._begin_round(self._rng.choice(self._setup.nodes), now_us)
        super().advance(now_us)

    @property
    def strike_count(self) -> int:
        return len(self._lines)

    @property
    def allows_other_strike(self) -> bool:
        """Whether no strike is about to begin, and the clients have had their first writes."""
        has_begun = self._lines or self._write_count >= FIRST_ROUND_WRITES or not self._setup.operations
        return bool(has_begun) and not self._pending

    def rest_after(self, end_us: Micros) -> None:
        """Begin no round until some time after another striker's fault has ended."""
        if self._rest_until_us <= end_us:
            self._rest_until_us = end_us + self._sample_us(_REST_MS)

    def record_leader(self, node: NodeId, now_us: Micros) -> None:
        self._leader = node
        if self._deposed not in (None, node):
            self._deposed = None
            self._release_us = now_us + self._sample_us(_OVERLAP_MS)

    def record_write(self, node: NodeId, now_us: Micros) -> None:
        self._write_count += 1
        if self._setup.strike_kinds and now_us >= self._rest_until_us:
            self._writes_left -= 1
            if not self._writes_left:
                self._begin_round(node, now_us)

    def _begin_round(self, responder: NodeId, now_us: Micros) -> None:
        rng = self._rng
        kind = rng.choice(self._setup.strike_kinds)
        awaits_failover = self._leader is not None and len(self._voters) > 1 and rng.chance(_FAILOVER_CHANCE)
        self._deposed = self._leader if awaits_failover else None
        self._release_us = None
        if awaits_failover:
            # Not the node's name, because another node can lead once shrinking has removed an earlier fault.
            commands = [f"{'isolate' if kind == 'partition' else kind} leader"]
            length_us = min(self._failover_max_ms * MS, self._setup.duration_us - now_us + MS)
        elif kind == "partition":
            commands = self._nemesis.next_fault(self._leader or responder)
            length_us = self._sample_us(_LONG_MS)
        else:
            targets = [responder, rng.choice(self._setup.nodes), *(["all"] if kind == "power" else [])]
            commands = [f"{kind} {rng.choice(targets)}"]
            needs_long_ones = len(self._setup.nodes) > 1 and not self._voters
            length_us = self._sample_us(_LONG_MS if needs_long_ones and rng.chance(_FAILOVER_CHANCE) else _QUICK_MS)
        self._now_us = now_us
        delay_us = rng.choice(_DELAYS_US)
        for command in commands:
            self._schedule(delay_us, f"{command} for {length_us // MS}ms", is_exclusive=awaits_failover)
        self._writes_left = rng.choice(_ROUND_WRITES)
        self._rest_until_us = now_us + delay_us + length_us + self._sample_us(self._rest_ms)
