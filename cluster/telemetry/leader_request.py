"""Tracks a command that only the leader can execute: a leadership transfer or a membership change.

Invariants:
- A transfer is done when its target becomes leader, not when the old leader accepts the request. An accepted transfer
  is not sent again, because the leader rejects writes during a transfer.
- A membership change is done when it is committed. If a leader change discards it, it is sent to the new leader.
"""

from cluster.commands import model
from cluster.core.raft.membership import Membership
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.queries.roster import build_roster, find_running_leader
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_duration

# The timeout of a leader request, and of the `put` and `get` commands.
COMMAND_TIMEOUT_US: Micros = 4 * SECOND
RETRY_INTERVAL_US: Micros = 50 * MS

LeaderCommand = model.Transfer | model.Add | model.Remove | model.Replace


class LeaderRequest:
    """The progress of one command. Its targets must be node names, not roles such as `leader`. It performs no I/O.

    The caller repeats these steps until `poll_result` returns a result:
    1. If `recipient` returns a node, send `encoded_command` to that node and call `record_sent`.
    2. When the node responds, call `record_accepted` or `record_rejected`.
    After `COMMAND_TIMEOUT_US`, the caller stops and calls `result_on_timeout`.
    """

    def __init__(self, command: LeaderCommand) -> None:
        self.command = command
        self._sent_to: NodeId | None = None
        self._is_accepted = False
        self._deferral = ""
        self._result: CommandResult | None = None

    @property
    def encoded_command(self) -> tuple[str, str]:
        """The verb and the argument that the leader receives."""
        return encode_command(self.command)

    def recipient(self, view: ClusterView) -> NodeId | None:
        """Return the node to which the command must be sent now, or None to wait."""
        if view.frozen or self._is_in_progress(view):
            return None
        return find_running_leader(view)

    def record_sent(self, leader: NodeId) -> None:
        self._sent_to = leader
        self._deferral = ""

    def record_accepted(self) -> None:
        self._is_accepted = True

    def record_rejected(self, reason: str, *, temporary: bool) -> None:
        """Record the leader's rejection. A temporary one is retried; any other becomes the result."""
        if temporary:
            self._deferral = reason
        else:
            self._result = self._result or CommandResult(CommandOutcome.REJECTED, reason)

    def poll_result(self, view: ClusterView) -> CommandResult | None:
        """Return the result if there is one by now. A result never changes."""
        if self._result is None and self._is_complete(view):
            self._result = CommandResult(
                CommandOutcome.DONE if self._sent_to else CommandOutcome.NEEDLESS, self._describe_goal(view)
            )
        return self._result

    def result_on_timeout(self, view: ClusterView) -> CommandResult:
        """Return the result, or a failure that explains why there is none yet."""
        return self.poll_result(view) or CommandResult(CommandOutcome.FAILED, self._describe_timeout(view))

    def _is_in_progress(self, view: ClusterView) -> bool:
        if isinstance(self.command, model.Transfer):
            return self._is_accepted
        return view.group is not None and is_change_applied(self.command, view.group.membership)

    def _is_complete(self, view: ClusterView) -> bool:
        if isinstance(self.command, model.Transfer):
            return find_running_leader(view) == self.command.targets[0]
        return view.group is not None and view.group.is_committed and self._is_in_progress(view)

    def _describe_goal(self, view: ClusterView) -> str:
        if isinstance(self.command, model.Transfer):
            target = self.command.targets[0]
            return (
                f"{self._sent_to} transferred leadership to {target}"
                if self._is_accepted
                else f"{target} was elected in the meantime"
            )
        assert view.group is not None, "the change is complete"
        result = f"{'committed' if self._sent_to else 'nothing to change'}: voters {view.group.membership}"
        removed = () if isinstance(self.command, model.Add) else self.command.targets
        # A crash counts at once, before the process has exited.
        crashed = [node for each in view.faults.values() if each.fault.kind == "crash" for node in each.fault.targets]
        down = ",".join([node for node in removed if node in (*crashed, *build_roster(view).down)])
        return f"{result}; to remove {down} from gossip too, run 'forget {down}'" if down else result

    def _describe_timeout(self, view: ClusterView) -> str:
        timeout = format_duration(COMMAND_TIMEOUT_US)
        leader = find_running_leader(view)
        if self._is_in_progress(view):
            if isinstance(self.command, model.Transfer):
                now = f"{leader} is the leader" if leader else "there is no leader"
                return f"{self.command.targets[0]} did not become leader within {timeout}; {now}"
            return f"the change was not committed within {timeout}; it may still commit, or be lost"
        if leader is None:
            return f"no leader was available within {timeout}"
        if self._sent_to is None:
            return f"an earlier membership change was still in progress after {timeout}"
        if self._deferral:
            return f"leader {self._sent_to} still rejected the request after {timeout}: {self._deferral}"
        return f"leader {self._sent_to} did not confirm the request within {timeout}"


def encode_command(command: LeaderCommand) -> tuple[str, str]:
    """Return the verb and the argument to send to the leader, such as ("remove", "n4 n5").

    The command's targets must be node names, not roles.
    """
    match command:
        case model.Transfer(targets=targets):
            return "transfer", targets[0]
        case model.Add(nodes=nodes, learner=learner):
            return "learn" if learner else "add", " ".join(nodes)
        case model.Remove(targets=targets):
            return "remove", " ".join(targets)
        case model.Replace(targets=targets, node=node):
            return "replace", f"{targets[0]} {node}"


def future_voters(membership: Membership) -> frozenset[NodeId]:
    """Return the voters after all changes in progress have finished."""
    return frozenset(membership.goal or membership.voters)


def is_change_applied(change: model.MembershipCommand, membership: Membership) -> bool:
    """Return whether `membership` contains the change, committed or not."""
    voters = future_voters(membership)
    members = voters | {*membership.learners}
    match change:
        case model.Add(nodes=nodes, learner=learner):
            return (members - voters if learner else voters).issuperset(nodes)
        case model.Remove(targets=targets):
            return members.isdisjoint(targets)
        case model.Replace(targets=targets, node=node):
            return node in voters and members.isdisjoint(targets)
