"""Chaos cases. The slug and seed determine the variant, the fault kind, its time and the order of victims.

Invariants:
- Consecutive seeds cycle through the fault kinds, so `len(KINDS)` seeds cover all of them for an incident.
"""

from random import Random

import msgspec

from scenarios.catalog import load_incident

# Operator commands, which the run knows about, and external signals, which it does not.
OPERATOR_FAULTS = ("crash", "pause", "isolate")
EXTERNAL_SIGNALS = ("SIGKILL", "SIGSTOP")
KINDS = (*OPERATOR_FAULTS, *EXTERNAL_SIGNALS)
_SHORTEST_MS, _LONGEST_MS = 200, 4_000
_PERMANENT_ONE_IN = 4  # one crash in this many is not followed by a restart
_DURING_SETUP_ONE_IN = 8  # one fault in this many is injected during setup


class Case(msgspec.Struct, frozen=True):
    """One fault to inject into one run.

    Attributes:
        at: The injection time, as a fraction of the run's maximum duration. Negative: before the workload starts.
        ms: The fault's duration, or 0 if it is permanent.
    """

    slug: str
    seed: int
    variant: str
    kind: str
    at: float
    ms: int

    def __str__(self) -> str:
        return f"{self.slug} {self.seed}"

    def victims(self, names: list[str]) -> list[str]:
        """Return the candidates in the order to try. The relative order of two names is independent of the others."""
        return sorted(names, key=lambda name: Random(f"{self} {name}").random())


def sample_case(slug: str, seed: int) -> Case:
    rng = Random(f"{slug} {seed}")
    kind = KINDS[(load_incident(slug).spec.scenario.number + seed) % len(KINDS)]
    # Squaring favours early times, because many runs end long before their maximum duration.
    at = -1.0 if rng.randrange(_DURING_SETUP_ONE_IN) == 0 else rng.random() ** 2
    ms = rng.randint(_SHORTEST_MS, _LONGEST_MS)
    permanent = kind in EXTERNAL_SIGNALS or (kind == "crash" and rng.randrange(_PERMANENT_ONE_IN) == 0)
    return Case(slug, seed, rng.choice(("broken", "canonical")), kind, at, 0 if permanent else ms)
