"""The parts of an incident's spec that the screens show, as immutable values."""

import msgspec

from scenarios.records.outcome import Outcome, variant_name
from scenarios.spec.demo import DemoSpec
from scenarios.spec.questions import Questions
from tui.modes.incidents.state import BROKEN, VARIANTS


class CatalogEntry(msgspec.Struct, frozen=True):
    """An entry in the incident catalog.

    Attributes:
        mechanism: The technique that the incident is about, such as fencing tokens.
        implemented: False if the incident has only a written description and no spec, or its spec is invalid.
        last_verdicts: The latest verdict of each variant.
        errors: For each variant whose latest run ended without a verdict, the reason.
        spec_error: The spec's validation error, or "".
    """

    number: int
    slug: str
    family: str
    mechanism: str
    title: str
    implemented: bool
    last_verdicts: dict[str, str] = {}
    errors: dict[str, str] = {}
    spec_error: str = ""


class SettingInfo(msgspec.Struct, frozen=True):
    """A setting from the incident spec.

    Attributes:
        is_live: Whether the setting can change during a run.
        former_values: Maps old value names, as found in stored runs, to current ones.
        mid_run_limitation: What the fixed value cannot repair if it is set in the middle of a run.
    """

    name: str
    values: tuple[str, ...]
    broken_value: str
    fixed_value: str
    is_live: bool
    help: str
    former_values: dict[str, str] = {}
    mid_run_limitation: str = ""

    def default_value(self, variant: str) -> str:
        """Return the value that the spec gives this setting in a variant."""
        return self.broken_value if variant == BROKEN else self.fixed_value


class IncidentDetails(msgspec.Struct, frozen=True):
    slug: str
    number: int
    title: str
    implemented: bool
    sections: tuple[tuple[str, str, tuple[str, ...]], ...]  # the description, as (key, heading, paragraphs)
    settings: tuple[SettingInfo, ...] = ()
    lesson: str = ""
    root_cause: str = ""
    vulnerable_window: str = ""  # describes the interval in which a fault triggers the bug
    runs_sequentially: bool = False  # too timing-sensitive to run both variants in parallel
    spec_error: str = ""  # the spec's validation error
    symptoms: tuple[str, ...] = ()  # what to watch for in the broken run
    fault_kinds: tuple[str, ...] = ()  # the distinct kinds of fault in the broken run
    questions: Questions = Questions()  # the demo's multiple-choice questions
    references: tuple[str, ...] = ()  # articles and real-world occurrences
    demo: DemoSpec | None = None  # the spec's [demo] section
    violation_rule: str = ""  # the oracle's rule that the broken run is expected to violate
    minimal_fix: tuple[str, ...] = ()  # the fewest setting changes that fix the broken variant, as NAME=VALUE

    def missing_fix_settings(self, outcome: Outcome) -> list[str]:
        """Return the settings of the minimal fix that a run lacked, as NAME=VALUE."""
        actual = {f"{name}={value}" for name, value in outcome.settings.items()}
        return [assignment for assignment in self.minimal_fix if assignment not in actual]

    def why_not_comparable(self, broken: Outcome, fixed: Outcome) -> str:
        """Return why the results of two runs cannot be compared, or "" if they can.

        Comparable runs have the same seed, time scale and user actions, and each uses its variant's default settings.
        """
        if broken.seed != fixed.seed:
            return f"different seeds ({broken.seed} and {fixed.seed})"
        if broken.scale != fixed.scale:
            return f"different time scales (×{broken.scale:g} and ×{fixed.scale:g})"
        if broken.manual_action_log != fixed.manual_action_log:
            return f"the {'broken' if broken.manual_action_log else 'fixed'} run was modified manually"
        for variant, outcome in zip(VARIANTS, (broken, fixed), strict=True):
            for setting in self.settings:
                actual = outcome.settings.get(setting.name, "")
                if setting.former_values.get(actual, actual) != setting.default_value(variant):
                    return f"the {variant_name(variant)} run used {setting.name}={actual}"
        return ""

    @property
    def short_name(self) -> str:
        """The incident's number, or its slug if it has none."""
        return f"{self.number:02}" if self.number else self.slug
