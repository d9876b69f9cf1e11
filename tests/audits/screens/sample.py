"""`Sample`: one time at which the screens are read, and how old a true statement about it may be.

The supervisor knows processes, links and faults at once, so a statement about them must hold at the sampled time. A
node reports every 100 ms while it runs, so a statement about its own state must have held at some time since the
start of the last 100 ms for which it ran without a break.

`story_claims` also allows for the faults screen's slower redraw.
"""

from collections import defaultdict
from functools import cached_property

from cluster.core.types import MS

REPORT_INTERVAL_US = 100 * MS
_GRID_US = 1 * MS  # between the times at which a report may have been made


class Sample:
    """`facts` collects what the panes say about the facts that several of them show, as {fact: {value: statement}}."""

    def __init__(self, history, at_us):
        self.history = history
        self.at_us = at_us
        self.now = history.at(at_us)
        self.recent = history.between(at_us - REPORT_INTERVAL_US, at_us)
        self.faults = [fault for fault in history.faults.values() if fault.began_us <= at_us]
        self.active_faults = [fault for fault in self.faults if fault.ended_us > at_us]
        self.verdicts = [verdict for verdict in history.verdicts if verdict.at_us <= at_us]
        self.facts = defaultdict(dict)
        self.texts = []  # those that have been read so far
        self.source = None  # the `Text` that is being judged
        self.match = None  # of the statement in it
        self._report_times_us = {}
        self._reported = {}

    def tell(self, fact, value):
        """Note that the current statement gives a fact this value."""
        self.facts[fact].setdefault(value, f"{self.source.pane}: {self.match[0]}")

    def report_times_us(self, node):
        """Return the times at which the node may have made its last report."""
        if node not in self._report_times_us:
            times_us = []
            at_us = self.at_us
            running_us = 0
            while at_us >= 0 and running_us <= REPORT_INTERVAL_US + _GRID_US:
                if node in self.history.at(at_us).running:
                    times_us.append(at_us)
                    running_us += _GRID_US
                else:
                    if running_us:  # it can report at the instant of its return, before it reads any message
                        times_us += [each for each in self.history.fault_changes_us if at_us < each < at_us + _GRID_US]
                    running_us = 0  # it has missed the reports that were due meanwhile
                at_us -= _GRID_US
            self._report_times_us[node] = times_us
        return self._report_times_us[node]

    def reported(self, node):
        """Return the states that the node's last report may have."""
        if node not in self._reported:
            moments = self.history.between(self.report_times_us(node)[-1], self.at_us)
            self._reported[node] = {moment.nodes[node] for moment in moments if moment.nodes[node].process != "down"}
        return self._reported[node]

    def last_timers(self, node):
        """Return the node's timers at its last report."""
        return [timers for timers in self.history.timers[node] if timers.at_us <= self.at_us][-1]

    def opinions(self, observer, peer):
        """Return the possible answers of the observer's last report to whether it suspects the peer."""
        if self.has_just_started(observer):
            return {False, peer in self.now.nodes[observer].suspects}
        return {peer in state.suspects for state in self.reported(observer)}

    def has_just_started(self, node):
        """Return whether the node's process may not have reported yet."""
        moments = self.history.between(self.report_times_us(node)[-1], self.at_us)
        return any(moment.nodes[node].process == "down" for moment in moments)

    @cached_property
    def unchanged_until_us(self):
        """When the next fault begins or ends, or the run does. A prediction cannot be judged beyond that."""
        later_us = [at_us for at_us in self.history.fault_changes_us if at_us > self.at_us]
        return min([*later_us, self.history.end_us])

    def foresees(self, within_us, holds):
        """Return whether a condition on the moment comes true in time, or None if the faults change before then."""
        until_us = min(self.at_us + within_us, self.unchanged_until_us - 1)
        if any(map(holds, self.history.between(self.at_us, until_us))):
            return True
        return False if self.at_us + within_us < self.unchanged_until_us else None
