"""Checks every incident in the catalog against the report that it is based on."""

import ast
import inspect
import sys

import pytest

from scenarios.catalog import load_incident, load_specs
from scenarios.original_reports import load_incident_summaries
from scenarios.spec.model import IncidentSpec

pytestmark = pytest.mark.exhaustive

ROWS = {row.slug: row for row in load_incident_summaries()}
each_card = pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)


def test_the_report_has_its_24_rows_in_order() -> None:
    assert [row.number for row in ROWS.values()] == list(range(1, 25))
    assert len({row.family for row in ROWS.values()}) == 7


@each_card
def test_spec_quotes_its_report_row_verbatim(card: IncidentSpec) -> None:
    row = ROWS[card.slug]
    assert card.report == row.report
    assert (card.scenario.number, card.scenario.family, card.scenario.mechanism) == (
        row.number,
        row.family,
        row.mechanism,
    )


@pytest.mark.preflight
@each_card
def test_every_report_pattern_has_a_setting(card: IncidentSpec) -> None:
    assert {text for toggle in card.settings for text in toggle.patterns} == set(card.report.patterns)


def is_alternative(cure):
    """Return whether the report offers this fix as an alternative to the canonical one."""
    return cure.startswith("Alternatively,")


def _turned(card: IncidentSpec) -> set[str]:
    """Return the fixes that the fixed variant enables."""
    return {text for toggle in card.settings for text in toggle.fixes if toggle.fixed != toggle.broken}


@each_card
def test_every_report_fix_is_enabled_by_the_fixed_variant(card: IncidentSpec) -> None:
    assert {cure for cure in card.report.fixes if not is_alternative(cure)} <= _turned(card)


@pytest.mark.preflight
@each_card
def test_every_alternative_fix_has_a_setting_and_a_passing_case(card: IncidentSpec) -> None:
    passing = [
        case
        for case in load_incident(card.slug).workload_module.METAMORPHIC
        if case.expect == "PASS" and case.base == "broken"
    ]
    turned = {
        name
        for case in passing
        for name, value in case.overrides.items()
        if value != card.variant_settings("broken")[name]
    }
    shown = {text for toggle in card.settings if toggle.name in turned for text in toggle.fixes}
    assert {cure for cure in card.report.fixes if is_alternative(cure)} <= shown | _turned(card)


@each_card
def test_an_incident_has_cases_of_both_kinds(card: IncidentSpec) -> None:
    assert {case.expect for case in load_incident(card.slug).workload_module.METAMORPHIC} == {"PASS", "FAIL"}


@each_card
def test_oracle_imports_only_records_and_checkers(card: IncidentSpec) -> None:
    """Check imports against an allow list, which complements the deny lists of the layer contracts."""
    tree = ast.parse(inspect.getsource(load_incident(card.slug).oracle))  # type: ignore[arg-type]
    found = {alias.name for node in ast.walk(tree) if isinstance(node, ast.Import) for alias in node.names}
    found |= {node.module or "" for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)}
    strange = {
        name for name in found if name.partition(".")[0] not in sys.stdlib_module_names and not _may_be_known(name)
    }
    assert strange == set()
    assert not {"socket", "subprocess", "asyncio"} & found


def _may_be_known(module: str) -> bool:
    # msgspec is allowed, so that an oracle can define its own structs.
    return module in ("scenarios.records", "msgspec") or module.startswith("cluster.check")
