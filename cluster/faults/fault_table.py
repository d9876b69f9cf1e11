"""The table of active faults in a lab: who injected each fault, and when it expires.

For example, pausing n2 for five seconds adds a fault that ends after five seconds, or earlier if it is healed. An
`every` command, which repeats another command, is listed too.

Faults age with the lab's clock. They do not age while the whole lab is frozen, and they last twice as long when the lab
runs at half speed.

Invariants:
- Faults may overlap. The state of a node or link is computed from all faults, never from the latest change alone.
- A crash ends the node's pause faults, because the node restarts as a new process, which is not paused.
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

import msgspec

from cluster.commands import display_command, model
from cluster.commands.command import BaseCommand
from cluster.commands.model import active_duration_us
from cluster.commands.roster import Roster
from cluster.commands.targets import CLIENT, is_port, without_port
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.faults.plan import CHANCE_FIELDS, FaultPlan, LinkFault, NodeFault, compose

ACTIVE_FAULTS_MAX = 256
MEMORY_LOST = "in-memory state is lost"


class ActiveFault(msgspec.Struct, frozen=True, kw_only=True):
    """An active fault or `every` command.

    Attributes:
        command: The command, with targets such as "leader" replaced by node names.
        requested_text: The command as the client typed it, as in "pause leader for 5s".
        client_name: The name of that client.
        until_us: The deadline, or 0 if only an operator ends the fault.
        plan: The link, clock and disk faults that the command causes. Empty for pauses and crashes.
    """

    id: int
    command: model.ExpiringCommand
    requested_text: str
    client_name: str
    targets: tuple[NodeId, ...]
    began_us: Micros
    until_us: Micros
    plan: FaultPlan = FaultPlan()

    @property
    def kind(self) -> str:
        return self.command.verb

    @property
    def is_repetition(self) -> bool:
        return isinstance(self.command, model.Repeat)

    @property
    def text(self) -> str:
        """The text of `command`, as in "pause n2 for 5s"."""
        return self.command.canonical()

    @property
    def ports(self) -> set[str]:
        """The ports that the fault names, such as "n1.peer". `targets` has only their servers."""
        return {end for link in self.plan.links for end in (link.source, link.target) if is_port(end)}

    @property
    def lasting_damage(self) -> str:
        """The damage that remains after the fault ends, as text. Empty for everything but a crash."""
        return MEMORY_LOST if isinstance(self.command, model.Crash) else ""


class TargetRemoval(NamedTuple):
    """The faults that `remove_targets` changed. Those in `ended` have no targets left; those in `narrowed` still do."""

    ended: list[ActiveFault]
    narrowed: list[ActiveFault]


class FaultTable:
    """The table of active faults. It does no I/O: the caller supplies the time and acts on the results."""

    def __init__(self) -> None:
        self._faults: dict[int, ActiveFault] = {}
        self._deadline_us: Micros | None = None  # the earliest, which a simulator needs at every step
        self._last_id = 0
        self._version = 0
        self._frozen_since: Micros | None = None
        self.pace = 1.0

    # ---- queries ------------------------------------------------------------------------------------------------

    def __len__(self) -> int:
        return len(self._faults)

    def __contains__(self, fault_id: object) -> bool:
        return fault_id in self._faults

    @property
    def next_id(self) -> int:
        return self._last_id + 1

    def active(self) -> tuple[ActiveFault, ...]:
        """Return all faults, oldest first."""
        return tuple(self._faults.values())

    def find(self, fault_id: int) -> list[ActiveFault]:
        """Return the fault with this id, or nothing if it has ended."""
        return [self._faults[fault_id]] if fault_id in self._faults else []

    def is_paused(self, node: NodeId) -> bool:
        return any(isinstance(fault.command, model.Pause) and node in fault.targets for fault in self._faults.values())

    def is_crashed(self, node: NodeId) -> bool:
        return any(isinstance(fault.command, model.Crash) and node in fault.targets for fault in self._faults.values())

    def plan(self) -> FaultPlan:
        """Merge the `plan` of every active fault into one set of link, clock and disk faults."""
        return compose((fault.plan for fault in self._faults.values()), self._version, self.pace)

    def next_deadline(self) -> Micros | None:
        """Return the next expiry time, or None if the lab is frozen or no fault expires."""
        if self._frozen_since is not None:
            return None
        return self._deadline_us

    def expired(self, now: Micros) -> tuple[ActiveFault, ...]:
        """Return the expired faults, earliest deadline first."""
        if self._frozen_since is not None or self._deadline_us is None or now < self._deadline_us:
            return ()
        ended = (fault for fault in self._faults.values() if fault.until_us and fault.until_us <= now)
        return tuple(sorted(ended, key=lambda fault: fault.until_us))

    def newest_of(self, client: str) -> ActiveFault | None:
        """Return the newest active fault that `client` requested, if any."""
        return next((fault for fault in reversed(self._faults.values()) if fault.client_name == client), None)

    def matching(self, heal: model.Heal, *, is_repeated: bool = False) -> tuple[ActiveFault, ...]:
        """Return the faults that `heal` selects by id or node name, or all faults if it specifies neither.

        A `heal` that `is_repeated` ends an `every` command only by its id. Otherwise `every 5s heal` would end itself.

        Raises `UsageError` for an id that is not active.
        """
        if not heal.ids and not heal.targets:
            return tuple(fault for fault in self.active() if not (is_repeated and fault.is_repetition))
        for wanted in heal.ids:
            if wanted not in self._faults:
                raise UsageError(f"fault #{wanted} is not active{self._describe_active_ids()}")
        return tuple(
            fault
            for fault in self._faults.values()
            if fault.id in heal.ids or set(heal.targets) & {*fault.targets, *fault.ports}
        )

    def _describe_active_ids(self) -> str:
        if not self._faults:
            return "; there are no active faults"
        return "; active faults: " + ", ".join(f"#{fault_id}" for fault_id in self._faults)

    # ---- changes ------------------------------------------------------------------------------------------------

    def allocate_id(self) -> int:
        """Allocate an id for an instantaneous fault such as `wipe`, which is not added to the table."""
        self._last_id += 1
        return self._last_id

    def skip_ids_before(self, fault_id: int) -> None:
        """Give the next fault this id, unless it has been used."""
        self._last_id = max(self._last_id, fault_id - 1)

    def add(
        self, command: model.ExpiringCommand, roster: Roster, requested_text: str, client_name: str, now: Micros
    ) -> ActiveFault:
        """Add a fault for `command`, whose targets must already be node names.

        Raises `UsageError` if `ACTIVE_FAULTS_MAX` faults are active, or if the fault has no effect.
        """
        if len(self._faults) >= ACTIVE_FAULTS_MAX:
            raise UsageError(f"too many active faults (maximum {ACTIVE_FAULTS_MAX}): heal a fault first")
        if reason := explain_unimplemented(command):
            raise UsageError(reason)
        fault_id = self._last_id + 1
        plan = _build_plan(command, roster, fault_id)
        if (
            not plan.links
            and not plan.nodes
            and not isinstance(command, model.Pause | model.Crash | model.DelayResponse | model.Repeat | model.Action)
        ):
            raise UsageError(
                f"{display_command(command.canonical())} does not affect any network link: choose other nodes"
            )
        self._last_id = fault_id
        duration_us = active_duration_us(command)
        fault = ActiveFault(
            id=fault_id,
            command=command,
            requested_text=requested_text,
            client_name=client_name,
            targets=_list_targets(command, roster, plan),
            began_us=now,
            until_us=self._now_or_freeze_time(now) + round(duration_us / self.pace) if duration_us else 0,
            plan=plan,
        )
        self._faults[fault_id] = fault
        self._update_deadline()
        self._bump_plan_version(fault)
        return fault

    def update(self, fault: ActiveFault) -> None:
        """Replace the active fault that has the same id and the same plan."""
        self._faults[fault.id] = fault
        self._update_deadline()

    def _now_or_freeze_time(self, now: Micros) -> Micros:
        """Return the time at which the current freeze began, or `now` if the lab is not frozen."""
        return now if self._frozen_since is None else self._frozen_since

    def end(self, fault_id: int) -> ActiveFault:
        """Remove the fault with this id and return it."""
        fault = self._faults.pop(fault_id)
        self._update_deadline()
        self._bump_plan_version(fault)
        return fault

    def remove_targets(self, kind: type[model.Pause] | type[model.Crash], nodes: Iterable[NodeId]) -> TargetRemoval:
        """Remove `nodes` from the targets of all faults of `kind`."""
        ended: list[ActiveFault] = []
        narrowed: list[ActiveFault] = []
        for fault in self.active():
            left = tuple(node for node in fault.targets if node not in nodes)
            if not isinstance(fault.command, kind) or left == fault.targets:
                continue
            if not left:
                ended.append(self.end(fault.id))
                continue
            command = msgspec.structs.replace(fault.command, targets=left)
            self._faults[fault.id] = msgspec.structs.replace(fault, command=command, targets=left)
            narrowed.append(self._faults[fault.id])
        return TargetRemoval(ended, narrowed)

    def freeze(self, now: Micros) -> None:
        """Suspend all deadlines until `thaw`."""
        if self._frozen_since is None:
            self._frozen_since = now

    def thaw(self, now: Micros) -> tuple[ActiveFault, ...]:
        """End a freeze, postpone every deadline by the length of the freeze, and return the updated faults."""
        if self._frozen_since is None:
            return ()
        frozen_us = now - self._frozen_since
        self._frozen_since = None
        for fault_id, fault in self._faults.items():
            if fault.until_us:
                self._faults[fault_id] = msgspec.structs.replace(fault, until_us=fault.until_us + frozen_us)
        self._update_deadline()
        return self.active()

    def set_pace(self, pace: float, now: Micros) -> tuple[ActiveFault, ...]:
        """Scale the remaining time of every fault to a new pace, and return the updated faults."""
        at_us = self._now_or_freeze_time(now)
        time_scale = self.pace / pace
        self.pace = pace
        self._version += 1
        for fault_id, fault in self._faults.items():
            if fault.until_us:
                self._faults[fault_id] = msgspec.structs.replace(
                    fault, until_us=at_us + round((fault.until_us - at_us) * time_scale)
                )
        self._update_deadline()
        return self.active()

    @property
    def frozen(self) -> bool:
        return self._frozen_since is not None

    def _update_deadline(self) -> None:
        self._deadline_us = min((fault.until_us for fault in self._faults.values() if fault.until_us), default=None)

    def _bump_plan_version(self, fault: ActiveFault) -> None:
        if fault.plan.links or fault.plan.nodes:
            self._version += 1


def describe_ended(faults: tuple[ActiveFault, ...]) -> str:
    """Return the response to a command that ended these faults."""
    damage = sorted({fault.lasting_damage for fault in faults if fault.lasting_damage})
    text = "ended " + ", ".join(f"#{fault.id} {display_command(fault.text)}" for fault in faults[:4])
    more = f" and {len(faults) - 4} more" if len(faults) > 4 else ""
    return text + more + (f" ({'; '.join(damage)})" if damage else "")


def explain_unimplemented(command: BaseCommand) -> str:
    """Return an error for a link fault that no runtime would apply, or ""."""
    if not isinstance(command, model.LinkCommand) or isinstance(command, model.SelectiveFault):
        return ""
    if isinstance(command, model.RandomLinkFault) and CHANCE_FIELDS.get(command.verb) in LinkFault.__struct_fields__:
        return ""
    return f"'{command.verb}' needs a probability and a message rule: follow the steps in cluster/faults/__init__.py"


def _build_plan(command: model.ExpiringCommand, roster: Roster, fault_id: int) -> FaultPlan:
    """Build the link, clock and disk faults of one command."""
    nodes = tuple(
        _build_node_fault(command, node) for node in getattr(command, "targets", ()) if _is_node_fault(command)
    )
    fields = _list_link_fields(command)
    if isinstance(command, model.SelectiveFault) and (selection := command.selection) is not None:
        fields |= {"once": selection.once, "connection_chance": selection.chance}
    links = tuple(LinkFault(*pair, fault_id=fault_id, **fields) for pair in command.affected_links(roster))
    return FaultPlan(links=links, nodes=nodes)


def _list_targets(command: model.ExpiringCommand, roster: Roster, plan: FaultPlan) -> tuple[NodeId, ...]:
    """Return the nodes that a fault names, and `CLIENT` if it affects clients."""
    targets = [without_port(endpoint) for endpoint in command.affected_nodes(roster)]
    if any(CLIENT in (link.source, link.target) for link in plan.links):
        targets.append(CLIENT)
    return tuple(dict.fromkeys(targets))


def _is_node_fault(command: model.ExpiringCommand) -> bool:
    return isinstance(command, model.Skew | model.Drift | model.Disk)


def _list_link_fields(command: model.ExpiringCommand) -> dict[str, Any]:
    match command:
        case model.LinkCommand():
            fields = {name: getattr(command, name) for name in LinkFault.__struct_fields__ if hasattr(command, name)}
            if isinstance(command, model.RandomLinkFault):
                fields[CHANCE_FIELDS[command.verb]] = command.chance
            return fields
        case model.Reject():
            return {"cut": True, "reject": True}
        case model.Refuse():
            return {"cut": True, "reject": True, "refuse": True}
        case model.Blackhole():
            return {"cut": True, "blackhole": True}
    return {"cut": True}


def _build_node_fault(command: model.ExpiringCommand, node: NodeId) -> NodeFault:
    match command:
        case model.Skew(skew_us=skew):
            return NodeFault(node, skew_us=skew)
        case model.Drift(factor=factor):
            return NodeFault(node, drift=factor)
        case model.Disk(mode=mode, delay_us=delay):
            return NodeFault(node, disk=mode, disk_delay_us=delay)
    raise AssertionError(f"{command!r} is not a node fault")
