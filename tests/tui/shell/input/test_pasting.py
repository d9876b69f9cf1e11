"""Every text field inserts a paste in full or rejects it with a message, and a paste never acts as a key."""

import pytest
from textual import events

from tests.tui.modes.lab.test_controller import Bench
from tests.tui.running_app import dashboard, painted, toasts
from tui.shell.input.line_editor import LINE_CHARS_MAX
from tui.terminal.snapshot import render_text


def paste(bench: Bench, *texts: str) -> str:
    """Paste each text, and return the line of the open prompt."""
    for text in texts:
        bench.keyboard.press("paste", text)
    assert bench.store.ui.prompt is not None
    return bench.store.ui.prompt.value


def test_words_are_never_joined() -> None:
    bench = Bench()
    bench.press("colon")
    assert paste(bench, "put\tcolor\xa0red\r\n", "wine") == "put color red wine"


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("red\nheal\n", "one line at a time"),
        ("red\rheal", "one line at a time"),
        ("x" * (LINE_CHARS_MAX + 1), "too long"),
    ],
    ids=["LF", "CR", "long"],
)
def test_paste_that_does_not_fit_is_rejected(text: str, reason: str) -> None:
    bench = Bench()
    bench.press("colon")
    assert paste(bench, text) == ""
    assert reason in bench.dashboard.said[-1]


def test_pasted_digit_does_not_answer_the_pause_prompt() -> None:
    bench = Bench()
    bench.press("g")
    paste(bench, "3")
    assert "no text field" in bench.dashboard.said[-1]


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ["help", "menu", "palette", "confirmation"])
async def test_field_of_a_dialog_takes_one_line_in_any_script(name: str) -> None:
    async with dashboard() as (app, _, pilot):
        if name == "confirmation":
            app.confirm("wipe n1", "", "n1", pytest.fail)
        else:
            app.open(name)
        await painted(pilot)
        await pilot.press("ч")
        app.post_message(events.Paste("one\ntwo"))
        app.post_message(events.Paste("red\twine"))
        await painted(pilot)
        assert toasts(app) == ["Nothing pasted: paste one line at a time."]
        assert "чred wine" in render_text(app)


@pytest.mark.exhaustive
async def test_paste_does_not_confirm_a_command() -> None:
    async with dashboard() as (app, _, pilot):
        app.confirm("crash all", "", "", pytest.fail)
        await painted(pilot)
        app.post_message(events.Paste("y"))
        await painted(pilot)
        assert toasts(app) == ["Nothing pasted: no text field is open."]
