"""What a caller and the starter, the keeper and the branches send each other."""

from collections import Counter
from typing import NamedTuple

from cluster.telemetry.events import Event
from cluster.telemetry.history.history_line import HistoryLine
from cluster.user_systems.application.habits import Key
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.run.outcome import ProgramOutcome
from cluster.user_systems.sim.setup import ProgramSetup


class Start(NamedTuple):
    """The first message. Unless it `continues`, the starter's own run ends at the snapshot."""

    launcher: Launcher
    setup: ProgramSetup
    continues: bool


class Branch(NamedTuple):
    """A request for a run from the snapshot. With a `goal`, it is a control run, and the response is its habits."""

    setup: ProgramSetup
    goal: Counter[Key] | None = None


class Result(NamedTuple):
    """A finished run.

    Attributes:
        start_hash: Identifies the trace up to the snapshot.
        obstacle: Why there can be no further branches, or "". It completes "because …".
    """

    outcome: ProgramOutcome
    items: list[Event | HistoryLine]
    start_hash: str
    obstacle: str
