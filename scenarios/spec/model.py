"""`IncidentSpec`, the parsed form of `incident.toml`, and the tables that have no module of their own.

A spec describes how to reproduce one failure: the processes to start, the faults to inject, and the settings that make
the difference. The two variants differ only in their settings.

Spec authors use an attribute's name as its TOML key, unless the docstring gives another key, as in "is_live (key
`live`)".
"""

from typing import Literal

import msgspec

from scenarios.spec.backends import BUILTIN_CLUSTERS, Backend
from scenarios.spec.demo import DemoSpec
from scenarios.spec.drill import DrillSpec
from scenarios.spec.faults import Fault
from scenarios.spec.links import LinkSpec
from scenarios.spec.matrix import MatrixSpec
from scenarios.spec.parts import SpecTable
from scenarios.spec.processes import ProcessSpec
from scenarios.spec.view import View, VulnerableWindow

Variant = Literal["broken", "canonical"]  # the broken and the fixed variant, as run directories and JSON name them
Mechanism = str  # the kind of coordination that fails in an incident
CUSTOM_FAMILY = "Custom incidents"
# The kinds of backend, such as "etcd", whose servers faultline implements itself.
BUILTIN_CLUSTER_KINDS = tuple(BUILTIN_CLUSTERS)


class ScenarioInfo(SpecTable, frozen=True):
    """The `[scenario]` table: the incident's metadata.

    Attributes:
        number (key `n`): The incident's number in the list of built-in incidents; 0 for any other incident.
        title: A one-line description. It defaults to the slug.
        family: The group of incidents on the same topic, under which the incident is listed.
        mechanism: The kind of coordination that fails. Drills use it to find similar incidents.
        duration_s: The time limit; the run ends then even if its clients have not finished.
        must_run_alone (key `run_alone`): Whether the incident is too timing-sensitive to run concurrently with another
            run.
        original_time_scale (key `exact_scale`): How many times slower the original failure was than a run. For example,
            it is 30 if a run shortens a 30 s lease to 1 s.
        typical_durations_s: The workload durations of the broken and fixed variants on two idle cores; 0 if unmeasured.
        core_share: The fraction of a CPU core that each process needs. If the machine has less, the run is slowed down.
    """

    slug: str
    number: int = msgspec.field(default=0, name="n")
    title: str = ""
    family: str = CUSTOM_FAMILY
    mechanism: Mechanism = ""
    duration_s: float = 60.0
    summary: str = ""
    must_run_alone: bool = msgspec.field(default=False, name="run_alone")
    original_time_scale: float = msgspec.field(default=1.0, name="exact_scale")
    typical_durations_s: tuple[float, float] = (0.0, 0.0)
    core_share: float = 0.0


class OriginalReport(SpecTable, frozen=True):
    """The `[report]` table: the written account of the failure on which the incident is based.

    Attributes:
        title (key `issue`): The failure in one line.
        system (key `situation`): The system in which the failure occurred.
        goal (key `task`): The purpose of that system.
        failure (key `action`): What happened.
        impact (key `result`): The consequences.
        patterns: The design flaws that cause the failure.
        fixes: The recommended fixes.
        references: Related incidents and reading.
    """

    title: str = msgspec.field(default="", name="issue")
    system: str = msgspec.field(default="", name="situation")
    goal: str = msgspec.field(default="", name="task")
    failure: str = msgspec.field(default="", name="action")
    impact: str = msgspec.field(default="", name="result")
    patterns: tuple[str, ...] = ()
    fixes: tuple[str, ...] = ()
    references: tuple[str, ...] = ()


