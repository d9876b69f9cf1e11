"""Changes the protocol settings of the nodes while a simulation runs.

A *tuning* is the change that one `tune` command makes to settings such as the gossip interval. Each command comes from
a *client*, such as a script, and `undo` reverts that client's newest tuning. As in a live lab, `heal` ends only faults
and leaves tunings in force.

The current settings are kept in `World.policy`, so a node that restarts gets them too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from cluster.commands import model
from cluster.commands.settings import bug_settings, with_setting
from cluster.commands.tuning import Tuning, TuningChange, check_interval_fits_timeout, with_tuning
from cluster.core.effects import Retune
from cluster.core.policy import Policy
from cluster.telemetry.events import TuningChanged

if TYPE_CHECKING:
    from cluster.sim.world import World


class _AppliedTuning(NamedTuple):
    changes: tuple[TuningChange, ...]
    client_name: str
    newest_fault_id: int  # the id of the newest fault that was active when the tuning was applied, or 0


class Tuner:
    """Applies and reverts changes to the protocol settings of one simulated cluster."""

    def __init__(self, world: World) -> None:
        self._world = world
        # The settings without any `tune` command. Only `stop_key_workload` and `fix_bugs` change them.
        self._base = world.policy
        self._tunings: list[_AppliedTuning] = []

    def tune(self, command: model.Tune, client_name: str) -> str:
        """Execute `tune` and describe the result. Raise `UsageError`, and change nothing, if it is invalid."""
        world = self._world
        before = Tuning.from_policy(world.policy)
        if not command.changes:
            return before.describe()
        policy = with_tuning(world.policy, command.changes)
        after = Tuning.from_policy(policy)
        check_interval_fits_timeout(before, after)
        newest_fault_id = max((lease.id for lease in world.leases.active()), default=0)
        self._tunings.append(_AppliedTuning(command.changes, client_name, newest_fault_id))
        changed = self._change_tuning(policy, command.changes, "tune", client_name)
        return changed or ", ".join(f"{field} is already {value}" for field, value in command.changes)

    def undo(self, client_name: str) -> str | None:
        """Revert the client's newest tuning and describe the result.

        Return None if the client has no tuning, or if it has a newer active fault, which must be undone first.
        """
        own = [index for index, tuning in enumerate(self._tunings) if tuning.client_name == client_name]
        fault = self._world.leases.newest_of(client_name)
        if not own or (fault is not None and fault.id > self._tunings[own[-1]].newest_fault_id):
            return None
        undone = self._tunings.pop(own[-1])
        changed = self._change_tuning(self._tuned_base(), undone.changes, "undo", client_name)
        return f"tuning reverted: {changed or 'no value changed'}"

    def stop_key_workload(self) -> None:
        """Stop the test workload in which the nodes keep setting and deleting gossip keys."""
        self._base = replace(self._base, gossip=replace(self._base.gossip, key_workload_rounds=0))
        self._retune_nodes(self._tuned_base())

    def fix_bugs(self) -> None:
        """Fix the injected bugs in all current and future processes, for the debugger's `blame` command."""
        world = self._world
        for name in world.setup.mistakes:
            self._base = with_setting(self._base, name, "on" if bug_settings()[name] == "off" else "off")
        world.policy = self._tuned_base()
        for host in world.hosts.values():
            # Modify the node directly instead of sending it a `Retune` input: `blame` requires the fix to be the only
            # change to the run.
            if host.replica is not None:
                host.replica.retune(world.policy.raft)
                host.replica.gossip.retune(world.policy.gossip)
                host.replica.detector.retune(world.policy.detect, host.protocol_now())

    def _tuned_base(self) -> Policy:
        """Return the untuned settings, with all tunings that are still in force applied."""
        return with_tuning(self._base, (change for tuning in self._tunings for change in tuning.changes))

    def _change_tuning(self, policy: Policy, changes: tuple[TuningChange, ...], cause: str, client_name: str) -> str:
        """Switch to `policy`, report the change and describe it. `cause` is the command: "tune" or "undo"."""
        world = self._world
        before = Tuning.from_policy(world.policy)
        after = Tuning.from_policy(policy)
        world.checker.check_event(TuningChanged(world.now, after, cause, client_name, changes))
        self._retune_nodes(policy)
        return before.describe_change(after)

    def _retune_nodes(self, policy: Policy) -> None:
        """Make `policy` the current settings, and send it to every node."""
        self._world.policy = policy
        for host in self._world.hosts.values():
            host.deliver(Retune(policy.gossip, policy.detect))
