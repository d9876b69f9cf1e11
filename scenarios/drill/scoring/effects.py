"""Stores what each setting change does to an incident, as measured by `faultline matrix SLUG --save`.

The command runs the broken variant once as it is (the *unmitigated* run). That run is repeated with each change that a
trainee can make in an on-call drill, such as `fencing=on`. The debrief after a drill uses the results to explain the
trainee's changes.

Invariants:
- Only measured effects are reported; nothing is inferred from the incident spec.
- A saved file stays readable in every later version of faultline (see `FORMAT`).
- Local measurements take precedence over the `effects.json` shipped with the incident, which has the same format.
"""

from collections.abc import Callable, Mapping
from pathlib import Path

import msgspec

from cluster.core.errors import NewerFormat, UsageError
from cluster.text.input_files import read_json
from cluster.text.input_limits import STATE_BYTES_MAX
from scenarios.catalog import incident_file
from scenarios.drill.model.batch_result import SERVED_MIN
from scenarios.drill.model.ground_truth import MITIGATION_SERVED_RATIO_MIN, weigh_violations
from scenarios.drill.model.setting_change import SettingChange, setting_name
from scenarios.drill.scoring.rating import Rating
from scenarios.record_writer import write_atomically
from scenarios.records import Records
from scenarios.records.outcome import Outcome
from scenarios.spec.model import IncidentSpec
from scenarios.verdict.metrics import evaluate_metric

FORMAT = 1  # the version of the file format
SHIPPED_FILE = "effects.json"
SIGNIFICANT_CHANGE = 0.2  # the smallest relative difference from the unmitigated run that counts as better or worse
SERVED_TOLERANCE = 0.03  # served shares that differ by no more than this count as equal

Changes = tuple[SettingChange, ...]
Warn = Callable[[str], None]


class _FormatHeader(msgspec.Struct, frozen=True):
    format: int


class Measurement(msgspec.Struct, frozen=True, omit_defaults=True):
    """The result of one run with `changes`.

    `served` is the *served share*: the work that the run completed, divided by the work that the fixed variant
    completes, and capped at 1. `side_effects` counts the violations that the spec lists as `[[drill.side_effect]]`.
    """

    changes: Changes = msgspec.field(name="settings")
    verdict: str
    violations: int
    served: float
    side_effects: int = 0

    @property
    def is_fix(self) -> bool:
        """Whether the run passed and its served share was at least `SERVED_MIN`."""
        return self.verdict == "PASS" and self.served >= SERVED_MIN


