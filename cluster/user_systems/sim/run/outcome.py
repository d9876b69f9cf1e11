"""The result of one simulated run, and the ways to observe or stop a run."""

import re
from collections.abc import Callable, Sequence
from enum import StrEnum
from typing import Final, NamedTuple

import msgspec

from cluster.check.violation import UNKNOWN
from cluster.commands.script import ScriptLine
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.failure_story.diagnosis import UNRECOVERED, VACUOUS
from cluster.scripts.results import LineResult
from cluster.server_file.log_secrets import mask_output
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.applications.work import Work
from cluster.telemetry.event_types.check_output import CheckOutput
from cluster.telemetry.event_types.run_results import ClientOutage
from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.verdict import Verdict
from cluster.user_systems.application.recovery import RECOVERY_MAX_US
from cluster.user_systems.sim.run.reach import Situation
from cluster.user_systems.sim.runtimes.turns import Turn
from cluster.user_systems.sim.setup import FileChange, PlannedOperation, ProgramSetup, Stall

BREAKPOINT_NOTE: Final = "breakpoint"
DEAD_THREAD_NOTE: Final = "dead thread"
MISSED_POINT_NOTE: Final = "missed point"
_CRASH_WORDS = 5  # enough to get past a prefix such as "panic: runtime error"
_CRASH_CHARS_MAX = 60  # the code becomes a part of a file name

RunListener = Callable[[Event | HistoryLine], None]
TurnWatcher = Callable[[Micros, NodeId, Turn], None]


class Output(NamedTuple):
    """A line that a node wrote to stdout or, if `is_summary`, a text that stands for all lines of a turn."""

    at_us: Micros
    node: NodeId
    line: bytes
    is_summary: bool = False


class Extension(StrEnum):
    """Why a run of servers lasted longer than usual."""

    SLOW_START = "slow_start"
    NO_SERVICE = "no_service"
    SLOW_FAILOVER = "slow_failover"
    NO_FAILOVER = "no_failover"


class Finding(msgspec.Struct, frozen=True):
    """A violated check. `code` distinguishes the ways to violate it, such as "lost" or "crash KeyError"."""

    check: str
    code: str
    evidence: str
    witness: tuple[str, ...] = ()
    node: NodeId = ""  # that hung
    is_of_state: bool = False  # whether the check reads the state that the nodes report
    output: CheckOutput | None = None  # of a `[check.NAME]`

    @property
    def kind(self) -> tuple[str, str]:
        return self.check, self.code


class ProgramOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one run.

    Attributes:
        verdict: By the rules of `faultline own`.
        reason: Why the history is vacuous or could not be checked, or "".
        undecided: Why the run was stopped or a check could not decide, as a finding of the check `UNKNOWN`. Only a
            stopped run has a code.
        trace_hash: A hash of the time, node and bytes of all output.
        began_us: When the workload began, which is 0 on the setup's time scale.
        ended_us: When the faults were healed, on the setup's time scale. A violation can end the workload early.
        cost: An estimate of the real time that the run took, in steps. It is the same on every machine.
        started: The planned operations that were started.
        cited: Those of them that the witness shows.
        related: The cited ones, and the other writes to their keys that may have taken effect.
        writes: All writes that may have taken effect.
        violated_us: When each check was first violated, on the setup's time scale.
        has_lost_write: Whether an acknowledged write stayed missing, as opposed to being only late or stale.
        injected: The faults that began, with their targets resolved to nodes.
        warnings, notes: The first text of each kind, by a code for that kind.
        lost_changes: The file operations that a power loss discarded or tore.
        crash_details: Where each crash inside a step struck, and what each power loss discarded.
        fault_points: Where each fault with a `CrashPoint` or a `Trigger` struck, in words, by the fault's ID.
        imports: The paths of the files that the nodes imported, apart from the standard library. For servers, those
            of all files that they read, and of the directories that they listed.
        downtime_us: See `RecoveryCheck.downtime_us`.
        state_checks: The checks of the nodes' reported state that examined anything.
        state_gaps: What each of the others lacked.
        unusable_code: Why a `--watch` expression or an `--invariant` function did not work, or "".
        invariant_mistakes, incomplete_invariants: Each invariant's error of that kind, or "", by its name.
        key_notes, known_keys: See `list_key_notes` and `known_literals` of `CustomInvariant`.
        has_changed_leader: None unless several servers have a role probe, or report their roles in state lines.
        failovers: How many strikes led to a new leader or, without roles, to writes that resumed on another server.
        hint: The likeliest reason for a failure or a vacuous run, and the next step.
        lacks_election: Whether the run is vacuous after a long wait in which every state line showed a follower.
        busy_node: The first node that slowed the simulation with a busy loop, or "".
        reconnecting_node: Likewise, by repeating a refused connection without a pause.
        actions: How often each named action succeeded.
        action_failures: Why each attempt at an action failed, by the action's name.
        situations, milestones: See `ReachCounter`.
        triggered: See `MilestoneStriker.counts`.
        risky_points: See `PointStriker.count_strikes`.
        idle_faults: See `FaultEffects.index_requested`.
        answered: See `TrafficCounted`.
        work: See `RunChecked`.
    """

    setup: ProgramSetup
    verdict: Verdict
    reason: str
    findings: tuple[Finding, ...]
    undecided: Finding | None = None
    fails_if_strict: bool = False
    trace_hash: str
    virtual_us: Micros
    began_us: Micros = 0
    ended_us: Micros
    turns: int
    messages: int
    cost: int
    dropped: int
    succeeded: int
    started: tuple[PlannedOperation, ...]
    cited: tuple[PlannedOperation, ...]
    related: tuple[PlannedOperation, ...] = ()
    writes: tuple[PlannedOperation, ...] = ()
    violated_us: dict[str, Micros] = {}
    has_lost_write: bool = False
    injected: tuple[ScriptLine, ...]
    script_results: tuple[LineResult, ...]
    warnings: dict[str, str]
    notes: dict[str, str]
    stalls: tuple[Stall, ...] = ()
    lost_changes: tuple[FileChange, ...] = ()
    crash_details: tuple[str, ...] = ()
    fault_points: dict[int, str] = {}
    imports: tuple[str, ...] = ()
    downtime_us: Micros = 0
    outages: tuple[ClientOutage, ...] = ()
    state_checks: tuple[str, ...] = ()
    state_gaps: dict[str, str] = {}
    unusable_code: str = ""
    invariant_mistakes: dict[str, str] = {}
    incomplete_invariants: dict[str, str] = {}
    key_notes: dict[str, str] = {}
    known_keys: frozenset[str] = frozenset()
    has_changed_leader: bool | None = None
    failovers: int = 0
    extensions: tuple[Extension, ...] = ()
    hint: str = ""
    lacks_election: bool = False
    busy_node: NodeId = ""
    reconnecting_node: NodeId = ""
    actions: dict[str, int] = {}
    action_failures: dict[str, list[str]] = {}
    situations: dict[Situation, int] = {}
    milestones: dict[str, int] = {}
    triggered: dict[tuple[str, str], int] = {}
    risky_points: dict[str, int] = {}
    idle_faults: dict[str, str] = {}
    answered: int = 0
    work: Work | None = None

    def find(self, kind: tuple[str, str]) -> Finding | None:
        """Return the finding of this kind. A vacuous run has one of the kind `(UNKNOWN, VACUOUS)`."""
        is_unrecovered = kind == (UNKNOWN, UNRECOVERED) and self.downtime_us >= RECOVERY_MAX_US
        if (kind == (UNKNOWN, VACUOUS) or is_unrecovered) and self.verdict is Verdict.VACUOUS:
            return Finding(*kind, self.reason)
        return next((each for each in (*self.findings, self.undecided) if each and each.kind == kind), None)


def name_crash(evidence: str, secrets: Sequence[str], *, is_application: bool = False) -> str:
    """Return the first words of a server's error, so that a long search can tell a rare crash from a common one."""
    if is_application:
        evidence = mask_output(evidence)
    # IDs, numbers, paths and the count in parentheses differ between runs of one bug.
    error = re.sub(r"\([^()]*\)", "", mask_passwords(evidence.partition(": ")[2], secrets))
    words = [word for word in re.findall(r"[\w/]+", error) if word.isalpha()]
    return " ".join(["crash", *words[:_CRASH_WORDS]])[:_CRASH_CHARS_MAX]


def format_hang(seed: int, finding: Finding) -> str:
    """Return the error message for a hung node, followed by its stack."""
    return "\n  ".join((f"seed {seed}, {finding.evidence}", *finding.witness))


class PrecheckFailed(UsageError):
    """A check of the server file failed before the work began."""


class RunStopped(Exception):
    """Ends a run early. The message is the reason for its unknown verdict."""

    def __init__(self, reason: str, code: str = "stopped", witness: tuple[str, ...] = ()) -> None:
        super().__init__(reason)
        self.finding = Finding(UNKNOWN, code, reason, witness)
