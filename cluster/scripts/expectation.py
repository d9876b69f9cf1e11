"""Evaluates the `expect` commands of a script, which assert a condition on the cluster during a time *window*.

An expectation is *met* or *missed*. There are two forms:
- `expect leader within 2s` is met as soon as there is a leader, and missed if the 2 s pass without one.
- `expect leader for 2s` is missed as soon as there is no leader, and met if the 2 s pass with one.

Most conditions concern the state of the nodes, such as `leader`, `down` or `suspected`. The condition `writes` concerns
the times at which client writes are acknowledged.

A server that claims to lead without a majority may be a working primary, or a Raft leader that cannot commit. If its
file does not say which, the workload's writes decide. Until they do, the leader is *in doubt*. An expectation
whose result depends on that doubt is *undecided*.
"""

from typing import NamedTuple

from cluster.commands.model import Expect
from cluster.commands.roster import Roster, reachable_both_ways
from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND, Micros, NodeId
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.event_types.traffic import NodeTraffic
from cluster.telemetry.event_types.violations import (
    EXPECTED_LEADER,
    EXPECTED_SUSPICION,
    EXPECTED_TRUST,
    EXPECTED_WRITES,
    ViolationDetail,
)
from cluster.telemetry.events import PeerState
from cluster.telemetry.queries.roster import current_observers, find_running_leader, find_shard_leaders
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_duration

# Writes count as stopped after this long without an acknowledgement, or after the whole window if that is shorter.
WRITES_STOPPED_US: Micros = 1 * SECOND
CHECK_NAME = "expectations"
CANCELLED = CommandResult(CommandOutcome.CANCELLED, "the 'every' command ended before this check finished")
# Outside the simulator, the time between two script lines can be shorter than planned by up to this much.
_ARRIVAL_JITTER_US: Micros = 25 * MS
_FAULT_DELAY_US: Micros = 250 * MS  # a write that is sent this soon after a fault began may still escape it


