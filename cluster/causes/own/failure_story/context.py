"""`Context`: replays a run into the dashboard's story, and describes its faults and leader changes in sentences."""

from __future__ import annotations

import re

from msgspec.structs import replace

from cluster.causes.own.failure_story.model import StoryLine
from cluster.causes.own.failure_story.records import StoryRecords
from cluster.core.types import MS, Micros, NodeId, Role
from cluster.telemetry import events, traffic
from cluster.telemetry.fold import fold
from cluster.telemetry.freeze import lab_duration_us
from cluster.telemetry.run_story.model import ActionKind, Entry
from cluster.telemetry.run_story.wording import describe_action
from cluster.telemetry.view import EMPTY
from cluster.text.durations import format_duration
from cluster.text.phrases import format_count, join_words, pluralize

_PREDICATES = {
    "pause": ("is paused", "are paused"),
    "crash": ("is killed", "are killed"),
    "stop": ("is shut down", "are shut down"),
    "power": ("loses power", "lose power"),
    "wipe": ("has its data wiped", "have their data wiped"),
    "isolate": ("is isolated", "are isolated"),
    "cut": ("is partitioned from the rest", "are partitioned from the rest"),
}
_KILLING_VERBS = ("crash", "stop", "power", "wipe")  # the restart has its own line, so these need no duration
_TWO_SIDES = re.compile(r"\w+\s([n\d,]+)\s\|\s([n\d,]+)")
_DURATION = re.compile(r"\sfor\s\S+$")
_NAMES_MAX = 3
# After a node runs again, the reports in this period show whether it still leads. Earlier ones may predate a probe.
_STALE_REPORT_US = range(250 * MS, 1_500 * MS)


class Context:
    """The lines of all faults, restarts and leader changes. They still have node IDs.

    Attributes:
        faults, ended_us: The line of each fault, and when it ended, by its ID.
        leader_faults: The faults whose line names a leader.
        others: The lines of restarts, lost file changes, leader changes and manual changes to messages.
    """

    def __init__(self, records: StoryRecords, opened: events.LabOpened) -> None:
        self.view = fold(EMPTY, opened)
        self.faults: dict[int, StoryLine] = {}
        self.ended_us = {each.id: each.at_us for each in records.context if isinstance(each, events.FaultEnded)}
        self.leader_faults: set[int] = set()
        self.others: list[StoryLine] = []
        self._records = records
        self._leaders: set[NodeId] = set()
        self._stopped_by: dict[NodeId, int] = {}
        self._repairs: dict[NodeId, int] = {}  # the index of each node's last restart in `others`
        for event in records.context:
            self._add(event)

    def _add(self, event: events.Event) -> None:
        before = self.view
        self.view = fold(before, event)
        is_in_story = self.view.story is not before.story
        match event:
            case events.FaultBegan() if is_in_story and event.kind != "every":
                self._add_fault(event)
            case events.RoleReported(role=Role.LEADER):
                self._leaders.add(event.node)
                term = f" of term {event.term}" if event.term else ""
                self._add_role(event, f"becomes the leader{term}")
            case events.RoleReported():
                if is_in_story and event.node in self._leaders:
                    self._add_role(event, "steps down")
                self._leaders.discard(event.node)
            case events.ProcessChanged(state="down"):
                self._leaders.discard(event.node)
            case events.ProcessChanged(state="starting" | "up") if event.node in before.nodes:
                if verb := {"paused": "resumes", "down": "restarts"}.get(before.nodes[event.node].process):
                    self._repairs[event.node] = len(self.others)
                    fault = self._stopped_by.pop(event.node, 0)
                    line = StoryLine(event.at_us, "repair", (event.node,), f"{event.node} {verb}", fault=fault)
                    self.others.append(line)
            case traffic.TrafficCounted():
                for node in event.stale_leaders.keys() & self._repairs.keys():
                    line = self.others[self._repairs[node]]
                    if event.at_us - line.at_us in _STALE_REPORT_US:
                        text = f"{line.text}, and still acts as the leader"
                        self.others[self._repairs.pop(node)] = replace(line, text=text)
            case traffic.MessagesManipulated():
                self.others.append(StoryLine(event.at_us, "fault", (), f"command: {event.text}"))

    def _add_role(self, event: events.RoleReported, predicate: str) -> None:
        self.others.append(StoryLine(event.at_us, "role", (event.node,), f"{event.node} {predicate}"))

    def _add_fault(self, fault: events.FaultBegan) -> None:
        command = _DURATION.sub("", fault.text)
        nodes = self._find_subjects(fault, command)
        verb = command.partition(" ")[0]  # a power loss has the kind "crash"
        if nodes and verb in _PREDICATES:
            text = f"{self._name_subjects(fault.id, nodes)} {pluralize(len(nodes), *_PREDICATES[verb])}"
        else:
            text = describe_action(self.view, Entry(ActionKind.FAULT, fault.at_us, command))
            text = f"{text} runs" if verb == "action" else f"fault: {text}"
        duration_us = lab_duration_us(self.view, fault.at_us, self.ended_us.get(fault.id, 0))
        if duration_us >= MS and fault.kind not in _KILLING_VERBS:
            text += f" for {format_duration(duration_us)}"
        if fault.kind in (*_KILLING_VERBS, "pause", "action"):
            self._stopped_by |= dict.fromkeys(fault.targets, fault.id)
        for node in fault.targets if fault.kind in _KILLING_VERBS else ():
            for point in self._read_disk(fault.at_us, node, traffic.DISK_STOPPED):
                text += f" {point}" if len(nodes) == 1 else f", {node} {point}"
            if lost := self._read_disk(fault.at_us, node, traffic.DISK_LOST):
                more = f", and {format_count(len(lost) - 1, 'later change')}" if lost[1:] else ""
                loss = f"{node} loses the unsynced '{lost[0].rpartition(',')[0]}'{more}"
                self.others.append(StoryLine(fault.at_us, "disk", (node,), loss, fault=fault.id))
        self.faults[fault.id] = StoryLine(fault.at_us, "fault", nodes or fault.targets, text, fault=fault.id)

    def _find_subjects(self, fault: events.FaultBegan, command: str) -> tuple[NodeId, ...]:
        """Return the nodes that a fault strikes as a whole, or () if only its command describes it exactly."""
        if found := _TWO_SIDES.fullmatch(command):
            smaller, larger = sorted((side.split(",") for side in found.groups()), key=len)
            return tuple(smaller) if {*smaller, *larger} == self.view.nodes.keys() else ()
        return fault.targets if set(command.partition(" ")[2].split(",")) == set(fault.targets) else ()

    def _name_subjects(self, fault: int, nodes: tuple[NodeId, ...]) -> str:
        if len(nodes) == len(self.view.nodes):
            return nodes[0] if len(nodes) == 1 else f"all {'servers' if self.view.servers else 'nodes'}"
        if self._leaders.intersection(nodes):
            self.leader_faults.add(fault)
        role = "the leader" if len(self._leaders) == 1 else "a leader"
        ordered = sorted(nodes, key=lambda node: node not in self._leaders)
        names = [f"{node}, {role}," if node in self._leaders else node for node in ordered]
        if len(names) > _NAMES_MAX:
            names[1:] = [f"{len(names) - 1} others"]
        return join_words(names).replace(",,", ",")

    def _read_disk(self, at_us: Micros, node: NodeId, tag: str) -> list[str]:
        prefix = f"{traffic.DISK_TAG} {tag} "
        texts = (line.text for line in self._records.disk_lines if line.at_us == at_us and line.node == node)
        return [text.removeprefix(prefix) for text in texts if text.startswith(prefix)]
