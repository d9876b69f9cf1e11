"""Decides by reruns whether the faults that an answer gives are the causes of an event.

- A fault is *needed* if the event usually recurs in reruns with it, and in none without it.
- A fault is *innocent* if the event usually happens at the same time without it, and never with that fault alone.

An answer must name each needed fault, and no innocent one. If the event never happens without faults, it must name at
least one. A fault that only made another node the leader is not needed, so each experiment is repeated by role.
Zones and settings do not follow the roles. With those, it is also repeated with a transfer to that leader instead.
"""

from tests.audits.why.events import SAME_TIME_US, find_recurrences, list_events

# Seed 0 keeps the run's own random numbers. Three seeds proved too few to rule out a rare event.
SEEDS = range(6)


class Experiments:
    """The reruns that concern one event of a generated run. They leave out the faults that began after it."""

    def __init__(self, run, event, step):
        self._run = run
        self._event = event
        self._faults = {number for number, start in run.faults.items() if start.step <= step}
        events = list_events(run, run.rerun(run.faults), event.kind)
        earlier_us = [other.at_us for other in events if other.series == event.series and other.at_us < event.at_us]
        # An event before the first fault, such as the first election, is not a recurrence.
        self._previous_us = max([*earlier_us, run.faults[1].event.at_us - 1])

    def find_errors(self, named, justified):
        """Return a line for each way in which the faults `named` are not the event's causes.

        The faults in `justified` answer another part of the question, so they are never innocent.
        """
        errors = [f"names #{number}, which had not begun" for number in sorted(named - self._faults)]
        needed = filter(self._is_needed, sorted(self._faults - named))
        errors += [f"omits #{number}, which is needed" for number in needed]
        innocent = filter(self._is_innocent, sorted((self._faults & named) - justified))
        errors += [f"names #{number}, which is innocent" for number in innocent]
        if not named and not errors and not self._ever_recurs(set(), since=1):
            errors.append("names no fault, although the event needs one")
        return errors

    def _is_needed(self, number):
        if self._ever_recurs(self._faults - {number}, since=number) or self._only_moved_leader(number):
            return False
        recurrences = sum(bool(self._find(self._faults, seed, since=number)) for seed in SEEDS)
        return 2 * recurrences > len(SEEDS)

    def _only_moved_leader(self, number):
        """Return whether the event recurs if a transfer replaces a fault that caused an election before the next."""
        run = self._run
        if not run.settings or number + 1 not in self._faults:
            return False
        start, later = run.faults[number], run.faults[number + 1]
        elections = list_events(run, run.rerun(run.faults), "election")
        steps = [election.step for election in elections if start.step < election.step < later.step]
        if not steps:
            return False
        winner = run.branch.trace.turns_at(steps[-1])[0].node
        # The transfer has a step-down and an election of its own, which are no recurrences.
        previous_us = max(self._previous_us, later.event.at_us)
        for seed in SEEDS:
            records = run.rerun(self._faults - {number}, seed=seed, from_step=start.step, new_leader=winner)
            if find_recurrences(self._event, previous_us, list_events(run, records, self._event.kind)):
                return True
        return False

    def _is_innocent(self, number):
        if self._faults == {number}:
            return False  # any rerun would be the run itself, or one without faults
        if self._ever_recurs({number}, since=number):
            return False
        misses = 0
        for seed in SEEDS:
            recurrences = self._find(self._faults - {number}, seed, since=number)
            misses += not any(abs(other.at_us - self._event.at_us) <= SAME_TIME_US for other in recurrences)
            if 2 * misses >= len(SEEDS):
                return False
        return True

    def _ever_recurs(self, kept, since):
        # Roles can differ only for a fault that follows an omitted one. Suspicions do not depend on roles.
        may_differ = self._event.kind != "suspicion" and max(kept, default=0) > len(kept)
        role_choices = (False, True) if may_differ else (False,)
        return any(self._find(kept, seed, since, by_role) for seed in SEEDS for by_role in role_choices)

    def _find(self, kept, seed, since, by_role=False):
        """Return the event's recurrences in a rerun whose random numbers differ from the start of fault `since`."""
        run = self._run
        records = run.rerun(kept, seed=seed, from_step=run.faults[since].step, by_role=by_role)
        return find_recurrences(self._event, self._previous_us, list_events(run, records, self._event.kind))