class ExpectationCheck:
    """The evaluation of one `expect` command.

    Call `record_write` for every acknowledged write, and `evaluate` after every change of the cluster's state. If there
    is no result by `deadline_us`, call `conclude`.
    """

    def __init__(self, expect: Expect, roster: Roster, began_us: Micros) -> None:
        self.began_us = began_us
        self.deadline_us = began_us + expect.window_us
        self.last_write_us: Micros | None = None
        self._first_write_us: Micros | None = None
        self._past_stall = ""  # describes the first long gap that a later write ended
        self._doubts: dict[NodeId, str] = {}  # describes each leader in doubt that no write has settled
        self._result: CommandResult | None = None
        self.violation_detail = ViolationDetail()  # the nodes that a miss is about
        try:
            # A role such as `followers` is resolved to nodes only once. If it matches none, the expectation is missed.
            self.expect = expect.resolved(roster)
            expected = ""
            if expect.condition == "suspected":
                expected = EXPECTED_TRUST if expect.is_negated else EXPECTED_SUSPICION
            elif expect.condition in (EXPECTED_LEADER, EXPECTED_WRITES) and not expect.is_negated:
                expected = expect.condition
            self.violation_detail = ViolationDetail(self.expect.targets, expected=expected)
        except UsageError as error:
            self.expect = expect
            self._result = CommandResult(CommandOutcome.MISSED, str(error))

    def record_write(self, at_us: Micros) -> None:
        """Record an acknowledged write. Writes outside the window are ignored."""
        if not self.began_us < at_us <= self.deadline_us:
            return
        self._past_stall = self._past_stall or self._describe_write_stall(at_us)
        if self._first_write_us is None:
            self._first_write_us = at_us
        self.last_write_us = max(at_us, self.last_write_us or at_us)

    def ends_before(self, command_at_us: Micros) -> bool:
        """Return whether this is a `for` expectation whose window is over, or almost over, at `command_at_us`.

        The caller must then conclude it before running the next command, so that the command cannot affect the result.
        """
        # With `at 1 expect leader for 2s` and `at 3 crash leader`, the crash is outside the window even if it arrives
        # slightly early.
        return bool(self.expect.for_us) and command_at_us >= self.deadline_us - min(
            _ARRIVAL_JITTER_US, self.expect.for_us // 10
        )

    def evaluate(self, view: ClusterView, now_us: Micros) -> CommandResult | None:
        """Return the result if it is certain by now. A result never changes."""
        if self._result is None:
            now_us = min(max(now_us, self.began_us), self.deadline_us)
            evidence = (
                self._find_write_evidence(now_us)
                if self.expect.condition == "writes"
                else self._find_state_evidence(view, now_us)
            )
            if evidence:
                self._result = CommandResult(
                    CommandOutcome.MET if self.expect.within_us else CommandOutcome.MISSED, evidence
                )
        return self._result

    def conclude(self, view: ClusterView) -> CommandResult:
        """Return the result at the deadline."""
        if result := self.evaluate(view, self.deadline_us):
            return result
        if self._doubts:
            return CommandResult(CommandOutcome.UNDECIDED, next(iter(self._doubts.values())))
        outcome = CommandOutcome.MISSED if self.expect.within_us else CommandOutcome.MET
        return CommandResult(outcome, self.describe_state(view, self.deadline_us))

    def describe_state(self, view: ClusterView, now_us: Micros) -> str:
        """Describe what is observed at `now_us`, for example `after 2.0 s n3 is down`."""
        if self.expect.condition != "writes":
            evidence = _describe_nodes(self.expect, view)
        else:
            evidence = "no write was acknowledged" if self.last_write_us is None else "writes were still acknowledged"
        return f"after {format_duration(now_us - self.began_us)} {evidence}"

    def _find_state_evidence(self, view: ClusterView, now_us: Micros) -> str:
        """Describe the state of the nodes if it decides the expectation, or return ""."""
        if self.expect.condition == "leader":
            server = _find_minority_leader(view)
            if server and _rests_on_doubt(self.expect, view):
                self._doubts.setdefault(server.node, self.describe_state(view, now_us))
                return ""
            if server and _judge_by_writes(view, server) is not None:
                self._doubts.pop(server.node, None)
        # A `within` expectation is decided when the condition holds, and a `for` expectation when it does not.
        is_decisive = _state_holds(self.expect, view) == bool(self.expect.within_us)
        return self.describe_state(view, now_us) if is_decisive else ""

    def _find_write_evidence(self, now_us: Micros) -> str:
        """Describe the write or the gap that decides the expectation; return "" if there is none yet."""
        is_decided_by_write = self.expect.is_negated != bool(self.expect.within_us)  # `writes within`, `no writes for`
        if is_decided_by_write:
            if self._first_write_us is None:
                return ""
            return f"a write was acknowledged after {format_duration(self._first_write_us - self.began_us)}"
        return self._past_stall or self._describe_write_stall(now_us)

    def _describe_write_stall(self, now_us: Micros) -> str:
        """Describe the gap since the last write if it is long enough to count as stopped writes, or return ""."""
        stall_us = min(WRITES_STOPPED_US, self.expect.window_us)
        last_us = self.began_us if self.last_write_us is None else self.last_write_us
        if now_us - last_us < stall_us:
            return ""
        if self.last_write_us is None:
            return f"no write was acknowledged for {format_duration(stall_us)}"
        return (
            f"writes stopped after {format_duration(last_us - self.began_us)}: "
            f"none was acknowledged in the next {format_duration(stall_us)}"
        )


def _find_claimants(view: ClusterView) -> dict[str, NodeId | None]:
    """Return the node that claims to lead each shard. Without shards, the key is ""."""
    return find_shard_leaders(view) if view.servers else {"": find_running_leader(view)}


