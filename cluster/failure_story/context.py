"""`Context`: replays a run's events, and describes its faults, exits and restarts in sentences."""

import re
import sys
from collections import defaultdict

from msgspec.structs import replace

from cluster.core.types import MS, Micros, NodeId
from cluster.failure_story.model import StoryLine
from cluster.failure_story.processes import describe_exit
from cluster.failure_story.records import StoryRecords
from cluster.failure_story.roles import Roles, describe_first_state
from cluster.failure_story.suspects import CONNECTION_VERBS, EXIT, PARTITION_VERBS, Fault
from cluster.telemetry import events
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.messages import MessagesManipulated
from cluster.telemetry.event_types.reported_state import ReportedState, StateReported
from cluster.telemetry.fold import fold
from cluster.telemetry.queries.reachability import find_blocked_peers
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.run_story.model import ActionKind, Entry
from cluster.telemetry.run_story.wording import describe_action
from cluster.telemetry.view import EMPTY
from cluster.text.durations import format_duration
from cluster.text.event_phrases import PREDICATES, RECOVERIES, format_predicate
from cluster.text.phrases import join_words

_KILLING_VERBS = ("crash", "stop", "power", "wipe")  # the restart has its own line, so these need no duration
_DROPPING_VERBS = (*PARTITION_VERBS, "loss")
_TWO_SIDES = re.compile(r"\w+\s([n\d,]+)\s\|\s([n\d,]+)")
_DURATION = re.compile(r"\sfor\s\S+$")
_NAMES_MAX = 3
# After a node runs again, the reports in this period show whether it still leads. Earlier ones may predate a probe.
_STALE_REPORT_US = range(250 * MS, 1_500 * MS)