class SettingSpec(SpecTable, frozen=True):
    """A `[[setting]]` table: one setting, with its values in the `broken` and `fixed` variants.

    Attributes:
        values: The allowed values. By default, these are the broken and the fixed value.
        is_live (key `live`): Whether it can be changed during a run, with the command `set NAME VALUE`.
        live_caveat: The damage that remains after a live change to the fixed value, such as "old locks never expire".
        patterns: The design flaws in `OriginalReport.patterns` that the broken value reproduces.
        fixes: The fixes in `OriginalReport.fixes` that the fixed value implements.
        configures_failure: True if the setting controls the injected failure (such as the length of a pause) rather
            than the service. An on-call drill does not offer such a setting.
        unsupported: Known but unsupported values, each with the reason.
        renamed_values (key `formerly`): Maps the old name of a value, which is still accepted, to its current name.
    """

    name: str
    values: tuple[str, ...]
    broken: str
    fixed: str
    help: str = ""
    # Processes must read a live setting with `process.setting(name)` on each use. A setting that is passed as an
    # argument (`args = { x = "$name" }`) is read once, so it cannot be live.
    is_live: bool = msgspec.field(default=False, name="live")
    live_caveat: str = ""
    patterns: tuple[str, ...] = ()
    fixes: tuple[str, ...] = ()
    configures_failure: bool = False
    unsupported: dict[str, str] = msgspec.field(default_factory=dict)
    renamed_values: dict[str, str] = msgspec.field(default_factory=dict, name="formerly")

    def value_in(self, variant: str) -> str:
        """Return the setting's value in a `Variant`."""
        return {"broken": self.broken, "canonical": self.fixed}[variant]


class Conflict(SpecTable, frozen=True):
    """A `[[conflict]]` table: setting values that cannot be combined, and the reason."""

    settings: dict[str, str]
    reason: str


class VerdictRule(SpecTable, frozen=True):
    """The `[verdict]` table.

    Attributes:
        violation_rule (key `rule`): The name of the rule that the broken variant violates, such as "duplicate_charge".
        min_violations: The fewest violations with which a run of the broken variant counts as reproducing the incident.
        max_violations: The most violations that a passing run may have.
        timing_rules: The rules that only assert a timing bound, which a correct system can miss if the host stalls.
            A rule about lost, duplicated, stale or wrong data does not belong here.
    """

    violation_rule: str = msgspec.field(default="", name="rule")
    min_violations: int = 1
    max_violations: int = 0
    timing_rules: tuple[str, ...] = ()


class Observable(SpecTable, frozen=True):
    """An `[[observable]]` table: a hint for the user about what to watch during a run.

    Attributes:
        view: The name of the standard dashboard pane to watch.
        description (key `what`): What to look for there.
    """

    view: Literal["topology", "raft", "phi", "gossip", "ledger", "metrics", "events"]
    description: str = msgspec.field(name="what")


class IncidentSpec(SpecTable, frozen=True, kw_only=True):
    """A complete incident spec. Each field is one TOML table or array of tables.

    An array's key is singular: `[[process]]`, `[[setting]]`, `[[fault]]` and so on.

    Attributes:
        backends (key `backend`): The `[backend.NAME]` tables, by name.
        matrix: The two settings whose values `faultline matrix` combines.
        view: The incident's own dashboard pane.
        window: The period in which a fault causes violations.
        errata: Corrections to the original report.
    """

    scenario: ScenarioInfo
    report: OriginalReport = OriginalReport()
    processes: tuple[ProcessSpec, ...] = msgspec.field(name="process")
    backends: dict[str, Backend] = msgspec.field(default_factory=dict, name="backend")
    links: tuple[LinkSpec, ...] = msgspec.field(default=(), name="link")
    settings: tuple[SettingSpec, ...] = msgspec.field(name="setting")
    conflicts: tuple[Conflict, ...] = msgspec.field(default=(), name="conflict")
    matrix: MatrixSpec | None = None
    faults: tuple[Fault, ...] = msgspec.field(default=(), name="fault")
    verdict: VerdictRule = VerdictRule()
    observables: tuple[Observable, ...] = msgspec.field(default=(), name="observable")
    view: View = View()
    window: VulnerableWindow | None = None
    errata: tuple[str, ...] = ()
    drill: DrillSpec = DrillSpec()
    demo: DemoSpec | None = None

    @property
    def slug(self) -> str:
        return self.scenario.slug

    @property
    def has_drill(self) -> bool:
        return self.drill != DrillSpec()

    def variant_settings(self, variant: str) -> dict[str, str]:
        """Return the value of each setting in a `Variant`."""
        return {setting.name: setting.value_in(variant) for setting in self.settings}

    @property
    def assignments(self) -> frozenset[str]:
        """Every valid `SETTING=VALUE`."""
        return frozenset(f"{setting.name}={value}" for setting in self.settings for value in setting.values)
