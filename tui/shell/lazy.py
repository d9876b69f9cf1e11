"""What a dashboard loads when somebody wants it, and not before its first picture: the runs of incidents need a fifth of our modules."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from tui.modes.incidents.view import IncidentView

if TYPE_CHECKING:
    from tui.modes.incidents.runs import IncidentRuns, Settings


class WhenNeeded:
    """Stands for what `make()` returns, which is called when something of it is asked for."""

    def __init__(self, make: Callable[[], object]) -> None:
        self._make = make

    def __getattr__(self, name: str) -> Any:
        return getattr(self._make(), name)


def made_incident_runs(
    runs: Path, changed: Callable[[IncidentView], None], say: Callable[[str, bool], None], settings: Settings | None
) -> IncidentRuns:
    from tui.modes.incidents.runs import IncidentRuns, Settings

    return IncidentRuns(runs, changed, say, settings or Settings())
