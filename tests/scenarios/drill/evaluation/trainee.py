"""The interface through which a strategy plays a drill, whether simulated or real."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import suppress

from cluster.core.errors import UsageError
from scenarios.drill.model.actions import DrillAction, parse_action
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import LAB, Plan
from scenarios.drill.model.questions import Question
from scenarios.drill.model.recovery import clean_streak_start_s
from scenarios.spec.model import IncidentSpec


class DrillEnded(Exception):
    """The drill ran out of batches while the strategy was waiting."""


class Trainee(ABC):
    """A trainee who has just been paged. `script` collects the commands as a drill script."""

    def __init__(self, spec: IncidentSpec, plan: Plan) -> None:
        self.spec = spec
        self.plan = plan
        self.is_lab = spec.slug == LAB
        self.script: list[str] = []

    def enter(self, *lines: str) -> None:
        """Type commands. A rejected command has no effect, as at the console."""
        for line in lines:
            self.script.append(f"at {self.since_page_s:.0f} {line}")
            action = parse_action(line, self.spec, self.plan.choices)
            with suppress(UsageError):
                self.perform(action)

    async def observe_next_batch(self) -> bool:
        """Wait for a batch that starts from now on to finish, and return whether it was clean."""
        asked_s = self.now_s
        while not self.affected or self.affected[-1].began_s < asked_s:
            await self.sleep(1)
        return self.affected[-1].clean

    @property
    def affected(self) -> list[BatchResult]:
        return [batch for batch in self.batches if batch.affected and not batch.invalid]

    @property
    def recovered(self) -> bool:
        return clean_streak_start_s(self.affected) is not None

    @property
    @abstractmethod
    def batches(self) -> Sequence[BatchResult]:
        """The completed batches."""

    @property
    @abstractmethod
    def open_questions(self) -> Sequence[Question]: ...

    @property
    @abstractmethod
    def settings(self) -> Mapping[str, str]: ...

    @property
    @abstractmethod
    def now_s(self) -> float:
        """The time on the clock of `batches`."""

    @property
    @abstractmethod
    def since_page_s(self) -> float:
        """The time since the page, at time scale 1."""

    @abstractmethod
    def perform(self, action: DrillAction) -> None:
        """Perform an action, or raise `UsageError`."""

    @abstractmethod
    async def sleep(self, seconds: float) -> None:
        """Let time pass. Raise `DrillEnded` if the drill is over."""
