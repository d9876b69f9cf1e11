"""`ApplicationCheck`: connects the rules of `cluster.user_systems.application` to the result of a run."""

from collections.abc import Sequence

from cluster.check.violation import OK
from cluster.server_file.model import Server
from cluster.telemetry.applications.work import Work
from cluster.telemetry.event_types.traffic import TrafficCounted
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.application.ending import Ending
from cluster.user_systems.application.evidence import Evidence
from cluster.user_systems.application.exits import ExitPolicy
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.checking.vacuity import VacuityCode, VacuousRun
from cluster.user_systems.targets import kind_of


class ApplicationCheck:
    """Adds nothing to the result unless the target is an application. Only `exits` applies to every target.

    Attributes:
        latest_work: The latest that the router has reported. `work` is the same, until a silent worker is restarted.
    """

    def __init__(
        self, options: UserNodeOptions, servers: Sequence[Server], faults: FaultHistory, *, is_simulated: bool
    ) -> None:
        self._options = options
        self._servers = servers
        self._faults = faults
        self._is_simulated = is_simulated
        self._kind = kind_of(options.servers)
        self.exits = ExitPolicy(servers, faults, options, is_application=self._kind.is_application)
        self.ending = Ending(servers, faults, self.exits, options)
        self._delays: dict[str, str] = {}
        self.work = Work()
        self.latest_work = Work()

    def record_work(self, work: Work) -> None:
        if not self.exits.is_over:  # a restarted worker's requests are no part of the work
            self.work = work
        self.latest_work = work

    def record_check(self, status: CheckStatusChanged) -> None:
        """The evidence of a check that has passed says how late it did."""
        self._delays[status.check_name] = status.evidence if status.state == OK else ""

    def assess(self, traffic: TrafficCounted, *, is_violated: bool) -> tuple[VacuousRun | None, list[str]]:
        """Return why the application's run is vacuous, if it is, and the notes about it."""
        if not self._kind.is_application:
            return None, []
        evidence = self._collect_evidence(traffic)
        notes = evidence.list_notes()
        for name, delay in self._delays.items():
            if delay:
                notes.append(f'the check {name} was late: {delay}; to forbid that, set within = "0s" in [check.{name}]')
        if not is_violated and (vacuity := evidence.find_vacuity()):
            return VacuousRun(VacuityCode.APPLICATION, vacuity.reason, vacuity.hint), notes
        return None, [*notes, *self.ending.notes]

    def summarize_work(self) -> Work | None:
        return self.work if self._kind.is_application else None

    def _collect_evidence(self, traffic: TrafficCounted) -> Evidence:
        return Evidence(
            self.work,
            self._faults,
            self._servers,
            broken_driver=self.ending.broken_driver,
            has_checks=bool(self._kind.checks),
            has_drivers=bool(self._kind.drivers),
            has_workload=bool(self._options.workload or traffic.state_checks),
            sees_only_proxies=not self._is_simulated,
            is_cell=self._options.is_cell,
        )
