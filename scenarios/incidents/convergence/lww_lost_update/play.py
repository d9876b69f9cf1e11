"""The workload and the metamorphic test cases of the lww-lost-update incident.

Workload: 50 users. Two regions, Europe and America, update each user's profile. Europe first sets the email address
while America sets the phone number. Later, both set the email address (see `region.py`).

The cases vary the clocks, the use of conditional updates, and whether conflicts are resolved per profile or per field.
"""

import random
from typing import Any

from scenarios.metamorphic import MetamorphicCase

USERS = 50


def workload(rng: random.Random) -> list[dict[str, Any]]:
    return [{"user": f"user-{number:03d}"} for number in rng.sample(range(1_000), USERS)]


# Each case overrides some of the settings that reproduce the incident (the "broken" variant).
METAMORPHIC = (
    MetamorphicCase(
        name="per-field columns with skewed clocks",
        overrides={"granularity": "column"},
        expect="FAIL",
        min_violations=50,
        why=(
            "separate columns preserve both concurrent updates, "
            "but the European region's later email update has a lower timestamp and is lost"
        ),
    ),
    MetamorphicCase(
        name="per-field columns with hybrid logical clocks",
        overrides={"granularity": "column", "clock": "hlc"},
        expect="PASS",
        why="a hybrid logical clock advances past every timestamp that it reads, even if the wall clock is behind",
    ),
    MetamorphicCase(
        name="one timestamp per profile, with synchronized clocks",
        overrides={"clock": "ntp"},
        expect="FAIL",
        min_violations=50,
        why="one of two concurrent writes to a profile is discarded even with accurate clocks",
    ),
    MetamorphicCase(
        name="one timestamp per profile, with conditional email updates",
        overrides={"cas": "email"},
        expect="PASS",
        why=(
            "no update is lost, but only because the phone update arrives before the email update is written; a "
            "later phone update would overwrite the new email address"
        ),
    ),
    MetamorphicCase(
        name="per-field columns with conditional email updates",
        overrides={"granularity": "column", "cas": "email"},
        expect="PASS",
        why="a conditional update always gets a higher timestamp than the value it replaces",
    ),
    MetamorphicCase(
        name="America's clock behind",
        overrides={"america": "behind"},
        expect="FAIL",
        min_violations=50,
        why=(
            "the European region's writes now have the higher timestamps, so its email updates are kept and the "
            "American region's phone updates are lost"
        ),
    ),
)
