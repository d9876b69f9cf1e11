"""Drives a browser console directly, without a connection."""

from scenarios.drill.model.team import Member
from tests.tui.web.drill.stepped import SteppedDrill
from tui.terminal.key_names import key_name
from tui.web.drill.console import BrowserConsole


def open_console(drill: SteppedDrill, member: Member) -> BrowserConsole:
    """Return a new console on the role's first screen. Its background work, such as a search, never runs."""
    console = BrowserConsole(drill.shared, member, lambda work: work.close())
    console.show_home_screen()
    return console


def press(console: BrowserConsole, *keys: str) -> None:
    """Press keys, each given as its character or its name."""
    for key in keys:
        console.press(*((key_name(key), key) if len(key) == 1 else (key, "")))


def text_of(console: BrowserConsole) -> str:
    return "\n".join("".join(text for text, _ in row).rstrip() for row in console.render())