def _find_minority_leader(view: ClusterView) -> ServerInfo | None:
    """Return the healthy claimant that reaches no majority, if its file does not say whether it needs one."""
    claimant = _find_claimants(view).get("")
    server = next((each for each in view.servers if each.node == claimant and each.is_majority_guessed), None)
    return server if server and _is_healthy(view, server.node) and not _reaches_majority(view, server.node) else None


def _find_traffic(view: ClusterView, server: ServerInfo) -> NodeTraffic:
    return next((each for each in view.traffic.counts.nodes if each.node == server.node), NodeTraffic(server.node))


def _judge_by_writes(view: ClusterView, server: ServerInfo) -> bool | None:
    """Return whether a claimant without a majority leads, or None if it is in doubt."""
    traffic = _find_traffic(view, server)
    if 0 < traffic.unwritten_since_us <= view.traffic.counts.at_us - WRITES_STOPPED_US:
        # This only confirms a guess, because a primary's writes also stop while its synchronous replica is down.
        return False if server.needs_majority else None
    last_fault_us = max((known.fault.at_us for known in view.faults.values()), default=0)
    return True if traffic.written_us > last_fault_us + _FAULT_DELAY_US else None


def _rests_on_doubt(expect: Expect, view: ClusterView) -> bool:
    server = _find_minority_leader(view)
    if server is None or (expect.targets and server.node not in expect.targets):
        return False
    return _judge_by_writes(view, server) is None and _state_holds(expect, view)


def _can_lead(view: ClusterView, claimant: NodeId | None, expect: Expect) -> bool:
    """Return whether the claimant is healthy and, if it needs one, reaches a majority of healthy voters.

    A node is healthy if its process is up and no fault makes its disk hang or fail. A leader in doubt does not
    contradict `expect`.
    """
    if claimant is None or not _is_healthy(view, claimant):
        return False
    if (guessed := _find_minority_leader(view)) and guessed.node == claimant:
        leads = _judge_by_writes(view, guessed)
        return not expect.is_negated if leads is None else leads
    leads_alone = any(server.node == claimant and not server.needs_majority for server in view.servers)
    return leads_alone or _reaches_majority(view, claimant)


def _reaches_majority(view: ClusterView, claimant: NodeId) -> bool:
    if view.lab is None:
        return False
    blocked = {(link.source, link.target) for link in view.plan.links if link.cut}
    healthy = [voter for voter in view.lab.voters if _is_healthy(view, voter)]
    return len(reachable_both_ways(claimant, healthy, blocked)) > len(view.lab.voters) // 2


def _is_healthy(view: ClusterView, node: NodeId) -> bool:
    has_disk_fault = any(fault.node == node and fault.disk in ("hang", "fail") for fault in view.plan.nodes)
    return _process_state(view, node) == "up" and not has_disk_fault


def _process_state(view: ClusterView, node: NodeId) -> str:
    """Return the state of a node's process. An injected crash or pause counts at once, before the signal arrives."""
    if node not in view.nodes:
        return "unknown"
    kinds = [known.fault.kind for known in view.faults.values() if node in known.fault.targets]
    process = view.nodes[node].process
    if "crash" in kinds or "stop" in kinds or process == "down":
        return "down"
    return "paused" if "pause" in kinds else process


def _state_holds(expect: Expect, view: ClusterView) -> bool:
    if expect.condition == "suspected":
        counts = (_count_suspicions(view, node) for node in expect.targets)
        return all(count.is_unsuspected if expect.is_negated else count.is_suspected for count in counts)
    if expect.targets:
        return all(_has_state(view, node, expect) != expect.is_negated for node in expect.targets)
    return all(_can_lead(view, claimant, expect) for claimant in _find_claimants(view).values()) != expect.is_negated