class Context:
    """All faults, restarts and role changes of a run. Their lines still have node IDs."""

    def __init__(self, records: StoryRecords, opened: events.LabOpened) -> None:
        self.view = fold(EMPTY, opened)
        self.faults: list[Fault] = []
        self.roles = Roles()
        self._ends = {each.id: each for each in records.context if isinstance(each, events.FaultEnded)}
        self._crashes = defaultdict[tuple[Micros, NodeId], list[traffic.CrashObserved]](list)
        self._requests = records.requests
        self._may_have_dropped = records.may_have_dropped
        self._triggers = {each.fault: each for each in records.milestones if each.fault}
        self._stopped_by: dict[NodeId, Fault] = {}
        self._recovered_from: dict[NodeId, Fault] = {}
        for crash in records.crashes:
            self._crashes[crash.at_us, crash.node].append(crash)
        for event in records.context:
            self._add(event)

    def _add(self, event: events.Event) -> None:
        before = self.view
        self.view = fold(before, event)
        is_in_story = self.view.story is not before.story
        match event:
            case events.FaultBegan() if is_in_story and event.kind != "every":
                self._add_fault(event)
            case StateReported():
                self._add_state(event, before.traffic.states.get(event.node))
            case events.FaultPlanChanged() if self.faults:
                self._add_plan(event, self.faults[-1])
            case events.RoleReported():
                self.roles.add_role(event, is_known=is_in_story)
            case events.ProcessChanged(state="down"):
                self.roles.leaders.pop(event.node, None)
                self._add_disk_exit(event)
            case events.UnexpectedExit() if event.process in before.nodes and not self._is_normal_exit(event):
                self._add_exit(event.at_us, event.process, describe_exit(event.process, event))
            case events.ProcessChanged(state="starting" | "up") if event.node in self._stopped_by:
                self._add_recovery(event, before.nodes[event.node].process)
            case traffic.TrafficCounted():
                self._mark_stale_leaders(event)
            case MessagesManipulated():
                self.faults.append(
                    Fault(StoryLine(event.at_us, "fault", (), f"command: {event.text}"), "", event.at_us)
                )

    def _is_normal_exit(self, exit: events.UnexpectedExit) -> bool:
        return exit.exit_code == 0 and any(each.is_driver for each in self.view.servers if each.node == exit.process)

    def _add_exit(self, at_us: Micros, node: NodeId, text: str) -> None:
        if (earlier := self._stopped_by.get(node)) and earlier.verb == EXIT:  # this is the same exit, with its details
            self.faults.remove(earlier)
        self._stopped_by[node] = Fault(StoryLine(at_us, "exit", (node,), text), EXIT, sys.maxsize)
        self.faults.append(self._stopped_by[node])

    def _add_disk_exit(self, event: events.ProcessChanged) -> None:
        """A server may exit after a disk error, so no other event reports that. It can still lose data."""
        faults = (each for each in self.faults if each.verb == "disk" and event.node in each.line.nodes)
        is_unexplained = event.reason == "exited" and event.node not in self._stopped_by
        if is_unexplained and any(each.ended_us >= event.at_us for each in faults):
            self._add_exit(event.at_us, event.node, f"{event.node} exits during the disk fault")

    def _add_plan(self, event: events.FaultPlanChanged, newest: Fault) -> None:
        if newest.is_shaped and not newest.blocked:
            cuts = (link for link in event.plan.links if link.cut and link.fault_id == newest.line.fault)
            newest.blocked = find_blocked_peers(cuts)

    def _add_state(self, event: StateReported, before: ReportedState | None) -> None:
        self.roles.add_state(event, before)
        # In real time, a process's first report can overtake the news of its start.
        fault = self._recovered_from.get(event.node)
        if self.view.nodes[event.node].process == "down":
            fault = self._stopped_by.get(event.node)
        if fault and before and before.epoch != event.epoch:
            fault.first_states.append(describe_first_state(event))

    def _add_recovery(self, event: events.ProcessChanged, earlier_state: str) -> None:
        if earlier_state not in RECOVERIES:
            return
        fault = self._recovered_from[event.node] = self._stopped_by.pop(event.node)
        text = f"{event.node} {format_predicate(RECOVERIES[earlier_state])}"
        fault.repairs[event.node] = StoryLine(event.at_us, "repair", (event.node,), text, fault=fault.line.fault)
        if fault.verb == EXIT:
            fault.ended_us = event.at_us

    def _mark_stale_leaders(self, event: traffic.TrafficCounted) -> None:
        for node in event.stale_leaders.keys() & self._recovered_from.keys():
            line = self._recovered_from[node].repairs[node]
            if event.at_us - line.at_us in _STALE_REPORT_US:
                text = f"{line.text}, and still acts as the leader"
                self._recovered_from.pop(node).repairs[node] = replace(line, text=text)

    def _add_fault(self, began: events.FaultBegan) -> None:
        command = _DURATION.sub("", began.text)
        nodes = self._find_subjects(began, command)
        verb, *arguments = command.split(" ")  # a power loss has the kind "crash"
        end = self._ends.get(began.id)
        duration_us = lab_duration_us(self.view, began.at_us, end.at_us) if end else 0
        is_timed = duration_us >= MS and began.kind not in _KILLING_VERBS
        text = self._describe_command(began, command, nodes, format_duration(duration_us) if is_timed else "")
        if trigger := self._triggers.get(began.id):
            text += f"{',' * is_timed} {trigger.describe_moment(began.targets)}"
        if end and end.reason == "failed":
            text += ", and fails"
        stopped = began.targets if began.kind in (*_KILLING_VERBS, "pause", *CONNECTION_VERBS) else ()
        crashes = [crash for node in stopped for crash in self._crashes[began.at_us, node]]
        request = None
        # Several crashes can wait for one server, and then all strike at once.
        for crash in {each.node: each for each in crashes if each.point or each.request}.values():
            if crash.request in self._requests:  # the story shows it on a line of its own
                request = self._requests[crash.request]
            elif crash.point:
                text += f" {crash.point}" if len(nodes) == 1 else f", {crash.node} {crash.point}"
        damaging = {name for each in self.view.servers if each.node in began.targets for name in each.damaging_actions}
        line = StoryLine(began.at_us, "fault", nodes or began.targets, text, fault=began.id, verb=verb)
        if self.faults and replace(self.faults[-1].line, fault=began.id) == line:  # two strikes at one crash point
            return
        self.faults.append(
            Fault(
                line,
                verb,
                end.at_us if end else sys.maxsize,
                has_struck_leader=not self.roles.leaders.keys().isdisjoint(line.nodes),
                names_leader=verb in PREDICATES and not self.roles.leaders.keys().isdisjoint(nodes),
                is_shaped=not nodes,
                had_effect=not (end and end.no_effect)
                and (verb not in _DROPPING_VERBS or self._may_have_dropped(began.id)),
                is_damaging=verb == "wipe" or (verb == "action" and arguments[0] in damaging),
                crashes=crashes,
                request=request,
            )
        )
        for node in began.targets:
            may_stop = began.kind == "action" and node in self.view.nodes and self.view.nodes[node].process != "down"
            if may_stop or began.kind in (*_KILLING_VERBS, "pause"):
                self._stopped_by[node] = self.faults[-1]

    def _describe_command(self, began: events.FaultBegan, command: str, nodes: tuple[NodeId, ...], length: str) -> str:
        verb, *arguments = command.split(" ")
        if verb == "skew" and began.targets:  # the jump at its end is as likely to be the cause
            first, second = ("ahead", "back") if arguments[-1].startswith("+") else ("back", "ahead")
            text = f"the clock of {self._name_subjects(began.targets)} jumps {arguments[-1][1:]} {first}"
            return f"{text}, and {second} again after {length}" if length else text
        if nodes and verb in PREDICATES:
            text = f"{self._name_subjects(nodes)} {format_predicate(verb, len(nodes))}"
        elif verb == "lose-request":
            text = f"the request of {began.targets[0]} is lost, and that connection is reset"
        elif verb == "lose-response":
            text = f"the response to {began.targets[0]} is lost, and that connection is reset"
        elif verb == "lose-connection":
            text = f"{began.targets[0]} receives the response, and then that connection is reset"
        elif verb == "delay-response":
            text = f"the response to {began.targets[0]} is held back"
        else:
            text = describe_action(self.view, Entry(ActionKind.FAULT, began.at_us, command))
            text = f"{text} runs" if verb == "action" else f"fault: {text}"
        return f"{text} for {length}" if length else text

    def _find_subjects(self, fault: events.FaultBegan, command: str) -> tuple[NodeId, ...]:
        """Return the nodes that a fault strikes as a whole, or () if only its command describes it exactly."""
        if found := _TWO_SIDES.fullmatch(command):
            smaller, larger = sorted((side.split(",") for side in found.groups()), key=len)
            return tuple(smaller) if {*smaller, *larger} == self.view.nodes.keys() else ()
        return fault.targets if set(command.partition(" ")[2].split(",")) == set(fault.targets) else ()

    def _name_subjects(self, nodes: tuple[NodeId, ...]) -> str:
        if len(nodes) == len(self.view.nodes) > 1:
            return f"all {'servers' if self.view.servers else 'nodes'}"
        role = "the leader" if len(self.roles.leaders) == 1 else "a leader"
        ordered = sorted(nodes, key=lambda node: node not in self.roles.leaders)
        names = [f"{node}, {role}," if node in self.roles.leaders else node for node in ordered]
        if len(names) > _NAMES_MAX:
            names[1:] = [f"{len(names) - 1} others"]
        return join_words(names).replace(",,", ",")
