"""Runs a simulation or reads a recording for the debugger screen, and executes the user's commands on it.

The simulation or recording is the *run*. After every change, the screen receives a new `DebugView` with the output of
the last command and, for each branch, the rows of a diagram of its events and messages.

Invariants:
- Commands and their output are the same as with `faultline debug --do`.
- A command's output stays until it is replaced or cleared, or until the user switches branches.
- The simulation advances in short slices and commands run in a thread, so neither blocks input. Only `pdb` blocks.
"""

import asyncio
import time
from collections.abc import Callable
from functools import partial
from typing import Any

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import Micros
from cluster.debugger import debug_commands
from cluster.debugger.answers.reasons import Reason
from cluster.debugger.answers.violations import describe_violation
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debuggable_run import DebuggableRun
from cluster.debugger.debugger import CommandResult, ReadOnlyDebugger
from cluster.debugger.diagrams.diagram import Diagram
from cluster.debugger.diagrams.diagram_rows import HELD, DiagramRow
from cluster.debugger.logged_run import LoggedRun
from cluster.debugger.search.patterns import Match
from cluster.debugger.user_systems.claims import EntryCited
from cluster.debugger.user_systems.requests.debugger import RequestDebugger
from cluster.debugger.user_systems.requests.queries import EntryMatch
from cluster.debugger.user_systems.requests.rows import select_followed
from cluster.debugger.user_systems.requests.timeline import Entry
from cluster.debugger.user_systems.run import ObservedRun
from cluster.debugger.user_systems.steps import find_story_step
from cluster.sim.branches.branch import Branch as SimulatedBranch
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.reenactment.saved_branch import find_plan
from cluster.user_systems.logs.debugging import LogRun
from tui.modes.debugger.blame_process import BlameWorker
from tui.modes.debugger.target import CLEARED_OUTPUT_FIELDS, DebugTarget, Destination
from tui.modes.debugger.view import Branch, DebugView

STEPS_PER_SLICE = 400  # simulating this many steps takes about 20 ms
_SLICE_MAX_S = 0.5  # a slice that took longer includes a suspension of this process
# The diagram is first drawn after this many steps, which is enough for an election. It is then redrawn each time the
# number of steps doubles.
STEPS_BEFORE_FIRST_DRAWING = 1_600


