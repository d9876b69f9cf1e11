"""A key of a non-Latin layout gets a hint, except in a text field."""

import pytest
from textual import events

from tests.tui.modes.lab.test_controller import Bench
from tests.tui.running_app import dashboard, painted, toasts
from tui.terminal.key_names import key_name


@pytest.mark.parametrize(
    ("character", "layout"), [("ч", "Cyrillic"), ("χ", "Greek"), ("ש", "Hebrew"), ("ㅌ", "Korean"), ("\u0e34", "Thai")]
)
def test_hint_names_the_layout(character: str, layout: str) -> None:
    (hint,) = Bench().press(key_name(character)).said
    assert hint.startswith(f"{layout} keyboard layout")


def test_keys_of_latin_layouts_get_no_hint() -> None:
    assert Bench().press("é", "ß", "µ", "euro_sign", "left_shift").said == []


def test_prompt_takes_letters_but_explains_ctrl_keys() -> None:
    bench = Bench()
    bench.press("colon")
    bench.keyboard.press("ч", "ч")
    (hint,) = bench.press("ctrl+ч").said
    assert hint.startswith("Cyrillic")
    assert bench.store.ui.prompt is not None
    assert bench.store.ui.prompt.value == "ч"


@pytest.mark.exhaustive
async def test_dialog_shows_one_hint_for_several_keys() -> None:
    async with dashboard() as (app, _, pilot):
        app.confirm("crash all", "", "", pytest.fail)
        await painted(pilot)
        for letter in "дчй":  # all at once, as from an input method
            app.post_message(events.Key(letter, letter))
        await painted(pilot)
        (hint,) = toasts(app)
        assert hint.startswith("Cyrillic")
