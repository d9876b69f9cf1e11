"""Changes the `Policy` of the nodes while a simulation runs.

The user changes settings with the `tune` command. The policy in force, `World.policy`, is a *base policy* with the
changes of all `tune` commands applied on top.

`set … at`, `rtt` and `clients` change `World.places` in the same way. A node's own settings apply on top of the policy.

The `undo` command reverts one of these commands. The `heal` command ends faults but keeps tuned settings, as it does
outside the simulator.
"""

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from cluster.commands import display_command, model
from cluster.commands.places import Places, PlacesCommand, describe_command
from cluster.commands.roster import Roster
from cluster.commands.settings import (
    SAFEGUARDS,
    STARTUP_SETTINGS,
    bug_settings,
    bugs_in,
    display_setting,
    is_client_setting,
    with_setting,
)
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import Tuning, TuningChange, check_interval_fits_timeout, parse_change, with_tuning
from cluster.core.effects import Retune
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import Micros, NodeId
from cluster.telemetry.events import PlacesChanged, TuningChanged

if TYPE_CHECKING:
    from cluster.sim.world import World


class _ActiveTune(NamedTuple):
    """A `tune` command or a `places_command` that has not been undone. `issuer` names the sender."""

    changes: tuple[TuningChange, ...]
    issuer: str
    newest_fault_id: int  # the id of the newest fault that was active when the command ran, or 0
    places_command: PlacesCommand | None = None


