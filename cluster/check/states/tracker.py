"""`StateTracker`: turns state lines and watches, in real or virtual time, into the complete states that are checked.

Raft's invariants assume that a node changes its term, role and vote at once. A user's program assigns them one by one,
and may report them at any point, so checking every report would fail correct programs. Ignoring each doubtful report
would pass broken ones. The tracker therefore withholds a doubtful value until the node acts on it. A field has three
stages: `update` makes it *reported*, `_end_step` makes it *settled*, and `_publish` passes it to the checks.

For example, n1 leads term 2, and learns that n2 leads term 3:

    n1 reports                            The checks see
    term=2, role=leader, voted_for=n1     the leader of term 2
    term=3                                term 3, with an unknown role and vote
    role=follower, voted_for=null         a follower in term 3

Taken literally, the second report makes n1 another leader of term 3, although it is only halfway through stepping down.
A broken n1 would send a heartbeat instead of the third report. That message confirms its role, so the checks then see
two leaders in term 3.

The rules depend on the fields' values and on the nodes' messages, but never on which fields were reported again.

Fields
    A process starts without fields. A field keeps its value until the next report of it. After an invalid report it is
    unknown, because its old value could fail a check.
Steps
    A state is complete at the end of a step. In virtual time, that is when no thread of the node is in the middle of
    its work. In real time, a step is a *burst*: lines that arrive close together, and do not repeat a field.
New terms
    A node may store a new term first, and change its role and vote in later steps. A leader's role or a vote that is
    *carried* into a new term therefore counts once the node acts on it, by sending a message.
Votes
    A vote must survive a crash once a message has taken it to the candidate. A vote that changes to the term's elected
    leader is only a record of that leader, unless it is sent too.
Restarts
    A restarted process may report defaults before it has read its disk. Its state counts once it sends a message.
Empty logs
    Once a list of entries with their own index was compacted, an empty list is a snapshot up to the commit index.
Promptness
    A field of two nodes can be compared only if it is *prompt*: reported in the step that changes it. A watch is, and
    a line in real time is not. In virtual time, lines are if they follow the messages that cause their changes.
"""

import enum
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from cluster.check.states.fields import DOCUMENTED_FIELDS, ProgramState, read_role
from cluster.check.states.log import InvalidState, StateLog
from cluster.check.states.step import RaftState, Step
from cluster.core.types import MS, Micros, NodeId, Role
from cluster.telemetry.event_types.reported_state import ID_FIELD

_BURST_GAP_US: Final[Micros] = 5 * MS  # the lines of one handler follow each other faster, unless it waits for a disk
_BURST_WAIT_US: Final[Micros] = 30 * MS  # for the rest of the last burst
# In real time, a message can precede the line of its own step by this much. It is below the usual election timeouts.
_MESSAGE_LEAD_US: Final[Micros] = 100 * MS
_REPORT_INTERVAL_US: Final[Micros] = 500 * MS  # a node that reports on a timer is assumed to do so within this time
_ELECTED_ROLES: Final = (Role.CANDIDATE, Role.LEADER)  # these hold for one term


class _Doubt(enum.Enum):
    """Why `voted_for` may not be a vote in the current term."""

    CARRIED = enum.auto()
    LEFT_OVER = enum.auto()  # the program seems not to clear the field in a new term
    NAMES_LEADER = enum.auto()


class _Message(NamedTuple):
    """A node's message. `receiver` is "" for a client. The terms are the highest in which it had had these roles."""

    receiver: NodeId
    type: str
    is_response: bool
    candidate_term: int
    leader_term: int