class DebugRun(DebugTarget):
    """Advances a run and executes commands on it. Calls `on_change(view)` after every change.

    Args:
        source: Description of the run, for the title bar.
        notice: Text to show in place of command output until the first command runs.
    """

    rest_ratio = 0.0  # the pause after each slice of the simulation, relative to the time that the slice took

    def __init__(self, debugger: ReadOnlyDebugger[Any], source: str, notice: str = "") -> None:
        self._debugger = debugger
        self._branches: dict[str, Branch] = {}
        self._folds_logs = not isinstance(debugger.run, LogRun)
        self._debugger_lock = asyncio.Lock()
        self.selected_entry: Entry | None = None  # in an application, the request from which commands start
        self._blame = BlameWorker()
        self.on_change: Callable[[DebugView], None] = lambda view: None
        self.view = DebugView(
            description=source, command=source if notice else "", output_lines=tuple(notice.splitlines())
        )
        if isinstance(debugger, Debugger):
            self.view = replace(
                self.view, reenactment=find_plan(debugger.run), is_saved_branch=bool(debugger.run.setup.overrides)
            )
        self.initial_step = debugger.step  # initially selected step
        self._update_view(branches=self._build_branches(), current_name=debugger.run.name)

    # ---- the run ------------------------------------------------------------------------------------------------

    async def advance(self) -> None:
        """Run the current branch to its end. Call this again after switching branches."""
        run = self._debugger.run
        next_redraw_step = STEPS_BEFORE_FIRST_DRAWING
        while not run.over:
            async with self._debugger_lock:
                began_s = time.monotonic()
                run.advance_to(run.steps_available + STEPS_PER_SLICE)
                slice_s = min(time.monotonic() - began_s, _SLICE_MAX_S)
                if run.steps_available >= next_redraw_step or run.over:
                    next_redraw_step = 2 * run.steps_available
                    await self._redraw()
            await asyncio.sleep(self.rest_ratio * slice_s)

    async def _redraw(self, **fields: object) -> None:
        """Rebuild the diagram rows in a thread, then publish them together with the other `DebugView` `fields`."""
        branches = await asyncio.to_thread(self._build_branches)
        self._update_view(**fields, branches=branches, current_name=self._debugger.run.name)

    def _build_branches(self) -> tuple[Branch, ...]:
        """Return every branch with its diagram rows, rebuilding those that have changed. Slow for a long run."""
        for name, run in self._debugger.branches.items():
            cached = self._branches.get(name)
            if cached is None or cached.step_count != run.steps_available or cached.is_finished != run.over:
                self._branches[name] = self._build_with_story(run)
        return tuple(self._branches.values())

    def _build_with_story(self, run: DebuggableRun) -> Branch:
        if not isinstance(run, ObservedRun):
            return build_branch(run)
        story = run.build_story()
        steps = tuple(find_story_step(run, line) for line in story.lines) if story else ()
        # A request's step is the sending of its packet, which would be a blank row among the packets.
        pinned = [step for step in steps if not (run.request_timeline and _sends_packet(run, step))]
        diagram = Diagram(run.trace, pinned, folds_logs=self._folds_logs)
        branch = replace(build_branch(run, diagram=diagram), story=story, story_steps=steps)
        requests = run.request_timeline
        if requests is None:
            return branch
        followed_id = ""
        if story:
            followed_id = story.followed_id
        elif run.parent:  # a branch that passes shows what becomes of the same ID
            followed_id = self._branches[run.parent].followed_id
        followed = select_followed(requests, followed_id, story)
        return replace(branch, requests=requests, followed_id=followed_id, followed=followed)

    async def toggle_log_lines(self) -> None:
        """Unfold or fold the servers' log lines in every branch."""
        async with self._debugger_lock:
            self._folds_logs = not self._folds_logs
            self._branches = {}
            await self._redraw()

    # ---- commands -----------------------------------------------------------------------------------------------

    async def run_command(self, line: str, step: int) -> Destination | None:
        """Run a command at `step` and return the position to select, if any.

        Raise `UsageError` for an invalid command, and `EnvironmentFailed` for a file that cannot be written.
        """
        command = debug_commands.parse_command(line, self._debugger.run.trace.protocols)
        self._update_view(running_command=line, is_cancelable=isinstance(command, debug_commands.Blame))
        try:
            async with self._debugger_lock:
                blame_answer = None
                if isinstance(command, debug_commands.Blame) and isinstance(self._debugger, Debugger):
                    blame_answer = await self._blame.run(self._debugger.run.setup)
                    if blame_answer is None:
                        return None
                execute = partial(self._execute, line, command, step, blame_answer)
                # pdb takes over the terminal and its signals, which only the main thread can do.
                is_modal = isinstance(command, debug_commands.OpenPdb)
                destination, answer = execute() if is_modal else await asyncio.to_thread(execute)
                await self._redraw(**answer)
        except OSError as error:
            raise EnvironmentFailed(f"{error.filename}: {error.strerror}") from error
        finally:
            self._update_view(running_command="")
        return destination

    @property
    def can_answer_questions(self) -> bool:
        return isinstance(self._debugger, Debugger)

    async def call[T](self, work: Callable[[Debugger], T]) -> T:
        """Call `work` in a thread with the debugger of a built-in simulation, and then show any new branch."""
        assert isinstance(self._debugger, Debugger), "the caller has checked `can_answer_questions`"
        async with self._debugger_lock:
            result = await asyncio.to_thread(work, self._debugger)
            await self._redraw()
        return result

    def to_trace_time(self, host_us: Micros) -> Micros:
        run = self._debugger.run
        assert isinstance(run, LoggedRun), "a simulation has no host times"
        return run.to_trace_time(host_us)

    def find_step(self, host_us: Micros, pattern: str = "") -> int:
        """Return the step of a lab's trace at a time on the host's clock, or the first match of `pattern` from then."""
        run = self._debugger.run
        assert isinstance(run, LoggedRun), "a simulation has no host times"
        step = run.step_at_host_time(host_us)
        if not pattern:
            return step
        command = debug_commands.parse_command(f"find {pattern}", run.trace.protocols)
        assert isinstance(command, debug_commands.Find), "the command starts with `find`"
        # A node reads the clock for its events slightly before it handles the input that causes them.
        match = next(run.find_matches(command.pattern, run.step_at_host_time(host_us - 1)), None)
        return step if match is None else match.step

    def cancel_command(self) -> bool:
        """Cancel a running `blame` command, and return whether there was one. Other commands cannot be canceled."""
        return self._blame.cancel()

    def _execute(
        self, line: str, command: debug_commands.DebuggerCommand, step: int, blame_answer: CommandResult | None
    ) -> tuple[Destination | None, dict[str, object]]:
        """Execute a command. Return the position to select and the `DebugView` fields to update.

        The slow `blame` command runs beforehand in a worker process, and `blame_answer` is its output.
        """
        debugger = self._debugger
        debugger.step = min(step, debugger.run.steps_available)
        if isinstance(debugger, RequestDebugger) and self.selected_entry and self.selected_entry.step == step:
            debugger.go_to_entry(self.selected_entry)
        if isinstance(command, debug_commands.GoTo) and command.position.pattern is not None:
            found = debugger.find_matches(command.position.pattern)
            hit = next((hit for hit in found if hit.step > step or isinstance(hit, EntryMatch)), None)
            if hit is not None and not isinstance(hit, EntryMatch):
                return Destination(hit.step, hit.message_id), {}
        if isinstance(command, debug_commands.Drop | debug_commands.DelayMessage) and command.message_id:
            debugger.execute(f"to m{command.message_id}")  # just before its delivery
        branch_name = debugger.run.name
        answer = debugger.execute(line) if blame_answer is None else replace(blame_answer, branch=branch_name)
        if isinstance(command, debug_commands.GoTo | debug_commands.MoveBySteps | debug_commands.Continue):
            number = (
                command.position.number
                if isinstance(command, debug_commands.GoTo) and command.position.kind == "message"
                else 0
            )
            entry = debugger.entry if isinstance(debugger, RequestDebugger) else None
            return Destination(answer.step + bool(number), number, entry=entry), {}
        if answer.branch != branch_name:
            next_step = answer.step + isinstance(command, debug_commands.Drop | debug_commands.DelayMessage)
            # The status line names the new branch. The rest of a lab command's answer says why it had no effect.
            notice = " ".join(answer.text[1:]) if isinstance(command, debug_commands.LabCommand) else ""
            message_id = getattr(command, "message_id", 0)
            return Destination(next_step, message_id, is_other_branch=True, notice=notice), CLEARED_OUTPUT_FIELDS
        text = answer.text[answer.first_ui_line :]
        if answer.first_ui_line and answer.conclusion:
            text = (answer.conclusion, *text)
        hits = tuple(map(_cite_match, answer.matches))
        output: dict[str, object] = {
            "command": line,
            "output_lines": text,
            "reasons": answer.reasons
            if isinstance(command, debug_commands.Why | debug_commands.ListRequests)
            else hits,
        }
        return Destination(answer.step) if answer.step != step else None, output


