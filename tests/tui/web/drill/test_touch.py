"""What a browser console offers to a phone: a button for each action, swipes, and a debrief without omissions."""

import pytest

from scenarios.drill.model.team import Member
from tests.tui.web.drill.consoles import open_console, press, text_of
from tests.tui.web.drill.stepped import ANN, BOB, INSTRUCTOR, MEMBERS, SteppedDrill
from tui.modes.drill.state import DEBRIEF_PANES
from tui.web.drill.console import BrowserConsole

pytestmark = pytest.mark.exhaustive

# A tap, a swipe or the page's row of keys performs these.
WITHOUT_BUTTON = {
    *("up", "down", "scroll-up", "scroll-down", "first-line", "newest", "next-pane", "last-pane", "back", "zoom"),
    *("follow", "previous-batch", "next-batch", "select-root-cause", "select-severity"),
}


@pytest.mark.parametrize("member", MEMBERS, ids=lambda member: member.role)
async def test_every_available_action_has_a_button(drill: SteppedDrill, member: Member) -> None:
    await drill.run_to_page()
    drill.shared.execute(BOB, "pin 1:ledger/payd:1")
    for keys in ("", "c", "d", "m", "s", "p", "t"):
        console = open_console(drill, member)
        press(console, *keys)
        ui = console.store.ui
        footer = console.modes.current(ui).footer(ui)
        available = {action.name for action in console.modes.offered_actions(ui)} - {*footer.hidden}
        tapped = set()
        for button in console.list_buttons():
            other = open_console(drill, member)
            press(other, *keys)
            other._keyboard.run_action = lambda name, key, tapped=tapped: tapped.add(name)
            if button.is_enabled:
                press(other, button.key)
        assert tapped == available - WITHOUT_BUTTON, keys


@pytest.mark.parametrize(("member", "keys"), [(ANN, ""), (ANN, "d"), (INSTRUCTOR, "")])
async def test_button_announces_the_prompt_that_it_opens(drill: SteppedDrill, member: Member, keys: str) -> None:
    await drill.run_to_page()
    console = open_console(drill, member)
    press(console, *keys)
    for button in console.list_buttons():
        console = open_console(drill, member)
        press(console, *keys, button.key)
        if button.is_enabled:
            assert (console.store.ui.prompt is not None) == button.opens_prompt, button


async def test_buttons_keep_their_places_after_the_acknowledgement(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    console = open_console(drill, ANN)
    text_of(console)
    before = console.list_buttons()
    press(console, "a")
    text_of(console)
    after = console.list_buttons()
    assert [button.label for button in after] == [button.label for button in before]
    assert (before[0].label, before[0].is_enabled, after[0].is_enabled) == ("Ack", True, False)


def read_pane(console: BrowserConsole) -> str:
    """Scroll through the focused pane of the debrief. Return its text without spaces."""
    read = []
    while "more lines" in (screen := text_of(console)):
        read.append(next(line for line in screen.splitlines() if line.startswith("│")))
        console.scroll(-1)
        assert text_of(console) != screen
    read += [line for line in screen.splitlines() if line.startswith("│")]
    return "".join("".join(read).replace("│", "").split())


@pytest.mark.parametrize("size", [(48, 20), (52, 33), (92, 24)])
async def test_debrief_omits_nothing_on_a_phone(drill: SteppedDrill, size: tuple[int, int]) -> None:
    update = " ".join(f"update{number}" for number in range(50))
    summary = " ".join(f"summary{number}" for number in range(49))
    await drill.run_to_page()
    drill.shared.execute(ANN, f"update {update}")
    drill.shared.execute(ANN, f"note {summary}")
    await drill.run_to_debrief()
    console = open_console(drill, ANN)
    console.size = size
    read = {}
    for pane in DEBRIEF_PANES:
        read[pane] = read_pane(console)
        press(console, "tab")
    debrief = drill.shared.view.debrief
    expected = [
        *(("review", text) for text in (debrief.lesson, debrief.review.advice, *debrief.review.questions)),
        ("debrief_timeline", update),
        ("root_cause", summary),
    ]
    assert [text for pane, text in expected if "".join(text.split()) not in read[pane]] == []
    assert [pane for pane, text in read.items() if "…" in text] == []
