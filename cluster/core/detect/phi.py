"""Computes the failure detector's suspicion level φ, and how long a node may be silent before it is marked down.

φ says how unlikely a silence is for a healthy node: φ = 3 means a probability of 10⁻³. The node is convicted when φ
reaches a threshold.

The probability is estimated from the mean (`mean_us`) and standard deviation (`std_us`) of past heartbeat intervals.
The `form` argument selects the algorithm:
- "normal" assumes a normal distribution (Hayashibara 2004, §IV-C), and tolerates an extra silence of `pause_us`.
- "akka" is Akka's logistic approximation of "normal".
- "cassandra" assumes an exponential distribution, as Cassandra does.
- "timeout" ignores the past intervals, and convicts after the fixed `timeout_us`.

Invariant: φ is finite, non-negative and non-decreasing in the silence, even for extreme inputs.
"""

from collections.abc import Callable
from functools import lru_cache
from math import erfc, exp, log, log1p, pi, sqrt

from cluster.core.types import Micros

DETECTORS = ("akka", "normal", "cassandra", "timeout")
PHI_TENTHS_MAX = 999
# A *score* is a normalized silence, such as silence / mean. The functions `akka`, `normal` and `cassandra` map it to φ.
# Scores are stored as integers, multiplied by this factor.
SCORE_UNIT = 10_000
_SCORE_MAX = 1_000.0
_LN10 = log(10)
# Above this, erfc approaches the smallest float, and its asymptotic series is accurate to ten digits.
_ERFC_DIRECT_MAX = 25.0


def akka(y: float) -> float:
    """Return φ by the logistic approximation, for `y` = (silence − mean − pause) / standard deviation."""
    y = max(-_SCORE_MAX, min(_SCORE_MAX, y))
    x = y * (1.5976 + 0.070566 * y * y)
    # −log₁₀(e/(1+e)) with e = exp(−x), rearranged to avoid overflow and loss of precision.
    softplus = x + log1p(exp(-x)) if x > 0 else log1p(exp(max(x, -745.0)))
    return softplus / _LN10


def normal(y: float) -> float:
    """Return φ by the exact normal tail, for `y` = (silence − mean − pause) / standard deviation."""
    z = max(-_SCORE_MAX, min(_SCORE_MAX, y)) / sqrt(2)
    if z <= _ERFC_DIRECT_MAX:
        return max(0.0, -log(erfc(z) / 2) / _LN10)
    inverse = 1 / (2 * z * z)
    series = 1 - inverse + 3 * inverse**2 - 15 * inverse**3
    return (z * z + log(2 * z * sqrt(pi)) - log(series)) / _LN10


def cassandra(ratio: float) -> float:
    """Return φ by the exponential tail, for `ratio` = silence / mean."""
    return max(0.0, ratio) / _LN10


PHI_FUNCTIONS: dict[str, Callable[[float], float]] = {"akka": akka, "normal": normal, "cassandra": cassandra}


@lru_cache(maxsize=64)
def score_for_threshold(form: str, threshold: float) -> int:
    """Return the smallest score, multiplied by `SCORE_UNIT`, at which the algorithm `form` reaches `threshold`."""
    phi = PHI_FUNCTIONS[form]
    low = -10 * SCORE_UNIT
    high = int(_SCORE_MAX) * SCORE_UNIT
    while low < high:
        middle = (low + high) // 2
        if phi(middle / SCORE_UNIT) >= threshold:
            high = middle
        else:
            low = middle + 1
    return low


def silence_limit_us(
    form: str, threshold: float, mean_us: Micros, std_us: Micros, pause_us: Micros, timeout_us: Micros
) -> Micros:
    """Return the silence after which the algorithm `form` convicts a node. The result is at least 1 µs."""
    return silence_limits_us(threshold, mean_us, std_us, pause_us, timeout_us)[DETECTORS.index(form)]


def silence_limits_us(
    threshold: float, mean_us: Micros, std_us: Micros, pause_us: Micros, timeout_us: Micros
) -> list[Micros]:
    """Return the silence after which each algorithm convicts, in the order of `DETECTORS`."""
    # This runs on every heartbeat. The threshold is converted once to rounded scores, and the rest is integer
    # arithmetic. Differences between math libraries can thus change the displayed φ, but not a conviction.
    akka_score, normal_score, cassandra_score = _scores_for_threshold(threshold)
    learned_us = mean_us + pause_us
    return [
        max(1, learned_us - (-std_us * akka_score // SCORE_UNIT)),
        max(1, learned_us - (-std_us * normal_score // SCORE_UNIT)),
        max(1, -(-mean_us * cassandra_score // SCORE_UNIT)),
        max(1, timeout_us),
    ]


@lru_cache(maxsize=64)
def _scores_for_threshold(threshold: float) -> tuple[int, int, int]:
    return (
        score_for_threshold("akka", threshold),
        score_for_threshold("normal", threshold),
        score_for_threshold("cassandra", threshold),
    )


def phi_tenths(
    form: str,
    threshold: float,
    silence_us: Micros,
    mean_us: Micros,
    std_us: Micros,
    pause_us: Micros,
    timeout_us: Micros,
) -> int:
    """Return φ in tenths (0 to 999), for display and traces. `std_us` must be at least 1."""
    if form == "timeout":
        # A timeout has no φ. For display, it rises linearly and reaches the threshold when the timeout expires.
        tenths = int(threshold * 10) * silence_us // max(1, timeout_us)
    elif form == "cassandra":
        tenths = int(cassandra(silence_us / max(1, mean_us)) * 10)
    else:
        tenths = int(PHI_FUNCTIONS[form]((silence_us - mean_us - pause_us) / std_us) * 10)
    return max(0, min(PHI_TENTHS_MAX, tenths))
