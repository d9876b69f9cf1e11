"""Presentation mode shows events, but no details of the machine or its user."""

import pytest
from msgspec.structs import replace

from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from tests.tui import sample_views as views
from tests.tui.builders import MODES, ui_state
from tests.tui.stub_panes import PANES
from tui.shell.painting.painter import Painter
from tui.shell.privacy import redact_paths
from tui.state import UiState
from tui.widgets.drawing.spans import SECOND_US

USER, PID = "ada_lovelace", 48_213
NOW = views.NOW + SECOND_US
VIEW = fold_all(
    views.crashed_follower(),
    [
        replace(views.fault(41, "pause", "pause n2", ("n2",)), at_us=NOW, by=USER, until_us=NOW + 9 * SECOND_US),
        replace(views.fault(40, "slow", "slow n2 80ms", ("n2",)), at_us=NOW, by=USER),
        e.FaultEnded(NOW, 40, "healed", ""),
        e.ProcessChanged(NOW, "n1", "up", PID, 2, "restarted"),
        e.NodeReady("n1", NOW, 2, PID, 3, 100),
    ],
)


def shown(ui: UiState) -> str:
    painter = Painter(
        MODES,
    )
    rows = [row for pane in (*PANES, "title", "inspector") for row in painter.rows(pane, VIEW, ui, 200, 60)]
    assert painter.tracebacks == {}
    return "\n".join("".join(text for text, _ in row) for row in rows)


def test_presentation_mode_hides_user_pid_and_seed() -> None:
    private = (USER[:10], str(PID), f"seed {VIEW.lab.seed}" if VIEW.lab else "")
    at_work, to_a_room = shown(ui_state()), shown(ui_state(presenting=True))
    assert [word for word in private if word not in at_work] == [], "they are there to be left out"
    assert [word for word in private if word in to_a_room] == []
    assert "pause n2" in to_a_room


@pytest.mark.parametrize(
    ("said", "heard"),
    [
        (
            "copied 3 lines, also into /home/ada/.local/state/faultline/copied.txt",
            "copied 3 lines, also into copied.txt",
        ),
        (
            "theme nord, for this time only: ~/.config/faultline/config.toml:1 says gruvbox",
            "theme nord, for this time only: config.toml:1 says gruvbox",
        ),
        ("pace 1/4: 3/5 can vote", "pace 1/4: 3/5 can vote"),
    ],
)
def test_paths_are_reduced_to_file_names(said: str, heard: str) -> None:
    assert redact_paths(said) == heard
