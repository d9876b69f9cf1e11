"""One lab, put together: its processes, its faults, its judges, its seats; and what must hold among them.

Law 1: after every change to the leases, processes and plans are brought in line with *all* of them (`settle`).
Law 2: the lab ends once, from one place (`endings`); everything else only asks it to.
"""

from __future__ import annotations

import asyncio
import random
import shutil
import time
from contextlib import suppress
from pathlib import Path

import msgspec

from cluster import __version__
from cluster.clock.lab_clock import PARTS, LabClockSetter
from cluster.clock.monotonic import now_us
from cluster.commands.toggles import mistakes_in
from cluster.core.policy import Policy
from cluster.core.types import SECOND, Micros, NodeId, Role
from cluster.faults.leases import Lease, Leases
from cluster.faults.plan import sides_of
from cluster.processes import ports
from cluster.processes.children import Children
from cluster.supervisor import data
from cluster.supervisor.collector import Collector
from cluster.supervisor.committed import CommittedProgress
from cluster.supervisor.event_hub import EventHub
from cluster.supervisor.fleet import Fleet, Recipe
from cluster.supervisor.judges import Judges
from cluster.supervisor.profiles import nodes_of, policy_of, state_interval_us, voters_of, with_quick_first_election
from cluster.telemetry.control import Counted, LabSpec, NodeSpec, WorkloadSpec
from cluster.telemetry.events import (
    Event,
    FaultBegan,
    FaultEnded,
    FreezeChanged,
    GroupChanged,
    LabKept,
    LabOpened,
    NodeEnlisted,
    PlanChanged,
    RoleTaken,
)
from cluster.telemetry.roster import leader_of

_COUNT_WITHIN_S = 8.0
LEADER_WITHIN_US: Micros = 30 * SECOND


class LabLocation(msgspec.Struct, frozen=True):
    """Where this lab lives on the machine."""

    run: str
    socket_path: str
    log_dir: str
    nodes_dir: str
    ports: tuple[int, ...]
    secret: bytes
    first_epoch: int
    clock_path: str = ""  # of the lab's time; "": nobody but this process reads it


