"""Short descriptions of a run's faults."""

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import ObservedFault
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.row_text import lines
from tui.modes.incidents.panes import summary_bar
from tui.modes.incidents.panes.wording.fault_text import (
    describe_active_fault,
    describe_faults,
    format_as_command,
    join_texts_that_fit,
)
from tui.modes.incidents.state import TIMELINE_PANE
from tui.state import UiState

OVER = incidents_at()
RUN = replace(OVER.runs["broken"], faults=())


def fault(do: str, target: str, ms: float | None = None, hits: int = 0) -> ObservedFault:
    return ObservedFault(0, do, target, "time", ms, RUN.workload_start_ns, hits=hits)


@pytest.mark.parametrize(
    ("faults", "said"),
    [
        ([fault("kill", "payd", 700.0)] * 3, ["killed payd ×3, restarted after 0.7 s"]),
        (
            [fault("kill", f"n{number}", 20.0) for number in range(1, 51)],
            ["killed n1, n2 and 48 more, restarted after 0.02 s"],
        ),
        ([fault("cut", "kv5 | kv1 kv2 kv3 kv4", 10_000.0)], ["partitioned kv5 for 10 s"]),
        ([fault("kill", "kv.leader")], ["killed the leader of kv"]),
        (
            [replace(fault("kill", "w1", 1_000.0), started_ns=RUN.window_opens_ns[0])],
            ["killed w1, inside the window, restarted after 1 s"],
        ),
        ([fault("cut", "db1 > db2")], ["partitioned the link from db1 to db2"]),
        (
            [fault("slow", "kv1 | kv2 | kv3 | kv4", 10_000.0), fault("loss", "kv1 | kv2", 5.0)],
            ["added latency to all links for 10 s", "dropped messages on links between kv1 and kv2 for 0.005 s"],
        ),
        ([fault("drop_response", "batch > payd", hits=10)], ["dropped 10 responses from payd to batch"]),
    ],
)
def test_similar_faults_are_described_once_with_their_targets(faults: list[ObservedFault], said: list[str]) -> None:
    assert describe_faults(replace(RUN, faults=tuple(faults))) == said


def test_simultaneous_faults_follow_spec_order() -> None:
    """The node that the others wait for precedes the nodes that restart immediately."""
    seed = fault("term", "db1", 25_000.0)
    others = [
        replace(fault("term", f"db{number}", 1_000.0), step=number - 1, started_ns=RUN.workload_start_ns - number)
        for number in (3, 2)
    ]
    later = replace(fault("kill", "payd"), started_ns=RUN.workload_start_ns + 1_000_000_000)
    said = ["terminated db1, restarted after 25 s", "terminated db2 and db3, restarted after 1 s", "killed payd"]
    assert describe_faults(replace(RUN, faults=(*others, seed, later))) == said


def test_link_fault_within_a_longer_one_is_omitted() -> None:
    def ended(ms: int, until_ms: int) -> ObservedFault:
        return replace(
            fault("slow", "kv1 | kv2 | kv3", float(ms)), ended_ns=RUN.workload_start_ns + until_ms * 1_000_000
        )

    assert describe_faults(replace(RUN, faults=(ended(10_000, 10_000), ended(120, 120)))) == [
        "added latency to all links for 10 s"
    ]
    later = replace(ended(120, 10_120), started_ns=RUN.workload_start_ns + 10_000_000_000)
    assert len(describe_faults(replace(RUN, faults=(ended(10_000, 10_000), later)))) == 2


@pytest.mark.parametrize(
    ("struck", "said"),
    [
        (fault("pause", "w1"), "w1 is paused"),
        (fault("cut", "kv5 | kv1 kv2 kv3 kv4"), "kv5 is partitioned"),
        (fault("cut", "kv5 kv4 | kv1 kv2 kv3"), "kv5 and kv4 are partitioned"),
        (fault("cut", "db1 > db2"), "the link from db1 to db2 is partitioned"),
        (fault("slow", "kv1 | kv2 | kv3 | kv4"), "all links have added latency"),
        (fault("loss", "kv1 | kv2"), "links between kv1 and kv2 drop messages"),
        (fault("slow", "db1 db2 db3 | db4 db5 db6"), "links between db1–3 and db4–6 have added latency"),
        (fault("slow", "db1 db3 | db4"), "links between db1,db3 and db4 have added latency"),
        (fault("kill", "kv.leader"), "the leader of kv is down"),
        (fault("term", "db.r3"), "rack 3 is down"),
    ],
)
def test_active_fault_is_described_in_the_present_tense(struck: ObservedFault, said: str) -> None:
    assert describe_active_fault(RUN, struck) == said


def test_both_ends_of_slow_links_fit_a_lane_label() -> None:
    assert format_as_command(RUN, fault("slow", "db1 db2 db3 | db4 db5 db6")) == "latency db1–3 | db4–6"
    assert format_as_command(RUN, fault("slow", "kv1 | kv2 | kv3")) == "latency all links"


def test_descriptions_that_do_not_fit_are_counted() -> None:
    said = ["paused w1 for 2 s", "killed w2", "cut w3 off"]
    assert join_texts_that_fit(said, 80) == "paused w1 for 2 s; killed w2; cut w3 off"
    assert join_texts_that_fit(said, 35) == "paused w1 for 2 s; and 2 more"


def test_finished_pair_lists_its_common_faults() -> None:
    def row(view: object) -> str:
        return lines(summary_bar.rows(view, UiState(screen="run", pane=TIMELINE_PANE), 80, 1))[0]  # type: ignore[arg-type]

    assert row(OVER) == " ▒ in both runs: paused w1 for 2.5 s, inside the window"
    struck = (
        replace(fault("pause", "s1", 6_000.0), started_ns=RUN.window_opens_ns[0]),
        fault("cut", "s1 s2 redis1 | s3 s4 s5 redis2", 13_000.0),
    )
    both = replace(OVER, runs={**OVER.runs, "broken": replace(RUN, faults=struck)})
    assert row(both) == " ▒ in both runs: paused s1 for 6 s; partitioned s1, s2 and redis1 for 13 s"
    many = (*struck, fault("kill", "db3", 7_000.0))
    many_struck = replace(OVER, runs={**OVER.runs, "broken": replace(RUN, faults=many)})
    assert row(many_struck) == " ▒ in both runs: paused s1; partitioned s1, s2 and redis1; killed db3"
    calm = replace(OVER, runs={**OVER.runs, "broken": RUN})
    assert row(calm) == " ▒ in both runs: no faults (only the settings differ)"
    assert "records" in row(incidents_at(1.6))
