"""The result of an incident run, as `verdict.json` stores it and the user interfaces show it.

The oracle checks *coverage conditions*, such as "the lock expired during the pause", which show that the run exercised
the failure. If one is unmet, the verdict is VACUOUS.
"""

from collections import Counter
from typing import Literal

import msgspec
from msgspec.structs import force_setattr

from scenarios.records.coverage_labels import keys_to_labels
from scenarios.spec.fault_types import FAULT_NAMES

EVIDENCE_MAX = 50
Verdict = Literal["PASS", "FAIL", "VACUOUS", "ERROR"]


def variant_name(variant: str) -> str:
    """Return the display name of a variant. Specs, run directories and JSON store the fixed variant as `canonical`."""
    return "fixed" if variant == "canonical" else variant


def format_incident_number(number: int) -> str:
    """Format an incident's number as two characters. Only built-in incidents are numbered; 0 is shown as a dash."""
    return f"{number:02}" if number else "--"


def fault_name(fault_type: str) -> str:
    """Return the display name of a stored fault type, such as "partition" for "cut"."""
    return FAULT_NAMES.get(fault_type, fault_type)


class Violation(msgspec.Struct, frozen=True):
    """One violation.

    Attributes:
        rule: The name of the violated rule, such as "duplicate_charge".
        records: The locations of the records that show it, such as `ledger/payd.jsonl:12`.
        subjects: The identifiers that the violation concerns, such as an order ID, the most specific first. The
            dashboard uses them to keep the affected table row visible. If omitted, they are parsed from the start of
            `text`.
    """

    rule: str
    records: tuple[str, ...]
    text: str
    subjects: tuple[str, ...] | None = None

    def __post_init__(self) -> None:
        if self.subjects is None:
            force_setattr(self, "subjects", _parse_subjects_from_text(self.text))


def _parse_subjects_from_text(text: str) -> tuple[str, ...]:
    """Derive a violation's subjects from the start of its text, for an oracle that does not list them.

    Each word before the first ": " is a subject. Words are also split at ":" and "@". For example, the text
    "hold:sku3.u1: leaked" has the subjects "hold:sku3.u1", "hold" and "sku3.u1".
    """
    words = text.partition(": ")[0].split()
    return tuple(dict.fromkeys(part for word in words for part in (word, *word.replace("@", ":").split(":"))))


class ViolationSummary(msgspec.Struct, frozen=True):
    """The violations of a run. `count` is the total, and `evidence` holds at most the first `EVIDENCE_MAX` of them."""

    count: int
    by_rule: dict[str, int]
    evidence: tuple[Violation, ...]


class UnexpectedExit(msgspec.Struct, frozen=True):
    """A process exit that neither the spec nor the user requested.

    Attributes:
        at_ms: The time since the run started.
        how: The cause, such as "SIGKILL from outside".
        exit_code: None if a signal ended the process.
        last_output: The last lines of its output.
        by_itself: False if a signal from another process ended it.
    """

    process: str
    pid: int
    at_ms: float
    how: str
    signal: str | None
    exit_code: int | None
    last_output: tuple[str, ...] = msgspec.field(name="last_words")
    by_itself: bool

    @property
    def description(self) -> str:
        return f"{self.process} exited unexpectedly {self.at_ms / 1_000:.1f} s into the run: {self.how}"


class AlertFired(msgspec.Struct, frozen=True):
    """An alert that fired. `at_s` counts from the start of the workload, and `value` is the measured value."""

    name: str
    at_s: float
    value: float
    message: str = msgspec.field(name="says")


class FaultWarning(msgspec.Struct, frozen=True):
    """A planned fault that was not injected or affected nothing. The fields are those of a lab's warnings."""

    text: str
    code: str = "fault_without_effect"


class Stall(msgspec.Struct, frozen=True):
    """A period in which the host did not run `process`.

    Attributes:
        at_s: The time since the workload started. It is negative for a stall during startup.
        explains_verdict: Whether the stall can be the reason for a VACUOUS verdict or for missed timing bounds.
    """

    process: str
    at_s: float
    duration_s: float
    explains_verdict: bool

    @property
    def description(self) -> str:
        when = "during startup" if self.at_s < 0 else f"at {self.at_s:.1f} s"
        return f"the host stalled for {self.duration_s:.2f} s {when}"


