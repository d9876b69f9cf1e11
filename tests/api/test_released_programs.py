"""User programs get the values, types, exceptions and fixtures that the releases gave them."""

import json

import pytest

from tests.api.projects import assert_nothing_left
from tests.released.samples import FOURTH, THIRD

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

PROGRAMS = THIRD.with_name("programs")
# Where the releases differ, the earlier one is right, except here.
CHANGED_ON_PURPOSE = {
    "endpoint as JSON",  # `Endpoint` has gained `Path` fields
    "crsh n1",  # the exception was an internal subclass of `UsageError`
}


@pytest.mark.parametrize("part", ["functions", "labs", pytest.param("incident", marks=pytest.mark.slow)])
def test_program_gets_the_released_results(part, project, runtime):
    earlier, later = (json.loads((release / "values.json").read_text())[part] for release in (THIRD, FOURTH))
    expected = later | {name: result for name, result in earlier.items() if name not in CHANGED_ON_PURPOSE}
    results = json.loads(project.run(str(PROGRAMS / "values.py"), part))
    assert {name: results.get(name) for name in expected} == expected
    assert_nothing_left(runtime)


def test_lab_fixture_uses_the_projects_make_lab(project, runtime):
    project.write("test_it.py", (PROGRAMS / "fixtures.py").read_text())
    assert "3 passed" in project.run(*project.pytest_command())
    assert_nothing_left(runtime)
