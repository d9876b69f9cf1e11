"""`bench lifecycle` measures real processes."""

import json

import pytest

from tests.e2e.cli_process import faultline
from tests.released.json_keys import assert_keeps_keys


@pytest.mark.exhaustive
@pytest.mark.processes
def test_each_measure_completes_and_is_reported_against_its_limit(tmp_path):
    done = faultline(tmp_path, "bench", "lifecycle", "--trials", "1", "--json", within_s=120)
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert_keeps_keys("bench-lifecycle", report)
    summaries = report["duration_ms"].values()
    assert {(summary["count"], summary["late"]) for summary in summaries} == {(1, 0)}
    assert [target["measured"] for target in report["targets"]] == [summary["max"] for summary in summaries]
    assert [target["limit"] for target in report["targets"]] == [1_000, 1_000, 1_000, 3_000, 500]
