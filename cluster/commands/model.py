"""`Command`, the union of all operator command types, and its categories, such as `Fault` and `TimeCommand`.

Each command type is declared with its verb in `cluster.commands.verbs`, and re-exported here.
"""

from __future__ import annotations

from cluster.commands.targets import Links, Targets
from cluster.commands.verbs.data import Get, Put, Workload
from cluster.commands.verbs.debugging import Messages
from cluster.commands.verbs.incident import Arm, DropResponse, HoldResponse, Type
from cluster.commands.verbs.keep import Keep
from cluster.commands.verbs.lab_time import Freeze, Pace, PaceStep, RunTo, Thaw
from cluster.commands.verbs.machine import Disk, Drift, Skew
from cluster.commands.verbs.membership import Add, Remove, Replace, Rumour, Transfer
from cluster.commands.verbs.network import (
    Isolate,
    Latency,
    Partition,
    RandomLinkFault,
    Reject,
    ShapedPartition,
    Throttle,
)
from cluster.commands.verbs.processes import Crash, Pause, Restart, Resume, Wipe
from cluster.commands.verbs.repair import Heal, Reset, Undo
from cluster.commands.verbs.scripting import Every, Expect
from cluster.commands.verbs.settings import SetSetting, Tune
from cluster.core.types import Micros

# The default duration of a fault. It is long enough for a demo, and short enough that a forgotten fault ends.
LEASE_DEFAULT_US: Micros = 600_000_000
PAUSE_DEFAULT_US: Micros = 10_000_000  # a pause models a GC or a stalled VM, which are short

Fault = (
    Partition | ShapedPartition | Isolate | Pause | Crash | Latency | RandomLinkFault | Throttle | Skew | Drift | Disk
)
MembershipCommand = Add | Remove | Replace
IncidentCommand = DropResponse | HoldResponse | Arm | Type  # only in an incident run
TimeCommand = Freeze | Thaw | RunTo | Pace | PaceStep  # control the lab clock
Leased = Fault | Every  # stay active until they expire or are healed
ScriptingCommand = Every | Expect  # only in a lab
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
    | MembershipCommand
    | Put
    | Get
    | Workload
    | Rumour
    | SetSetting
    | Tune
    | IncidentCommand
    | ScriptingCommand
)


def lasting(command: Leased) -> Micros:
    """Return how long a command stays active unless it is healed.

    A fault always has a limit. An `every` command without `for` has none, and the result is then 0.
    """
    if command.for_us or isinstance(command, Every):
        return command.for_us
    return PAUSE_DEFAULT_US if isinstance(command, Pause) else LEASE_DEFAULT_US


__all__ = [
    "Add",
    "Arm",
    "Command",
    "Crash",
    "Disk",
    "Drift",
    "DropResponse",
    "Every",
    "Expect",
    "Fault",
    "Freeze",
    "Get",
    "Heal",
    "HoldResponse",
    "IncidentCommand",
    "Isolate",
    "Keep",
    "Latency",
    "Leased",
    "Links",
    "MembershipCommand",
    "Messages",
    "Pace",
    "PaceStep",
    "Partition",
    "Pause",
    "Put",
    "RandomLinkFault",
    "Reject",
    "Remove",
    "Replace",
    "Reset",
    "Restart",
    "Resume",
    "Rumour",
    "RunTo",
    "ScriptingCommand",
    "SetSetting",
    "ShapedPartition",
    "Skew",
    "Targets",
    "Thaw",
    "Throttle",
    "Transfer",
    "Tune",
    "Type",
    "Undo",
    "Wipe",
    "Workload",
    "lasting",
]
