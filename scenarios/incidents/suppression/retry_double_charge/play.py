"""The workload and the metamorphic test cases of the retry-double-charge incident.

Workload: 40 payments.

The cases remove one part of the idempotency fix at a time.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

PAYMENT_COUNT = 40
LOST_RESPONSES = 10  # responses that the incident drops after the charge
OVERLAPPING_RETRIES = 5  # payments that are delayed until their retry overlaps the first attempt


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return one payment per customer, with its amount in cents.

    The payments that the incident delays are among the first eight, so they complete before the run ends.
    """
    amounts = [rng.randrange(100, 100_000) for _ in range(PAYMENT_COUNT)]
    customers = rng.sample(range(1_000, 10_000), PAYMENT_COUNT)
    return [
        {"id": f"p-{number:02}", "cents": cents, "customer": f"customer-{customer}"}
        for number, (cents, customer) in enumerate(zip(amounts, customers, strict=True), 1)
    ]


# Each case overrides some of the incident's broken settings. With base="canonical", it starts from the fixed settings.
METAMORPHIC = (
    MetamorphicCase(
        name="client key without server deduplication",
        overrides={"client_key": "per_payment"},
        expect="FAIL",
        min_violations=LOST_RESPONSES + OVERLAPPING_RETRIES,
        why="an idempotency key has no effect unless the server checks it",
    ),
    MetamorphicCase(
        name="server deduplication without a client key",
        overrides={"server_idem": "on", "store": "same_txn", "concurrent": "lock"},
        expect="FAIL",
        min_violations=LOST_RESPONSES + OVERLAPPING_RETRIES,
        why="without an idempotency key, the server treats a retry as a new payment",
    ),
    MetamorphicCase(
        name="new key for each attempt",
        base="canonical",
        overrides={"client_key": "per_attempt"},
        expect="FAIL",
        min_violations=LOST_RESPONSES + OVERLAPPING_RETRIES,
        why="each retry has a new idempotency key, so the server treats it as a new payment",
    ),
    MetamorphicCase(
        name="check then insert",
        base="canonical",
        overrides={"concurrent": "check_then_insert"},
        expect="FAIL",
        min_violations=OVERLAPPING_RETRIES,
        why=(
            "five payments are retried while their first attempt is still in progress, so neither attempt finds a "
            "stored result"
        ),
    ),
    MetamorphicCase(
        name="unique constraint in the charge's transaction",
        base="canonical",
        overrides={"concurrent": "unique_key"},
        expect="PASS",
        why="the retry violates the unique constraint on the key, which rolls back the duplicate charge",
    ),
    MetamorphicCase(
        name="unique constraint in a separate transaction",
        base="canonical",
        overrides={"concurrent": "unique_key", "store": "separate"},
        expect="FAIL",
        min_violations=OVERLAPPING_RETRIES,
        why="the retry violates the unique constraint on the key, but the duplicate charge is already committed",
    ),
    MetamorphicCase(
        name="no retries",
        overrides={"retries": "0"},
        expect="FAIL",
        min_violations=LOST_RESPONSES + OVERLAPPING_RETRIES,
        why="no customer is charged twice, but the outcome of 15 payments is unknown",
    ),
    MetamorphicCase(
        name="crash with results stored in Redis",
        base="canonical",
        overrides={"store": "redis", "crash": "after_effect"},
        expect="FAIL",
        min_violations=1,
        why=(
            "the charge commits but its result is not stored, because the database and Redis do not share a transaction"
        ),
    ),
    MetamorphicCase(
        name="crash with results stored in a separate transaction",
        base="canonical",
        overrides={"store": "separate", "crash": "after_effect"},
        expect="FAIL",
        min_violations=1,
        why="using the same database is not enough; the charge and its result must commit together",
    ),
    MetamorphicCase(
        name="crash with results stored in the charge's transaction",
        base="canonical",
        overrides={"crash": "after_effect"},
        expect="PASS",
        why="every committed charge has a stored result that survives the restart",
    ),
)
