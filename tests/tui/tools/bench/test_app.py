"""`bench app` times both commands until their first failure."""

import pytest

from tests.programs import needs
from tui.tools.bench.suites.app import measure


@needs("native", "perf_event")
@pytest.mark.exhaustive
def test_both_commands_are_measured_on_the_shop():
    report = measure(lambda _: None, files=())
    [sample] = report.document["samples"]
    assert sample["file"] == "examples/shop.toml"
    assert 0 < sample["app_explained_cpu_s"] < sample["app_cpu_s"]  # the report and the table's page follow
    assert [target.measured for target in report.targets] == [sample["app_cpu_s"] / sample["sim_cpu_s"]]
