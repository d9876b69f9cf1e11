"""The workload and the metamorphic test cases of the split-brain-scheduler incident.

Workload: one email per second and a newsletter.

The cases vary the lock store and fencing.

The cases show that neither a consensus lock nor fencing is sufficient alone, and that a new leader must also check what
was already sent.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

PERIODIC_JOB_COUNT = 19
NEWSLETTER_SLOT = 11
NEWSLETTER_BATCHES = 20
RECIPIENTS_PER_BATCH = 100


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return the jobs, each with the one-second slot in which it is due. Only the newsletter's name is random."""
    periodic_jobs = [
        {"job": "tick", "slot": slot, "batches": 1, "recipients": 1} for slot in range(1, PERIODIC_JOB_COUNT + 1)
    ]
    return [
        *periodic_jobs,
        {
            "job": f"newsletter-{rng.randint(10, 99)}",
            "slot": NEWSLETTER_SLOT,
            "batches": NEWSLETTER_BATCHES,
            "recipients": RECIPIENTS_PER_BATCH,
        },
    ]


# Each case starts from the settings that reproduce the incident.
METAMORPHIC = (
    MetamorphicCase(
        name="Raft lock without fencing",
        overrides={"lock": "raft"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the lock has one holder at a time, but the old leader resumes and sends its pending email without "
            "rechecking the lock"
        ),
    ),
    MetamorphicCase(
        name="fencing with Redis tokens",
        overrides={"fencing": "on"},
        expect="FAIL",
        min_violations=NEWSLETTER_BATCHES * RECIPIENTS_PER_BATCH,
        why=(
            "both Redis primaries increment the token from the same value, so the two leaders get equal tokens "
            "and neither is rejected"
        ),
    ),
    MetamorphicCase(
        name="Redis lock with WAIT 1",
        overrides={"replication": "wait1"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the newsletter is delayed because no new leader is elected during the partition; "
            "the old leader still causes one duplicate email"
        ),
    ),
    MetamorphicCase(
        name="longer lock TTL",
        overrides={"ttl_ms": "6000"},
        expect="FAIL",
        min_violations=NEWSLETTER_BATCHES * RECIPIENTS_PER_BATCH,
        why="a longer TTL delays the split brain but does not prevent it",
    ),
    MetamorphicCase(
        name="phi accrual failure detector",
        overrides={"detector": "phi"},
        expect="FAIL",
        min_violations=NEWSLETTER_BATCHES * RECIPIENTS_PER_BATCH,
        why="no failure detector can distinguish a crashed primary from a partitioned one",
    ),
    MetamorphicCase(
        name="Raft lock and fencing, without checking what was sent",
        overrides={"lock": "raft", "fencing": "on", "stop": "before_record"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the old leader sends an email without recording it, so the new leader sends it again; fencing accepts "
            "the duplicate because the new token is higher"
        ),
    ),
    MetamorphicCase(
        name="Raft lock and fencing, checking what was sent",
        overrides={"lock": "raft", "fencing": "on", "fence_on_acquire": "on", "stop": "before_record"},
        expect="PASS",
        why=(
            "the new leader skips emails that were already sent, and the mailer rejects the old leader's token once "
            "the new token is registered"
        ),
    ),
)
