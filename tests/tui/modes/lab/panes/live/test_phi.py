"""The PHI SUSPICION pane: the matrix and the verdicts."""

import re

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from tests.tui import sample_views as views
from tests.tui.row_text import lines, style_of
from tests.tui.sample_views import NOW, healthy
from tui.modes.lab.panes.live.phi import SHADES, SHADES_ASCII, phi_level, rows
from tui.state import Row, UiState


@pytest.mark.parametrize("shapes", [SHADES, SHADES_ASCII])
@pytest.mark.parametrize(("phi_tenths", "convicted"), [(79, False), (80, True), (990, True)])
def test_suspected_cell_has_a_distinct_glyph(shapes: tuple[str, ...], phi_tenths: int, convicted: bool) -> None:
    assert (shapes[phi_level(phi_tenths, 8.0)] == shapes[-1]) is convicted


@pytest.mark.parametrize(
    ("convicted", "told"),
    [(False, "n2 cleared n1 12.0 s ago"), (True, "n2 suspected n1: false, 12.0 s ago")],
    ids=["cleared", "over"],
)
def test_past_verdict_shows_its_age(convicted: bool, told: str) -> None:
    verdict = e.SuspicionChanged("n2", NOW - 12 * SECOND, "n1", convicted, 81, "akka", 450_000)
    assert told in [line.strip() for line in lines(rows(fold_all(healthy(), [verdict]), UiState(), 36, 16))]


def test_suspicion_is_current_until_its_observer_crashes() -> None:
    view = views.false_suspicion()
    assert "n1 suspects n2: false" in [line.strip() for line in lines(rows(view, UiState(), 36, 16))]
    view = fold_all(view, [e.ProcessChanged(NOW, "n1", "down", 0, 1, "SIGKILL")])
    assert "n1 suspected n2: false, 300 ms ago" in [line.strip() for line in lines(rows(view, UiState(), 36, 16))]


@pytest.mark.parametrize(("left_us", "when"), [(300, "shortly"), (200_000, "in 200 ms")])
def test_next_suspicion_shows_countdown(left_us: int, when: str) -> None:
    view = healthy()
    state = view.nodes["n2"].state
    assert state is not None
    beliefs = tuple(
        replace(b, phi_tenths=50, countdown_us=left_us) if b.node == "n1" else b for b in state.peer_statuses
    )
    view = fold_all(view, [replace(state, at_us=view.now_us, peer_statuses=beliefs)])
    assert f"n2 may suspect n1 {when} (φ 5.0)" in [line.strip() for line in lines(rows(view, UiState(), 60, 16))]


@pytest.mark.parametrize("convicted", [True, False], ids=["convicted", "cleared"])
def test_verdict_waits_for_the_report_that_the_matrix_shows(convicted: bool) -> None:
    view = healthy()
    state = view.nodes["n2"].state
    assert state is not None
    before = {"phi_tenths": 50, "countdown_us": 200_000} if convicted else {"phi_tenths": 90, "countdown_us": 0}
    beliefs = tuple(replace(b, **before) if b.node == "n1" else b for b in state.peer_statuses)
    verdict = e.SuspicionChanged("n2", view.now_us + 1, "n1", convicted, 81, "akka", 450_000)
    told = "\n".join(
        lines(
            rows(fold_all(view, [replace(state, at_us=view.now_us, peer_statuses=beliefs), verdict]), UiState(), 60, 16)
        )
    )
    assert ("n1 suspected by n2" in told) is not convicted
    assert "n2 suspects n1" not in told
    assert "n2 cleared n1" not in told


def matrix_row(drawn: list[Row], observer: str) -> list[str]:
    return next(line for line in lines(drawn)[1:] if line.split()[:1] == [observer]).split()[1:]


@pytest.mark.parametrize("size", [(36, 16), (36, 8), (24, 12)])
def test_small_cluster_shows_phi_as_numbers(size: tuple[int, int]) -> None:
    drawn = rows(views.false_suspicion(), UiState(), *size)
    assert lines(drawn)[0].split() == ["n1", "n2", "n3", "n4", "n5"]
    assert matrix_row(drawn, "n1") == ["╲", "8.4", "0.4", "0.0", "0.5"]
    assert (style_of(drawn, "8.4"), style_of(drawn, "0.4")) == ("badge.bad", "dim")


def test_paused_observer_has_no_numbers() -> None:
    assert matrix_row(rows(views.paused_leader(), UiState(ascii=True), 36, 16), "n4") == ["//", "//", "//", "\\", "//"]


@pytest.mark.parametrize(("nodes", "width"), [(5, 23), (12, 36), (50, 200)])
def test_matrix_falls_back_to_shades(nodes: int, width: int) -> None:
    assert not re.search(
        r"\d\.\d", "".join(lines(rows(healthy(nodes), UiState(), width, 40))[:nodes]).partition("≥")[0]
    )


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", views.ALL)
def test_nothing_is_truncated_at_the_default_size(name: str) -> None:
    assert [line for line in lines(rows(views.ALL[name](), UiState(), 36, 16)) if "…" in line] == []
