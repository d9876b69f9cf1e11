"""The telemetry events that a lab's nodes and supervisor report. Screens, monitors and recordings consume them.

A *lab* is a local cluster, and its *supervisor* is the process that starts the nodes and injects faults. A *client*,
such as the dashboard, attaches to the supervisor to receive events and send commands. A node *suspects*, or *convicts*,
a peer when its failure detector marks that peer down. *Safety evidence* is input for the checks of Raft's invariants.

Recordings store each event's msgspec tag and field order, and `faultline export` writes its name and field names, so
none of these may change. If a class is renamed, the module `exported_names` keeps its old name. A renamed field keeps
its old name through `msgspec.field(name=...)`.

Invariants:
- `at_us` is the machine's monotonic clock, which all processes share, read where the event occurred.
- A `NodeEvent` is one node's local view. A `TruthEvent` is a fact that the supervisor knows, such as a fault.
- Periodic events may be dropped, and the drops are counted. Events that the safety checks depend on are never dropped
  silently: their loss is reported as `TelemetryLost`.
"""

from __future__ import annotations

from cluster.telemetry.exits import UnexpectedExit as UnexpectedExit
from cluster.telemetry.node_events import Belief as Belief
from cluster.telemetry.node_events import ClockGap as ClockGap
from cluster.telemetry.node_events import DigestReported as DigestReported
from cluster.telemetry.node_events import DiskStalled as DiskStalled
from cluster.telemetry.node_events import FaultPlanApplied as FaultPlanApplied
from cluster.telemetry.node_events import LeaderCommit as LeaderCommit
from cluster.telemetry.node_events import LogTruncated as LogTruncated
from cluster.telemetry.node_events import MembershipReported as MembershipReported
from cluster.telemetry.node_events import NodeEvent as NodeEvent
from cluster.telemetry.node_events import NodeReady as NodeReady
from cluster.telemetry.node_events import NodeState as NodeState
from cluster.telemetry.node_events import NodeWarning as NodeWarning
from cluster.telemetry.node_events import PeerProgress as PeerProgress
from cluster.telemetry.node_events import RoleReported as RoleReported
from cluster.telemetry.node_events import RumourLearned as RumourLearned
from cluster.telemetry.node_events import ShadowSuspicion as ShadowSuspicion
from cluster.telemetry.node_events import SnapshotSaved as SnapshotSaved
from cluster.telemetry.node_events import SuspicionChanged as SuspicionChanged
from cluster.telemetry.node_events import TelemetryLost as TelemetryLost
from cluster.telemetry.node_events import TermRun as TermRun
from cluster.telemetry.node_events import VoteReported as VoteReported
from cluster.telemetry.supervisor_events import ENDED_BY_CRASH as ENDED_BY_CRASH
from cluster.telemetry.supervisor_events import ENDED_WITH_LAB as ENDED_WITH_LAB
from cluster.telemetry.supervisor_events import RECORDER as RECORDER
from cluster.telemetry.supervisor_events import AckedCounted as AckedCounted
from cluster.telemetry.supervisor_events import AttachmentChanged as AttachmentChanged
from cluster.telemetry.supervisor_events import CheckStatusChanged as CheckStatusChanged
from cluster.telemetry.supervisor_events import CommandDone as CommandDone
from cluster.telemetry.supervisor_events import FaultBegan as FaultBegan
from cluster.telemetry.supervisor_events import FaultEnded as FaultEnded
from cluster.telemetry.supervisor_events import FreezeChanged as FreezeChanged
from cluster.telemetry.supervisor_events import Heartbeat as Heartbeat
from cluster.telemetry.supervisor_events import LabClosed as LabClosed
from cluster.telemetry.supervisor_events import LabKept as LabKept
from cluster.telemetry.supervisor_events import LabOpened as LabOpened
from cluster.telemetry.supervisor_events import NodeAdded as NodeAdded
from cluster.telemetry.supervisor_events import OpsCounted as OpsCounted
from cluster.telemetry.supervisor_events import PlanChanged as PlanChanged
from cluster.telemetry.supervisor_events import ProcessChanged as ProcessChanged
from cluster.telemetry.supervisor_events import TruthEvent as TruthEvent
from cluster.telemetry.supervisor_events import TuningChanged as TuningChanged
from cluster.telemetry.traffic import TrafficEvent

Event = NodeEvent | TruthEvent | TrafficEvent
