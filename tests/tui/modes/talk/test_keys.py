"""A talk offers only the keys that work."""

import pytest
from msgspec.structs import replace

from scenarios.talks.loading import load_talk
from scenarios.talks.recorded import find_fallback
from tests.released.samples import FIFTH, unpacked
from tui.modes.picture.view import PictureView
from tui.modes.registry import load_modes
from tui.modes.talk.controller import Presentation
from tui.modes.talk.mode import TalkMode
from tui.modes.talk.panes import stage
from tui.modes.talk.view import TalkView
from tui.shell.painting.footer import key_rows
from tui.state import UiState


@pytest.mark.parametrize("simulated", [False, True])
@pytest.mark.parametrize("width", [80, 120])
def test_footer_says_what_space_would_do_and_keeps_its_layout(simulated, width):
    modes = load_modes(TalkMode(Presentation(replace(TalkView().talk, simulated=simulated), None, None)))

    def footer(agenda_cursor=-1, **picture):
        view = TalkView(scene=object(), picture=PictureView(**picture), agenda_cursor=agenda_cursor)
        (row,) = key_rows(modes, UiState(screen="talk").with_mode_state(view.to_state()), width)
        return "".join(text for text, _ in row)

    frame = object()
    playing = footer(frame=frame)
    assert "space Pause" in playing
    assert footer(frame=frame, is_paused=True) == playing.replace("Pause", "Play ")
    assert footer(frame=frame, progress=1) == playing.replace("Pause ", "Replay")
    for still in (footer(), footer(frame=frame, agenda_cursor=0)):
        assert not {"space", "Step", "tab"} & set(still.split())


async def test_lab_panes_show_no_keys(tmp_path):
    talk = load_talk(str(FIFTH / "talk.toml"))
    (scene,) = await find_fallback(talk, unpacked("rehearsal.tar.gz", tmp_path, FIFTH) / "runs").perform(2)
    for pane in stage.LAB_PANES:
        view = TalkView(talk=talk, scene=scene._replace(step=replace(scene.step, view=pane)))
        for height in (4, 24):  # the logs do not fit in the first
            spans = [span for row in stage.rows(view, UiState(screen="talk"), 120, height) for span in row]
            assert spans
            assert [text for text, style in spans if style == "key" or "↑ ↓" in text] == [], pane
