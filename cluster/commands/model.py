"""Every command there is, in one closed union. Each is declared with its verb, in `cluster.commands.verbs`."""

from __future__ import annotations

from cluster.commands.targets import Links, Targets
from cluster.commands.verbs.data import Get, Put, Workload
from cluster.commands.verbs.debugging import Messages
from cluster.commands.verbs.drill import Every, Expect
from cluster.commands.verbs.group import Add, Remove, Replace, Rumour, Transfer
from cluster.commands.verbs.keep import Keep
from cluster.commands.verbs.lab_time import Freeze, Pace, PaceStep, RunTo, Thaw
from cluster.commands.verbs.machine import Disk, Drift, Skew
from cluster.commands.verbs.network import Cut, CutShape, Isolate, Slow, Spoil, Throttle
from cluster.commands.verbs.of_runs import Arm, DropResponse, HoldResponse, Type
from cluster.commands.verbs.processes import Crash, Pause, Restart, Resume, Wipe
from cluster.commands.verbs.repair import Heal, Reset, Undo
from cluster.commands.verbs.settings import SetToggle
from cluster.core.types import Micros

# A fault that nobody ends ends by itself: long enough for a talk, short enough not to outlive the operator's memory.
LEASE_DEFAULT_US: Micros = 600_000_000
PAUSE_DEFAULT_US: Micros = 10_000_000  # a pause stands for a GC or a stalled VM, and those are short

Fault = Cut | CutShape | Isolate | Pause | Crash | Slow | Spoil | Throttle | Skew | Drift | Disk
GroupCommand = Add | Remove | Replace
RunCommand = DropResponse | HoldResponse | Arm | Type  # of an incident's run alone
TimeCommand = Freeze | Thaw | RunTo | Pace | PaceStep  # of the time of a whole lab
Leased = Fault | Every  # what is in force until it ends
DrillCommand = Every | Expect  # of a lab alone: what makes a script a drill
Command = (
    Fault
    | Restart
    | Resume
    | Wipe
    | Heal
    | Undo
    | TimeCommand
    | Keep
    | Messages
    | Reset
    | Transfer
    | GroupCommand
    | Put
    | Get
    | Workload
    | Rumour
    | SetToggle
    | RunCommand
    | DrillCommand
)


def lasting(command: Leased) -> Micros:
    """How long it is to last when nobody ends it earlier; 0: as long as there is a lab."""
    if command.for_us or isinstance(command, Every):
        return command.for_us
    return PAUSE_DEFAULT_US if isinstance(command, Pause) else LEASE_DEFAULT_US


__all__ = [
    "Add",
    "Arm",
    "Command",
    "Crash",
    "Cut",
    "CutShape",
    "Disk",
    "Drift",
    "DrillCommand",
    "DropResponse",
    "Every",
    "Expect",
    "Fault",
    "Freeze",
    "Get",
    "GroupCommand",
    "Heal",
    "HoldResponse",
    "Isolate",
    "Keep",
    "Leased",
    "Links",
    "Messages",
    "Pace",
    "PaceStep",
    "Pause",
    "Put",
    "Remove",
    "Replace",
    "Reset",
    "Restart",
    "Resume",
    "Rumour",
    "RunCommand",
    "RunTo",
    "SetToggle",
    "Skew",
    "Slow",
    "Spoil",
    "Targets",
    "Thaw",
    "Throttle",
    "Transfer",
    "Type",
    "Undo",
    "Wipe",
    "Workload",
    "lasting",
]
