"""`Table`: the results of the cells so far, their failures by cause, and the verdict."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from string import ascii_lowercase

from cluster.core.types import Micros
from cluster.server_file.model import ServerFile
from cluster.telemetry.verdict import ExitCode, Finding, FindingKind, RunVerdict, decide
from cluster.text.phrases import format_count
from cluster.user_systems.app_cells.exit_log import ExitLog
from cluster.user_systems.app_cells.judging import CellResult
from cluster.user_systems.app_cells.plan import Cell, Plan
from cluster.user_systems.app_cells.story import CellStory
from cluster.user_systems.app_cells.unseen import UnseenRoute


@dataclass(eq=False)
class Failure:
    """The cells that fail one check, and have the same victim or the same retry. One bug usually explains them.

    Attributes:
        stories: That of each cell.
        example: The cell whose run is saved as `repro`, with its `page`. Both are "" if they could not be written.
    """

    letter: str
    check: str
    example: Cell
    stories: dict[Cell, CellStory] = field(default_factory=dict)
    repro: str = ""
    page: str = ""

    @property
    def story(self) -> CellStory:
        return self.stories[self.example]


@dataclass
class Table:
    """It has no `plan` until the baseline has passed.

    Attributes:
        stop: Why a table ended before its cells, or before all of them had run.
        baseline_story: Why the baseline has failed a check, if it has.
        exit_log: The output of the program whose exit is that failure. It is saved as `exit_log_path`.
        unseen: See `Run`.
        remarks: The notes and warnings of the baseline, and those about the table itself.
        start_note: Why each simulated cell starts the application again, or "".
    """

    file: ServerFile
    pause_us: Micros
    plan: Plan | None = None
    results: dict[Cell, CellResult] = field(default_factory=dict)
    failures: list[Failure] = field(default_factory=list)
    stop: Finding | None = None
    baseline_story: CellStory | None = None
    exit_log: ExitLog | None = None
    exit_log_path: str = ""
    unseen: tuple[UnseenRoute, ...] = ()
    remarks: list[str] = field(default_factory=list)
    start_note: str = ""

    @property
    def cells(self) -> tuple[Cell, ...]:
        return self.plan.cells if self.plan else ()

    def list_cells(self, state: str) -> list[Cell]:
        return [cell for cell, result in self.results.items() if result.state == state]

    def add_failure(self, cell: Cell, check: str, story: CellStory) -> Failure:
        """Add a cell to its group. It becomes the example if its story is the clearest."""
        failure = self._find_group(cell, check, story)
        if failure is None:
            failure = Failure(_name_letter(len(self.failures)), check, cell)
            self.failures.append(failure)
        elif self._rank_example(cell, story) < self._rank_example(failure.example, failure.story):
            failure.example = cell
        failure.stories[cell] = story
        return failure

    def _rank_example(self, cell: Cell, story: CellStory) -> tuple[int, int, Micros]:
        """A fault that fails only this check shows one bug alone, and an early one shows where that bug begins."""
        return len(self.results[cell].checks), -story.clarity, cell.fault.at_us + cell.fault.for_us

    def _find_group(self, cell: Cell, check: str, story: CellStory) -> Failure | None:
        for failure in self.failures:
            if failure.check == check and any(_share_cause(cell, story, *each) for each in failure.stories.items()):
                return failure
        return None

    def list_letters(self, cell: Cell) -> list[str]:
        return [failure.letter for failure in self.failures if cell in failure.stories]

    def derive_verdict(self) -> RunVerdict:
        return decide(self._list_findings())

    def _list_findings(self) -> Iterator[Finding]:
        if failed_count := len(self.list_cells("fail")):
            verb = "breaks" if failed_count == 1 else "break"
            reason = f"{failed_count:,} of {format_count(len(self.results), 'fault')} {verb} a check"
            yield Finding(FindingKind.VIOLATED, f"{reason}; {self.stop.text}" if self.stop else reason)
        if self.stop:
            yield self.stop
            return
        assert self.plan is not None
        if vacuity := self._explain_lack_of_rows(self.plan):
            yield Finding(FindingKind.UNTESTED, vacuity)
            return
        faults = format_count(len(self.cells), "fault")
        if unknown := self.list_cells("unknown"):
            yield Finding(FindingKind.UNEXPLAINED, self._describe_unknown(unknown, faults))
        for gap in self.plan.gaps:
            if gap.is_unused:
                yield Finding(FindingKind.UNTESTED, f"no check failed in {faults}, but {gap.reason}")
        for route in [*(gap.route for gap in self.plan.gaps), *self.plan.bypassed]:
            advice = "to test only the rest, select its routes with --only"
            reason = f"no check failed in {faults}, but the traffic from {route} was not tried; {advice}"
            yield Finding(FindingKind.UNTESTED, reason)
        harm = "breaks a check" if self.file.checks else "stops the application"
        yield Finding(FindingKind.REMARK, f"{faults} tried, and none {harm}")

    def _describe_unknown(self, cells: list[Cell], faults: str) -> str:
        if all(self.results[cell].is_changed for cell in cells):
            return f"after {len(cells):,} of {faults}, the application was not seen to work as before"
        verb = "has" if len(cells) == 1 else "have"
        return f"no check failed, but {len(cells):,} of {faults} {verb} no result"

    def _explain_lack_of_rows(self, plan: Plan) -> str:
        if plan.kind_count and plan.cells:
            return ""
        if plan.gaps:
            return f"no request can be struck: from {plan.gaps[0].route}, {plan.gaps[0].reason}"
        if any(server.is_suite for server in self.file.servers):
            return (
                "only the suite sent requests, and those are never struck; if it runs the application in its own "
                "process, start the application as a server, and if the application calls no other server, "
                "use a driver instead of the suite"
            )
        return "the programs sent only routine requests, such as logins and health checks, which are never struck"

    def interrupt(self, error: str = "") -> None:
        """Record that Ctrl-C, or else `error`, has ended the table."""
        has_all_results = self.stop is not None or len(self.results) == len(self.cells)
        if has_all_results and self.failures:
            return  # only a detail of the stories is missing
        rest = f"{len(self.cells) - len(self.results):,} of {format_count(len(self.cells), 'fault')} did not run"
        reason = f"{error or 'interrupted'}, so {rest if self.plan else 'no fault was tried'}"
        self.stop = Finding(FindingKind.UNEXPLAINED, reason, ExitCode.ENVIRONMENT if error else ExitCode.INTERRUPTED)


def _share_cause(cell: Cell, story: CellStory, other: Cell, other_story: CellStory) -> bool:
    if story.is_draining or other_story.is_draining:  # every long pause leaves a backlog, which is not lost work
        return story.is_draining == other_story.is_draining
    # One retry repeats the same writes wherever the fault strikes. But every way to lose a job omits the same ones.
    is_same_retry = bool(story.repeated) and story.repeated == other_story.repeated
    return is_same_retry or _name_victim(cell) == _name_victim(other)


def _name_victim(cell: Cell) -> str:
    return cell.row.caller or f"restart of {cell.row.target}"


def _name_letter(index: int) -> str:
    """Return a to z, and then a2 to z2."""
    round_number, position = divmod(index, len(ascii_lowercase))
    return ascii_lowercase[position] + (str(round_number + 1) if round_number else "")
