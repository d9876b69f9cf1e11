"""`FinalSteps`: tells the trainee which of the final checks is running, and for how much longer at most."""

from math import ceil, inf

from scenarios.drill.engine.journal import Journal


class FinalSteps:
    def __init__(self, journal: Journal) -> None:
        self._journal = journal
        self._text = ""
        self._due_s = inf

    def begin(self, text: str, limit_s: float = inf) -> None:
        self._due_s = self._journal.now_s() + limit_s
        self.report(text)

    def report(self, text: str) -> None:
        """Report a part of the step that has begun."""
        self._text = text
        self._journal.announce(self.describe())

    def describe(self) -> str:
        remaining_s = self._due_s - self._journal.now_s()
        if not 0 < remaining_s < inf:
            return self._text
        return f"{self._text} (up to {ceil(remaining_s)} s)"
