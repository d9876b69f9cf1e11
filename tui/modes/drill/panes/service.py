"""The SERVICE dialog of the on-call console: the service's components and their dependencies."""

from scenarios.drill.trainee.overview import describe_component
from tui.modes.drill.view import DrillView
from tui.state import Row, Span
from tui.widgets.drawing.spans import wrap_to_rows

PARAGRAPH_LINES_MAX = 8
NO_COMPONENTS = "The service is starting. Its components appear here in a few seconds."


def rows_per_paragraph(view: DrillView, width: int) -> list[list[Row]]:
    """Render the description of the service, and then each component with the components that it calls."""
    service = view.service
    description: list[Row] = [(Span(f" {service.name}", "title"),)]
    for text in filter(None, (service.summary, view.objective and f"Objective: {view.objective}.")):
        description += wrap_to_rows(text, width - 2, "text", " ", lines_max=PARAGRAPH_LINES_MAX)
    if not service.components:
        description += [(), *wrap_to_rows(NO_COMPONENTS, width - 2, "dim", " ")]
    result = [[*description, ()]]
    for component in service.components:
        calls = f" → {', '.join(component.calls)}" if component.calls else ""
        result.append(
            [
                *wrap_to_rows(calls.strip(), width - 2, "text", f" {component.name} ", "accent"),
                *wrap_to_rows(describe_component(component), width - 2, "dim", "   ", lines_max=PARAGRAPH_LINES_MAX),
            ]
        )
    return result
