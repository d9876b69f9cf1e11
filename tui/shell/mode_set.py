"""`ModeSet`: the modes of one dashboard, with lookups of key bindings, screens and panes across all of them.

An action is declared by a mode or by the shell. For example, `for_key("p", ui)` returns the partition action while a
lab screen is shown.
"""

from collections.abc import Callable, Container, Iterable
from importlib import import_module
from pkgutil import resolve_name
from typing import Any, cast

from tui.shell import keys
from tui.shell.action import TAB_GROUP, Action
from tui.shell.mode import Mode
from tui.state import Row, Tab, UiState

# A pane's `rows(view, ui, width, height)` function.
PaneRenderer = Callable[[Any, UiState, int, int], list[Row]]


class ModeSet:
    """An immutable collection of modes.

    If `allowed` is given, only the actions with those names are kept. The constructor raises `ValueError` if two
    actions, screens, overlays or panes have the same name.

    Attributes:
        modes: The modes in the order given. The first is the home mode, whose controller always runs.
        topics: Help headings by `Action.group`, in display order.
        actions: All actions, in the order of the help screen.
    """

    def __init__(self, modes: Iterable[Mode[Any]], allowed: Container[str] | None = None) -> None:
        # A mode replaces an earlier mode of the same name.
        self.modes = tuple({mode.name: mode for mode in modes}.values())
        declared = [*keys.ACTIONS, *(action for mode in self.modes for action in mode.actions)]
        declared = [action for action in declared if allowed is None or action.name in allowed]
        self.by_name = _index_by_unique_name("action", ((action.name, action) for action in declared))
        # The last mode's topics come first, and the shell's come last.
        self.topics = {group: title for mode in reversed(self.modes) for group, title in mode.topics.items()}
        self.topics |= keys.HELP_HEADING_BY_GROUP
        groups = list(self.topics)
        self.actions = tuple(sorted(declared, key=lambda action: (groups.index(action.group), action.order)))
        self.animated_panes = frozenset(pane for mode in self.modes for pane in mode.animated_panes)
        self.matrix_panes = frozenset(pane for mode in self.modes for pane in mode.matrix_panes)
        self.scrolling_panes = frozenset(pane for mode in self.modes for pane in mode.scrolling_panes)
        self._action_owners = {action.name: mode for mode in self.modes for action in mode.actions}
        self._screen_owners = _index_by_unique_name(
            "screen", ((name, mode) for mode in self.modes for name in mode.screens)
        )
        self._overlays = _index_by_unique_name(
            "overlay", (item for mode in self.modes for item in mode.overlays.items())
        )
        self._panes = _index_by_unique_name("pane", (item for mode in self.modes for item in mode.panes.items()))
        # If two active actions share a key, the one declared later wins. The shell's actions count as declared first.
        self._by_key: dict[str, list[Action]] = {}
        for action in reversed(declared):
            for key in action.keys:
                self._by_key.setdefault(key, []).append(action)
        for action in reversed(declared):
            for key in action.fallback_keys:
                self._by_key.setdefault(key, []).append(action)
        self.tabs = tuple(self._build_tab(action) for action in self.actions if action.group == TAB_GROUP)

    def _build_tab(self, action: Action) -> Tab:
        """Build the title bar's tab for an action that opens a screen."""
        mode = self._action_owners[action.name]
        # The tab also stays highlighted on any screen of the same mode that has no tab.
        with_tab = {other.name for other in mode.actions if other.group == TAB_GROUP}
        return Tab(
            action.key_label, action.label.lower(), (action.name, *(s for s in mode.screens if s not in with_tab))
        )

    def current(self, ui: UiState) -> Mode[Any]:
        """Return the mode of the current screen."""
        return self.screen_owner(ui.screen)

    def screen_owner(self, screen: str) -> Mode[Any]:
        return self._screen_owners[screen]

    def action_owner(self, action: Action) -> Mode[Any] | None:
        """Return the mode that declares `action`, or None if the shell does."""
        return self._action_owners.get(action.name)

    def for_key(self, key: str, ui: UiState) -> Action | None:
        """Return the action that `key` triggers now, if any."""
        scopes = self.current(ui).scopes(ui)
        return next((action for action in self._by_key.get(key, ()) if action.is_offered(ui, scopes)), None)

    def offered_actions(self, ui: UiState) -> list[Action]:
        """Return every action that some key triggers now."""
        return [action for action in self.actions if any(self.for_key(key, ui) is action for key in action.keys)]

    def load_screen(self, name: str) -> Any:
        """Import and return the class of a screen."""
        return resolve_name(self.screen_owner(name).screens[name])

    def load_overlay(self, name: str) -> Any:
        """Import and return the class of an overlay."""
        return resolve_name(self._overlays[name])

    def load_renderer(self, pane: str) -> PaneRenderer:
        """Import and return the `rows` function of a pane."""
        return cast("PaneRenderer", import_module(self._panes[pane]).rows)


def _index_by_unique_name[T](kind: str, items: Iterable[tuple[str, T]]) -> dict[str, T]:
    """Build a dict from pairs of a name and a value. Raise `ValueError`, naming the `kind` of item, on a duplicate."""
    index: dict[str, T] = {}
    for name, value in items:
        if name in index:
            raise ValueError(f"the {kind} {name!r} is declared twice")
        index[name] = value
    return index
