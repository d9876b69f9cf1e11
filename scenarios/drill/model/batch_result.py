"""The result of a batch in a drill."""

import msgspec

from cluster.text.phrases import format_count
from scenarios.drill.model.ground_truth import GroundTruth

CANNOT_SLOW_DOWN = "the host is busy, and the drill cannot slow down; stop other programs"

SERVED_MIN = 0.9  # a batch is `clean` only if it completes at least this share of the expected work


class BatchResult(msgspec.Struct, frozen=True):
    """The result of a completed batch. Times are seconds since the drill started.

    Attributes:
        affected: Whether the incident affected the batch.
        settings: The settings that the batch ran with.
        evidence_files: Prefixes of the log files that show the root cause.
        served: The completed work, from 0 to 1, relative to what the service completes with the incident fixed.
        truth: The facts that the trainee's answers are scored against. They stay hidden until the drill ends.
        host_overloaded: The host was overloaded, so the result is invalid whatever the verdict.
        scale: The time scale of the run; 0 if an earlier release saved the drill.
        began_ns: `began_s` on the clock of the run's records, the first of which can be seconds later; 0 if unknown.
        is_outage_edge: Its failures are few enough for the objective, but an outage begins or ends with them.
    """

    number: int
    affected: bool = msgspec.field(name="struck")
    began_s: float
    ended_s: float
    verdict: str
    violations: int
    settings: dict[str, str] = msgspec.field(name="toggles")
    run_dir: str
    evidence_files: tuple[str, ...] = msgspec.field(default=(), name="shown_by")
    served: float = 1.0
    host_overloaded: bool = msgspec.field(default=False, name="busy")
    truth: GroundTruth = GroundTruth()
    scale: float = 0.0
    began_ns: int = 0
    is_outage_edge: bool = False

    @property
    def clean(self) -> bool:
        """Whether the batch had no violations and completed enough work."""
        return self.served >= SERVED_MIN and self.has_no_violations

    @property
    def unserved_share(self) -> float:
        """The share of the expected work that is missing, or 0 for a shortfall that `SERVED_MIN` tolerates."""
        return 0.0 if self.served >= SERVED_MIN else 1 - self.served

    @property
    def has_no_violations(self) -> bool:
        """Whether the incident's checker found nothing wrong, however little work the batch completed."""
        # An inconclusive (VACUOUS) run counts too: a successful mitigation can prevent the failure from being triggered
        # at all.
        return self.verdict == "PASS" or (self.verdict == "VACUOUS" and not self.violations)

    @property
    def invalid(self) -> bool:
        """Whether the result says nothing about the incident, so that the batch is not scored."""
        is_failed_baseline = not self.affected and not self.clean
        return self.host_overloaded or self.verdict == "ERROR" or is_failed_baseline


def describe_batch(batch: BatchResult) -> str:
    """Describe the result of a batch in a few words."""
    if batch.host_overloaded:
        return "not scored (host overloaded)"
    if batch.invalid:
        return "not scored (no valid result)"
    if batch.truth.alert and not batch.violations:
        return f"{batch.truth.alert} firing"
    if batch.violations or batch.clean:
        return format_count(batch.violations, "violation") if batch.violations else "clean"
    return f"no violations, but {format_low_share(batch.served)} of requests served"


def format_low_share(share: float) -> str:
    """Return "only 40%", or a plain "0%"."""
    percent = f"{share:.0%}"
    return percent if percent == "0%" else f"only {percent}"


def describe_scale_change(before: float, after: float) -> str:
    """Return the notice that the drill's time scale has changed."""
    if after > before:
        return f"the drill slowed down from time scale {before:g} to {after:g}, because of the load on the host"
    return f"the drill sped up from time scale {before:g} to {after:g}, because the load on the host fell"