def _sends_packet(run: ObservedRun, step: int) -> bool:
    return any(turn.sent for turn in run.trace.turns_at(step))


def _cite_match(match: Match) -> Reason:
    if isinstance(match, EntryMatch):
        return Reason(match.step, match.text, claim=EntryCited(match.step, match.entry, match.at_us, match.text))
    return Reason(match.step, match.text, match.message_id)


def build_branch(run: DebuggableRun, held_messages: tuple[int, ...] = (), diagram: Diagram | None = None) -> Branch:
    """Build the `Branch` that the screen draws for the steps of `run` so far.

    Args:
        held_messages: The IDs of the messages held at a breakpoint. Each gets a row at the end.
        diagram: A diagram built earlier for this run. It is extended, which is faster than building a new one.
    """
    violation = ""
    if run.violation is not None:
        violation = describe_violation(run.violation)
    rows = (diagram or Diagram(run.trace)).rows()
    rows += tuple(
        [
            DiagramRow(HELD, run.steps_available, run.steps_available, run.at_us(run.steps_available), (number,))
            for number in held_messages
        ]
    )
    return Branch(
        name=run.name,
        trace=run.trace,
        nodes=run.nodes,
        rows=rows,
        message_count=sum([row.message_count for row in rows]),
        step_count=run.steps_available,
        is_finished=run.over,
        length_us=run.at_us(run.steps_available),
        time_of_step=run.at_us,
        parent=run.parent,
        fork_step=run.fork_step,
        fork_command=run.branch_command,
        violation=run.trace.protocols.name_servers(violation),
        line_of_step=run.find_line if isinstance(run, LogRun) else None,
        step_views=run.step_views if isinstance(run, SimulatedBranch | RecordedRun) else None,
        own_lab=run.opened if isinstance(run, ObservedRun) else None,
    )