class Effects(msgspec.Struct, frozen=True):
    """The measurements of one incident. A field's `name=` is its key in the JSON file.

    Attributes:
        unmitigated: The run of the broken variant without any change.
        single_change_runs: The runs with one change each.
        minimal_fix: The smallest set of changes that fixes the incident; empty if none was found.
        measured_locally: Whether the measurements were taken on this machine.
        harmless: The changes that have no effect, either alone or together with the fix. A drill deploys some of them
            as decoys, to distract the trainee.
        repeat_violations: The violation counts of repeats of the unmitigated run, which show its random variation.
    """

    format: int
    slug: str
    seed: int
    unmitigated: Measurement = msgspec.field(name="untouched")
    single_change_runs: tuple[Measurement, ...] = msgspec.field(name="alone")
    minimal_fix: Changes = msgspec.field(name="cure")
    measured_locally: bool = msgspec.field(default=True, name="here")
    harmless: Changes = ()
    repeat_violations: tuple[int, ...] = msgspec.field(default=(), name="again")

    @property
    def decoy_candidates(self) -> Changes:
        """The changes that have no effect on their own and touch no setting of the minimal fix.

        A candidate is added to `harmless` if a further run shows that the minimal fix still works together with it.
        """
        fix_names = {setting_name(setting) for setting in self.minimal_fix}
        alone = (
            measurement
            for measurement in self.single_change_runs
            if self.classify(measurement) is Rating.NONE and self._matches_unmitigated(measurement)
        )
        return tuple(
            measurement.changes[0] for measurement in alone if setting_name(measurement.changes[0]) not in fix_names
        )

    @property
    def helpful_changes(self) -> Changes:
        """The changes that fix the incident, are part of its minimal fix, or reduce its impact without side effects."""
        helpful = (Rating.FIXES, Rating.PART_OF_FIX, Rating.MITIGATES)
        return tuple(
            measurement.changes[0]
            for measurement in self.single_change_runs
            if self.classify(measurement) in helpful and measurement.side_effects <= self.unmitigated.side_effects
        )

    def _matches_unmitigated(self, measurement: Measurement) -> bool:
        """Return whether a run had the same result as the unmitigated run, allowing for random variation."""
        lowest, highest = self._unmitigated_violation_range
        before = self.unmitigated
        return (
            measurement.verdict == before.verdict
            and lowest <= measurement.violations <= highest
            and abs(measurement.served - before.served) <= SERVED_TOLERANCE
        )

    @property
    def _unmitigated_violation_range(self) -> tuple[int, int]:
        """The lowest and highest violation counts of the unmitigated run and its repeats."""
        counts = (self.unmitigated.violations, *self.repeat_violations)
        return min(counts), max(counts)

    def classify(self, measurement: Measurement) -> Rating:
        """Rate a change by comparing its run with the unmitigated run."""
        if measurement.is_fix:
            return Rating.FIXES
        # A part of the fix gets this rating even if it makes the incident worse on its own.
        if {*measurement.changes} & {*self.minimal_fix}:
            return Rating.PART_OF_FIX
        if self._is_trade_off(measurement):
            return Rating.MITIGATES
        lowest, highest = self._unmitigated_violation_range
        if (
            measurement.violations >= (1 + SIGNIFICANT_CHANGE) * max(1, highest)
            or measurement.served <= (1 - SIGNIFICANT_CHANGE) * self.unmitigated.served
        ):
            return Rating.WORSENS
        return Rating.MITIGATES if measurement.violations <= (1 - SIGNIFICANT_CHANGE) * max(1, lowest) else Rating.NONE

    def _is_trade_off(self, measurement: Measurement) -> bool:
        """Return whether a change does clearly less harm, even counting its side effects and unserved requests."""
        before = self.unmitigated
        harm_before = weigh_violations(self._unmitigated_violation_range[0], before.side_effects)
        return (
            weigh_violations(measurement.violations, measurement.side_effects) <= (1 - SIGNIFICANT_CHANGE) * harm_before
            and harm_before > 0
            and measurement.served >= MITIGATION_SERVED_RATIO_MIN * before.served
        )

    def describe_served(self, measurement: Measurement) -> str:
        """Compare the served share with and without a change: "71% served, 41% without it"; "" if insignificant."""
        if (
            self.classify(measurement) is Rating.NONE
            or abs(measurement.served - self.unmitigated.served) <= SERVED_TOLERANCE
        ):
            return ""
        return f"{measurement.served:.0%} served, {self.unmitigated.served:.0%} without it"


def served_share(spec: IncidentSpec, outcome: Outcome) -> float:
    """Return a run's completed work relative to the fixed variant, from 0 to 1.

    Return 1 if the verdict is ERROR, or if the spec has no drill, and so no measure of the work.
    """
    served_metric = spec.drill.served
    if served_metric is None or outcome.verdict == "ERROR":
        return 1.0
    return round(
        min(
            1.0,
            evaluate_metric(served_metric.expression, Records(Path(outcome.run_dir)))
            / served_metric.fixed_variant_value,
        ),
        3,
    )


def measure_run(spec: IncidentSpec, changes: Changes, outcome: Outcome) -> Measurement:
    """Build the measurement of a finished run with `changes`."""
    side_effects = sum(outcome.violations.by_rule.get(unit.rule, 0) for unit in spec.drill.side_effects)
    return Measurement(changes, outcome.verdict, outcome.violations.count, served_share(spec, outcome), side_effects)


