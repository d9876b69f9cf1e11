"""A drill needs `served`, but the incident's other commands run without it."""

from cluster.core.errors import UsageError
from scenarios.spec.model import IncidentSpec

# The baseline cannot supply a default: under the faults, even a correct fix may serve far less.
MISSING_SERVED = (
    "drill.served: required, or stopping the service would count as a fix; give the useful work of the fixed "
    'variant, as in served = { expression = "count history:ok", fixed = 40 }'
)


def lacks_served(spec: IncidentSpec) -> bool:
    return spec.has_drill and spec.drill.served is None


def require_served(spec: IncidentSpec) -> None:
    if lacks_served(spec):
        raise UsageError(f"{spec.slug}: {MISSING_SERVED}")