@dataclass(slots=True)
class _Process:
    """What is known about one process of a node.

    Attributes:
        reported, settled: The newest fields, and those at the end of the last step.
        named: The fields in the updates of the current step.
        line_us: When the last line of the current burst arrived.
        messages: The messages that may belong to an unfinished or future step, and their times.
        last_listed_index: The end of the last log whose entries had their own index.
        before_new_term: The fields just before the line of the current burst that changed the term.
        chosen_led_term: The highest term that the node in `voted_for` had led when it was chosen.
    """

    node: NodeId
    epoch: int = 0
    reported: ProgramState = field(default_factory=ProgramState)
    settled: ProgramState = field(default_factory=ProgramState)
    named: set[str] = field(default_factory=set)
    is_in_step: bool = False
    line_us: Micros = 0
    changed_us: Micros = 0
    vote_us: Micros = 0
    messages: dict[_Message, Micros] = field(default_factory=dict)
    first_message_us: Micros | None = None
    is_recovering: bool = False
    has_empty_list: bool = False
    last_listed_index: int = 0
    before_new_term: ProgramState | None = None
    is_role_carried: bool = False
    vote_doubt: _Doubt | None = None
    chosen_led_term: int = -1
    is_vote_sent: bool = False

    @property
    def term(self) -> int:
        return int(self.settled.fields.get("term", 0))

    @property
    def vote(self) -> NodeId | None:
        return self.settled.fields.get("voted_for")

    def build_state(self) -> RaftState:
        fields = self.settled.fields
        known = frozenset(filter(self.settled.has, DOCUMENTED_FIELDS))
        role = read_role(fields)
        is_vote_known = self.vote_doubt is None
        if self.vote == self.node and role in _ELECTED_ROLES and not self.is_role_carried:
            is_vote_known = True
        # A candidate that stands again keeps its role. That role matters only once another node has voted for it.
        if self.is_role_carried and role == Role.LEADER:
            role = ""
        return RaftState(
            self.node,
            self.epoch,
            known if is_vote_known else known - {"voted_for"},
            self.changed_us,
            role=role,
            term=self.term,
            vote=self.vote if is_vote_known else None,
            doubtful_vote=None if is_vote_known else self.vote,
            vote_us=self.vote_us,
            is_vote_sent=self.is_vote_sent,
            commit=fields.get("commit", 0),
            log=self.settled.log or StateLog(),
            voters=tuple(fields.get("voters", ())),
        )