def changes_to_fixed_variant(spec: IncidentSpec) -> Changes:
    """Return the setting changes that a trainee would have to make to reach the fixed variant."""
    return tuple(
        f"{setting.name}={setting.fixed}"
        for setting in spec.settings
        if setting.fixed != setting.broken and not setting.configures_failure
    )


def is_measured_fix(spec: IncidentSpec, effects: Effects, values: Mapping[str, str]) -> bool:
    """Return whether the measurements show that `values`, the value of every setting by name, fix the incident.

    The values must include a measured fix. Each other setting must have its broken value, its fixed value, or a value
    that was measured to be harmless.
    """
    assignments = {f"{name}={value}" for name, value in values.items()}
    fixes = [effects.minimal_fix, *(run.changes for run in effects.single_change_runs if run.is_fix)]
    known = {f"{setting.name}={value}" for setting in spec.settings for value in (setting.broken, setting.fixed)}
    return any(fix and {*fix} <= assignments <= {*fix, *known, *effects.harmless} for fix in fixes)


def find_minimal_fix(changes: Changes, is_fix: Callable[[Changes], bool]) -> Changes:
    """Reduce `changes` to a minimal fix, or return () if they do not fix the incident.

    A single sufficient change is preferred. Otherwise changes are dropped one at a time while the rest still work.
    """
    if not is_fix(changes):
        return ()
    for change in reversed(changes):
        if is_fix((change,)):
            return (change,)
    for change in changes:
        rest = tuple(other for other in changes if other != change)
        if rest and is_fix(rest):
            changes = rest
    return changes


def save(folder: Path, effects: Effects) -> Path:
    """Write the measurements to `SLUG.json` in `folder` and return the path."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    path = folder / f"{effects.slug}.json"
    write_atomically(path, msgspec.json.format(msgspec.json.encode(effects), indent=1) + b"\n")
    return path


def load_effects(folder: Path | None, slug: str, warn: Warn | None = None) -> Effects | None:
    """Return the local measurements from the directory `folder`, or else those shipped with the incident.

    An unusable file is skipped and reported to `warn`.
    """
    return _load_or_warn(lambda: read_local(folder, slug), warn) or _load_or_warn(lambda: read_shipped(slug), warn)


def load_minimal_fix(slug: str, warn: Warn | None = None) -> Changes:
    """Return the minimal fix from the shipped effects, or () if none was measured."""
    found = load_effects(None, slug, warn)
    return found.minimal_fix if found is not None else ()


def read_shipped(slug: str) -> Effects | None:
    """Read the effects shipped with the incident, if any. Raise `UsageError` for an unusable file."""
    found = _read_effects_file(incident_file(slug, SHIPPED_FILE))
    return msgspec.structs.replace(found, measured_locally=False) if found is not None else None


def read_local(folder: Path | None, slug: str) -> Effects | None:
    """Read the effects measured on this machine, if any. Raise `UsageError` for a file that is damaged or too new."""
    return _read_effects_file(folder / f"{slug}.json") if folder is not None else None


def _load_or_warn(load: Callable[[], Effects | None], warn: Warn | None) -> Effects | None:
    """Return `load()`, or pass its `UsageError` to `warn` and return None."""
    try:
        return load()
    except UsageError as error:
        if warn is not None:
            warn(f"{error} (the file is ignored)")
        return None


def _read_effects_file(path: Path) -> Effects | None:
    try:
        version = read_json(path, _FormatHeader, STATE_BYTES_MAX).format
        if version > FORMAT:
            raise NewerFormat(str(path), "effects file", version, FORMAT)
        return read_json(path, Effects, STATE_BYTES_MAX)
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise UsageError(f"{path}: {error.strerror}") from None
