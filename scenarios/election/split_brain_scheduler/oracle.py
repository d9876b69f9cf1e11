"""Oracle: check the mailer's ledger for email that was sent twice, never sent, or not in the workload.

Coverage: the network was partitioned, s1 was paused for longer than the lock TTL, another scheduler led meanwhile, and
s1 sent its pending request after resuming. With Redis, two leaders must have been active at once, unless a replica must
acknowledge the lock, in which case neither side may get it. With Raft and fencing, the mailer must have rejected s1's
late request.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.check.once import repeats
from scenarios.records import Evidence, Judgement, Line, Params, Records

OLD_LEADER = "s1"


def judge(records: Records, params: Params) -> Judgement:
    """Check that every scheduled email was sent exactly once."""
    jobs = records.truth()["workload"]
    ledger = records.ledger("mailer")
    delivered = [line for line in ledger if line["kind"] == "delivered"]
    rejected = [line for line in ledger if line["kind"] == "rejected"]
    fix_checks: dict[str, bool] = {}
    coverage = {
        "s1 was paused for longer than the lock TTL": _longest_pause_ms(records)
        > float(params.toggles["ttl_ms"]) * params.scale,
        "the network was partitioned": any(
            line["do"] == "cut" and line["phase"] == "landed" for line in records.faults()
        ),
    }
    if params.toggles["lock"] == "raft" or params.toggles["replication"] == "async":
        coverage["another scheduler sent email while s1 was paused"] = bool(_sent_during_pause(records, delivered))
    if params.toggles["stop"] == "before_execute":
        coverage["s1 sent a request after it resumed"] = bool(records.sent_after_pause(OLD_LEADER))
    if params.toggles["lock"] == "redis" and params.toggles["replication"] == "async":
        coverage["two leaders were active at the same time"] = _interleaved(delivered)
    if (params.toggles["lock"], params.toggles["fencing"], params.toggles["stop"]) == ("raft", "on", "before_execute"):
        fix_checks["the mailer rejected s1's request after the pause"] = any(
            line["caller"] == OLD_LEADER for line in rejected
        )
    all_done = records.all_done()
    violations = (*_duplicate_mails(delivered), *_missed(jobs, delivered, all_done=all_done))
    callers = {line["caller"] for line in delivered}
    metrics: dict[str, int | float] = {
        "mails": sum(line["last"] - line["first"] + 1 for line in delivered),
        "rejections": len(rejected),
        "callers": len(callers),
        "pause_ms": round(_longest_pause_ms(records), 1),
    }
    return Judgement(violations, coverage, metrics, cured=fix_checks, finished={"all schedulers finished": all_done})


def _duplicate_mails(delivered: list[Line]) -> list[Evidence]:
    """Return one violation for each repeated email to the same recipient."""
    mails = ((key, line) for line in delivered for key in _mails(line))
    return [
        Evidence(
            "mailed_twice",
            (first.where, duplicate.where),
            f"{key}: sent by {first['caller']} with token {first['token']}, "
            f"and again by {duplicate['caller']} with token {duplicate['token']}",
            subjects=(str(key.slot),),
        )
        for (key, first), (_, duplicate) in repeats(mails, lambda mail: mail[0])
    ]


class _Mail(NamedTuple):
    job: str
    slot: int
    recipient: int

    def __str__(self) -> str:
        return f"{self.job}@{self.slot} to {self.recipient}"


def _mails(line: Line) -> list[_Mail]:
    return [_Mail(line["job"], line["slot"], recipient) for recipient in range(line["first"], line["last"] + 1)]


def _missed(jobs: list[dict[str, object]], delivered: list[Line], *, all_done: bool) -> list[Evidence]:
    """Return violations for unexpected email and, once the schedulers have finished (`all_done`), for missing email."""
    planned = [
        _Mail(str(job["job"]), int(str(job["slot"])), recipient)
        for job in jobs
        for recipient in range(1, int(str(job["batches"])) * int(str(job["recipients"])) + 1)
    ]
    sent = dict.fromkeys(key for line in delivered for key in _mails(line))
    missing = [key for key in dict.fromkeys(planned) if key not in sent]
    expected = set(planned)
    unexpected = [key for key in sent if key not in expected]
    missed = [
        Evidence("never_mailed", ("truth.json",), f"{key}: never sent", subjects=(str(key.slot),))
        for key in missing
        if all_done
    ]
    extra = [
        Evidence("strange_mail", ("ledger/mailer.jsonl",), f"{key}: not in the workload", subjects=(str(key.slot),))
        for key in unexpected
    ]
    return [*missed, *extra]


def _pauses_of_old_leader(records: Records) -> list[tuple[int, int]]:
    return [(pause.from_ns, pause.until_ns) for pause in records.pauses(OLD_LEADER) if pause.until_ns is not None]


def _longest_pause_ms(records: Records) -> float:
    return max(((until - since) / 1e6 for since, until in _pauses_of_old_leader(records)), default=0.0)


def _sent_during_pause(records: Records, delivered: list[Line]) -> list[Line]:
    return [
        line
        for line in delivered
        if line["caller"] != OLD_LEADER and any(a < line["mono_ns"] < b for a, b in _pauses_of_old_leader(records))
    ]


def _interleaved(delivered: list[Line]) -> bool:
    """Return whether senders alternated (A, B, A), which consecutive leader terms do not produce."""
    # Ignore s1: it sends once when it resumes, regardless of the current leader.
    callers = [line["caller"] for line in delivered if line["caller"] != OLD_LEADER]
    changes = [caller for i, caller in enumerate(callers) if i == 0 or callers[i - 1] != caller]
    return len(changes) > len(set(changes))
