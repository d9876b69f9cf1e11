"""The response times that earn a trainee full points.

Times are measured on the scoring clock: the drill's elapsed time, excluding pauses.
"""

import msgspec

from scenarios.drill.model.log import DrillLog

# The base targets, which `target_times` multiplies by a factor (1 at difficulty level 2 and normal speed). The others
# are in the drill's rubric.
SEVERITY_TARGET_S = 120.0
UPDATE_INTERVAL_TARGET_S = 180.0


class Targets(msgspec.Struct, frozen=True):
    """Target times in seconds on the scoring clock, counted from the first page.

    Attributes:
        ack_s: The time to acknowledge the page.
        severity_s: The time to set the incident's severity.
        update_interval_s: The longest time without a status update, from the page until recovery.
        recovery_s: The time to investigate and mitigate. Batches that start later count towards the impact.
    """

    ack_s: float
    severity_s: float
    update_interval_s: float
    recovery_s: float


def target_times(log: DrillLog) -> Targets:
    """Return the targets of a drill, adjusted for its difficulty level and for the speed at which it ran."""
    multiplier = log.target_multiplier
    return Targets(
        ack_s=log.rubric.ack_target_s * multiplier,
        severity_s=SEVERITY_TARGET_S * multiplier,
        update_interval_s=UPDATE_INTERVAL_TARGET_S * multiplier,
        recovery_s=log.rubric.recovery_target_s * multiplier,
    )