class Tuner:
    """Keeps `World.policy` and the running nodes up to date. A node that restarts reads `World.policy`."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._base_policy = world.policy
        self._active_tunes: list[_ActiveTune] = []
        self._initial_policy = world.policy
        self._broadcasts: list[tuple[Micros, Policy]] = []
        self._base_places = world.places
        self._past_places: list[tuple[Micros, Places]] = []  # each with the time at which it was replaced
        self._running: dict[NodeId, Policy] = {}  # without the node's own settings

    def take_start_policy(self, node: NodeId) -> Policy:
        """Return the policy for a new process of this node."""
        self._running[node] = self._world.policy
        return self._world.places.policy_of(node, self._world.policy)

    def places_at(self, at_us: Micros) -> Places:
        """Return the zones and the nodes' own settings at a past time."""
        for until_us, places in self._past_places:
            if at_us < until_us:
                return places
        return self._world.places

    def policy_at(self, at_us: Micros) -> Policy:
        """Return the policy that the running nodes shared at a past time."""
        for since_us, policy in reversed(self._broadcasts):
            if since_us <= at_us:
                return policy
        return self._initial_policy

    def tune(self, command: model.Tune, issuer: str) -> str:
        """Execute `tune` and describe the result. Raise `UsageError`, and change nothing, if it is invalid."""
        world = self._world
        before = Tuning.from_policy(world.policy)
        if not command.changes:
            return before.describe()
        policy = with_tuning(world.policy, command.changes)
        after = Tuning.from_policy(policy)
        check_interval_fits_timeout(before, after)
        self._active_tunes.append(_ActiveTune(command.changes, issuer, self._find_newest_fault_id()))
        changed = self._report_and_broadcast(policy, command.changes, "tune", issuer)
        return changed or ", ".join(f"{field} is already {value}" for field, value in command.changes)

    def _find_newest_fault_id(self) -> int:
        return max((fault.id for fault in self._world.active_faults.active()), default=0)

    def change_places(self, command: PlacesCommand, roster: Roster, issuer: str) -> str:
        """Execute a resolved command and describe the result. Raise `UsageError`, and change nothing, if invalid."""
        response = describe_command(command, self._world.places, self._world.policy, roster.voters)
        self._active_tunes.append(_ActiveTune((), issuer, self._find_newest_fault_id(), command))
        self._switch_places(self._world.places.with_command(command), "command", issuer, command.canonical())
        return response

    def place_members(self, command: model.Add | model.Replace, roster: Roster) -> None:
        """Give a zone to the nodes that a resolved command brings in. Raise `UsageError` if it names none."""
        placed = self._base_places.with_members(command, roster)
        if placed != self._base_places:
            self._base_places = placed
            self._switch_places(self._build_places(), "member", "", "")

    def _build_places(self) -> Places:
        places = self._base_places
        for tune in self._active_tunes:
            if tune.places_command is not None:
                places = places.with_command(tune.places_command)
        return places

    def _switch_places(self, places: Places, cause: str, issuer: str, text: str) -> None:
        world = self._world
        before = world.places
        self._past_places.append((world.now, before))
        world.set_places(places)
        world.checker.check_event(world.record_event(PlacesChanged(world.now, places, cause, issuer, text)))
        for node, host in world.hosts.items():
            if host.replica is None or places.settings_of(node) == before.settings_of(node):
                continue
            old = before.policy_of(node, self._running[node])
            new = places.policy_of(node, self._running[node])
            host.replica.set_raft_policy(new.raft)
            if (new.gossip, new.detect) != (old.gossip, old.detect):
                host.deliver(Retune(new.gossip, new.detect))

    def undo(self, issuer: str) -> str | None:
        """Revert the issuer's newest change and describe the result.

        Return None if there is none, or if the issuer has a newer active fault, which must be undone first.
        """
        own = [index for index, tune in enumerate(self._active_tunes) if tune.issuer == issuer]
        fault = self._world.fault_injector.find_newest(issuer)
        if not own or (fault is not None and fault.id > self._active_tunes[own[-1]].newest_fault_id):
            return None
        undone = self._active_tunes.pop(own[-1])
        if undone.places_command is not None:
            text = undone.places_command.canonical()
            self._switch_places(self._build_places(), "undo", issuer, text)
            return f"reverted {display_command(text)}"
        changed = self._report_and_broadcast(self._build_effective_policy(), undone.changes, "undo", issuer)
        return f"tuning reverted: {changed or 'no value changed'}"

    def set(self, command: model.SetSetting) -> None:
        """Execute `set`. As in a live lab, a node takes the new value when it next starts."""
        self._base_policy = with_setting(self._base_policy, command.setting, command.value)
        self._world.policy = self._build_effective_policy()

    def set_at_once(self, command: model.SetSetting, issuer: str) -> None:
        """Execute the debugger's `set`, which also changes the running nodes."""
        if is_client_setting(command.setting) or command.setting in STARTUP_SETTINGS:
            raise UsageError(
                f"{display_setting(command.setting)} cannot change during a run, because it is read only at startup"
            )
        for parameter in TUNABLE_PARAMETERS.values():
            if parameter.policy_attribute == command.setting:  # the checkers must learn of such a change
                self.tune(model.Tune((parse_change(parameter.name, command.value),)), issuer)
                return
        self.set(command)
        world = self._world
        if command.setting in SAFEGUARDS and command.setting in bugs_in(world.policy):
            world.checker.skip_safeguard(command.setting)
        for host in world.hosts.values():
            if host.replica is not None:
                host.replica.set_raft_policy(self.take_start_policy(host.node).raft)
        self._broadcast_policy(world.policy)

    def stop_key_workload(self) -> None:
        """Turn off, in the base policy, the test workload in which nodes keep setting and deleting gossip keys."""
        self._base_policy = replace(self._base_policy, gossip=replace(self._base_policy.gossip, key_workload_rounds=0))
        self._broadcast_policy(self._build_effective_policy())

    def fix_bugs(self) -> None:
        """Turn off the injected bugs in the base policy, so that the debugger can test if they caused a failure."""
        world = self._world
        for name in world.setup.injected_bugs:
            self._base_policy = with_setting(self._base_policy, name, "on" if bug_settings()[name] == "off" else "off")
        world.policy = self._build_effective_policy()
        for host in world.hosts.values():
            # Modify the node directly instead of sending it a `Retune` input: `blame` requires the fix to be the only
            # change to the run.
            if host.replica is not None:
                policy = self.take_start_policy(host.node)
                host.replica.set_raft_policy(policy.raft)
                host.replica.gossip.retune(policy.gossip)
                host.replica.detector.retune(policy.detect, host.node_time_us())

    def _build_effective_policy(self) -> Policy:
        """Apply the changes of the active `tune` commands to the base policy."""
        return with_tuning(self._base_policy, (change for tune in self._active_tunes for change in tune.changes))

    def _report_and_broadcast(self, policy: Policy, changes: tuple[TuningChange, ...], cause: str, issuer: str) -> str:
        """Switch to `policy`, report the change and describe it. `cause` is the command: "tune" or "undo"."""
        world = self._world
        before = Tuning.from_policy(world.policy)
        after = Tuning.from_policy(policy)
        world.checker.check_event(TuningChanged(world.now, after, cause, issuer, changes))
        self._broadcast_policy(policy)
        return before.describe_change(after)

    def _broadcast_policy(self, policy: Policy) -> None:
        """Put `policy` in force, and send it to every node."""
        self._world.policy = policy
        self._broadcasts.append((self._world.now, policy))
        for node, host in self._world.hosts.items():
            self._running[node] = replace(self._running.get(node, policy), gossip=policy.gossip, detect=policy.detect)
            own = self._world.places.policy_of(node, policy)
            host.deliver(Retune(own.gossip, own.detect))
