"""`Event`, the union of all telemetry events. Screens, invariant monitors and recordings consume them.

Events have three sources, each with a module in `event_types`: nodes (`node_events`), the supervisor
(`supervisor_events`), and the router that carries the traffic of user-supplied nodes (`traffic`). The first two kinds
are re-exported here.

Invariants:
- `at_us` is the machine's monotonic clock, which all processes share, read where the event occurred.
- Periodic events may be dropped, and the drops are counted. The loss of an event that a safety check depends on is
  reported as `TelemetryLost`.
- Recordings store an event's tag and field order, so neither may change.
- `faultline export` writes class and field names, so its output must survive a rename. Keep a class's old name in
  `exported_names`, and a field's old name in `msgspec.field(name=...)`.
"""

from cluster.telemetry.event_types.exits import UnexpectedExit as UnexpectedExit
from cluster.telemetry.event_types.node_events import ClockGap as ClockGap
from cluster.telemetry.event_types.node_events import DigestReported as DigestReported
from cluster.telemetry.event_types.node_events import DiskStalled as DiskStalled
from cluster.telemetry.event_types.node_events import FaultPlanApplied as FaultPlanApplied
from cluster.telemetry.event_types.node_events import LeaderCommit as LeaderCommit
from cluster.telemetry.event_types.node_events import LogTruncated as LogTruncated
from cluster.telemetry.event_types.node_events import MembershipReported as MembershipReported
from cluster.telemetry.event_types.node_events import NodeEvent as NodeEvent
from cluster.telemetry.event_types.node_events import NodeReady as NodeReady
from cluster.telemetry.event_types.node_events import NodeState as NodeState
from cluster.telemetry.event_types.node_events import NodeWarning as NodeWarning
from cluster.telemetry.event_types.node_events import Opinion as Opinion
from cluster.telemetry.event_types.node_events import OpinionsReported as OpinionsReported
from cluster.telemetry.event_types.node_events import PeerProgress as PeerProgress
from cluster.telemetry.event_types.node_events import PeerState as PeerState
from cluster.telemetry.event_types.node_events import PeerStatus as PeerStatus
from cluster.telemetry.event_types.node_events import ProcessDelayed as ProcessDelayed
from cluster.telemetry.event_types.node_events import RoleReported as RoleReported
from cluster.telemetry.event_types.node_events import RumourLearned as RumourLearned
from cluster.telemetry.event_types.node_events import ShadowSuspicion as ShadowSuspicion
from cluster.telemetry.event_types.node_events import SnapshotSaved as SnapshotSaved
from cluster.telemetry.event_types.node_events import SuspicionChanged as SuspicionChanged
from cluster.telemetry.event_types.node_events import TelemetryLost as TelemetryLost
from cluster.telemetry.event_types.node_events import TermRun as TermRun
from cluster.telemetry.event_types.node_events import VoteReported as VoteReported
from cluster.telemetry.event_types.supervisor_events import ENDED_BY_CRASH as ENDED_BY_CRASH
from cluster.telemetry.event_types.supervisor_events import ENDED_BY_FORGET as ENDED_BY_FORGET
from cluster.telemetry.event_types.supervisor_events import ENDED_WITH_LAB as ENDED_WITH_LAB
from cluster.telemetry.event_types.supervisor_events import RECORDER as RECORDER
from cluster.telemetry.event_types.supervisor_events import AckedWritesVerified as AckedWritesVerified
from cluster.telemetry.event_types.supervisor_events import AttachmentChanged as AttachmentChanged
from cluster.telemetry.event_types.supervisor_events import CheckStatusChanged as CheckStatusChanged
from cluster.telemetry.event_types.supervisor_events import CommandDone as CommandDone
from cluster.telemetry.event_types.supervisor_events import FaultBegan as FaultBegan
from cluster.telemetry.event_types.supervisor_events import FaultEnded as FaultEnded
from cluster.telemetry.event_types.supervisor_events import FaultPlanChanged as FaultPlanChanged
from cluster.telemetry.event_types.supervisor_events import FreezeChanged as FreezeChanged
from cluster.telemetry.event_types.supervisor_events import KeepRunningEnabled as KeepRunningEnabled
from cluster.telemetry.event_types.supervisor_events import LabClosed as LabClosed
from cluster.telemetry.event_types.supervisor_events import LabOpened as LabOpened
from cluster.telemetry.event_types.supervisor_events import NodeAdded as NodeAdded
from cluster.telemetry.event_types.supervisor_events import NodeForgotten as NodeForgotten
from cluster.telemetry.event_types.supervisor_events import OpsCounted as OpsCounted
from cluster.telemetry.event_types.supervisor_events import PlacesChanged as PlacesChanged
from cluster.telemetry.event_types.supervisor_events import ProcessChanged as ProcessChanged
from cluster.telemetry.event_types.supervisor_events import SupervisorEvent as SupervisorEvent
from cluster.telemetry.event_types.supervisor_events import SupervisorTick as SupervisorTick
from cluster.telemetry.event_types.supervisor_events import TuningChanged as TuningChanged
from cluster.telemetry.event_types.traffic import TrafficEvent

Event = NodeEvent | SupervisorEvent | TrafficEvent
