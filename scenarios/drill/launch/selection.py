"""Selects the incident and the cause for a blind drill, in which both are hidden until the debrief.

The choice follows the spaced repetition schedule in `report.practice`: an incident is due again some days
after its last drill.

Invariant: without a drill history, the seed alone determines the incident. An instructor can therefore give several
trainees the same drill by sharing a seed, without revealing the incident's name. Installing additional incidents does
not change the selection (see `SEEDED_SLUGS`).
"""

import random
from collections.abc import Sequence
from itertools import count
from zlib import crc32

from cluster.core.errors import UsageError
from scenarios.drill.report.practice import next_due_incident
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.spec.causes import cause_names
from scenarios.spec.model import IncidentSpec

SEED_COUNT = 2**32
# The incidents that a seed selects from, in order. Any change would give every shared seed a different drill.
SEEDED_SLUGS = (
    "split-brain-scheduler",
    "stale-lock-holder",
    "lock-leak-crash",
    "election-storm",
    "2pc-in-doubt",
    "saga-no-compensation",
    "double-refund",
    "gc-false-positive",
    "seed-bootstrap",
    "local-quorum-divergence",
    "stale-config-read",
    "one-quorum-stale",
    "retry-double-charge",
    "outbox-double-publish",
    "bloom-skips-urls",
    "idempotency-key-collision",
    "rate-limit-bypass",
    "token-bucket-burst",
    "cms-collateral",
    "hll-bad-merge",
    "lww-lost-update",
    "pn-counter-oversell",
    "ot-divergence",
    "gossip-storm",
)


def seeded_specs(specs: Sequence[IncidentSpec]) -> list[IncidentSpec]:
    """Return the incidents that a seed selects from. Raise `UsageError` if `specs` lacks any of them."""
    by_slug = {spec.slug: spec for spec in specs}
    if missing := [slug for slug in SEEDED_SLUGS if slug not in by_slug]:
        raise UsageError(
            f"cannot select a drill by seed: the built-in incident {missing[0]} is missing or invalid; "
            "name an incident, or reinstall faultline"
        )
    return [by_slug[slug] for slug in SEEDED_SLUGS]


def pick_incident(
    specs: Sequence[IncidentSpec], seed: int, drills: Sequence[SavedDrill] = (), now_s: float = 0.0
) -> IncidentSpec:
    """Pick an incident from the seed. With past `drills`, prefer incidents that are due at the Unix time `now_s`."""
    return next_due_incident(specs, drills, now_s, crc32(str(seed).encode()))


def pick_cause(spec: IncidentSpec, seed: int, drills: Sequence[SavedDrill] = ()) -> str:
    """Pick one of the incident's causes from the seed.

    Avoid the cause of the incident's latest drill in `drills`, unless that would leave no doubt about the next one.
    """
    names = cause_names(spec)
    past = [drill.log.plan.root_cause_id for drill in drills if drill.log.plan.slug == spec.slug]
    others = [name for name in names if name not in past[-1:]]
    return random.Random(f"{seed}/{spec.slug}/cause").choice(others if len(others) > 1 else names)


def find_seed(slug: str, specs: Sequence[IncidentSpec], first_seed: int) -> int:
    """Return the first seed, counting from `first_seed`, that picks the incident `slug` from `specs`.

    Raise `UsageError` if no seed selects it.
    """
    if slug not in SEEDED_SLUGS:
        raise UsageError(
            f"cannot invite a trainee to {slug}: an instructor can preselect only a built-in incident; have the "
            "trainee start the drill, then use --join instructor without an incident"
        )
    seeded = seeded_specs(specs)
    return next(
        seed % SEED_COUNT for seed in count(first_seed) if pick_incident(seeded, seed % SEED_COUNT).slug == slug
    )


def filter_by_family(specs: Sequence[IncidentSpec], query: str) -> list[IncidentSpec]:
    """Return the incidents of the one family whose name contains `query`. Raise `UsageError` if not exactly one."""
    families = dict.fromkeys(spec.scenario.family for spec in specs)
    matches = [family for family in families if query.strip() and query.strip().lower() in family.lower()]
    if len(matches) != 1:
        found = f"{query!r} matches {len(matches)} families" if matches else f"unknown family {query!r}"
        raise UsageError(f"--family: {found} (choose from: {'; '.join(families)})")
    return [spec for spec in specs if spec.scenario.family == matches[0]]
