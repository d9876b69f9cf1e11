"""`Selection`: chooses the faults of a story whose proof names its nodes and times, as a history or a state does.

An application's check names neither, so `applications.selection` chooses differently.
"""

from operator import attrgetter

from msgspec.structs import replace

from cluster.failure_story.applications.checks import CheckStory
from cluster.failure_story.applications.requests import RequestStory
from cluster.failure_story.context import Context
from cluster.failure_story.diagnosis import Diagnosis
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.failure_story.records import StoryRecords
from cluster.failure_story.suspects import EXIT, Fault, Focus

FAULTS_MAX = 3  # so that even the story of a long run fits on a screen; a proven cause is always shown


class Selection:
    """Chooses the faults that struck the proof's nodes shortly before its events.

    Attributes:
        has_users_headline: Whether the headline is the output of a user's program, which must stay as it is.
        ranked: All faults that precede the violation, the likeliest cause first.
        faults: Those that the story shows.
    """

    has_users_headline = False

    def __init__(
        self, records: StoryRecords, context: Context, proof: FailureStory, diagnosis: Diagnosis, evidence: str = ""
    ) -> None:
        self._records = records
        self._context = context
        self._proof = proof
        self._diagnosis = diagnosis
        self.requests = RequestStory(records, evidence, {each.node: each.name for each in context.view.servers})
        self._named_requests = self.requests.describe_named()
        self.focus = Focus(self._list_clues(), proof.since_us, len(context.view.nodes))
        self.ranked = self._rank_faults()
        self.faults = self._select_faults()

    @property
    def has_injected_fault(self) -> bool:
        return any(fault.verb != EXIT for fault in self.ranked)

    def _list_clues(self) -> list[StoryLine]:
        lines = sorted(self._proof.lines, key=attrgetter("at_us"))
        if not self._named_requests:
            return lines
        # The requests with the check's ID narrow its proof from the whole run to their nodes and times.
        return [*self._named_requests, *(replace(line, is_final=True) for line in lines)]

    def _rank_faults(self) -> list[Fault]:
        return self.focus.rank(self._context.faults)

    def _select_faults(self) -> list[Fault]:
        numbers = {cause.number for cause in self._diagnosis.causes if cause.kind == "fault"}
        decisive = [fault for fault in self._context.faults if fault.line.fault in numbers]
        others = [fault for fault in self.ranked if fault not in decisive]
        if not self._diagnosis.runs:  # otherwise the run is shrunk, and even its unlikely faults could not be removed
            others = self.focus.select(others)
        shown = decisive + others[: max(0, FAULTS_MAX - len(decisive))]
        # Most bugs that need an action also need some outages, which would crowd it out.
        actions = [fault for fault in (*shown, *others) if fault.verb == "action"]
        return shown + [fault for fault in actions[:1] if fault not in shown]

    def describe_requests(self) -> tuple[list[StoryLine], str]:
        """Return the lines of the requests at which the faults struck, and a remark on them."""
        return self.requests.describe_all(self.faults) if self.faults else ([], "")

    def describe_check(self) -> CheckStory:
        """Return what explains the violation besides the faults."""
        if self._context.view.is_application and self.focus.has_exit and not self.has_injected_fault:
            return CheckStory(f"Without any fault, {self._proof.headline}")
        return CheckStory()
