"""The mvcc workload on a simulated etcd."""

import pytest

from cluster.user_systems.workloads import mvcc
from tests.cluster.user_systems.sim.servers.test_maintenance import EXAMPLES, run
from tests.programs import needs

pytestmark = [needs("native"), needs("etcd"), pytest.mark.exhaustive]

LEASES = {"grant", "attach", "renew", "revoke", "no-lease"}


@pytest.fixture
def run_features(tmp_path, monkeypatch):
    """Return a function that gives the outcome, and the names of the operations, options and refusals that occurred."""
    seen = set()
    complete = mvcc.Mvcc.complete

    def record(self, client, operation, response):
        result = complete(self, client, operation, response)
        seen.update([operation.f, *([result] if isinstance(result, str) else [])])
        if operation.f == "watch":
            seen.update(result.keys() | (operation.value.keys() & {"crowd"}))
        return result

    def run_features(features, *script):
        monkeypatch.setattr(mvcc, "_FEATURES", dict.fromkeys(features, 1))
        monkeypatch.setattr(mvcc.Mvcc, "complete", record)
        text = (EXAMPLES / "etcd.toml").read_text().replace('workload = "lin-kv"', 'workload = "mvcc"')
        (tmp_path / "etcd.toml").write_text(text)
        return run(tmp_path / "etcd.toml", *script, for_s=4, rate=80, params={"members": 1})[0], seen

    return run_features


# Older versions of etcd really lose events if a compaction meets a delete or a crowd.
@pytest.mark.parametrize(
    ("features", "expected"),
    [
        (["compact", "transaction"], {"compact", "compacted", "future"}),
        (["delete", "crowd", "lease"], {"crowd", *LEASES}),
    ],
)
def test_etcd_passes(run_features, features, expected):
    outcome, seen = run_features(features)
    assert (outcome.verdict, expected - seen) == ("pass", set())


def test_progress_notifications_arrive(run_features):
    outcome, seen = run_features(["progress"])
    assert "progress" in seen
    assert {each.code for each in outcome.findings} <= {"early-progress"}  # a bug before etcd 3.4.25


def test_fast_clock_excuses_an_early_expiry(run_features):
    outcome, _ = run_features(["lease"], "at 0 drift etcd 10 for 4s")
    assert outcome.verdict == "pass"
