"""`ReachCounter`: counts the hard situations of a run, which tell what a search without a failure is worth."""

from collections import Counter
from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Final

from cluster.commands import display_command
from cluster.core.types import NodeId
from cluster.telemetry.events import Event, FaultBegan, FaultEnded, ProcessChanged
from cluster.text.patterns import compile_pattern

_OUTAGE_VERBS: Final = ("partition", "isolate", "pause", "crash", "power", "stop")


class Situation(StrEnum):
    FAILOVER = "failovers"
    OVERLAP = "overlapping_outages"
    RECOVERY_CRASH = "crashes_in_recovery"
    FILE_CRASH = "crashes_between_file_operations"
    ACTION_CRASH = "crashes_in_an_action"
    MISSED_ACTION = "actions_in_an_outage"
    LOST_CHANGE = "unsynced_changes_lost"
    TEARABLE_WRITE = "writes_that_could_tear"
    TORN_WRITE = "torn_writes"


class ReachCounter:
    """Pass it every event. `milestones` has the patterns of the log lines to count, by name."""

    def __init__(self, milestones: Mapping[str, str]) -> None:
        self._patterns = {name: compile_pattern(pattern) for name, pattern in milestones.items()}
        self._outages: set[int] = set()
        self._states: dict[NodeId, str] = {}
        self._leaders: dict[str, NodeId] = {}  # by shard
        self._has_faults = False
        self.acting: set[NodeId] = set()  # the servers whose action's command is running
        self.situations = Counter[Situation]()
        self.milestones = dict.fromkeys(milestones, 0)

    def handle_event(self, event: Event) -> None:
        match event:
            case FaultBegan():
                self._has_faults = True
                if display_command(event.kind) in _OUTAGE_VERBS and event.id not in self._outages:
                    self.situations[Situation.OVERLAP] += bool(self._outages)
                    self._outages.add(event.id)
            case FaultEnded():
                self._outages.discard(event.id)
            case ProcessChanged():
                if event.state == "down" and event.reason == "crash":
                    self.situations[Situation.RECOVERY_CRASH] += self._states.get(event.node) == "starting"
                    self.situations[Situation.ACTION_CRASH] += event.node in self.acting
                    self.acting.discard(event.node)
                self._states[event.node] = event.state

    def record_leader(self, node: NodeId, shard: str = "") -> None:
        self.situations[Situation.FAILOVER] += self._has_faults and self._leaders.get(shard, node) != node
        self._leaders[shard] = node

    def record_successful_action(self) -> None:
        self.situations[Situation.MISSED_ACTION] += bool(self._outages)

    def read_log(self, lines: Sequence[str]) -> list[str]:
        """Count the milestones in these lines, and return their names in order."""
        names = [name for line in lines for name, pattern in self._patterns.items() if pattern.search(line)]
        for name in names:
            self.milestones[name] += 1
        return names
