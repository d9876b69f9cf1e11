"""`Mode`: the base class that declares one feature of the dashboard, such as the lab or the debugger.

The shell reads these declarations to show screens and dispatch keys. A feature consists of:

- A `Mode` subclass, which declares its screens, panes, actions, footer and help.
- A `Controller` subclass, which runs its actions and its background work.
- A `ModeState` subclass, which holds what the user has selected.
- Optionally, a `ModeView`, which holds the data that its screens show. By default they show the `ClusterView`.

Most modes have screens. A mode without screens adds keys, overlays or background work to the other modes.

Every `Mode` is imported at startup, so it must import little. It refers to screens and panes by import path, and
imports its controller, its main keys and its legend lazily.
"""

from collections.abc import Container, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from cluster.commands import VERBS, Verb
from cluster.telemetry.view import ClusterView
from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES, SHELL_SCOPES
from tui.state import ModeView, UiState
from tui.widgets.legend import Legend

if TYPE_CHECKING:
    from tui.shell.controller import Context, Controller

# What the panes of a screen receive.
View = ClusterView | ModeView


class Footer(NamedTuple):
    """The row of keys at the bottom of a mode's screens. The shell omits the actions that are unavailable to the user.

    Attributes:
        groups: The footer's sections from left to right, unrelated to `Action.group`. Each maps action names to
            priorities. A narrow footer first drops the keys with the largest priority numbers.
        hidden: The names of actions to omit because they would have no effect now.
        labels: Maps an action name to labels that replace the action's own label, longest first.
        always_separated: Whether to keep the separators between groups as long as the essential keys fit.
        disabled: The names of actions to draw grey because they would be rejected now.
    """

    groups: Sequence[Mapping[str, int]]
    hidden: Container[str] = ()
    labels: Mapping[str, tuple[str, ...]] = {}
    always_separated: bool = False
    disabled: Container[str] = ()


class MainKey(NamedTuple):
    """A line of the help's first page. It is left out while its action does not work, as a fault does in a replay.

    Attributes:
        text: What the key does on this screen, in one line of a terminal with 80 columns.
        keys: Replaces the action's `key_label`, for a line that also stands for the opposite action.
    """

    action: str
    text: str
    keys: str = ""


class ModeHelp(NamedTuple):
    """A mode's additions to the help screen, besides its keys.

    Attributes:
        legend: The symbols of the current screen, by section.
        hidden: Actions that are not listed.
        lists_commands: Whether a search also finds cluster commands that have no key.
        commands: The commands that the cluster accepts.
        main_keys: The first page: about a dozen keys, most useful first. Without any, the help opens with all keys.
    """

    legend: Legend = {}
    hidden: Container[str] = ()
    lists_commands: bool = False
    commands: Sequence[Verb] = VERBS
    main_keys: Sequence[MainKey] = ()


class Mode[ControllerT: Controller]:
    """A feature of the dashboard. The *current* mode is the one whose screen is shown.

    Its methods are pure functions of the UI state. A subclass's constructor takes the command-line values that its
    controller needs. Names of screens, panes, overlays and actions are unique among all modes.

    Attributes:
        screens: The "module:Class" path of each `ModeScreen`, by screen name.
        overlays: The "module:Class" path of each `Overlay`, by the name given to `Dashboard.open`.
        panes: The module of each pane, by pane name. The module defines a pure `rows(view, ui, width, height)`.
        animated_panes: Panes that change as time passes, such as charts. The reduced motion setting slows their
            updates.
        matrix_panes: Panes with a cell for each pair of nodes. They are updated less often in a large cluster.
        scrolling_panes: Panes whose text moves with every write. They are updated slowly enough to be read.
        stylesheet: A Textual CSS file with the layout of the screens. The stylesheets of base classes are loaded too.
        actions: The mode's key bindings. This mode's controller runs them, even while another mode is current.
        topics: The headings under which the help screen lists actions, in display order. Each key is an `Action.group`.
        for_audience: Whether the screens are meant to be watched by an audience, as in a demo.
    """

    name: ClassVar[str]
    screens: ClassVar[Mapping[str, str]]
    overlays: ClassVar[Mapping[str, str]] = {}
    panes: ClassVar[Mapping[str, str]] = {}
    animated_panes: ClassVar[frozenset[str]] = frozenset()
    matrix_panes: ClassVar[frozenset[str]] = frozenset()
    scrolling_panes: ClassVar[frozenset[str]] = frozenset()
    stylesheet: ClassVar[Path | None] = None
    actions: ClassVar[Sequence[Action]] = ()
    topics: ClassVar[Mapping[str, str]] = {}
    # If `for_audience` is set:
    # - Toasts stay longer and omit paths, and the terminal title has no details.
    # - On the help screen, pressing one of the mode's keys closes the help. Normally, typing there starts a search.
    for_audience: ClassVar[bool] = False

    @property
    def stylesheets(self) -> list[Path]:
        declared = (vars(kind).get("stylesheet") for kind in reversed(type(self).__mro__))
        return [path for path in declared if path is not None]

    def create_controller(self, context: Context) -> ControllerT:
        """Create the controller. The shell calls this once, when the mode is first used."""
        raise NotImplementedError

    def needs_controller(self, ui: UiState) -> bool:
        """Return whether the controller has work to do, even if none of the mode's screens or keys was used."""
        return not self.screens

    def scopes(self, ui: UiState) -> frozenset[str]:
        """Return the scopes that decide which keys work while this mode is current.

        Each action names one scope (`Action.scope`), and its keys work only if that scope is returned here. The default
        is the shell's scopes, plus the scope that is named after this mode.
        """
        return SHELL_SCOPES | {self.name}

    def footer(self, ui: UiState) -> Footer:
        """Return the mode's footer."""
        return Footer((FOOTER_TAIL_PRIORITIES,))

    def shared_footer(self, ui: UiState) -> Footer:
        """Return the keys to append to every mode's footer. For a mode without screens, that is its own footer."""
        return Footer(()) if self.screens else self.footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        """Return the main keys, the legend and the other additions to the help screen."""
        return ModeHelp()
