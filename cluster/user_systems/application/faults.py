"""`FaultHistory`: when a run's faults began and ended, and what they can excuse."""

from collections.abc import Callable
from typing import Final

from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.events import FaultBegan, FaultEnded

NEMESIS: Final = "nemesis"  # the `FaultBegan.by` of a random fault
AFTERMATH_US: Final[Micros] = 6 * SECOND  # a request that a fault has lost can time out this long after the fault
# These can damage what earlier requests have stored, so they test something even after the last request.
DAMAGING_VERBS: Final = frozenset(("crash", "power", "stop", "wipe", "disk", "action"))
RESTARTING_VERBS: Final = ("crash", "power", "stop")


class FaultHistory:
    """`to_lab_us` converts the time of an event to lab time, in which a freeze takes no time.

    Attributes:
        verbs: Those of all faults so far.
        first_us: When the first fault began, in lab time, or 0.
        healed_us: When a fault ended last, in lab time, or 0.
        longest_us: The length of the longest fault that has ended.
        action_targets: The nodes for which a command of the user's has run.
        durability_targets: The nodes whose stored data the user has tested with a fault of their own choice.
    """

    def __init__(self, to_lab_us: Callable[[Micros], Micros] = int) -> None:
        self.to_lab_us = to_lab_us
        self._began_us: dict[int, Micros] = {}  # of the active faults, by ID
        self.verbs: set[str] = set()
        self.are_all_random = True
        self.first_us: Micros = 0
        self.healed_us: Micros = 0
        self.longest_us: Micros = 0
        self.action_targets: set[NodeId] = set()
        self.durability_targets: set[NodeId] = set()

    def handle_event(self, event: FaultBegan | FaultEnded) -> None:
        at_us = self.to_lab_us(event.at_us)
        if isinstance(event, FaultEnded):
            if event.id in self._began_us:
                self.healed_us = at_us
                self.longest_us = max(self.longest_us, at_us - self._began_us.pop(event.id))
        elif event.kind != "every":  # only the faults that it injects count
            self._began_us[event.id] = at_us
            self.first_us = self.first_us or at_us
            self.verbs.add(event.kind)
            self.are_all_random &= event.by == NEMESIS
            if event.kind == "action":
                self.action_targets.update(event.targets)
            if event.kind in DAMAGING_VERBS and event.by != NEMESIS:
                self.durability_targets.update(event.targets)

    def __contains__(self, fault_id: int) -> bool:
        return fault_id in self._began_us

    @property
    def has_begun(self) -> bool:
        return bool(self.verbs)

    @property
    def is_active(self) -> bool:
        return bool(self._began_us)

    def is_calm_since(self, at_us: Micros) -> bool:
        """Return whether no fault has been active from this time on."""
        return not self.is_active and self.to_lab_us(at_us) >= self.healed_us

    def is_after(self, at_us: Micros) -> bool:
        """Return whether there were faults, and all of them had ended by this time."""
        return self.has_begun and self.is_calm_since(at_us)

    def is_recent(self, at_us: Micros) -> bool:
        """Return whether a fault can explain an error at this time or later."""
        if self.is_active:
            return True
        return self.has_begun and self.to_lab_us(at_us) < self.healed_us + AFTERMATH_US
