"""The provider that lists and searches actions in Textual's command palette."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Protocol, cast

from textual.command import DiscoveryHit, Hit, Hits, Provider

from tui.shell.action import Action
from tui.shell.input.keyboard import Keyboard
from tui.shell.mode_set import ModeSet
from tui.shell.store import Store


class HasKeyboard(Protocol):
    """The parts of the app that the palette uses."""

    store: Store
    modes: ModeSet
    keyboard: Keyboard


class ActionProvider(Provider):
    """Provides every action that is available to the user on the current screen."""

    def _offered_actions(self) -> Iterable[tuple[Action, Callable[[], None]]]:
        app = cast("HasKeyboard", self.app)
        return (
            (action, partial(app.keyboard.run_action, action.name))
            for action in app.modes.offered_actions(app.store.ui)
            if action.name != "palette"
        )

    def _describe(self, action: Action) -> str:
        return cast("HasKeyboard", self.app).store.ui.adapt_commands(action.help)

    async def discover(self) -> Hits:
        for action, run in self._offered_actions():
            yield DiscoveryHit(_title_of_action(action), run, help=self._describe(action))

    async def search(self, query: str) -> Hits:
        matcher = self.matcher(query)
        for action, run in self._offered_actions():
            score = max(matcher.match(_title_of_action(action)), 0.7 * matcher.match(action.help))
            if score > 0:
                yield Hit(score, matcher.highlight(_title_of_action(action)), run, help=self._describe(action))


def _title_of_action(action: Action) -> str:
    return f"{action.label}  ({action.key_label})"
