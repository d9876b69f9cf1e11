"""Routes mouse clicks to the tabs, the footer's key hints, or to the current mode."""

from tui.shell import reducer as r
from tui.shell.controller import Click, Context
from tui.shell.input.keyboard import Keyboard
from tui.shell.painting.footer import action_at
from tui.shell.screen import ModeScreen
from tui.widgets.rows import RowPane
from tui.widgets.tabs import tab_key_at


def handle_click(message: RowPane.Clicked, screen: ModeScreen, context: Context, keyboard: Keyboard) -> None:
    """Run the action of a clicked tab or key hint. For any other click, focus the pane and pass it to the mode."""
    store = context.store
    if message.pane == "title":
        shows_tabs = "tabs" in context.modes.current(store.ui).scopes(store.ui)
        if shows_tabs and store.ui.prompt is None and (key := tab_key_at(store.ui, screen.size.width, message.column)):
            keyboard.press(key)
        return
    if message.pane == "keys":
        name = action_at(context.modes, store.ui, screen.size.width, message.column)
        if name and store.ui.prompt is None:
            keyboard.run_action(name)
        return
    places = {pane.name: place for place, pane in enumerate(screen.shown_panes(), 1)}
    if message.pane in places:
        store.dispatch(r.PaneChosen(len(places), to=places[message.pane]))
    context.current.click(Click(message.pane, message.text, message.column, message.line, message.click_count))
