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

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from faultline._base_lab import CommandResult as CommandResult
    from faultline._base_lab import Endpoint as Endpoint
    from faultline._base_lab import Fault as Fault
    from faultline._errors import CommandError as CommandError
    from faultline._errors import CommandFailed as CommandFailed
    from faultline._errors import CommandRejected as CommandRejected
    from faultline._errors import EnvironmentFailed as EnvironmentFailed
    from faultline._errors import ExpectationMissed as ExpectationMissed
    from faultline._errors import FaultlineError as FaultlineError
    from faultline._errors import IdleFaultWarning as IdleFaultWarning
    from faultline._errors import LabStopped as LabStopped
    from faultline._errors import UsageError as UsageError
    from faultline._errors import WaitTimeout as WaitTimeout
    from faultline._events import CheckChanged as CheckChanged
    from faultline._events import Event as Event
    from faultline._events import EventsDropped as EventsDropped
    from faultline._events import FaultEnded as FaultEnded
    from faultline._events import FaultStarted as FaultStarted
    from faultline._events import LeaderElected as LeaderElected
    from faultline._events import NodeChanged as NodeChanged
    from faultline._events import SuspicionChanged as SuspicionChanged
    from faultline._histories import CheckReport as CheckReport
    from faultline._histories import check as check
    from faultline._incidents import IncidentReport as IncidentReport
    from faultline._incidents import run_incident as run_incident
    from faultline._lab import Lab as Lab
    from faultline._lab import LabFactory as LabFactory
    from faultline._report import CheckStatus as CheckStatus
    from faultline._report import Operations as Operations
    from faultline._report import Report as Report
    from faultline._simulation import SeedFailure as SeedFailure
    from faultline._simulation import SimulationReport as SimulationReport
    from faultline._simulation import simulate as simulate
    from faultline._sync_lab import SyncLab as SyncLab
    from faultline._verdicts import Verdict as Verdict
    from faultline._verdicts import Violation as Violation
else:  # hidden from type checkers, which would otherwise accept any misspelled name
    _NAMES_BY_MODULE = {
        "_base_lab": ("CommandResult", "Endpoint", "Fault"),
        "_errors": (
            *("CommandError", "CommandFailed", "CommandRejected", "EnvironmentFailed", "ExpectationMissed"),
            *("FaultlineError", "IdleFaultWarning", "LabStopped", "UsageError", "WaitTimeout"),
        ),
        "_events": (
            *("CheckChanged", "Event", "EventsDropped", "FaultEnded", "FaultStarted", "LeaderElected", "NodeChanged"),
            "SuspicionChanged",
        ),
        "_histories": ("CheckReport", "check"),
        "_incidents": ("IncidentReport", "run_incident"),
        "_lab": ("Lab", "LabFactory"),
        "_report": ("CheckStatus", "Operations", "Report"),
        "_simulation": ("SeedFailure", "SimulationReport", "simulate"),
        "_sync_lab": ("SyncLab",),
        "_verdicts": ("Verdict", "Violation"),
    }
    _MODULE_OF = {name: module for module, names in _NAMES_BY_MODULE.items() for name in names}
    __all__ = list(_MODULE_OF)

    def __getattr__(name: str) -> object:
        if name not in _MODULE_OF:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from importlib import import_module

        value = globals()[name] = getattr(import_module(f"{__name__}.{_MODULE_OF[name]}"), name)
        return value

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