class StateTracker:
    """The states of one run's nodes. Only this class changes its attributes.

    Args:
        on_step_end: Receives a node, and the fields that its step has named.
        on_change: Receives each change of a complete state.

    Attributes:
        watched, invalid: The fields that a watch has given a value, and those that have had an invalid report.
    """

    def __init__(
        self,
        nodes: Sequence[NodeId],
        on_step_end: Callable[[NodeId, Collection[str]], None],
        on_change: Callable[[Step], None],
    ) -> None:
        self.watched: set[str] = set()
        self.invalid: set[str] = set()
        self.is_real_time = False
        self._nodes: list[NodeId] = []
        self._on_step_end = on_step_end
        self._on_change = on_change
        self._processes: dict[NodeId, _Process] = {}
        self._cluster: dict[NodeId, RaftState] = {}
        self._last_states: dict[NodeId, RaftState] = {}
        self._last_votes: dict[NodeId, tuple[int, NodeId]] = {}  # with their terms; they outlive a process
        self._role_terms: dict[tuple[NodeId, str], int] = {}  # the highest term in which a node had a role
        self._empty_logs: dict[NodeId, StateLog] = {}  # of the nodes whose log is known to have no entries
        # What the run has shown about the program.
        self._prompt: set[str] = set()
        self._prompt_steps = 0
        self._late: set[str] = set()
        self._vote_types: set[str] = set()
        self._names_votes = False
        self._clears_votes = False
        self._compacts_list = False
        for node in nodes:
            self._add_node(node)

    def _add_node(self, node: NodeId) -> None:
        self._nodes.append(node)
        self._processes[node] = _Process(node)
        self._cluster[node] = self._last_states[node] = RaftState(node)
        self._empty_logs[node] = StateLog()

    def start_process(self, node: NodeId, epoch: int) -> None:
        self._processes[node] = _Process(node, epoch, is_recovering=self._processes[node].epoch > 0)

    def end_process(self, node: NodeId) -> None:
        """Discard the process's unfinished step."""
        process = self._processes[node]
        if process.is_in_step:  # it may have stored a snapshot
            self._empty_logs.pop(node, None)
        process.is_in_step = False
        process.messages.clear()
        self._cluster[node] = RaftState(node)

    def read_reported(self, node: NodeId) -> ProgramState:
        return self._processes[node].reported

    def uses_state_function(self, node: NodeId) -> bool:
        """Return whether a node has the fields of the examples' `faultline_state`, and so follows its rules."""
        return {ID_FIELD, "term", "voted_for"} <= self.read_reported(node).fields.keys()

    @property
    def is_settled(self) -> bool:
        return not any(process.is_in_step for process in self._processes.values())

    def explain_lag(self, name: str) -> str:
        """Return why a field is not prompt, or "" if it is."""
        if name in self._prompt:
            return ""
        if self.is_real_time:
            return "only in sim"
        if name in self._late:
            return f"{name} changed in a step without a message"
        return f"no message changed a follower's {name}"

    def list_notes(self) -> list[str]:
        return []

    # ---- fields -----------------------------------------------------------------------------------------------------

    def update(self, node: NodeId, update: Mapping[str, Any], *, is_watched: bool = False) -> dict[str, str]:
        """Apply the valid fields of an update, and return the error of each other one."""
        process = self._processes[node]
        before = process.reported
        errors = {}
        for name, value in update.items():
            try:
                process.reported = self._apply_field(node, name, value)
            except InvalidState as error:
                errors[name] = str(error)
                self.forget(node, [name], is_invalid=True)
                continue
            process.named.add(name)
            if is_watched:
                self.watched.add(name)
                self._prompt.add(name)
            if name == "log":
                process.has_empty_list = isinstance(value, list) and process.reported.log == StateLog()
        self._locate_empty_log(process)
        fields = process.reported.fields
        if self.is_real_time and before.fields.get("term") not in (None, fields.get("term")):
            process.before_new_term = before  # a burst can begin with the last lines of the previous term
        if (role := read_role(fields)) in _ELECTED_ROLES:
            self._role_terms[node, role] = max(fields.get("term", 0), self._find_role_term(node, role))
        if (vote := fields.get("voted_for")) and vote != before.fields.get("voted_for"):
            process.chosen_led_term = self._find_role_term(vote, Role.LEADER)
        return errors

    def _apply_field(self, node: NodeId, name: str, value: Any) -> ProgramState:
        return self.read_reported(node).updated(name, value, self._nodes)

    def forget(self, node: NodeId, names: Collection[str], *, is_invalid: bool) -> None:
        """Make fields unknown."""
        process = self._processes[node]
        for name in names:
            process.reported = process.reported.without(name)
        if "log" in names:
            process.has_empty_list = False
        if is_invalid:
            self.invalid.update(name for name in DOCUMENTED_FIELDS if name in names)

    def _find_role_term(self, node: NodeId, role: str) -> int:
        return self._role_terms.get((node, role), -1)

    def _locate_empty_log(self, process: _Process) -> None:
        state = process.reported
        if not process.has_empty_list:
            if state.log is not None and state.log.is_indexed:
                self._empty_logs.pop(process.node, None)
                self._compacts_list |= state.log.first_index > 1
                process.last_listed_index = state.log.last_index
            return
        commit = state.fields.get("commit")
        if process.last_listed_index and (commit is None or commit >= process.last_listed_index):
            self._compacts_list = True
        if self._compacts_list:
            if commit:  # it can restart at 0, below the snapshot
                self._empty_logs[process.node] = StateLog(commit + 1)
            process.reported = ProgramState(state.fields, self._empty_logs.get(process.node))

    # ---- steps ------------------------------------------------------------------------------------------------------

    def begin_line(self, node: NodeId, names: Collection[str], at_us: Micros) -> None:
        """Start or continue a burst, in real time. Call this before `update`, with the names of the line's fields."""
        self.is_real_time = True
        process = self._processes[node]
        if process.is_in_step and (at_us - process.line_us > _BURST_GAP_US or not process.named.isdisjoint(names)):
            self._end_step(process, process.line_us)
        if not process.is_in_step:
            self._apply_old_messages(process, at_us)
        process.is_in_step = True
        process.line_us = at_us

    def tick(self, now_us: Micros) -> None:
        """End the old bursts, in real time."""
        for process in self._processes.values():
            if process.is_in_step and now_us - process.line_us >= _BURST_WAIT_US:
                self._end_step(process, process.line_us)
            if not process.is_in_step:
                self._apply_old_messages(process, now_us)

    def end_turn(self, node: NodeId, at_us: Micros, *, had_input: bool, is_settled: bool) -> bool:
        """Handle the end of a turn in virtual time, before its messages. Return whether it ended a step with news."""
        process = self._processes[node]
        if not is_settled:
            process.is_in_step = True
            self._cluster[node] = RaftState(node)
            return False
        if not process.is_in_step:
            if process.reported is process.settled:
                return False
            self._learn_promptness(process, had_input)
        self._end_step(process, at_us)
        process.messages.clear()
        return True

    def _learn_promptness(self, process: _Process, had_input: bool) -> None:
        if process.is_recovering:
            return
        before, after = process.settled, process.reported
        has_grown = after.log and before.log and after.log.last_index > before.log.last_index
        # Only a message can make a follower vote or append an entry.
        vote = after.fields.get("voted_for")
        role = read_role(after.fields)
        # A server's vote for itself can have a name that is not matched yet.
        is_for_peer = vote != process.node and (role not in _ELECTED_ROLES if role else vote in self._nodes)
        caused_by_input = {
            "voted_for": vote not in (None, process.vote) and is_for_peer,
            "log": has_grown and role != Role.LEADER,
        }
        for name, has_changed in caused_by_input.items():
            if has_changed and name not in self.watched:
                (self._prompt if had_input else self._late).add(name)
                self._prompt_steps += had_input
        self._prompt -= self._late

    def _end_step(self, process: _Process, at_us: Micros) -> None:
        before = process.settled
        process.settled = process.reported
        process.is_in_step = False
        if process.settled != before:
            process.changed_us = at_us
            self._read_election(process, (process.before_new_term or before).fields)
        if process.first_message_us is not None and process.first_message_us <= at_us:
            process.is_recovering = False
        for message, sent_us in process.messages.items():
            # Lines and messages use two pipes, so a message proves a carried value only between two lines that have it.
            is_certain = not self.is_real_time or process.vote_us + _BURST_GAP_US < sent_us < at_us - _BURST_GAP_US
            self._apply_message(process, message, is_certain=is_certain)
        self._on_step_end(process.node, process.named)
        process.named = set()
        process.before_new_term = None
        self._publish(process)

    def _read_election(self, process: _Process, before: Mapping[str, Any]) -> None:
        """Decide whether the role and the vote hold for the term, after a step has changed the fields `before`."""
        after = process.settled.fields
        has_new_term = before.get("term", process.term) != process.term
        if after.get("role") != before.get("role"):
            process.is_role_carried = False
        elif has_new_term:
            process.is_role_carried = read_role(after) in _ELECTED_ROLES
        if any(before.get(name, "") != after.get(name, "") for name in ("term", "voted_for")):
            process.vote_us = process.changed_us
            process.is_vote_sent = False
        if process.vote is None:
            process.vote_doubt = None
            self._clears_votes |= has_new_term and bool(before.get("voted_for"))
        elif process.vote != before.get("voted_for"):
            term, vote = self._last_votes.get(process.node, (None, None))
            is_second_vote = term == process.term and vote != process.vote
            is_leader = process.chosen_led_term >= process.term and process.vote != process.node
            process.vote_doubt = _Doubt.NAMES_LEADER if is_second_vote and is_leader else None
        elif has_new_term and (self._clears_votes or process.vote_doubt is not _Doubt.LEFT_OVER):
            process.vote_doubt = _Doubt.CARRIED

    def _publish(self, process: _Process) -> None:
        node = process.node
        last = self._last_states[node]
        state = process.build_state()
        if last.epoch != state.epoch and (process.is_recovering or not state.known):
            return
        self._cluster[node] = self._last_states[node] = state
        if state.vote is not None:
            self._last_votes[node] = (state.term, state.vote)
        if last.epoch != state.epoch:
            self._on_change(Step(RaftState(node), state, last if last.epoch else None, self._cluster, self._prompt))
        elif state != last:
            self._on_change(Step(last, state, None, self._cluster, self._prompt))

    # ---- messages ---------------------------------------------------------------------------------------------------

    def record_message(self, node: NodeId, receiver: str, kind: str, at_us: Micros, *, is_response: bool) -> None:
        """Record a node's message of type `kind`, to another node or to a client."""
        process = self._processes[node]
        if receiver in self._processes:
            self._names_votes = self._names_votes or _is_named_vote(kind)
        elif kind == "error":  # a node rejects requests while it recovers or steps down
            return
        else:
            receiver = ""
        if process.first_message_us is None:
            process.first_message_us = at_us
        terms = (self._find_role_term(receiver, Role.CANDIDATE), self._find_role_term(receiver, Role.LEADER))
        message = _Message(receiver, kind, is_response, *terms)
        if self.is_real_time or process.is_in_step:
            process.messages.setdefault(message, at_us)
        else:
            self._apply_after_step(process, message, at_us)

    def _apply_old_messages(self, process: _Process, now_us: Micros) -> None:
        """Apply the messages that no future line can belong to, in real time."""
        # Term 0 may be a default that the node's next periodic report replaces.
        if process.is_recovering and process.term and now_us - (process.first_message_us or now_us) >= _BURST_WAIT_US:
            process.is_recovering = False
            self._publish(process)
        for message, sent_us in list(process.messages.items()):
            if now_us - sent_us > _MESSAGE_LEAD_US:
                del process.messages[message]
                self._apply_after_step(process, message, sent_us)

    def _apply_after_step(self, process: _Process, message: _Message, sent_us: Micros) -> None:
        before = (process.is_recovering, process.is_role_carried, process.vote_doubt, process.is_vote_sent)
        if self._prompt or sent_us - (process.first_message_us or 0) >= _REPORT_INTERVAL_US:
            process.is_recovering = False
        is_certain = not self.is_real_time or sent_us > process.vote_us + _BURST_GAP_US
        self._apply_message(process, message, is_certain=is_certain)
        if before != (process.is_recovering, process.is_role_carried, process.vote_doubt, process.is_vote_sent):
            self._publish(process)

    def _apply_message(self, process: _Process, message: _Message, *, is_certain: bool) -> None:
        """Apply a message to the last step's state. Unless it `is_certain`, it may belong to a neighboring state."""
        is_to_candidate = message.receiver == process.vote
        if is_certain:
            process.is_role_carried = False
        if process.vote_doubt is _Doubt.CARRIED:
            if is_to_candidate and message.candidate_term == process.term:
                process.vote_doubt = None
            elif is_certain:
                process.vote_doubt = _Doubt.LEFT_OVER if self._is_left_over(process, message) else None
        can_send_vote = process.vote_doubt in (None, _Doubt.NAMES_LEADER) and not process.is_vote_sent
        if is_to_candidate and can_send_vote and self._carries_vote(message, process.term):
            process.is_vote_sent = True
            process.vote_doubt = None
            self._vote_types.add(message.type)

    def _is_left_over(self, process: _Process, message: _Message) -> bool:
        """Return whether a carried vote is from an earlier term, given the node's first message in the new one."""
        if self._clears_votes:
            return False
        if process.vote == process.node:
            return read_role(process.settled.fields) not in ("", *_ELECTED_ROLES)
        if message.receiver == process.vote:
            return 0 <= message.candidate_term < process.term  # it has not asked for a vote in this term
        return bool(message.receiver)  # a third node has brought the new term

    def _carries_vote(self, message: _Message, term: int) -> bool:
        if _is_named_vote(message.type) or message.type in self._vote_types:
            return True
        # A voter has little else to send to a candidate. If vote requests are named so, it must at least be a response.
        return message.leader_term < term and (message.is_response or not self._names_votes)


def _is_named_vote(message_type: str) -> bool:
    name = message_type.lower()
    return "vote" in name and "pre" not in name
