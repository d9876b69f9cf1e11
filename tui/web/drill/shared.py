"""`SharedDrill`: holds the state of a team drill and executes all commands that change it.

Invariants:
- Every command is checked against the role of the member who sent it.
- Until the debrief, only an instructor can see which incident is running and what its root cause is.
- The data that this module provides to members contains no file path of the host's machine. The exceptions are a
  server drill's logs, findings and shell commands, in which only passwords are masked.
"""

import asyncio
from collections import Counter
from collections.abc import Callable

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.launch.instructor import Instructor
from scenarios.drill.model.team import Member, NotPermitted, Role, Team
from scenarios.drill.report.postmortem import render_postmortem, render_timeline
from tui.modes.drill.run import DrillOptions, DrillRun
from tui.modes.drill.view import DrillView
from tui.shell.privacy import redact_paths
from tui.web.drill.activity import list_activity, list_ground_truth
from tui.web.drill.view import OBSERVER, Activity, Participant, TeamView

# Shown instead of the error message if the drill fails. That message can reveal the incident or a path on the host.
FAILURE_NOTICE = "see the host's terminal for details"


class SharedDrill:
    """One drill and its team.

    Attributes:
        view: The drill as every member may see it.
        revision: Increases with every change of the drill or the team.
        listeners: Called after every such change.
    """

    def __init__(self, options: DrillOptions, team: Team) -> None:
        self.team = team
        self.run = DrillRun(replace(options, team=team))
        self.run.on_change = self._on_drill_changed
        self.listeners: list[Callable[[], None]] = []
        self.revision = 0
        self._spec = options.spec
        self._session_context = options.session_context
        self._start_requested = asyncio.Event()
        self._has_started = False
        self._connections = Counter[Member]()
        self._instructors: dict[Member, Instructor] = {}
        self._injection_results: list[Activity] = []  # at most one per command of the instructor
        self._team_views: dict[bool, TeamView] = {}  # for the instructor (True) and for everyone else
        self.view = self.run.view
        self.run.update_view()

    # ---- lifecycle --------------------------------------------------------------------------------------------------

    async def run_when_started(self) -> None:
        """Wait until `start` is called, and then run the drill to its debrief."""
        async with self._session_context(self.run.session):  # so that dashboards can be set up before the start
            await self._start_requested.wait()
        self._has_started = True
        await self.run.run()

    def start(self, member: Member | None = None) -> None:
        """Start the drill at the request of `member`, or of the host if `member` is None.

        Raise `UsageError` if the member's role may not start the drill, or if the drill has already started.
        """
        if member is not None and member.role not in (Role.COMMANDER, Role.INSTRUCTOR):
            raise NotPermitted("only the incident commander, the instructor or the host can start the drill")
        if self._start_requested.is_set():
            raise UsageError("the drill has already started")
        self._start_requested.set()

    @property
    def has_started(self) -> bool:
        return self._has_started

    # ---- participants -----------------------------------------------------------------------------------------------

    def count_connections(self, member: Member) -> int:
        return self._connections[member]

    def add_connections(self, member: Member, count: int) -> None:
        """Record that `count` browser tabs have connected, or disconnected if it is negative."""
        self._connections[member] += count
        self.publish()

    # ---- commands ---------------------------------------------------------------------------------------------------

    def execute(self, member: Member, line: str) -> str:
        """Execute a responder's command and return its result. Raise `UsageError` if it is rejected."""
        self._require_running()
        return self.run.execute(line, member)

    def instruct(self, member: Member, line: str, on_result: Callable[[str], None]) -> str:
        """Execute an instructor's command and return the immediate response.

        The `inject` command completes later, and then calls `on_result` with its result. Raise `UsageError` if the
        command is rejected.
        """
        self._require_running()
        if member not in self._instructors:
            self._instructors[member] = Instructor(self.run.session, member)

        def report(result: str) -> None:
            result = redact_paths(result)
            self._injection_results.append(Activity(self.run.session.now_s, "", result, "warn"))
            on_result(result)

        response = self._instructors[member].execute(line, report)
        self.run.update_view()
        return response

    def resume(self) -> None:
        """Resume a paused drill at the host's request. Raise `UsageError` if it is not paused."""
        self._require_running()
        if not self.view.is_paused:
            raise UsageError("the drill is not paused")
        self.run.session.set_paused(False)
        self.run.update_view()

    def end_early(self) -> None:
        """End the drill at the host's request, and show the debrief. Raise `UsageError` if it is not running."""
        self._require_running()
        self.run.end_early()

    def dismiss_instructor(self, member: Member) -> None:
        """Remove an instructor whose invitation URL was revoked. If no instructor remains, resume a paused drill."""
        if (instructor := self._instructors.pop(member, None)) is not None:
            instructor.leave()
            self.run.update_view()

    def _require_running(self) -> None:
        if not self._has_started:
            raise UsageError("the drill has not started yet")
        if not self.view.in_progress:
            raise UsageError("the drill has ended")

    # ---- views and documents ----------------------------------------------------------------------------------------

    def _on_drill_changed(self, view: DrillView) -> None:
        debrief = view.debrief
        if debrief is not None:
            effects = None if debrief.effects is None else replace(debrief.effects, warnings=())
            debrief = replace(debrief, command_argument=debrief.slug, effects=effects)
        self.view = replace(view, debrief=debrief, failure=view.failure and FAILURE_NOTICE)
        self.publish()

    def publish(self) -> None:
        """Notify the listeners that the drill or the team has changed."""
        self._team_views.clear()
        self.revision += 1
        for listener in self.listeners:
            listener()

    def team_view(self, member: Member) -> TeamView:
        """Return the information about the team and the drill that `member` may see."""
        is_instructor = member.role == Role.INSTRUCTOR
        # Build the view once per change for instructors, and once for everyone else.
        if is_instructor not in self._team_views:
            self._team_views[is_instructor] = self._build_team_view(is_for_instructor=is_instructor)
        return replace(self._team_views[is_instructor], member=member)

    def _build_team_view(self, *, is_for_instructor: bool) -> TeamView:
        log = self.run.session.log()

        activity = list_activity(log, is_for_instructor=is_for_instructor)
        if is_for_instructor:
            activity += self._injection_results
        return TeamView(
            drill=self.view,
            has_started=self._has_started,
            participants=tuple(Participant(member, self._connections[member] > 0) for member in self.team.members),
            observers=self._connections[OBSERVER],
            activity=tuple(sorted(activity, key=lambda event: event.at_s)),
            ground_truth=list_ground_truth(self._spec, log, self.view) if is_for_instructor else (),
        )

    def post_mortem(self) -> bytes | None:
        """Return the post-mortem as Markdown, or None before the debrief."""
        drill = self.run.last_saved
        return render_postmortem(drill, self._spec).encode() if drill is not None else None

    def timeline(self) -> bytes | None:
        """Return the timeline as Markdown, or None before the debrief."""
        drill = self.run.last_saved
        return render_timeline(drill, self._spec).encode() if drill is not None else None
