"""The effect of each key on a prompt line."""

import random
from collections.abc import Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st
from textual.app import App, ComposeResult
from textual.widgets import Input

from tui.shell.input.line_editor import CARET_MOVES, DELETION_KEYS, LINE_CHARS_MAX, prompt_after_key
from tui.state import Prompt

pytestmark = pytest.mark.exhaustive


def line(value: str, at: int = -1) -> Prompt:
    return Prompt(":", ":", value, caret_index=at)


def typed(prompt: Prompt, *keys: str, offers: Sequence[str] = (), past: Sequence[str] = ()) -> Prompt:
    for key in keys:
        prompt = prompt_after_key(
            prompt, key, key if len(key) == 1 else " " if key == "space" else "", completions=offers, history=past
        )
    return prompt


@pytest.mark.parametrize(
    ("value", "at", "keys", "after", "caret"),
    [
        ("cut", -1, ("space", "n"), "cut n", 5),
        ("cut", 0, ("x",), "xcut", 1),
        ("cut", -1, ("backspace",), "cu", 2),
        ("cut", 1, ("delete",), "ct", 1),
        ("cut n1 | rest", -1, ("ctrl+w",), "cut n1 | ", 9),
        ("cut n1", -1, ("ctrl+u",), "", 0),
        ("cut", -1, ("left", "left", "a"), "caut", 2),
        ("cut", -1, ("home", "right", "b"), "cbut", 2),
        ("cut n1 | rest", 4, ("ctrl+k",), "cut ", 4),
        ("cut n1,n2 | rest", -1, ("ctrl+left", "ctrl+left", "ctrl+left", "ctrl+d"), "cut 1,n2 | rest", 4),
        ("cut n1", 0, ("ctrl+right", "x"), "cut xn1", 5),
        ("", -1, ("backspace", "delete", "left"), "", 0),
    ],
)
def test_editing_keys_change_the_line(value: str, at: int, keys: tuple[str, ...], after: str, caret: int) -> None:
    prompt = typed(line(value, at), *keys)
    assert (prompt.value, prompt.caret) == (after, caret)


def test_unprintable_characters_are_ignored() -> None:
    assert prompt_after_key(line("cut"), "paste", " n1\x1b[31m\n | rest").value == "cut n1[31m | rest"


def test_line_length_is_limited() -> None:
    full = "x" * LINE_CHARS_MAX
    assert typed(line(full), "y").value == full


@given(
    st.lists(st.sampled_from(["a", "space", "backspace", "delete", "left", "right", "home", "end", "ctrl+w", "ctrl+u"]))
)
def test_the_caret_is_always_within_the_line(keys: list[str]) -> None:
    prompt = typed(line("cut n1 | rest", 4), *keys)
    assert 0 <= prompt.caret <= len(prompt.value)


@pytest.mark.parametrize(
    ("offers", "after"),
    [((), "cr"), (("crash",), "crash "), (("crash n1", "crash n2"), "crash n"), (("cream", "cut"), "cr")],
    ids=["nothing", "the only one", "what all share", "never less"],
)
def test_tab_completes_the_common_prefix(offers: tuple[str, ...], after: str) -> None:
    prompt = typed(line("cr"), "tab", offers=offers)
    assert (prompt.value, prompt.caret) == (after, len(after))


def test_arrows_navigate_the_history() -> None:
    past = ("isolate n1", "crash n2")
    seen = [
        typed(line(""), *keys, past=past).value
        for keys in (["up"], ["up"] * 2, ["up"] * 3, ["up", "up", "down"], ["up", "down"])
    ]
    assert seen == ["crash n2", "isolate n1", "isolate n1", "crash n2", ""]


def test_empty_history_keeps_the_current_text() -> None:
    assert typed(line("cut n1"), "up", "down").value == "cut n1"
    assert typed(line("cut n1"), "down", past=("heal",)).value == "cut n1"


class Dialog(App[None]):
    """An app with Textual's `Input`, which confirmation dialogs use."""

    def compose(self) -> ComposeResult:
        yield Input()


async def test_editing_keys_match_textual_input() -> None:
    """Only dialogs support selection and clipboard keys."""
    actions = {key: binding.action for binding in Input.BINDINGS for key in binding.key.split(",")}  # type: ignore[union-attr]
    rng = random.Random(7)
    async with Dialog().run_test() as pilot:
        theirs = pilot.app.query_one(Input)
        for _ in range(200):
            theirs.value = ""
            keys = [*"ab", "space", *"cd", *rng.choices([*CARET_MOVES, *DELETION_KEYS, *"abcde", *["space"] * 4], k=12)]
            for key in keys:
                if key in actions:
                    getattr(theirs, f"action_{actions[key]}")()
                else:
                    theirs.insert_text_at_cursor(" " if key == "space" else key)
            ours = typed(line(""), *keys)
            assert (ours.value, ours.caret) == (theirs.value, theirs.cursor_position), keys
