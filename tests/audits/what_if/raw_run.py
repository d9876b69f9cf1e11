"""Simulates a run, and computes the measures of `what if` from its raw events."""

from typing import NamedTuple

from cluster.check.invariants.check_quorum import CheckQuorum
from cluster.check.invariants.pre_vote_quorum import PreVoteQuorum
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.workload.clients import PROCESS_STEP
from cluster.telemetry.events import CheckStatusChanged, ProcessChanged, RoleReported, SuspicionChanged
from cluster.telemetry.history.history_line import NOT_SWAPPED, HistoryLine
from tests.audits.what_if.outages import find_outages_and_slow_time, select_whole, total_us

ELECTIONS = "elections"
TERM = "highest_term"
SUSPICIONS = "suspicions"
OUTAGE = "outage_us"
SLOW = "slow_us"
TWO_LEADERS = "two_leaders_us"
DETECTION = "first_suspicion_us"
FAILED_CHECKS = "failed_checks"
MEASURES = (ELECTIONS, TERM, SUSPICIONS, OUTAGE, SLOW, TWO_LEADERS, DETECTION, FAILED_CHECKS)

LAB_CLIENTS = "lab clients"  # the override that adds them

_SAFEGUARD_CHECKS = (PreVoteQuorum.name, CheckQuorum.name)  # the manual says that these do not count
_STEPS_PER_CHECK = 20


class Span(NamedTuple):
    """A period in which no node changed. `roles` has the (role, term) of each node that is up or paused."""

    start_us: int
    end_us: int
    roles: dict
    paused: frozenset

    def list_leaders(self):
        """Return the (term, node) of each leader, lowest term first."""
        return sorted((term, node) for node, (role, term) in self.roles.items() if role == "leader")


class RawRun:
    """A run that has been simulated until `end_us`, with every event that a `RunListener` has received."""

    def __init__(self, setup):
        self.events = []
        self.zones = setup.zones
        # The manual says that only the added clients count, if there are any.
        self._ignored_clients = setup.clients if any(LAB_CLIENTS in line for line in setup.overrides) else -1
        self._candidate_terms = {}
        self._run = SteppedRun(setup, self.events.append)

    @property
    def end_us(self):
        return self._run.world.now

    def advance_to(self, at_us):
        """Simulate until this time, or until the final heal, after which the clients stop."""
        run = self._run
        while run.world.now <= at_us and not (run.is_finished or run.is_recovering):
            run.advance(1 if self._candidate_terms else _STEPS_PER_CHECK)
            self._report_repeated_candidacies()
        return self

    def _report_repeated_candidacies(self):
        """Add the event that a node omits when it starts another election as a candidate, from its state."""
        world = self._run.world
        known_terms = self._candidate_terms
        self._candidate_terms = {}
        for node, host in world.hosts.items():
            raft = host.replica and host.replica.raft
            if raft and raft.state.role == "candidate":
                self._candidate_terms[node] = raft.term
                if known_terms.get(node, raft.term) != raft.term:
                    self.events.append(RoleReported(node, world.now, "candidate", raft.term, None, ""))

    def find(self, kind):
        return [event for event in self.events if isinstance(event, kind)]

    def list_election_times(self):
        return [event.at_us for event in self.find(RoleReported) if event.role == "leader"]

    def list_suspicions(self):
        """Return the (time, suspected node) of each new suspicion."""
        return [(event.at_us, event.subject) for event in self.find(SuspicionChanged) if event.is_suspected]

    def list_history(self):
        return [line for line in self.find(HistoryLine) if line.process % PROCESS_STEP > self._ignored_clients]

    def find_outages_and_slow_time(self):
        return find_outages_and_slow_time(self.list_history(), self.end_us)

    def list_spans(self):
        spans = []
        roles = {}
        paused = set()
        since_us = 0
        for event in self.find(RoleReported | ProcessChanged):
            spans.append(Span(since_us, event.at_us, dict(roles), frozenset(paused)))
            since_us = event.at_us
            if isinstance(event, RoleReported):
                roles[event.node] = (event.role, event.term)
            elif event.state == "paused":
                paused.add(event.node)
            else:
                paused.discard(event.node)
                if event.state == "down":
                    roles.pop(event.node, None)
        return [*spans, Span(since_us, self.end_us, roles, frozenset(paused))]

    def measure(self, start_us, end_us, *, clips_outage=False):
        """Return each measure of a period. `DETECTION` is missing if no suspicion began.

        With zones, so are `OUTAGE` and `SLOW`, because the audit does not know how to leave distance out of them.
        An outage that began earlier counts from its own start, unless `clips_outage`.
        """
        outages, slow = self.find_outages_and_slow_time()
        outages = select_whole(outages, start_us, end_us)
        suspected_us = [at_us for at_us, _ in self.list_suspicions() if start_us <= at_us < end_us]
        values = {
            ELECTIONS: sum(start_us <= at_us < end_us for at_us in self.list_election_times()),
            TERM: max(event.term for event in self.find(RoleReported) if event.at_us < end_us),
            SUSPICIONS: len(suspected_us),
            OUTAGE: total_us(outages, start_us if clips_outage else 0, end_us),
            SLOW: total_us(slow, start_us, end_us),
            TWO_LEADERS: total_us(self._list_stale_leaderships(), start_us, end_us),
            FAILED_CHECKS: sum(start_us <= at_us <= end_us for at_us in self._list_violation_times()),
        }
        if suspected_us:
            values[DETECTION] = suspected_us[0] - start_us
        if self.zones:
            del values[OUTAGE], values[SLOW]
        return values

    def list_write_latencies(self, zone, start_us, end_us):
        """Return the latency of each write from a zone that began and succeeded in a period."""
        latencies_us = []
        invoked_us = {}
        for line in self.find(HistoryLine):
            client = line.process % PROCESS_STEP
            if line.kind == "invoke":
                invoked_us[client] = line.at_us
            elif line.f != "read" and (line.kind == "ok" or line.error == NOT_SWAPPED):
                is_inside = start_us <= invoked_us[client] and line.at_us <= end_us
                if is_inside and self.zones.zone_of_client(client) == zone:
                    latencies_us.append(line.at_us - invoked_us[client])
        return latencies_us

    def _list_stale_leaderships(self):
        for span in self.list_spans():
            for _, node in span.list_leaders()[:-1]:
                if node not in span.paused:
                    yield span.start_us, span.end_us

    def _list_violation_times(self):
        for event in self.find(CheckStatusChanged):
            if event.state == "violated" and event.check_name not in _SAFEGUARD_CHECKS:
                yield event.at_us
