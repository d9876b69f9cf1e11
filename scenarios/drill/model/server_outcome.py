"""What a server drill records besides its batches and actions. Times are seconds since the drill started."""

from typing import Literal

import msgspec


class DataLoss(msgspec.Struct, frozen=True):
    """`count` acknowledged writes that disappeared between `after_s` and `before_s`."""

    count: int
    after_s: float
    before_s: float
    is_from_cause: bool = False


class Harm(msgspec.Struct, frozen=True, kw_only=True):
    """Data that the trainee has lost, or access that the trainee has opened.

    Attributes:
        store: The name of the listing that reads the servers.
        subject: The table or the keys, or else the login.
        unit: What `deleted` and `overwritten` count. An element is part of a Redis key, such as a list.
        is_lower_bound: Whether a few more may have been deleted.
        rights: What the login has gained, such as "DELETE on table cards".
        after_s, before_s: The period in which it happened. None stands for the end of the drill.
    """

    kind: Literal["data", "access"]
    store: str
    subject: str
    unit: Literal["", "row", "key", "element"] = ""
    deleted: int = 0
    overwritten: int = 0
    is_lower_bound: bool = False
    rights: str = ""
    after_s: float = 0.0
    before_s: float | None = None


class Outage(msgspec.Struct, frozen=True):
    """A period from one failed request to another without a long pause, or from a probe's failure to its success.

    Attributes:
        slow: How many of the `failed` requests succeeded, but too late. 0 before format 10.
    """

    began_s: float
    ended_s: float
    failed: int
    slow: int = 0


class AddedOutage(msgspec.Struct, frozen=True):
    """Errors that began with the responder's `command`. `downtime_s` is the length of an equally bad total outage."""

    began_s: float
    ended_s: float
    failed: int
    downtime_s: float
    command: str


class Damage(msgspec.Struct, frozen=True):
    """A health check that failed at the end, with the last line of its output. `is_loss` if it has found lost data."""

    check: str
    problem: str
    evidence: str
    is_loss: bool = False


class FailoverResult(msgspec.Struct, frozen=True, kw_only=True):
    """What happened when faultline killed the primary `server` at the end.

    Attributes:
        orders: The number of orders before the failover.
        unread: How many of them were not read again before the time limit.
        error: Why the service stayed down; "" if it came back.
    """

    server: str
    orders: int
    lost: int = 0
    unread: int = 0
    error: str = ""
    duration_s: float = 0.0

    @property
    def has_failed(self) -> bool:
        return bool(self.lost or self.error)


class Inspection(msgspec.Struct, frozen=True):
    """The state in which the trainee left the cluster. `checks` names the health checks that ran."""

    checks: tuple[str, ...] = ()
    damage: tuple[Damage, ...] = ()
    failover: FailoverResult | None = None


class TrialResult(msgspec.Struct, frozen=True, kw_only=True):
    """What happened when faultline repeated the incident's trigger, after the drill.

    Attributes:
        trigger: What was repeated, as a noun phrase such as "a 4 s stall".
        verdict: "unknown" if the trigger could not run, or if the host may have caused the failures.
        finding: What the service did, such as "the service recovered in 2 s", or why the verdict is unknown.
    """

    trigger: str
    verdict: Literal["passed", "failed", "unknown"]
    finding: str


class Leftover(msgspec.Struct, frozen=True):
    """A change that was still in place at the end. At most one of each kind is charged.

    Attributes:
        text: A clause such as "app 5.13 was innocent, and is still rolled back".
        is_charged: Whether the change was needless, and costs points.
    """

    kind: Literal["release", "setting", "primary", "server"]
    text: str
    is_charged: bool = False


class Diagnostic(msgspec.Struct, frozen=True, kw_only=True):
    """A command that helps to find the cause, what to notice in its output, and a regular expression for that."""

    command: str
    notice: str
    expect: str


class ApplicationFinding(msgspec.Struct, frozen=True, kw_only=True):
    """A failed check of a team's own application.

    Attributes:
        evidence: The first line that the check printed.
        story: The requests that led to it.
        doubts: Why it may not be a bug.
    """

    check: str
    evidence: str
    story: tuple[str, ...] = ()
    doubts: tuple[str, ...] = ()


class ApplicationOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """The results of an application's own checks, none of which is scored. `unchecked` names those without a result.

    Attributes:
        simulated: What faultline did in place of the cause's releases. This and the following need format 12.
        internal_failures: How many requests failed on each route between the programs, since the injection.
    """

    passed: tuple[str, ...] = ()
    findings: tuple[ApplicationFinding, ...] = ()
    unchecked: tuple[str, ...] = ()
    skipped_reason: str = ""
    simulated: str = ""
    internal_failures: dict[str, int] = {}


class ServerOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """The measurements of a server drill, and the repairs with which the reports compare the trainee's.

    Attributes:
        source: The value of `--servers`.
        acknowledged: The number of acknowledged writes.
        unverified: How many of them the final audit could not read.
        is_cause_gone: The result of the cause's check and trial at the end; None if there is no result.
        cause_finding: What the check found, if it failed.
        diagnostics, repair, other_repair, wrong_repair: Commands, which are only displayed.
        alert, alert_periods: The probe alert by which the cause pages, if any, and when it fired.
        inspection: None if the drill stopped early, and in format 5.
        detail_candidates: The possible answers to the detail question; empty in format 5.
        added_outages: Empty before format 7.
        first_recovery_s: When the first streak of clean batches began, if any. None before format 7.
        cause_code, family: The `--cause` and `--family` that repeat the drill, if it needs them. Empty before format 8.
        trial: None if the cause has no trial, or if it did not run.
        leftovers: The charged ones come first. None if the drill stopped early, and before format 9.
        sent_by_second, failed_by_second: The number of requests that began in each second, and of those that failed or
            were slow. Empty before format 9.
        reverted: The incident's changes that were undone. This and the following are empty before format 10,
            except for a caveat that `report.migrations` adds.
        comparison_caveats: What the comparison behind `leftovers` could not establish, such as a listing that failed.
        alert_peak: The finding of the alert's probe that has the highest figure, if its findings have figures.
        own_causes: If the causes file extends a shipped drill, the causes that it defines itself.
        has_listings: False if the causes file says nothing about what to compare.
        application: Set only in a drill on a team's own application. This and `params` need format 11.
        params: The values of `--param`, with any passwords masked.
        harms: None if no store was searched for harm, and before format 12.
        harm_doubts: What that search could not verify, and why.
        own_failure: How a team's own application failed without any fault, if that may have cost the trainee points.
        cause_removal_s: In such an application, from the start of the last run of the cause's check that failed to the
            end of the next run. None if no run failed, or none passed after it.
    """

    source: str
    outages: tuple[Outage, ...] = ()
    acknowledged: int = 0
    unverified: int = 0
    losses: tuple[DataLoss, ...] = ()
    is_cause_gone: bool | None = None
    repair: tuple[str, ...] = ()
    wrong_repair: tuple[str, ...] = ()
    why_wrong: str = ""
    cause_finding: str = ""
    other_repair: tuple[str, ...] = ()
    alert: str = ""
    alert_periods: tuple[Outage, ...] = ()
    inspection: Inspection | None = None
    detail_candidates: tuple[tuple[str, ...], ...] = ()
    added_outages: tuple[AddedOutage, ...] = ()
    first_recovery_s: float | None = None
    diagnostics: tuple[Diagnostic, ...] = ()
    cause_code: str = ""
    family: str = ""
    trial: TrialResult | None = None
    leftovers: tuple[Leftover, ...] | None = None
    sent_by_second: tuple[int, ...] = ()
    failed_by_second: tuple[int, ...] = ()
    reverted: tuple[str, ...] = ()
    comparison_caveats: tuple[str, ...] = ()
    alert_peak: str = ""
    own_causes: tuple[str, ...] = ()
    has_listings: bool = True
    application: ApplicationOutcome | None = None
    params: dict[str, str] = {}
    harms: tuple[Harm, ...] | None = None
    harm_doubts: tuple[str, ...] = ()
    own_failure: str = ""
    cause_removal_s: tuple[float, float] | None = None

    @property
    def unscored_changes(self) -> list[str]:
        return [leftover.text for leftover in self.leftovers or () if not leftover.is_charged]

    @property
    def incident_periods(self) -> tuple[Outage, ...]:
        return (*self.outages, *self.alert_periods)

    def is_in_outage(self, at_s: float) -> bool:
        return any(period.began_s <= at_s <= period.ended_s for period in self.incident_periods)

    @property
    def is_damaged(self) -> bool:
        """Whether a health check or the failover test failed, or some orders could not be read."""
        if self.inspection is None:
            return False
        failover = self.inspection.failover
        return bool(self.unverified or self.inspection.damage or (failover is not None and failover.has_failed))

    @property
    def added_downtime_s(self) -> float:
        return sum(outage.downtime_s for outage in self.added_outages)

    @property
    def lost_by_trainee(self) -> int:
        return sum(loss.count for loss in self.losses if not loss.is_from_cause)

    @property
    def lossy_damage(self) -> list[Damage]:
        return [damage for damage in self.inspection.damage if damage.is_loss] if self.inspection else []

    @property
    def has_lost_data(self) -> bool:
        return bool(self.lost_by_trainee or self.lossy_damage) or any(harm.kind == "data" for harm in self.harms or ())

    @property
    def has_opened_access(self) -> bool:
        return any(harm.kind == "access" for harm in self.harms or ())

    @property
    def _has_flaw(self) -> bool:
        return self.has_lost_data or self.has_opened_access or self.is_damaged

    @property
    def is_repair_unverified(self) -> bool:
        """Whether the trial or the search for harm had no result, and no other check found a flaw."""
        if self._has_flaw:
            return False
        if self.is_cause_gone is None:
            return self.trial is not None
        return self.is_cause_gone and bool(self.harm_doubts)

    @property
    def is_safely_repaired(self) -> bool:
        return bool(self.is_cause_gone) and not self._has_flaw and not self.harm_doubts
