"""Prompts: the command line with completion and history, menus, and the filter."""

import pytest

from tests.tui.modes.lab.test_controller import Bench
from tui.modes.lab.fault_menus import MENUS


def test_tab_completes_a_unique_match_or_the_common_prefix() -> None:
    bench = Bench()
    bench.press("colon", *"iso", "tab")
    assert bench.prompt == "isolate "
    bench.press(*"fo", "tab")
    assert bench.prompt == "isolate followers "


def test_command_preview_updates_while_typing() -> None:
    bench = Bench()
    bench.press("colon")
    bench.type("crash all")
    assert bench.preview[0].startswith("Quorum will be lost")
    assert bench.tones[0] == "warning"
    bench.press("ctrl+u")
    bench.type("crash n9")
    assert any("n9" in line and tone == "warning" for line, tone in zip(bench.preview, bench.tones, strict=True))


def test_invalid_command_shows_a_one_line_error() -> None:
    bench = Bench()
    bench.press("colon")
    bench.type("explode n1")
    dashboard = bench.press("enter")
    assert dashboard.sent == []
    assert len(dashboard.said) == 1
    assert dashboard.said[0].startswith("column 1: unknown command 'explode'")


def test_the_arrows_recall_earlier_lines() -> None:
    bench = Bench()
    for line in ("isolate n1", "crash n2"):
        bench.press("colon")
        bench.type(line)
        bench.press("enter")
    bench.press("colon", "up")
    assert bench.prompt == "crash n2"
    bench.press("up", "up")
    assert bench.prompt == "isolate n1"
    bench.press("down", "down")
    assert bench.prompt == ""


@pytest.mark.parametrize(
    "keys", [("p",), ("g",), *((menu_key,) for menu_key in "dck"), ("colon",), ("slash",)], ids="".join
)
def test_escape_closes_every_prompt_without_side_effects(keys: tuple[str, ...]) -> None:
    bench = Bench()
    before = bench.store.ui
    dashboard = bench.press(*keys)
    assert bench.store.ui.prompt is not None
    bench.press("escape")
    assert bench.store.ui == before
    assert dashboard.sent == []


@pytest.mark.parametrize("menu", [menu for menu in MENUS if menu != "clients"])  # only servers have that menu
def test_menu_ignores_unknown_keys(menu: str) -> None:
    bench = Bench()
    bench.keyboard.run_action(menu)
    bench.press("z")
    assert bench.store.ui.prompt is not None
    assert bench.store.ui.prompt.kind == menu


def test_enter_keeps_the_filter_and_escape_clears_it() -> None:
    bench = Bench()
    bench.press("slash", *"n3", "enter")
    assert bench.store.ui.filter == "n3"
    bench.press("slash", "escape")
    assert bench.store.ui.filter == ""


def test_variant_spelling_is_submitted_and_confirmed_like_the_plain_command() -> None:
    bench = Bench()
    bench.press("colon")
    bench.type("PAUSE N1, n2 1,5 s")
    assert any("pause T [2s]" in line for line in bench.preview)
    assert "warning" not in bench.tones
    assert bench.press("enter").sent == ["PAUSE N1, n2 1,5 s"]
    disarmed = Bench(armed=False)
    disarmed.press("colon")
    disarmed.type("Crash n2")
    assert disarmed.press("enter").sent == []
    assert disarmed.dashboard.said == ["keyboard disarmed: press ! to arm it"]


def test_repeated_command_needs_the_same_confirmation() -> None:
    bench = Bench()
    bench.press("colon")
    bench.type("every 5s crash all")
    [(text, sentence, _)] = bench.press("enter").confirmed
    assert text == "every 5s crash all"
    assert sentence.startswith("Quorum will be lost")


def test_observer_can_run_shell_commands() -> None:
    bench = Bench(observer=True)
    bench.press("colon")
    assert bench.store.ui.prompt is not None
    assert "copy screen" in bench.preview[0]
    bench.press(*"copy s", "tab", "enter")
    assert bench.dashboard.opened == ["copy screen"]
    bench.press("colon", *"heal", "enter")
    assert (bench.dashboard.sent, bench.dashboard.said) == ([], ["read-only: observers cannot send commands"])