class Lab:
    """The state of one lab and the changes it can undergo. Orders (`orders`) call it; it never decides by itself to break something."""

    def __init__(self, spec: LabSpec, place: LabLocation, event_hub: EventHub, children: Children) -> None:
        self.spec = spec
        self.place = place
        self.event_hub = event_hub
        self.policy: Policy = policy_of(spec)
        self.committed = CommittedProgress(Path(place.nodes_dir))
        assert spec.seed is not None, "it is drawn before there is a lab"
        self.seed = spec.seed
        self.dice = random.Random(self.seed)
        self.members: dict[NodeId, int] = dict(zip(nodes_of(spec), place.ports, strict=True))
        self.voters = voters_of(spec)
        self.leases = Leases()
        self.clock = LabClockSetter(place.clock_path)
        self.kept = spec.keep  # it outlives its operators' seats
        self.lose: tuple[NodeId, ...] = ()  # what these stand before, when all go on
        self.until = ""  # the moment at which everything is to stand still
        self.fleet = Fleet(children, event_hub, place.first_epoch)
        self.rate = spec.workload_rate
        self.workload_on = True
        self._timer: asyncio.TimerHandle | None = None
        self._plan_version = 0
        self._kept_down_by_crash: set[NodeId] = (
            set()
        )  # kept down by a crash: started again when no crash holds them any more
        self._counting: asyncio.Task[None] | None = None
        # Set by whoever puts the lab together: they need it, and it them.
        self.tasks: asyncio.TaskGroup
        self.collector: Collector
        self.judges: Judges
        self.ending = False
        self.missed = 0  # expectations
        self._enlist()

    def _enlist(self) -> None:
        for node in self.members:
            self.fleet.enlist(node, self._node_recipe(node), is_node=True)
        for number in range(1, self.spec.clients + 1):
            self.fleet.enlist(f"c{number}", self._client_recipe(f"c{number}"), is_node=False)

    def _node_recipe(self, node: NodeId) -> Recipe:
        def recipe(epoch: int) -> tuple[str, bytes, str]:
            spec = NodeSpec(
                node=node,
                epoch=epoch,
                members=self.members,
                voters=self.voters,
                policy=self._policy_for(node),
                secret=self.place.secret,
                data_dir=str(self.node_dir(node)),
                control_path=self.place.socket_path,
                seed=self.seed * 1_000_003 + int(node[1:]) * 1_009 + epoch,
                state_interval_us=state_interval_us(self.spec),
                plan=self.leases.plan(),
                clock_path=self.place.clock_path,
                turns=self.collector.records,
            )
            return self.spec.node_entry, msgspec.msgpack.encode(spec), f"{self.place.log_dir}/{node}.log"

        return recipe

    def _policy_for(self, node: NodeId) -> Policy:
        if self.spec.policy is not None or node not in self.voters:
            return self.policy
        return with_quick_first_election(self.policy, (self.voters.index(node) - self.seed) % len(self.voters))

    def _client_recipe(self, client: str) -> Recipe:
        def recipe(epoch: int) -> tuple[str, bytes, str]:
            spec = WorkloadSpec(
                client=client,
                members=self.members,
                voters=self.voters,
                secret=self.place.secret,
                control_path=self.place.socket_path,
                seed=self.seed * 7_919 + int(client[1:]) + epoch * 131,
                rate=0.0,
                incarnation=epoch,
                clients=self.spec.clients,
                policy=self.policy.client,
                clock_path=self.place.clock_path,
            )
            return self.spec.client_entry, msgspec.msgpack.encode(spec), f"{self.place.log_dir}/{client}.log"

        return recipe

    def node_dir(self, node: NodeId) -> Path:
        return Path(self.place.nodes_dir) / node

    # ---- beginning ----------------------------------------------------------------------------------------------

    def open(self) -> None:
        """Say what this lab is, and start those who vote; the rest follows (`opening`)."""
        policy = self.policy
        before = self.committed.before
        self.event_hub.tell(
            LabOpened(
                at_us=now_us(),
                run=self.place.run,
                seed=self.seed,
                nodes=tuple(self.members),
                voters=self.voters,
                profile=self.spec.profile,
                quorum=len(self.voters) // 2 + 1,
                threshold=policy.detect.threshold,
                detector=policy.detect.decider,
                heartbeat_us=policy.raft.heartbeat_us,
                election_min_us=policy.raft.election_min_us,
                gossip_interval_us=policy.gossip.interval_us,
                fanout=policy.gossip.fanout,
                started_wall_s=time.time(),
                version=__version__,
                mistakes=mistakes_in(policy),
                committed=before.index,
                committed_term=before.term,
            )
        )
        if self.kept:
            self.event_hub.tell(LabKept(now_us()))
        self._publish_plan()
        for node in self.voters:
            self.start(node, "started")

    def start_clients(self, why: str) -> None:
        for client in self.fleet.clients:
            self.fleet.want(client, True, why)

    def enlist(self, node: NodeId) -> None:
        """One node more: everyone is told where it is, and its process starts.

        Raises `EnvironmentFailed` without a port for it, or when it cannot be written down that it is there.
        """
        port = ports.another(self.members.values())
        if self.spec.data_dir:
            data.remember(Path(self.place.nodes_dir), self.spec, (*self.members, node))
        self.members[node] = port
        self.fleet.enlist(node, self._node_recipe(node), is_node=True)
        self.event_hub.tell(NodeEnlisted(now_us(), node))
        self._announce_members()
        self.start(node, "added to the lab")
        self.settle()

    def heard(self, event: Event) -> None:
        """From the chronicle. Clients follow the group, whoever its voters are."""
        self.committed.event(event)
        if isinstance(event, GroupChanged):
            self._announce_members()
        elif self.until and isinstance(event, RoleTaken) and event.role == Role.LEADER:
            self.stand()

    def _announce_members(self) -> None:
        lab = self.event_hub.view.lab
        self.collector.meet(self.members, lab.voters if lab is not None else self.voters)

    def start(self, node: NodeId, why: str) -> None:
        with suppress(OSError):  # a full disk, say: the node finds the same, and says so as its own end
            self.node_dir(node).mkdir(mode=0o700, parents=True, exist_ok=True)
        self.fleet.want(node, True, why)

    def pace(self, rate: float) -> None:
        """Operations per second of all clients together; 0 is off."""
        self.workload_on = rate > 0
        if rate > 0:
            self.rate = rate
        self.judges.rate = round(rate)
        self.collector.clients.set_rate(rate / max(1, len(self.fleet.clients)))

    # ---- faults -------------------------------------------------------------------------------------------------

    def begin(self, lease: Lease) -> None:
        self.event_hub.tell(fault_began_event(lease))
        self.settle()

    def finish(self, lease: Lease, why: str) -> None:
        """A lease is over: it has been taken out of the table already, or is taken out now."""
        if lease in self.leases.active():
            self.leases.end(lease.id)
        self.event_hub.tell(FaultEnded(now_us(), lease.id, why, lease.residue))

    def finish_all(self, leases: tuple[Lease, ...], why: str) -> None:
        """End several, then bring everything in line once."""
        for lease in leases:
            self.finish(lease, why)
        self.settle(because=f"fault {', '.join(f'#{lease.id}' for lease in leases)} {why}")
        if leases and not len(self.leases):
            self.count_again()

    def settle(self, because: str = "") -> None:
        """Law 1: held, killed and started as the leases say; plans sent when they changed; the next expiry awaited."""
        for node in self.members:
            if self.leases.crashed(node):
                self._crash(node)
                continue
            if not self.fleet.wanted(node) and node in self._kept_down_by_crash:
                self._kept_down_by_crash.discard(node)
                self.start(node, f"restarted: {because}" if because else "restarted")
            self.fleet.hold(node, self.leases.frozen or self.leases.paused(node), because or self._why_paused(node))
        for client in self.fleet.clients:
            self.fleet.hold(client, self.leases.frozen, "freeze")
        if self.leases.plan().version != self._plan_version:
            self._publish_plan()
        self._await_expiry()

    def _crash(self, node: NodeId) -> None:
        number = next(lease.id for lease in self.leases.active() if lease.kind == "crash" and node in lease.targets)
        if self.fleet.wanted(node):
            self.fleet.want(node, False, f"crash #{number}")
        # Killed first: a stopped process must not run once more. The one that follows it starts unheld.
        self.fleet.hold(node, self.leases.frozen, f"crash #{number}")
        self._kept_down_by_crash.add(node)

    def _why_paused(self, node: NodeId) -> str:
        pauses = [f"#{lease.id}" for lease in self.leases.active() if lease.kind == "pause" and node in lease.targets]
        return f"SIGSTOP (pause {', '.join(pauses)})" if pauses else "freeze" if self.leases.frozen else "SIGCONT"

    def _publish_plan(self) -> None:
        plan = self.leases.plan()
        self._plan_version = plan.version
        self.collector.set_plan(plan)
        self.event_hub.tell(PlanChanged(now_us(), plan, sides_of(plan, self.members)))

    def _await_expiry(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        deadline = self.leases.deadline()
        if deadline is not None:
            wait_s = max(0, deadline - now_us()) / SECOND
            self._timer = asyncio.get_running_loop().call_later(wait_s, self._expire)

    def _expire(self) -> None:
        due = self.leases.due(now_us())
        if due:
            self.finish_all(due, "expired")
        else:
            self._await_expiry()

    # ---- standing still ------------------------------------------------------------------------------------------

    def stand(self) -> None:
        """Everything stops, its time first: nobody can tell afterwards."""
        self.until = ""
        at_us = now_us()
        self.clock.run(0, at_us)
        self.leases.freeze(at_us)
        self.settle(because="freeze")
        self.event_hub.tell(FreezeChanged(at_us, True))

    def caught(self) -> None:
        """A node stands where somebody wanted it to: everybody else does, too."""
        if not self.leases.frozen:
            self.stand()

    def go_on(self, until: str = "") -> None:
        """All but whom a fault holds. `until`: they stand still by themselves at that moment."""
        self.until = until
        if self.leases.frozen:
            self._resume_clock()
            self.settle(because="thaw")
            self.collector.go_on(self.lose)
            self.lose = ()
        self.event_hub.tell(FreezeChanged(now_us(), False, until))

    def set_pace(self, pace: float) -> None:
        """For every process at the same moment; with the plan they look at their timers again."""
        at_us = now_us()
        if not self.leases.frozen:
            self.clock.run(round(pace * PARTS), at_us)
        for lease in self.leases.set_pace(pace, at_us):
            self.event_hub.tell(fault_began_event(lease))
        self.settle()
        self.collector.clients.set_rate(self.collector.clients.rate_each)

    def _resume_clock(self) -> None:
        """Deadlines move on; a lease told again under its own number has only a new deadline."""
        at_us = now_us()
        self.clock.run(round(self.leases.pace * PARTS), at_us)
        for lease in self.leases.thaw(at_us):
            self.event_hub.tell(fault_began_event(lease))

    # ---- judging ------------------------------------------------------------------------------------------------

    def count_again(self) -> None:
        """After a heal every client looks for what it was promised; one count at a time."""
        if self._counting is None or self._counting.done():
            self._counting = self.tasks.create_task(self._count_acknowledged())

    async def _count_acknowledged(self) -> None:
        while not await self.event_hub.until(lambda view: not view.frozen, LEADER_WITHIN_US):
            continue  # who stands still cannot be asked: the count waits as long as somebody looks around
        if not await self.event_hub.until(lambda view: leader_of(view) is not None, LEADER_WITHIN_US):
            self.judges.counted([], now_us(), "no leader was elected after the heal")
            return
        clients = dict(self.collector.clients.connected)
        answers = await asyncio.gather(*(client.count_acked(_COUNT_WITHIN_S) for client in clients.values()))
        counts = {name: answer for name, answer in zip(clients, answers, strict=True) if isinstance(answer, Counted)}
        self.judges.counted([*counts.values()], now_us(), self._missing_clients_text({*counts}))

    def _missing_clients_text(self, answered: set[str]) -> str:
        """Why nobody knows what some clients were promised; "" when all have answered."""
        silent = [client for client in self.fleet.clients if client not in answered]
        gone = [client for client in silent if not self.fleet.there(client)]
        if gone:
            return f"client {', '.join(gone)} exited, and its list of acknowledged writes was lost with it"
        return f"client {', '.join(silent)} did not respond after the heal" if silent else ""

    # ---- a clean cluster ----------------------------------------------------------------------------------------

    async def reset(self) -> bool:
        """No fault, empty disks, new processes. False when no leader came up in time."""
        self._resume_clock()
        for lease in self.leases.active():
            self.finish(lease, "healed")
        self._kept_down_by_crash.clear()
        everyone = (*self.fleet.nodes, *self.fleet.clients)
        for name in everyone:
            self.fleet.hold(name, False, "reset")
            self.fleet.want(name, False, "reset")
        await self.fleet.gone(everyone)
        for node in self.members:
            self.wipe(node)
        self.judges.start_anew(now_us())
        self._publish_plan()
        for node in self.members:
            self.start(node, "reset")
        self.start_clients("reset")
        self._await_expiry()
        led = await self.event_hub.until(lambda view: leader_of(view) is not None, 10 * SECOND)
        self.committed.forget()  # once more: the last words of the old cluster may have come late
        if self.workload_on:
            self.pace(self.rate)
        return led

    def stop_clocks(self) -> None:
        """The lab ends: nothing begins or expires any more."""
        self.ending = True
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def wipe(self, node: NodeId) -> None:
        """Delete everything a node that is down has stored."""
        assert not self.fleet.there(node), f"{node} still has a process"
        self.committed.forget()
        shutil.rmtree(self.node_dir(node), ignore_errors=True)
        self.node_dir(node).mkdir(mode=0o700, parents=True, exist_ok=True)

    def save_committed(self) -> None:
        """For the next lab on this data, if there can be one."""
        if self.spec.data_dir:
            self.committed.save()


def fault_began_event(lease: Lease, changed_us: Micros = 0) -> FaultBegan:
    return FaultBegan(
        at_us=lease.began_us,
        id=lease.id,
        kind=lease.kind,
        text=lease.text,
        asked=lease.asked,
        targets=lease.targets,
        until_us=lease.until_us,
        by=lease.by,
        changed_us=changed_us,
    )
