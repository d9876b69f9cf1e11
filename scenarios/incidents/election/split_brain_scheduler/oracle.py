"""Oracle: check that every scheduled email was sent exactly once, and that no other email was sent.

Five schedulers, s1 to s5, compete for a leader lock, and the leader sends email through the mailer. The first leader,
s1, is paused and ends up on the minority side of the partition. The oracle reads the mailer's log, which has one
record, called a delivery, for each batch of email.

Coverage (required for a conclusive run): the network was partitioned, and s1 was paused for longer than the lock's TTL.
Depending on the settings, `judge` also requires signs of the failure itself, such as two leaders being active at once.
"""

from typing import NamedTuple

from cluster.check.once import repeats
from scenarios.records import Line, OracleResult, Records, RunParams, Violation

OLD_LEADER = "s1"


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that every scheduled email was sent exactly once."""
    jobs = records.generated_input()["workload"]
    ledger = records.ledger("mailer")
    delivered = [line for line in ledger if line["kind"] == "delivered"]
    rejected = [line for line in ledger if line["kind"] == "rejected"]
    fix_checks: dict[str, bool] = {}
    coverage = {
        "s1 was paused for longer than the lock TTL": _longest_pause_ms(records)
        > float(params.settings["ttl_ms"]) * params.scale,
        "the network was partitioned": any(
            line["do"] == "cut" and line["phase"] == "landed" for line in records.fault_log()
        ),
    }
    # A takeover is not required if the lock is in Redis with synchronous replication.
    if params.settings["lock"] == "raft" or params.settings["replication"] == "async":
        coverage["another scheduler sent email while s1 was paused"] = bool(
            _deliveries_during_pause(records, delivered)
        )
    # With this setting, s1 is paused just before it runs a job.
    if params.settings["stop"] == "before_execute":
        coverage["s1 sent a request after it resumed"] = bool(records.sent_after_pause(OLD_LEADER))
    if params.settings["lock"] == "redis" and params.settings["replication"] == "async":
        coverage["two leaders were active at the same time"] = _senders_alternated(delivered)
    # The fix is a lock in Raft plus fencing tokens. A run with the fix passes only if the fencing was exercised.
    if (params.settings["lock"], params.settings["fencing"], params.settings["stop"]) == (
        "raft",
        "on",
        "before_execute",
    ):
        fix_checks["the mailer rejected s1's request after the pause"] = any(
            line["caller"] == OLD_LEADER for line in rejected
        )
    all_done = records.all_clients_finished()
    violations = (
        *_find_duplicate_emails(delivered),
        *_find_missing_and_unexpected(jobs, delivered, schedulers_finished=all_done),
    )
    callers = {line["caller"] for line in delivered}
    metrics: dict[str, int | float] = {
        "mails": sum(line["last"] - line["first"] + 1 for line in delivered),
        "rejections": len(rejected),
        "callers": len(callers),
        "pause_ms": round(_longest_pause_ms(records), 1),
    }
    return OracleResult(violations, coverage, metrics, fixed=fix_checks, finished={"all schedulers finished": all_done})


def _find_duplicate_emails(deliveries: list[Line]) -> list[Violation]:
    """Return one violation for each repeated email to the same recipient."""
    emails = ((key, line) for line in deliveries for key in _emails_in_batch(line))
    return [
        Violation(
            "mailed_twice",
            (first.where, duplicate.where),
            f"{key}: sent by {first['caller']} with token {first['token']}, "
            f"and again by {duplicate['caller']} with token {duplicate['token']}",
            subjects=(str(key.slot),),
        )
        for (key, first), (_, duplicate) in repeats(emails, lambda email: email[0])
    ]


class _Email(NamedTuple):
    """The identity of one email: its job, the job's time slot, and its recipient."""

    job: str
    slot: int
    recipient: int

    def __str__(self) -> str:
        return f"{self.job}@{self.slot} to {self.recipient}"


def _emails_in_batch(delivery: Line) -> list[_Email]:
    return [
        _Email(delivery["job"], delivery["slot"], recipient)
        for recipient in range(delivery["first"], delivery["last"] + 1)
    ]


def _find_missing_and_unexpected(
    jobs: list[dict[str, object]], deliveries: list[Line], *, schedulers_finished: bool
) -> list[Violation]:
    """Return violations for unexpected email and, once the schedulers have finished, for missing email."""
    planned = [
        _Email(str(job["job"]), int(str(job["slot"])), recipient)
        for job in jobs
        for recipient in range(1, int(str(job["batches"])) * int(str(job["recipients"])) + 1)
    ]
    sent = dict.fromkeys(key for line in deliveries for key in _emails_in_batch(line))
    missing = [key for key in dict.fromkeys(planned) if key not in sent]
    expected = set(planned)
    unexpected = [key for key in sent if key not in expected]
    # Jobs run in order. An email was skipped if a later one was sent; otherwise the schedulers ran out of time.
    last_slot = max((key.slot for key in sent), default=0)
    missed = [
        Violation("never_mailed", ("truth.json",), f"{key}: never sent", subjects=(str(key.slot),))
        if key.slot < last_slot
        else Violation("overdue", ("truth.json",), f"{key}: not sent by the end", subjects=(str(key.slot),))
        for key in missing
        if schedulers_finished
    ]
    extra = [
        Violation(
            "strange_mail", ("ledger/mailer.jsonl",), f"{key}: sent, but never scheduled", subjects=(str(key.slot),)
        )
        for key in unexpected
    ]
    return [*missed, *extra]


def _pauses_of_old_leader(records: Records) -> list[tuple[int, int]]:
    """Return the start and end, in nanoseconds, of each completed pause of s1."""
    return [(pause.from_ns, pause.until_ns) for pause in records.pauses(OLD_LEADER) if pause.until_ns is not None]


def _longest_pause_ms(records: Records) -> float:
    return max(((until - since) / 1e6 for since, until in _pauses_of_old_leader(records)), default=0.0)


def _deliveries_during_pause(records: Records, deliveries: list[Line]) -> list[Line]:
    """Return the deliveries that other schedulers requested while s1 was paused."""
    return [
        line
        for line in deliveries
        if line["caller"] != OLD_LEADER
        and any(start_ns < line["mono_ns"] < end_ns for start_ns, end_ns in _pauses_of_old_leader(records))
    ]


def _senders_alternated(deliveries: list[Line]) -> bool:
    """Return whether two schedulers other than s1 sent email in the order A, B, A, so both led at once."""
    # Ignore s1: it sends once when it resumes, regardless of the current leader.
    callers = [line["caller"] for line in deliveries if line["caller"] != OLD_LEADER]
    sender_sequence = [caller for i, caller in enumerate(callers) if i == 0 or callers[i - 1] != caller]
    return len(sender_sequence) > len(set(sender_sequence))
