"""A drill shuffles a setting's values, so its help must name them. Renamed values and fields keep their old names."""

import re
from pathlib import Path

import pytest

import scenarios
from scenarios.catalog import load_incident, load_specs
from scenarios.drill.trainee.observer import RunObserver
from scenarios.spec.model import IncidentSpec, SettingSpec
from scenarios.spec.parser import parse_spec
from scenarios.watch.messages import RecordLines

TEMPLATE_FILE = Path(scenarios.__file__).parent / "template" / "incident.toml"
TEMPLATE = parse_spec(TEMPLATE_FILE.read_text(encoding="utf-8"), TEMPLATE_FILE.name)
STALE_READ = load_incident("stale-config-read").spec
_NUMERIC = re.compile(r"[\d.]+([x+][\d.]+)?")  # 500, 1.67, or a pair such as 256x2 or 15+5


def list_unnamed_values(setting: SettingSpec) -> list[str]:
    """Return the values that need an explanation and do not appear in parentheses in the help."""
    if set(setting.values) == {"off", "on"}:
        return []
    return [value for value in setting.values if not _NUMERIC.fullmatch(value) and f"({value})" not in setting.help]


@pytest.mark.parametrize("spec", [*load_specs(), TEMPLATE], ids=lambda spec: spec.slug)
def test_help_names_every_value(spec: IncidentSpec) -> None:
    assert [(setting.name, value) for setting in spec.settings for value in list_unnamed_values(setting)] == []


def test_help_that_relies_on_the_order_of_values_is_detected() -> None:
    setting = SettingSpec("read", ("any", "lease", "10"), "any", "lease", "any member, or the leader (lease)")
    assert list_unnamed_values(setting) == ["any"]


def test_log_shows_the_display_name_of_a_field() -> None:
    value = {"service": "svc-1", "asks": "kv5", "told": 0}
    record = {"time": 1, "index": 1, "type": "invoke", "f": "get", "value": value}
    observer = RunObserver(STALE_READ)
    observer.add_records(RecordLines(file="history/fleet.jsonl", first=1, lines=(record,)))
    observation = observer.snapshot()
    (line,) = observation.lines
    assert line.text.endswith("service=svc-1 first_endpoint=kv5 min_version=0")
    assert observation.search_lines("first_endpoint=kv5") == (line,)
