"""The METRICS pane: check results and active faults."""

import pytest
from msgspec.structs import replace

from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import ClusterView
from tests.tui.row_text import joined_text, lines
from tests.tui.sample_views import NOW, healthy, split_brain
from tui.modes.lab.panes import summary_bar
from tui.modes.lab.panes.live import metrics
from tui.state import UiState

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize("width", range(31, 60))
def test_passing_checks_use_whole_words(width: int) -> None:
    assert joined_text(metrics.rows(healthy(), UiState(), width, 12)).endswith(
        "all checks pass: invariants, linearizable, no lost writes"
    )


@pytest.mark.parametrize("height", range(6, 14))
@pytest.mark.parametrize("width", [31, 38, 78])
def test_check_summary_agrees_with_the_summary_bar(width: int, height: int) -> None:
    view = _judged()
    total = "all checks pass"
    assert total in joined_text(summary_bar.rows(view, UiState(), 120, 1))
    _, found, breakdown = joined_text(metrics.rows(view, UiState(), width, height)).partition(total)
    assert found
    assert breakdown in ("", ": invariants, linearizable, 1,541 writes kept")


def test_passing_summary_excludes_violated_checks() -> None:
    assert "the other checks pass: invariants, 1,541 writes kept" in joined_text(
        metrics.rows(_judged("linearizable", "vote once"), UiState(), 78, 20)
    )


def _judged(*violated: str) -> ClusterView:
    """Return a view with these checks violated, in this order, and 1541 counted writes."""
    counted = e.AckedWritesVerified(NOW, 1541, 0, ())
    return fold_all(
        healthy(),
        [
            counted,
            *[
                e.CheckStatusChanged(NOW, light, "violated", f"{light} has evidence that takes more than one row", 9)
                for light in violated
            ],
        ],
    )


def _told(*violated: str, width: int = 38, height: int = 10) -> list[str]:
    return [line.strip() for line in lines(metrics.rows(_judged(*violated), UiState(), width, height))]


def test_lost_writes_are_the_first_violation() -> None:
    red = [
        line
        for line in _told("leader completeness", "linearizable", "log matching", "reads are fresh", "acked", height=9)
        if "✖" in line
    ]
    assert red[0].startswith("✖ write durability violated")
    assert red[1].startswith("✖ linearizability violated")
    assert red[-1] == "✖ and 2 more (press 6 to list)"


@pytest.mark.parametrize("width", range(31, 70))
def test_passing_checks_are_not_truncated(width: int) -> None:
    told = " ".join(_told(width=width))
    assert [word for word in ("1,541 writes kept", "linearizable", "invariants") if word not in told] == []
    assert "…" not in told


def test_fault_duration_is_dropped_before_the_command_is_truncated() -> None:
    view = split_brain()
    held = view.faults[17]
    held = replace(held, fault=replace(held.fault, text="partition n1,n2 | n3,n4,n5 for 45s"))
    text = joined_text(metrics.rows(replace(view, faults={17: held}), UiState(), 38, 10))
    assert "partition n1,n2 | n3,n4,n5 41.0 s" in text
