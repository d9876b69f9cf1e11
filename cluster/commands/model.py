"""`Command`, the union of all operator command types, and its categories, such as `Fault` and `TimeCommand`.

Each command type is declared in `cluster.commands.verbs`, and re-exported here.
"""

from cluster.commands.targets import Links, Targets
from cluster.commands.verbs.data import Get, Put, Workload
from cluster.commands.verbs.debugging import Messages
from cluster.commands.verbs.incident import ArmFailpoint, DropResponse, HoldResponse, TypeInEditor
from cluster.commands.verbs.keep import Keep
from cluster.commands.verbs.lab_time import Freeze, RunTo, SetPace, StepPace, Thaw
from cluster.commands.verbs.machine import Disk, Drift, Skew
from cluster.commands.verbs.membership import Add, Forget, Remove, Replace, Rumour, Timeout, Transfer
from cluster.commands.verbs.network import Latency, LinkCommand, RandomLinkFault, Throttle, Truncate
from cluster.commands.verbs.partitions import Blackhole, Isolate, Partition, Refuse, Reject, ShapedPartition
from cluster.commands.verbs.processes import (
    Action,
    Crash,
    DelayResponse,
    LoseConnection,
    LoseRequest,
    LoseResponse,
    Pause,
    Power,
    Restart,
    Resume,
    Stop,
    Wipe,
)
from cluster.commands.verbs.repair import Heal, Reset, Undo
from cluster.commands.verbs.scripting import Expect, Repeat
from cluster.commands.verbs.settings import SetAtNodes, SetSetting, Tune
from cluster.commands.verbs.zones import PlaceClients, SetRoundTrip
from cluster.core.types import Micros

# The default duration of a fault. It is long enough for a demo, and short enough that a forgotten fault ends.
FAULT_DEFAULT_US: Micros = 600_000_000
PAUSE_DEFAULT_US: Micros = 10_000_000  # a pause models a GC or a stalled VM, which are short

Fault = (
    Partition
    | ShapedPartition
    | Isolate
    | Pause
    | Crash
    | DelayResponse
    | LinkCommand
    | Refuse
    | Skew
    | Drift
    | Disk
    | Action
)
SelectiveFault = Partition | Latency | Throttle | Truncate  # the faults that can have a `Selection`
Aimable = Pause | Crash | LoseResponse | DelayResponse  # with `after`, they wait for a request of an application
MembershipCommand = Add | Remove | Replace
IncidentCommand = DropResponse | HoldResponse | ArmFailpoint | TypeInEditor  # only in an incident run
TimeCommand = Freeze | Thaw | RunTo | SetPace | StepPace  # control the lab clock
ExpiringCommand = Fault | Repeat  # stay active until they expire or are healed
ScriptingCommand = Repeat | Expect  # only in a lab
Command = (
    Fault
    | Restart
    | Resume
    | Wipe
    | LoseResponse
    | Heal
    | Undo
    | TimeCommand
    | Keep
    | Messages
    | Reset
    | Transfer
    | Timeout
    | MembershipCommand
    | Forget
    | Put
    | Get
    | Workload
    | Rumour
    | SetSetting
    | SetAtNodes
    | SetRoundTrip
    | PlaceClients
    | Tune
    | IncidentCommand
    | ScriptingCommand
)


def active_duration_us(command: ExpiringCommand) -> Micros:
    """Return how long a command stays active unless it is healed.

    The user sets the duration with a clause such as `for 3s`. Without that clause, a fault has a default duration, and
    a `Repeat` (the `every` command) never expires. The result is 0 for a command that never expires.
    """
    if command.for_us or isinstance(command, Repeat):
        return command.for_us
    return PAUSE_DEFAULT_US if isinstance(command, Pause | DelayResponse) else FAULT_DEFAULT_US


Repair = Heal | Undo | Resume | Restart  # end faults
FaultChange = Fault | Repair

__all__ = [
    "Action",
    "Add",
    "Aimable",
    "ArmFailpoint",
    "Blackhole",
    "Command",
    "Crash",
    "DelayResponse",
    "Disk",
    "Drift",
    "DropResponse",
    "Expect",
    "ExpiringCommand",
    "Fault",
    "FaultChange",
    "Forget",
    "Freeze",
    "Get",
    "Heal",
    "HoldResponse",
    "IncidentCommand",
    "Isolate",
    "Keep",
    "Latency",
    "LinkCommand",
    "Links",
    "LoseConnection",
    "LoseRequest",
    "LoseResponse",
    "MembershipCommand",
    "Messages",
    "Partition",
    "Pause",
    "PlaceClients",
    "Power",
    "Put",
    "RandomLinkFault",
    "Refuse",
    "Reject",
    "Remove",
    "Repair",
    "Repeat",
    "Replace",
    "Reset",
    "Restart",
    "Resume",
    "Rumour",
    "RunTo",
    "ScriptingCommand",
    "SelectiveFault",
    "SetAtNodes",
    "SetPace",
    "SetRoundTrip",
    "SetSetting",
    "ShapedPartition",
    "Skew",
    "StepPace",
    "Stop",
    "Targets",
    "Thaw",
    "Throttle",
    "Timeout",
    "Transfer",
    "Truncate",
    "Tune",
    "TypeInEditor",
    "Undo",
    "Wipe",
    "Workload",
    "active_duration_us",
]
