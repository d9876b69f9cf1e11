"""Finds the link faults that affected no traffic, the disk faults that affected no I/O, and aimed faults that missed.

`partition_tracker` covers partitions.
"""

import re
from collections.abc import Sequence

from cluster.commands import display_command, model
from cluster.commands.targets import CLIENT
from cluster.faults.fault_table import ActiveFault
from cluster.faults.plan import CHANCE_FIELDS
from cluster.telemetry.event_types.traffic import LINKS_MAX, LinkTraffic, TrafficCounted
from cluster.user_systems.application.faults import NEMESIS
from cluster.user_systems.checking.vacuity import VacuityCode, VacuousRun

CLIENT_ADVICE = "clients must connect to a proxy port and use it during the fault"
_TARGET_WORD = re.compile(r"n[0-9].*|all|\*.*|[|<>-]+")


def suggest_client_fault(text: str, servers: Sequence[str]) -> str:
    """Explain how to apply the command `text`, a fault between `servers`, to an application's connections."""
    verb, *words = display_command(text).split()
    arguments = [word for word in words if not _TARGET_WORD.fullmatch(word)]
    server = servers[0] if servers else "n1"
    if verb == "isolate":
        command = f"partition {CLIENT} | {server}"
    elif "|" in words:
        command = f"{verb} {CLIENT} | {server}"
    else:
        command = f"{verb} {CLIENT}>{server}"
    return f"to affect an application, write '{' '.join([command, *arguments])}'"


def _fills_disk(fault: ActiveFault) -> bool:
    return isinstance(fault.command, model.Disk) and fault.command.mode == "full"


class IdleFaults:
    """Compares each fault's links with the traffic counters.

    A fault with a probability must have affected a message. For the others, any traffic on their links is enough.

    The counters arrive twice per second, so traffic just before or after a fault can count for it. That can hide an
    idle fault, but cannot blame an effective one. Faults with the same text, as from `every`, count as one.

    With servers, the router reports the effective faults itself.
    """

    def __init__(self, *, has_servers: bool = False) -> None:
        self._has_servers = has_servers
        self.failed_action = ""  # set if random actions ran, and none succeeded
        self._watched: dict[int, ActiveFault] = {}
        self._ended: list[int] = []  # since the previous counters
        self._idle: dict[str, ActiveFault] = {}  # the first fault with each text
        self._effective: set[str] = set()
        self._met: set[str] = set()  # the same faults as the user wrote them, with targets such as `any`
        self._previous: dict[tuple[str, str], LinkTraffic] = {}
        self.misses: dict[str, str] = {}  # why each aimed fault never struck, by its text

    def record_aimed(self, text: str, miss: str) -> None:
        """Record that an aimed fault has struck, or else the reason `miss`."""
        if not miss:
            self._effective.add(text)
            self.misses.pop(text, None)
        elif text not in self._effective:
            self.misses[text] = miss

    def describe_misses(self) -> list[str]:
        return [f"'{text}' never struck: {miss}" for text, miss in self.misses.items()]

    def record_active(self, fault: ActiveFault) -> None:
        is_watched = isinstance(fault.command, model.Disk) or any(
            link.refuse or not link.cut for link in fault.plan.links
        )
        if is_watched and fault.text not in self._effective:
            self._watched[fault.id] = fault
            self._idle.setdefault(fault.text, fault)
        elif is_watched:
            self._met.add(fault.requested_text)

    def record_ended(self, fault_id: int) -> None:
        self._ended.append(fault_id)

    def record_effect(self, fault_id: int) -> None:
        if fault := self._watched.get(fault_id):
            self._effective.add(fault.text)
            self._met.add(fault.requested_text)
            self._idle.pop(fault.text, None)

    def record_traffic(self, traffic: TrafficCounted) -> None:
        current = {(link.source, link.target): link for link in traffic.links}
        for fault in self._watched.values():
            if fault.id in traffic.effective_faults or (not self._has_servers and self._has_traffic(fault, current)):
                self.record_effect(fault.id)
        self._previous = current
        while self._ended:
            self._watched.pop(self._ended.pop(), None)

    def _has_traffic(self, fault: ActiveFault, current: dict[tuple[str, str], LinkTraffic]) -> bool:
        ends = ((link.source, link.target) for link in fault.plan.links)
        return len(current) >= LINKS_MAX or any(  # at the limit, the counters omit some links
            self._count(fault, current.get(each)) > self._count(fault, self._previous.get(each)) for each in ends
        )

    def _count(self, fault: ActiveFault, link: LinkTraffic | None) -> int:
        if link is None:
            return 0
        return link.effects.get(fault.kind, 0) if fault.kind in CHANCE_FIELDS else link.sent

    def describe(self) -> list[str]:
        idle = [self._describe(fault) for fault in self._idle.values() if not _fills_disk(fault)]
        return [*idle, *self.describe_misses()]

    def index_commands(self) -> dict[str, str]:
        """Return the command of each fault, by its text in `describe`."""
        return {self._describe(fault): fault.text for fault in self._idle.values()}

    @property
    def has_idle_link(self) -> bool:
        return any(fault.plan.links and fault.kind != "loss" for fault in self._idle.values())

    def index_requested(self) -> dict[str, str]:
        """Return, by the command that the user wrote, why a fault met nothing, or "" if it had an effect."""
        texts: dict[str, str] = {}
        for fault in self._idle.values():
            if fault.client_name != NEMESIS and not _fills_disk(fault):
                texts.setdefault(fault.requested_text, self._describe(fault))
        return texts | dict.fromkeys(sorted(self._met), "")

    def describe_unconfirmed(self) -> list[str]:
        """Describe each full disk without a visible effect. A server may have handled the errors silently."""
        return [
            f"the effect of fault #{fault.id} ({fault.text}) was not checked: "
            "faultline cannot see which writes fail, and those to preallocated files still succeed"
            for fault in self._idle.values()
            if _fills_disk(fault)
        ]

    def find_vacuity(self) -> VacuousRun | None:
        """Find an idle fault on clients, a miss or a failed action. Such a run did not test the application."""
        for fault in self._idle.values():
            if CLIENT in fault.targets:
                return VacuousRun(VacuityCode.IDLE_FAULTS, self._describe(fault))
        if misses := self.describe_misses():
            return VacuousRun(VacuityCode.MISSED_REQUEST, misses[0])
        if self.failed_action:
            return VacuousRun(VacuityCode.IDLE_FAULTS, self.failed_action)
        return None

    def _describe(self, fault: ActiveFault) -> str:
        subject = f"fault #{fault.id} ({display_command(fault.text)})"
        if not self._has_servers:
            return f"{subject} affected no traffic between nodes"
        if isinstance(fault.command, model.Disk):
            return f"{subject} affected no I/O: no server that it names called fsync while it was active"
        if fault.kind == "loss":
            return (
                f"{subject} dropped nothing; in real time it applies only to UDP, so use partition or latency for TCP"
            )
        if CLIENT in fault.targets:
            return f"{subject} affected no traffic; {CLIENT_ADVICE}"
        return f"{subject} affected no traffic between servers; {suggest_client_fault(fault.text, fault.targets)}"
