"""The layout of a browser console: it fills every size, and shows the same panes as the terminal console."""

import pytest
from rich.cells import cell_len

from scenarios.drill.model.team import Member, Role
from tests.tui.web.drill.consoles import open_console, press, text_of
from tests.tui.web.drill.stepped import ANN, BOB, INSTRUCTOR, MEMBERS, SteppedDrill
from tui.modes.drill.screens import DebriefScreen
from tui.modes.drill.state import LOG_PANE, METRICS_PANE
from tui.shell.painting.theming import load_styles
from tui.state import Row
from tui.web.drill.console import BrowserConsole
from tui.web.drill.view import TeamState

pytestmark = pytest.mark.exhaustive

SIZES = ((80, 24), (100, 30), (141, 37), (300, 24), (300, 100))
STYLES = load_styles("")


def assert_fits(rows: list[Row], size: tuple[int, int]) -> None:
    assert len(rows) == size[1]
    for row in rows:
        line = "".join(text for text, _ in row)
        assert line.isprintable()
        assert not line.startswith(("│", "╭", "╰")) or cell_len(line) == size[0], line
        assert all(STYLES.is_defined(style) for _, style in row)


@pytest.mark.parametrize("member", MEMBERS, ids=lambda member: member.role)
async def test_every_screen_fills_every_size(drill: SteppedDrill, member: Member) -> None:
    for name in ("山田太郎", "<img src=x>", "[bold]x", "W" * 24, "e", "f"):
        drill.shared.team.add(name, Role.RESPONDER)
    consoles = [BrowserConsole(drill.shared, member, print)]
    assert_fits(consoles[0].render((80, 24)), (80, 24))
    await drill.run_to_page()
    for keys in ("", "t", "?", "c z", "c tab", "c d", "c :", "c o", "i"):
        consoles.append(console := open_console(drill, member))
        press(console, *keys.split())
    for size in SIZES:
        for console in consoles:
            assert_fits(console.render(size), size)
    await drill.run_to_debrief()
    for size in SIZES:
        assert_fits(consoles[1].render(size), size)
    assert [console.screen.painter.tracebacks for console in consoles] == [{}] * len(consoles)


@pytest.mark.parametrize("size", SIZES)
async def test_watched_screen_fits_above_the_instructors_prompt(drill: SteppedDrill, size: tuple[int, int]) -> None:
    await drill.run_to_page()
    bob = open_console(drill, BOB)
    press(bob, ":")
    instructor = open_console(drill, INSTRUCTOR)
    instructor.size = size
    for key in ("2", "9", "8", "i"):
        press(instructor, key)
        assert instructor.watched_responder == BOB.name
        assert_fits(instructor.render_watching(bob), size)


async def test_browser_has_every_pane_of_the_terminal(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    console = open_console(drill, ANN)
    assert all(text in text_of(console) for text in ("ALERTS", "payment-worker", "METRICS", "CHANGES", "LOG", "▸ ack"))
    await drill.run_to_debrief()
    review = text_of(console)
    press(console, "tab")
    assert all(text in review for text in ("✓ mitigated", "WHAT YOU DID", "Discuss"))
    assert all(f"╭─ {pane.title} " in review + text_of(console) for pane in DebriefScreen.PANES)


async def test_click_focuses_a_pane(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    console = open_console(drill, BOB)
    console.click(5, next(y for y, line in enumerate(text_of(console).splitlines()) if "LOG" in line))
    assert console.store.ui.pane == LOG_PANE


@pytest.mark.parametrize("size", [(80, 24), (141, 37)])
@pytest.mark.parametrize(
    ("keys", "text"),
    [
        (("d",), "D   "),
        (("s",), "SEV3"),
        (("m",), "ttl_ms"),
        (("l",), "order=order-1008"),
        (("tab",) * (LOG_PANE - 1), "all locks acquired"),
        (("tab",) * (METRICS_PANE - 1), "w1 "),
    ],
    ids=["diagnosis", "severity", "setting", "log line", "group", "event"],
)
async def test_click_selects_the_row(drill: SteppedDrill, size: tuple[int, int], keys: tuple, text: str) -> None:
    await drill.run_to_page()
    console = open_console(drill, ANN)
    console.size = size
    press(console, *keys)
    pane = console.focused_pane()
    lines = text_of(console).splitlines()
    column, line = next(
        (row.index(text), y)
        for y, row in enumerate(lines)
        if text in row and (click := console._locate_click(row.index(text), y)) and click.pane == pane
    )
    clicked = lines[line][:column].rpartition("│")[2][1:] + text
    console.click(column, line)
    assert f"▸{clicked}" in text_of(console)


async def test_click_selects_a_card(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    console = open_console(drill, ANN)
    press(console, "a", "tab")
    line, row = next((y, row) for y, row in enumerate(text_of(console).splitlines()) if "payment-api" in row)
    console.click(row.index("payment-api"), line)
    assert "payd is up, pid" in text_of(console)


@pytest.mark.parametrize("width", [80, 101, 141])
async def test_wide_characters_survive_wrapping(drill: SteppedDrill, width: int) -> None:
    await drill.run_to_page()
    member = drill.site.add_responder("Zoë 田中")
    text = "重複した請求を調査しています " * 4 + "w1 charged twice after its lock expired " * 2
    drill.shared.execute(member, f"note {text}")
    console = open_console(drill, member)
    console.size = (width, 30)
    press(console, "t")
    assert_fits(console.render(), console.size)
    assert "".join(text.split()) in "".join(text_of(console).replace("│", "").split())
    press(console, "escape", ":", *"田" * 90, "x")
    assert "田田x" in text_of(console)


async def test_help_opens_with_the_main_keys_of_the_members_role(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    for member in MEMBERS:
        console = open_console(drill, member)
        console.size = (80, 24)
        press(console, "?")
        page = text_of(console)
        assert "MAIN KEYS" in page
        assert ("Inject an extra fault." in page) == (member is INSTRUCTOR), page
        assert ("Search all logs." in page) == (member is not INSTRUCTOR), page


async def test_help_stops_scrolling_at_its_end_and_returns_to_the_previous_page(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    console = open_console(drill, INSTRUCTOR)
    console.size = (80, 24)
    press(console, "2", "?", *["pagedown"] * 20)
    end = text_of(console)
    press(console, "up")
    assert text_of(console) != end
    press(console, "escape")
    assert (console.store.ui.mode_state(TeamState).overlay, console.watched_responder) == ("watch", BOB.name)


async def test_responder_is_not_advised_to_use_the_commanders_keys(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    ann, bob = open_console(drill, ANN), open_console(drill, BOB)
    drill.shared.execute(BOB, "ack")
    assert ["press s" in text_of(console).lower() for console in (ann, bob)] == [True, False]
    drill.shared.execute(BOB, "mitigate fencing on")
    await drill.complete_batches(2)
    assert ["D to resolve" in text_of(console) for console in (ann, bob)] == [True, False]


@pytest.mark.parametrize("keys", ["", "right left"], ids=["untouched", "moved-back"])
async def test_open_mitigation_dialog_does_not_revert_a_teammates_change(drill: SteppedDrill, keys: str) -> None:
    await drill.run_to_page()
    console = open_console(drill, ANN)
    index = [setting.name for setting in drill.shared.view.settings].index("fencing")
    press(console, "m", *["down"] * index, *keys.split())
    drill.shared.execute(BOB, "mitigate fencing on")
    press(console, "enter")
    assert drill.session.settings["fencing"] == "on"
    press(console, "right", "enter")
    assert drill.session.settings["fencing"] != "on"
