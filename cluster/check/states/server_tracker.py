"""`ServerStateTracker`: the tracker's rules for servers, whose messages faultline does not decode.

Where a message would decide, the lenient reading holds. A carried role or vote does not count, and a vote is never
known to have been sent.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Any, Final

from msgspec.structs import replace

from cluster.check.states.fields import ProgramState, read_name
from cluster.check.states.log import InvalidState, format_value
from cluster.check.states.peer_names import ADD_ID, PeerNames
from cluster.check.states.step import RaftState, Step
from cluster.check.states.tracker import StateTracker
from cluster.core.types import Micros, NodeId, Role
from cluster.telemetry.event_types.reported_state import ID_FIELD, to_raft_role

# A server that reports on a timer can receive a probe at the same moment, but hardly this often in a row.
_PROMPT_STEPS_MIN: Final = 6
_PEER_FIELDS: Final = ("voted_for", "voters", "suspects")
_RESET_TERM: Final = "a restarted server reported term 0; unless it had yet to read its disk, it does not save its term"


class ServerStateTracker(StateTracker):
    """`groups` has each server's table, and `aliases` the node for each name by which a field can mean a server."""

    def __init__(
        self,
        groups: Mapping[NodeId, str],
        aliases: Mapping[str, NodeId],
        on_step_end: Callable[[NodeId, Collection[str]], None],
        on_change: Callable[[Step], None],
    ) -> None:
        super().__init__(list(groups), on_step_end, lambda step: on_change(self._restrict(step)))
        self._groups = dict(groups)
        self._names = PeerNames({node: node for node in groups} | dict(aliases), next(iter(groups), ""))
        self._named_peers: dict[NodeId, dict[str, Any]] = {node: {} for node in groups}  # `_PEER_FIELDS`, as reported
        self._has_uncounted_votes = False
        self._has_reset_term = False
        self._reporting_groups: set[str] = set()
        # The servers that have received or sent anything since they were last settled
        self._with_input: set[NodeId] = set()
        self._with_output: set[NodeId] = set()

    def add_server(self, node: NodeId) -> None:
        self._add_node(node)
        self._groups[node] = ""
        self._named_peers[node] = {}

    def assume_prompt(self) -> None:
        self._prompt.update(("voted_for", "log"))
        self._prompt_steps = _PROMPT_STEPS_MIN

    def update(self, node: NodeId, update: Mapping[str, Any], *, is_watched: bool = False) -> dict[str, str]:
        self._reporting_groups.add(self._groups[node])
        if own_name := read_name(update.get(ID_FIELD)):
            self._names.learn(node, own_name)
        # A name's meaning depends on the role and the term, and on the names known by now, so read it again, last.
        named = self._named_peers[node]
        named.update((name, update[name]) for name in _PEER_FIELDS if name in update)
        named_before = set(self._processes[node].named)
        errors = super().update(node, {name: value for name, value in update.items() if name not in named} | named)
        self._processes[node].named &= named_before | update.keys()  # a repeated field would end a burst
        # Until it has a term again, it may not have read its disk.
        if self.read_reported(node).fields.get("term") or not self._last_states[node].term:
            self._processes[node].is_recovering = False
        return errors

    def _apply_field(self, node: NodeId, name: str, value: Any) -> ProgramState:
        state = self.read_reported(node)
        if name == "voted_for":
            role = to_raft_role(state.fields.get("role", ""))
            vote = self._names.read_vote(node, role, state.fields.get("term", 0), value)
            return state.updated(name, vote, [vote or node])
        if name in _PEER_FIELDS and isinstance(value, list):
            peers = [self._names.find(read_name(each)) for each in value]
            if all(peers):
                return state.updated(name, peers, self._nodes)
            if state.has(ID_FIELD):  # the other servers may not have started yet
                return state.without(name)
            raise InvalidState(f"{format_value(value[peers.index(None)])} matches no server; {ADD_ID}")
        return super()._apply_field(node, name, value)

    def start_process(self, node: NodeId, epoch: int) -> None:
        super().start_process(node, epoch)
        self._named_peers[node].clear()

    def forget(self, node: NodeId, names: Collection[str], *, is_invalid: bool) -> None:
        super().forget(node, names, is_invalid=is_invalid)
        for name in names:
            self._named_peers[node].pop(name, None)

    def _find_role_term(self, node: NodeId, role: str) -> int:
        """Take an unmatched name to be that of any server whose own name is unknown."""
        nodes = [node] if node in self._groups else self._groups.keys() - self._names.own_names.keys()
        return max((self._role_terms.get((each, role), -1) for each in nodes), default=-1)

    def list_notes(self) -> list[str]:
        unread = {
            f"{name} was ignored, because one of its names matches no server"
            for node, named in self._named_peers.items()
            for name in named
            if not self.read_reported(node).has(name)
        }
        return [self._names.describe_unmatched(), *([_RESET_TERM] if self._has_reset_term else []), *sorted(unread)]

    def record_message(self, node: NodeId, receiver: str, kind: str, at_us: Micros, *, is_response: bool) -> None:
        """Record that a server has sent something, before `end_turn`."""
        self._with_output.add(node)

    def end_turn(self, node: NodeId, at_us: Micros, *, had_input: bool, is_settled: bool) -> bool:
        """End a step with each turn that has news. A busy server is rarely settled, because a sync takes time."""
        process = self._processes[node]
        if had_input:
            self._with_input.add(node)
        has_news = process.reported is not process.settled
        if has_news and process.settled.fields:  # the first state comes from the disk
            # A request can wait in a queue, and then only the response shows that the line is on time.
            self._learn_promptness(process, node in self._with_input | self._with_output)
        ends_step = has_news or (is_settled and process.is_in_step)
        if ends_step:
            self._end_step(process, at_us)
        if is_settled and process.is_recovering and process.reported.fields.get("term") == 0:
            if self.uses_state_function(node):  # which is called only after the state has been loaded
                process.is_recovering = False
                self._publish(process)
            else:
                self._has_reset_term = True
        if is_settled:
            self._with_input.discard(node)
            self._with_output.discard(node)
        elif node in self._with_output:  # its peers may know of a change that it has yet to report
            super().end_turn(node, at_us, had_input=had_input, is_settled=False)
        return ends_step

    def explain_lag(self, name: str) -> str:
        if name == "voted_for" and self._has_uncounted_votes:
            return "a vote matches no server"
        return super().explain_lag(name) or ("too few changes" if self._prompt_steps < _PROMPT_STEPS_MIN else "")

    def _restrict(self, step: Step) -> Step:
        """Keep the servers of other tables, such as a proxy, from counting as voters."""
        cluster = {
            node: state if self._groups[node] in self._reporting_groups else RaftState(node, role=Role.LEARNER)
            for node, state in step.cluster.items()
        }
        if step.after.led_term not in (None, step.before.led_term):
            cluster |= self._recount_votes(step.after, cluster)
        prompt_fields = step.prompt_fields if self._prompt_steps >= _PROMPT_STEPS_MIN else ()
        return replace(step, cluster=cluster, prompt_fields=prompt_fields)

    def _recount_votes(self, leader: RaftState, cluster: Mapping[NodeId, RaftState]) -> dict[NodeId, RaftState]:
        """Return the states of a new leader's voters, whose votes may be older than the match of its name."""
        choices = {
            node: self._names.find(ballot.name)
            for node, ballot in self._names.ballots.items()
            if ballot.name and node != leader.node and cluster[node].term == leader.term
        }
        voters = [node for node, choice in choices.items() if choice == leader.node]
        if not voters:  # the others may have an unmatched name for the leader
            voters = [node for node, choice in choices.items() if choice is None]
            self._has_uncounted_votes |= bool(voters)
        return {node: replace(cluster[node], vote=leader.node, doubtful_vote=None) for node in voters}
