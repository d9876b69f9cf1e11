"""The workload and the metamorphic test cases of the idempotency-key-collision incident.

Workload: 20 users with two or three payments each.

The cases vary the idempotency key.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

USER_COUNT = 20
USERS_WITH_TWO_RENTS = 5
RENT_CENTS = 900_00
UTILITIES_CENTS = 60_00
LOST_RESPONSES = 6  # responses that the incident drops after the charge


def workload(rng: random.Random) -> list[dict[str, Any]]:
    """Return each user's payments in order. A user's two rent payments differ only in `entity`, the apartment."""
    intents = [intent for user in range(1, USER_COUNT + 1) for intent in _build_payments(user, rng)]
    numbers = rng.sample(range(1_000, 10_000), len(intents))
    return [{"id": f"i-{number}", **intent} for number, intent in zip(numbers, intents, strict=True)]


def _build_payments(user_number: int, rng: random.Random) -> list[dict[str, Any]]:
    common = {"user": f"u-{user_number:02}", "batch": "b-17"}
    flats = [rng.randrange(100, 500), rng.randrange(500, 900)]
    rents = [
        {
            **common,
            "op": "rent",
            "entity": f"flat-{flat}",
            "cents": RENT_CENTS,
            "recipient": f"landlord-{user_number:02}",
        }
        for flat in flats[: 2 if user_number <= USERS_WITH_TWO_RENTS else 1]
    ]
    utilities = {
        **common,
        "op": "utilities",
        "entity": f"meter-{rng.randrange(1_000, 9_999)}",
        "cents": UTILITIES_CENTS,
        "recipient": "city",
    }
    return [rents[0], utilities, *rents[1:]]


# Each case overrides some of the settings that reproduce the incident. A case with base="canonical" starts from the
# settings that fix the incident instead.
METAMORPHIC = (
    MetamorphicCase(
        name="key from user, amount and recipient",
        overrides={"key": "user+amount+recipient"},
        expect="FAIL",
        min_violations=USERS_WITH_TWO_RENTS,
        why=(
            "two distinct payments with the same amount and recipient share a key; "
            "the key must also identify the purchased item"
        ),
    ),
    MetamorphicCase(
        name="request fingerprints with one key per user",
        overrides={"fingerprint": "on"},
        expect="FAIL",
        min_violations=USER_COUNT + USERS_WITH_TWO_RENTS,
        why=(
            "the server rejects 20 payments that reuse a key, but still silently drops 5 "
            "payments that are identical to an earlier request"
        ),
    ),
    MetamorphicCase(
        name="per-payment key only",
        overrides={"key": "user+op+entity"},
        expect="PASS",
        why="a unique key per payment is enough; request fingerprints merely detect key reuse sooner",
    ),
    MetamorphicCase(
        name="no server-side deduplication",
        base="canonical",
        overrides={"server_idem": "off"},
        expect="FAIL",
        min_violations=LOST_RESPONSES,
        why="no payment is lost, but every retried payment is charged twice",
    ),
    MetamorphicCase(
        name="key TTL too short",
        base="canonical",
        overrides={"key_ttl_ms": "50"},
        expect="FAIL",
        min_violations=LOST_RESPONSES,
        why="the retry arrives after 700 ms, when its idempotency key has already expired",
    ),
)
