"""`CheckSelection`: chooses the faults of a story whose proof is only the output of an application's check."""

from cluster.failure_story.applications.checks import CheckStory, describe_check
from cluster.failure_story.applications.request_choice import Link
from cluster.failure_story.model import StoryLine
from cluster.failure_story.selection import FAULTS_MAX, Selection
from cluster.failure_story.suspects import Fault, Rating


class CheckSelection(Selection):
    """Prefers the faults that the application's requests connect with the ID in the check's output."""

    has_users_headline = True

    def _rank_faults(self) -> list[Fault]:
        ranked = super()._rank_faults()
        if not self._named_requests:  # without a clue, a longer fault is the likelier one
            ranked.sort(key=lambda fault: (self.focus.rate(fault), fault.line.at_us - fault.ended_us))
        return ranked

    def _select_faults(self) -> list[Fault]:
        timely = super()._select_faults()
        if self._diagnosis.causes:
            return timely
        # No request shows that a fault has destroyed data.
        destructive = [fault for fault in timely if self.focus.rate(fault) is Rating.DESTRUCTIVE]
        linked = self._select_by_requests(timely)
        return list(dict.fromkeys(destructive[:1] + linked))[:FAULTS_MAX]

    def _select_by_requests(self, timely: list[Fault]) -> list[Fault]:
        """Return the faults that the requests connect with the failure, or else the `timely` ones."""
        choice = self.requests.choice
        links = {fault: choice.rate(fault) for fault in self.ranked if fault.had_effect}
        closest = sorted(links, key=links.__getitem__)
        if linked := [fault for fault in closest if links[fault] <= Link.STRUCK_HANDLER]:
            return [fault for fault in linked if links[fault] is links[linked[0]]][:FAULTS_MAX]
        if marking := [fault for fault in closest if links[fault] is Link.LEFT_MARK]:
            return marking[:1]
        if choice.find_race(faults=()):  # it needs no fault, so any fault would only distract
            return []
        direct = [fault for fault in timely if self.focus.rate(fault) <= Rating.DIRECT]
        interrupting = [fault for fault in direct if choice.is_interrupted_by(fault)]
        at_writes = [fault for fault in closest if links[fault] is Link.STRUCK_WRITE]
        return interrupting or at_writes[:1] or timely

    def describe_requests(self) -> tuple[list[StoryLine], str]:
        return self.requests.describe_all(self.faults)  # even without a fault, they show what happened to the ID

    def describe_check(self) -> CheckStory:
        return describe_check(self._records, self._context.view, self._diagnosis, has_fault=self.has_injected_fault)
