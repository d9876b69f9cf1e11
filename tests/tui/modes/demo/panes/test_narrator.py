"""The demo's narrator speaks to the audience."""

import pytest

from tests.tui.builders import ui_state
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.row_text import lines
from tui.modes.demo.panes import narrator
from tui.modes.demo.state import DemoState


@pytest.mark.parametrize(
    ("step", "sentence"),
    [
        ("question", ""),
        ("remedies", ""),
        ("lesson", "The fix (d): Enable fencing tokens. Changed: payments rejects stale tokens; the lock is in Raft."),
    ],
)
def test_narrator_has_no_prompts_and_names_the_fix_only_in_the_lesson(step, sentence):
    ui = ui_state(DemoState(("stale-lock-holder",), step=step), screen="demo")
    assert "".join(lines(narrator.rows(incidents_at(), ui, 120, 2))).strip() == sentence