def _has_state(view: ClusterView, node: NodeId, expect: Expect) -> bool:
    match expect.condition:
        case "leader":
            return node in _find_claimants(view).values() and _can_lead(view, node, expect)
        case "voter":
            return view.lab is not None and node in view.lab.voters
    return _process_state(view, node) == expect.condition


class _SuspicionCount(NamedTuple):
    """How many of the `observers` that currently monitor a node suspect it, and how many have an unknown opinion.

    A majority is required, because an isolated node suspects every peer. While the unknown opinions could decide the
    result, the node is neither suspected nor unsuspected.
    """

    suspecting: int
    observers: int
    unknown: int | None = None  # None for the built-in nodes

    @property
    def is_suspected(self) -> bool:
        return self.suspecting > self.observers // 2

    @property
    def is_unsuspected(self) -> bool:
        return self.unknown != self.observers and self.suspecting + (self.unknown or 0) <= self.observers // 2

    def describe(self) -> str:
        text = (
            f"suspected by {self.suspecting} of {self.observers} other {'nodes' if self.unknown is None else 'servers'}"
        )
        return f"{text} ({self.unknown} unknown)" if self.unknown else text


def _count_suspicions(view: ClusterView, subject: NodeId) -> _SuspicionCount:
    if view.servers:
        opinions = [
            view.nodes[server.node].opinions.get(subject)
            for server in view.servers
            if server.has_members and server.node != subject and _process_state(view, server.node) == "up"
        ]
        states = [opinion.state for opinion in opinions if opinion is not None]
        return _SuspicionCount(len(states) - states.count(PeerState.ALIVE), len(opinions), opinions.count(None))
    reports = [view.nodes[name].state for name in current_observers(view) if name != subject]
    suspecting = [
        state for state in reports if state and any(b.node == subject and not b.alive for b in state.peer_statuses)
    ]
    return _SuspicionCount(len(suspecting), len(reports))


def _describe_leader(view: ClusterView, shard: str, claimant: NodeId | None, expect: Expect) -> str:
    role = f"leader of shard {shard}" if shard else "leader"
    if _can_lead(view, claimant, expect):
        return f"{claimant} is the {role}"
    if claimant is None or _process_state(view, claimant) != "up":
        return f"there is no {role}"
    return f"there is no {role} ({claimant} claims leadership but cannot commit)"


def _suggest_majority_setting(expect: Expect, view: ClusterView) -> str:
    """Name `role.majority` if its other value would meet the expectation, because the default is only a guess."""
    claimant = find_shard_leaders(view).get("") if view.servers else None
    if claimant is None or expect.targets not in ((), (claimant,)) or _state_holds(expect, view):
        return ""
    if not _is_healthy(view, claimant) or _reaches_majority(view, claimant):
        return ""
    needs, value = ("needs one", "true") if expect.is_negated else ("needs none", "false")
    return f"; it reaches no majority, so if this system {needs}, set role.majority = {value}"


def _describe_nodes(expect: Expect, view: ClusterView) -> str:
    if expect.condition == "leader":
        if _rests_on_doubt(expect, view):
            return (
                f"{_find_claimants(view)['']} claims leadership without a majority, and no write shows whether it "
                "leads; set role.majority = true if this system needs a majority, or else false"
            )
        leaders = (_describe_leader(view, shard, claimant, expect) for shard, claimant in _find_claimants(view).items())
        return ", ".join(leaders) + _suggest_majority_setting(expect, view)
    if expect.condition == "voter":
        return f"the voters are {', '.join(view.lab.voters) if view.lab else 'unknown'}"
    by_state: dict[str, list[NodeId]] = {}  # grouped, because `all` may be fifty nodes
    for node in expect.targets:
        if expect.condition == "suspected":
            state = _count_suspicions(view, node).describe()
        else:
            state = _process_state(view, node)
        by_state.setdefault(state, []).append(node)
    return ", ".join(
        f"{','.join(nodes)} {'are' if len(nodes) > 1 else 'is'} {state}" for state, nodes in by_state.items()
    )
