from cluster.core.types import MS
from cluster.telemetry.events import FaultBegan, RoleReported
from tui.tools.bench.suites import failover


def began(at_us: int) -> FaultBegan:
    return FaultBegan(at_us, 1, "crash", "crash n1", "crash leader", ("n1",), 0, "bench")


def role(node: str, at_us: int, name: str, term: int) -> RoleReported:
    return RoleReported(node, at_us, name, term, node, "")


def test_stopwatch_measures_from_fault_to_leader_of_higher_term() -> None:
    watch = failover._Stopwatch(term=3)
    for event in (
        role("n9", 5, "leader", 4),
        began(1_000),
        role("n2", 1_100, "candidate", 5),
        role("n1", 1_150, "leader", 4),
    ):
        watch.on_event(event)
    assert watch.took_us is None, (
        "a leader before the fault, a candidate, and a leader of a term known already do not count"
    )
    watch.on_event(role("n3", 1_200, "leader", 5))
    watch.on_event(role("n4", 9_000, "leader", 6))
    assert watch.took_us == 200


def test_quantiles_are_measured_values() -> None:
    assert [failover.quantile([1.0, 2.0, 3.0, 4.0], share) for share in (0.0, 0.25, 0.5, 0.75, 0.99, 1.0)] == [
        1.0,
        1.0,
        2.0,
        3.0,
        4.0,
        4.0,
    ]


def test_chart_ends_at_100_percent() -> None:
    lines = list(failover._draw_distribution([100.0, 150.0, 300.0]))
    assert lines[-1].endswith("100%")
    assert "300 ms" in lines[-1]


def test_target_is_median_over_minimum_election_timeout() -> None:
    report = failover._build_live_report(5, "demo", {"crash": [150 * MS, 180 * MS, 300 * MS], "pause": [200 * MS]})
    assert (report.targets[0].measured, report.targets[0].is_met) == (1.2, True)
    assert report.document["trials_ms"]["crash"] == [150.0, 180.0, 300.0]
