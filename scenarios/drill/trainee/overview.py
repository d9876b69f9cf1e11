"""Describes a drill's service to the trainee: its components, their dependencies and the meaning of each severity.

Invariant: the overview lists only processes that have run, so that it does not reveal what a mitigation would add.
"""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from cluster.text.phrases import join_words
from scenarios.drill.trainee.observations import BatchObservation
from scenarios.spec.drill import Component, ServiceOverview

# The severity policy. The severity that an incident's spec gives must follow from it.
SEVERITIES = {
    1: (
        "Critical: the service or all its writes are down or stalled, acknowledged data is lost, or customers are "
        "wrongly charged, left unpaid, exposed to fraud or not given what they bought"
    ),
    2: (
        "Major: the service is up, but some requests are rejected, slow, repeated, stale or over a limit, "
        "or the company loses money or stock"
    ),
    3: "Minor: no customer notices; only internal reports, background jobs or redundancy are affected",
}


def format_severities(severities: Sequence[int]) -> str:
    """Return `SEV2`, `SEV1 or SEV2` or `SEV1, SEV2 or SEV3`."""
    return join_words([f"SEV{severity}" for severity in severities], "or")


def describe_service(service: ServiceOverview | None, observations: Iterable[BatchObservation]) -> ServiceOverview:
    """Return the overview `service`, limited to the processes that have run.

    `service` comes from the incident spec, and `observations` holds what the trainee can see of each batch. Observed
    processes that the spec does not describe are listed last.
    """
    running = tuple(dict.fromkeys(process.name for batch in observations for process in batch.processes))
    service = service or ServiceOverview(name="Service")
    deployed = {
        component.name: component
        for component in service.components
        if not component.processes or any(name in running for name in component.processes)
    }
    components = [
        replace(
            component,
            processes=tuple(name for name in component.processes if name in running),
            calls=tuple(name for name in component.calls if name in deployed),
        )
        for component in deployed.values()
    ]
    described = {name for component in components for name in component.processes}
    if others := tuple(name for name in running if name not in described):
        components.append(Component(name="other" if components else "processes", processes=others))
    return replace(service, components=tuple(components))


def describe_component(component: Component) -> str:
    """Format a component's role and processes, such as `charges orders (w1, w2)`. Long lists are abbreviated."""
    names = component.processes
    processes = f"{names[0]} to {names[-1]}" if len(names) > 6 and component.role else ", ".join(names)
    return f"{component.role} ({processes})" if component.role and processes else component.role or processes
