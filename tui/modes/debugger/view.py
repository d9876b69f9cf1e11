"""The data that the debugger screen renders: the branches of a run and the output of the last command.

Views are immutable, except for the traces that they refer to, which are append-only.
"""

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import msgspec

from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.reasons import Reason
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.built_in.step_views import StepViews
from cluster.debugger.diagrams.diagram_rows import DiagramRow
from cluster.debugger.traces.trace import RunTrace
from cluster.debugger.user_systems.requests.timeline import Entry, RequestTimeline
from cluster.failure_story.model import FailureStory
from cluster.telemetry.events import LabOpened
from tui.state import ModeView

if TYPE_CHECKING:
    from cluster.sim.reenactment_plan import Reenactment


class Branch(msgspec.Struct, frozen=True, eq=False, kw_only=True):
    """One branch of a run, as far as it has been simulated or recorded.

    Attributes:
        name: "a" for the original run.
        rows: The rows of its sequence diagram.
        step_count: Number of steps run so far.
        time_of_step: Returns the time of a step.
        line_of_step: Returns the line number of a step, if the run is read from a log.
        is_finished: Whether the branch has run to its end.
        parent: Name of the branch from which this one forked; "" for the original run.
        fork_step: The step of `parent` after which this branch diverges.
        fork_command: The command that created this branch.
        violation: The invariant violation at the last step, with its evidence; "" if there is none so far.
        step_views: The dashboard's view at each step, if the run has the pictures of the built-in cluster.
        own_lab: Describes the lab, if its nodes are user-supplied.
        story, story_steps: The story of such a lab's failure, and the step of each of its lines.
        requests: Those of an application.
        followed_id, followed: The ID that its failed check names, and the entries that concern that failure.
    """

    name: str
    trace: RunTrace
    nodes: tuple[NodeId, ...] = ()
    rows: tuple[DiagramRow, ...] = ()
    message_count: int = 0  # total over all rows
    step_count: int = 0
    length_us: Micros = 0
    time_of_step: Callable[[int], Micros] = lambda step: 0
    line_of_step: Callable[[int], int] | None = None
    is_finished: bool = False
    parent: str = ""
    fork_step: int = 0
    fork_command: str = ""
    violation: str = ""
    step_views: StepViews | None = None
    own_lab: LabOpened | None = None
    story: FailureStory | None = None
    story_steps: tuple[int, ...] = ()
    requests: RequestTimeline | None = None
    followed_id: str = ""
    followed: Sequence[Entry] = ()


class DebugView(ModeView, frozen=True, eq=False, kw_only=True):
    """The branches of a run and the state of the command line.

    Attributes:
        description: Description of the run, for the title bar.
        branches: All branches of the run, oldest first.
        command: The command whose output is shown, or "".
        reasons: The events that the output lists, if any, such as the causes that the `why` command found. The user can
            jump to the step of each one.
        running_command: The text of the command that is running, or "".
    """

    description: str = ""
    branches: tuple[Branch, ...] = (Branch(name="a", trace=RunTrace(PROTOCOLS)),)
    current_name: str = "a"
    command: str = ""
    output_lines: tuple[str, ...] = ()
    reasons: tuple[Reason, ...] = ()
    running_command: str = ""
    is_cancelable: bool = False  # whether esc cancels the running command
    is_live: bool = False  # a live cluster, which has only one branch
    reenactment: Reenactment | None = None  # set if the run is a simulation of a live run
    is_saved_branch: bool = False  # whether the first branch already has changes, which came from a repro

    @property
    def branch(self) -> Branch:
        return self.find_branch(self.current_name) or self.branches[0]

    def find_branch(self, name: str) -> Branch | None:
        """Return the branch called `name`, or None."""
        return next((branch for branch in self.branches if branch.name == name), None)

    @property
    def comparison_branch(self) -> Branch | None:
        """The branch to compare with: the parent, else the newest other branch."""
        current = self.branch
        return self.find_branch(current.parent) or next(
            (branch for branch in reversed(self.branches) if branch is not current), None
        )