class RepeatedRun(msgspec.Struct, frozen=True):
    """A run that was repeated at a larger time scale. Without a stall, its workload did not finish in time."""

    verdict: Verdict
    scale: float
    run_dir: str
    stall: Stall | None

    @property
    def description(self) -> str:
        cause = "the workload did not finish" if self.stall is None else self.stall.description
        return f"{self.verdict} at scale {self.scale:g}, where {cause}"


class Outcome(msgspec.Struct, frozen=True):
    """The result of a run. A field's `name=` is its key in `verdict.json`.

    Attributes:
        settings: The settings at the start of the run.
        scale: The multiplier of the incident's durations.
        coverage: Whether each coverage condition was met, by its stored key.
        error: The reason for an ERROR verdict; otherwise empty.
        manual_action_log: The user's manual actions during the run.
        write_error: Why `verdict.json` could not be written; otherwise empty. Without that file, the verdict is still
            valid but cannot be verified later.
        warnings: The faults without effect. Only a network fault without traffic also changes the verdict.
        scheduling_delays_ms: The worst scheduling delay of each process, apart from pauses and freezes.
        stall: The longest stall that can have affected the run.
        repeated_runs: The earlier attempts that this run replaces. Only the command that made them knows of them.
    """

    slug: str
    variant: str
    settings: dict[str, str] = msgspec.field(name="toggles")
    seed: int
    scale: float
    verdict: Verdict
    violations: ViolationSummary
    coverage: dict[str, bool]
    metrics: dict[str, int | float]
    duration_s: float
    run_dir: str
    error: str = msgspec.field(default="", name="why")
    manual_action_log: tuple[str, ...] = msgspec.field(default=(), name="by_hand")
    write_error: str = msgspec.field(default="", name="unwritten")
    unexpected_exits: tuple[UnexpectedExit, ...] = ()
    alerts: tuple[AlertFired, ...] = ()
    warnings: tuple[FaultWarning, ...] = ()
    scheduling_delays_ms: dict[str, float] = {}
    stall: Stall | None = None
    repeated_runs: tuple[RepeatedRun, ...] = ()

    @property
    def is_explained_by_stall(self) -> bool:
        return self.stall is not None and self.stall.explains_verdict

    def describe_stall(self) -> str:
        """Describe the stall and what it means for the verdict, or return "" if there was none."""
        if self.stall is None:
            return ""
        if self.stall.explains_verdict:
            return f"{self.stall.description}, which can explain this verdict"
        if self.verdict != "PASS" and self.violations.count:
            return f"{self.stall.description}, which does not excuse the violations"
        return self.stall.description

    def labelled_coverage(self) -> dict[str, bool]:
        """Return `coverage` with the labels that people read instead of the stored keys."""
        return keys_to_labels(self.slug, self.coverage)

    def problems(self) -> tuple[str, ...]:
        """Return messages for the run's error, a failure to store the verdict, unexpected exits, warnings and a stall.

        If a process crash ended the run, `error` already describes that crash, so it is not listed again as an exit.
        """
        exits = self.unexpected_exits
        if exits and exits[0].by_itself and self.error.startswith(f"{exits[0].process} "):
            exits = exits[1:]
        return (
            *filter(None, [self.error, self.write_error]),
            *(exit.description for exit in exits),
            *(warning.text for warning in self.warnings),
            *([self.describe_stall()] if self.stall is not None and self.verdict != "PASS" else []),
        )

    def format_manual_actions(self) -> tuple[str, ...]:
        """Return the manual actions for display, with repeats collapsed into a count."""
        actions = (
            fault_name(fault_type) + space + target
            for fault_type, space, target in (action.partition(" ") for action in self.manual_action_log)
        )
        return tuple(f"{action} ×{times}" if times > 1 else action for action, times in Counter(actions).items())


def outcome_without_run(
    slug: str, variant: str, settings: dict[str, str], seed: int, scale: float, error: str
) -> Outcome:
    """Return the ERROR outcome of a run whose servers were unusable. It has no directory and no records."""
    return Outcome(
        slug=slug,
        variant=variant,
        settings=settings,
        seed=seed,
        scale=scale,
        verdict="ERROR",
        violations=ViolationSummary(0, {}, ()),
        coverage={},
        metrics={},
        duration_s=0.0,
        run_dir="",
        error=error,
    )
