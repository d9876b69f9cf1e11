"""`Mode`: the declaration of one feature of the dashboard, such as the lab or the debugger.

A mode has four parts:

- A `Mode` subclass declares its screens, panes, keys, footer and help. Its methods are pure functions of the UI state.
- A `Controller` subclass handles its keys and owns its background work.
- A `ModeState` record holds what the user has selected.
- Optionally, a `ModeView` holds the data that its screens show. Without one, they show the cluster view.

The *shell* is the code that all modes share.

Every registered `Mode` is imported before the first frame, so its imports delay startup. To keep them small, a `Mode`
refers to screens and panes by import path, and imports its controller and legend inside the methods that return them.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar, Generic, NamedTuple, TypeVar

from cluster.commands import VERBS, Verb
from cluster.telemetry.view import ClusterView
from tui.shell.action import Action
from tui.shell.keys import GENERAL_KEYS, SHELL_SCOPES
from tui.state import ModeView, UiState
from tui.widgets.legend import Legend

if TYPE_CHECKING:
    from tui.shell.controller import Context, Controller

# What the panes of a screen receive.
View = ClusterView | ModeView
ControllerT_co = TypeVar("ControllerT_co", bound="Controller", covariant=True)


class Footer(NamedTuple):
    """The row of keys at the bottom of a mode's screens.

    The shell omits an action if its scope is not active (see `Mode.scopes`) or the user's role cannot use it.

    Attributes:
        groups: Groups of keys from left to right, each mapping action names to priorities. In a narrow terminal, the
            keys with the lowest numbers stay.
        hidden: Actions that would have no effect now.
        labels: Replacement labels by action name, longest form first.
        always_separated: Whether to keep the group separators even if keys must be left out for them.
    """

    groups: Sequence[Mapping[str, int]]
    hidden: Container[str] = ()
    labels: Mapping[str, tuple[str, ...]] = {}
    always_separated: bool = False


class ModeHelp(NamedTuple):
    """A mode's additions to the help screen, besides its keys.

    Attributes:
        legend: The symbols of the current screen, by section.
        hidden: Actions that are not listed.
        lists_commands: Whether a search also finds cluster commands that have no key.
        commands: The commands that the cluster accepts.
    """

    legend: Legend = {}
    hidden: Container[str] = ()
    lists_commands: bool = False
    commands: Sequence[Verb] = VERBS


class Mode(Generic[ControllerT_co]):
    """A feature of the dashboard. The current mode is the one that owns `UiState.screen`.

    The constructor takes whatever the controller needs from the command line. Names of screens, panes, overlays and
    actions are unique among all modes.

    Attributes:
        name: Identifies the mode, and is the default scope of its keys.
        screens: The "module:Class" path of each `ModeScreen`, by screen name.
        overlays: The "module:Class" path of each `Overlay`, by the name given to `Dashboard.open`.
        panes: The module of each pane, by pane name. It defines a pure `rows(view, ui, width, height)`.
        animated_panes: Panes that change as time passes, such as charts. With reduced motion, they are repainted once a
            second.
        matrix_panes: Panes with a cell for each pair of nodes. In a large cluster, they are repainted twice a second.
        stylesheet: A Textual CSS file with the layout of the screens. The stylesheets of base classes are loaded too.
        actions: The mode's key bindings. They are handled by this mode's controller, even while another mode is
            current.
        topics: Help headings by `Action.group`, in display order.
        for_audience: Whether the screens are always shown to an audience. Toasts then stay longer and omit paths, the
            terminal title has no details, and pressing a bound key in the help closes the help instead of starting a
            search.
    """

    name: ClassVar[str]
    screens: ClassVar[Mapping[str, str]]
    overlays: ClassVar[Mapping[str, str]] = {}
    panes: ClassVar[Mapping[str, str]] = {}
    animated_panes: ClassVar[frozenset[str]] = frozenset()
    matrix_panes: ClassVar[frozenset[str]] = frozenset()
    stylesheet: ClassVar[Path | None] = None
    actions: ClassVar[Sequence[Action]] = ()
    topics: ClassVar[Mapping[str, str]] = {}
    for_audience: ClassVar[bool] = False

    @property
    def stylesheets(self) -> list[Path]:
        declared = (vars(kind).get("stylesheet") for kind in reversed(type(self).__mro__))
        return [path for path in declared if path is not None]

    def create_controller(self, context: Context) -> ControllerT_co:
        """Create the controller. The shell calls this once, when the mode is first used."""
        raise NotImplementedError

    def scopes(self, ui: UiState) -> frozenset[str]:
        """Return the `Action.scope` values that are active while this mode is current. See `tui.shell.keys`."""
        return SHELL_SCOPES | {self.name}

    def footer(self, ui: UiState) -> Footer:
        """Return the mode's footer. If the mode has no screens, its keys are appended to every other mode's footer."""
        return Footer((GENERAL_KEYS,))

    def help(self, ui: UiState) -> ModeHelp:
        """Return the legend and the other additions to the help screen."""
        return ModeHelp()
