"""The Python API of faultline: start a cluster, inject faults and check the results. See docs/guides/python-api.md.

    async with faultline.Lab(nodes=5) as lab:
        old = await lab.leader()
        async with lab.fault("isolate leader"):
            await lab.wait_for_leader(other_than=old, timeout=3)
        report = await lab.finish()
    assert report.passed, report.reason

Invariants:
- The user's process never imports `cluster`, `scenarios` or `tui`, because a project may use those names itself. The
  API is a client of a child process, in which `faultline._engine` does the work.
- Importing this package imports nothing else of faultline. Each name is loaded on first use, because pytest imports the
  package in every run to load faultline's pytest plugin.
"""

lazy from faultline._base_lab import CommandResult, Endpoint, Fault
lazy from faultline._errors import (
    CommandError,
    CommandFailed,
    CommandRejected,
    EnvironmentFailed,
    ExpectationMissed,
    FaultlineError,
    IdleFaultWarning,
    LabStopped,
    UsageError,
    WaitTimeout,
)
lazy from faultline._events import (
    CheckChanged,
    Event,
    EventsDropped,
    FaultEnded,
    FaultStarted,
    LeaderElected,
    NodeChanged,
    SuspicionChanged,
)
lazy from faultline._histories import CheckReport, check
lazy from faultline._incidents import IncidentReport, run_incident
lazy from faultline._lab import Lab, LabFactory
lazy from faultline._report import CheckStatus, Latency, Operations, Report
lazy from faultline._simulation import SeedFailure, SimulationReport, simulate
lazy from faultline._sync_lab import SyncLab
lazy from faultline._verdicts import Verdict, Violation

__all__ = [
    "CheckChanged",
    "CheckReport",
    "CheckStatus",
    "CommandError",
    "CommandFailed",
    "CommandRejected",
    "CommandResult",
    "Endpoint",
    "EnvironmentFailed",
    "Event",
    "EventsDropped",
    "ExpectationMissed",
    "Fault",
    "FaultEnded",
    "FaultStarted",
    "FaultlineError",
    "IdleFaultWarning",
    "IncidentReport",
    "Lab",
    "LabFactory",
    "LabStopped",
    "Latency",
    "LeaderElected",
    "NodeChanged",
    "Operations",
    "Report",
    "SeedFailure",
    "SimulationReport",
    "SuspicionChanged",
    "SyncLab",
    "UsageError",
    "Verdict",
    "Violation",
    "WaitTimeout",
    "check",
    "run_incident",
    "simulate",
]
