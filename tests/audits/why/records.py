"""The raw records of a run up to an answer of `why`, and what they show about nodes, links and votes."""

from functools import cached_property
from itertools import combinations

from cluster.commands import Roster, model, parse
from cluster.core.raft.messages import AppendEntries, RequestVote
from cluster.core.raft.ready import VoteDecided
from cluster.telemetry.events import FaultEnded, PlacesChanged, ProcessChanged
from cluster.telemetry.tracing.input_kinds import START, TIMER
from cluster.telemetry.tracing.turns import ExternalEvent, Turn


class Records:
    """The raw records of a run up to an answer."""

    def __init__(self, run, answer):
        self.is_live = run.is_live
        self.now_us = answer.at_us
        self.all = [record for record in run.rerun(run.faults) if record.step <= answer.step]
        self.step = self.all[-1].step
        self.turns = [record for record in self.all if isinstance(record, Turn)]
        self.faults = {number: start.event for number, start in run.faults.items() if start.step <= answer.step}
        self.events = [record.event for record in self.all if isinstance(record, ExternalEvent)]
        self.place_changes = [event for event in self.events if isinstance(event, PlacesChanged)]
        self.nodes = run.branch.nodes
        self.majority = len(self.nodes) // 2 + 1
        self.sent = [sent for turn in self.turns for sent in turn.sent]
        self.conclusion = answer.conclusion
        self._role_changes = [(turn, role) for turn in self.turns if (role := turn.change("role"))]

    # ---- nodes --------------------------------------------------------------------------------------------------

    def list_role_changes(self, node=None, before=None, after=None):
        changes = [(turn, role) for turn, role in self._role_changes if node in (None, turn.node)]
        return [turn for turn, role in changes if before in (None, role.before) and after in (None, role.after)]

    def list_received(self, node, kind, before):
        """Return the turns in which `node` received a kind of message, before the turn `before`."""
        turns = [turn for turn in self.turns if turn.node == node and turn.step <= before.step and turn is not before]
        return [turn for turn in turns if turn.sender and isinstance(turn.input.message, kind)]

    def list_timeouts(self):
        """Return the turns in which an election timer expired."""
        step_downs = {id(turn) for turn in self.list_role_changes(before="leader")}
        resets = [turn for turn in self.turns if turn.input_kind == TIMER and turn.change("election_due_us")]
        # A live node sets its first timer at its first tick.
        return [turn for turn in resets if id(turn) not in step_downs and turn.change("election_due_us").before]

    def value(self, node, field, step=None):
        last_step = self.step if step is None else step
        changes = [turn.change(field) for turn in self.turns if turn.node == node and turn.step <= last_step]
        return next((change.after for change in reversed(changes) if change), 0)

    def process_state(self, node, at_us):
        events = [event for event in self.events if isinstance(event, ProcessChanged) and event.node == node]
        return next((event.state for event in reversed(events) if event.at_us <= at_us), "up")

    def list_running(self):
        return [node for node in self.nodes if self.process_state(node, self.now_us) == "up"]

    def list_log_ends(self, nodes):
        """Return the term and the index of each node's last entry, without that of a leader elected just now."""
        is_won = any(turn.step == self.step for turn in self.list_role_changes(after="leader"))
        step = self.step - 1 if is_won else self.step
        return {node: (self.value(node, "last_term", step), self.value(node, "last_index", step)) for node in nodes}

    def count_copies(self, leader, index):
        """Count the nodes that have the entry of `leader` at `index` on their disks."""
        term = self._find_entry_term(leader, index)
        stored = [node for node in self.nodes if self.value(node, "durable_index") >= index]
        return sum(self._find_entry_term(node, index) == term for node in stored)

    def _find_entry_term(self, node, index):
        term = None
        for turn in (turn for turn in self.turns if turn.node == node and turn.input_kind != START):
            last = turn.change("last_index")
            is_appended = last is not None and last.before < index <= last.after
            if not is_appended and not (turn.truncated_range and turn.truncated_range[0] <= index):
                continue
            message = turn.input.message if turn.sender else None
            if isinstance(message, AppendEntries):
                terms = dict(enumerate((entry.term for entry in message.entries), start=message.prev_index + 1))
                term = terms.get(index)
            else:
                term = self.value(node, "term", turn.step)
        return term

    # ---- elections ----------------------------------------------------------------------------------------------

    def keep_recent(self, records):
        """Keep those since the last election but one, if the conclusion is about the last, or else since the last."""
        elections = self.list_role_changes(after="leader")
        is_about_last = elections and elections[-1].step == self.step
        earlier = elections[:-1] if is_about_last else elections
        return [record for record in records if not earlier or record.step > earlier[-1].step]

    @cached_property
    def votes(self):
        """Each decision about a vote or a pre-vote, with the voter's turn."""
        return [(turn, vote) for turn in self.turns for vote in turn.reports if isinstance(vote, VoteDecided)]

    def list_candidates(self, term):
        requests = [sent for sent in self.sent if isinstance(sent.message, RequestVote) and not sent.message.pre]
        return {sent.sender for sent in requests if sent.term == term}

    def list_supporters(self, candidate, term):
        """Return the candidate and the nodes that voted for it in a term, whether or not it learned of that."""
        granted = [(turn, vote) for turn, vote in self.votes if vote.granted and not vote.is_pre_vote]
        return {candidate} | {turn.node for turn, vote in granted if (vote.candidate, vote.term) == (candidate, term)}

    def list_rejections(self, candidate):
        """Return each voter's rejections since `candidate` last began to campaign as a follower."""
        starts = self.list_role_changes(candidate, before="follower")
        since_step = starts[-1].step if starts else 0
        rejections = {}
        for turn, vote in self.votes:
            if vote.candidate == candidate and turn.step > since_step and not vote.granted:
                rejections.setdefault(turn.node, []).append(vote)
        return rejections

    # ---- faults -------------------------------------------------------------------------------------------------

    def list_links(self, number):
        """Return the directed links that a fault affects, as the simulator resolves them."""
        return set(parse(self.faults[number].text).affected_links(Roster(nodes=self.nodes, voters=self.nodes)))

    def list_active_faults(self, at_us):
        ended = {event.id for event in self.events if isinstance(event, FaultEnded) and event.at_us <= at_us}
        return {number for number, fault in self.faults.items() if fault.at_us <= at_us and number not in ended}

    def has_majority(self, numbers, *, counts_disks=False, counts_loss=False, counts_logs=False):
        """Check whether some node could exchange messages with a majority if only these faults were active."""
        excluded = set()
        blocked = set()
        for number in numbers:
            command = parse(self.faults[number].text)
            is_broken_disk = isinstance(command, model.Disk) and not command.delay_us
            if isinstance(command, model.Crash | model.Pause) or (counts_disks and is_broken_disk):
                excluded.update(self.faults[number].targets)
            elif command.blocks_links or (counts_loss and command.verb in ("loss", "throttle")):
                blocked.update(map(frozenset, self.list_links(number)))
        usable = [node for node in self.nodes if node not in excluded]
        links = {frozenset(pair) for pair in combinations(usable, 2)} - blocked
        ends = self.list_log_ends(usable) if counts_logs else dict.fromkeys(usable, 0)
        for node in usable:
            voters = [peer for peer in usable if frozenset((node, peer)) in links and ends[peer] <= ends[node]]
            if 1 + len(voters) >= self.majority:
                return True
        return False
