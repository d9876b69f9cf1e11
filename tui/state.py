"""The immutable values that all parts of the dashboard share: UI state, prompts and rows of styled text.

*UI state* is what the user has selected, never a fact about the cluster. `UiState` holds the selections that apply
everywhere, such as the focused pane.

Each mode keeps its own selections in a subclass of `ModeState`. For example, `ui.mode_state(LabState).selected_node` is
the lab's selected node.
"""

from collections.abc import Callable
from typing import Literal, NamedTuple

import msgspec
from msgspec.structs import replace

HOME_SCREEN = "live"


class Span(NamedTuple):
    """A piece of text and the name of its style, such as "leader" or "dim" (see `tui.widgets.drawing.glyphs`)."""

    text: str
    style: str = ""


# One screen line. Rows are hashable, so that they can be cache keys.
Row = tuple[Span, ...]
# A screen line that is still being built.
Line = list[Span]

COMMAND_HISTORY_MAX = 200
# The number of recent keys shown to an audience (see `UiState.presenting`).
RECENT_KEYS_MAX = 3
# A secret is hidden while it is still being typed. A shorter start would match ordinary words.
_SECRET_START_CHARS = 4


class PreviewLine(NamedTuple):
    """One line of the preview below a prompt. `tone` is "hint" for plain text; the other tones are highlighted."""

    text: str
    # If a preview's first line is a "warning", it is shown in full, even if later lines must be dropped to make room.
    tone: Literal["hint", "caution", "warning"] = "hint"


def hints(*texts: str) -> tuple[PreviewLine, ...]:
    """Build preview lines without emphasis."""
    return tuple(PreviewLine(text) for text in texts)


class StatusText(msgspec.Struct, frozen=True):
    """A message for the status row. An empty message is falsy.

    `short` replaces `text` in a narrow terminal. If `failed` is set, the message is highlighted as a failure.
    """

    text: str = ""
    short: str = ""
    failed: bool = False

    def __bool__(self) -> bool:
        return bool(self.text)

    @property
    def shortest(self) -> str:
        return self.short or self.text

    def fitted(self, max_width: int) -> str:
        """Return the full text if it fits into `max_width` cells, else the short form."""
        return self.text if len(self.text) <= max_width else self.shortest


class Prompt(msgspec.Struct, frozen=True):
    """An input prompt at the bottom of the screen, such as the command line or the duration of a pause.

    Attributes:
        kind: The name of the prompt's handler in `Controller.prompts`. By convention, a prompt for a line of text is
            named "/" or ends in ":", such as "write:". Any other prompt takes a single key.
        value: The text entered so far.
        preview: The effect of the current input, or its possible completions.
        caret_index: The caret's index in `value`, or -1 for the end.
        history_offset: How many entries back in the history `value` came from, or 0 for a new line.
    """

    kind: str
    label: str
    value: str = ""
    preview: tuple[PreviewLine, ...] = ()
    caret_index: int = -1
    history_offset: int = 0
    choices: tuple[tuple[str, str], ...] = ()  # the keys and labels of a menu

    @property
    def is_line(self) -> bool:
        """Whether the prompt takes a line of text instead of a single key."""
        return self.kind == "/" or self.kind.endswith(":")

    @property
    def caret(self) -> int:
        return len(self.value) if self.caret_index < 0 else min(self.caret_index, len(self.value))


class ModeState(msgspec.Struct, frozen=True):
    """Base class of a mode's UI state. Every field needs a default and a hashable value."""


class ModeView(msgspec.Struct, frozen=True):
    """Base class of the data that a mode's screens show in place of the cluster view. Every field needs a default."""

    def urgent_parts(self) -> tuple[object, ...]:
        """Return the parts whose changes are painted immediately, even with reduced motion."""
        return (self,)


class Tab(NamedTuple):
    """A tab in the title bar. It is highlighted while one of its `screens` is shown."""

    key: str
    label: str
    screens: tuple[str, ...]


class UiState(msgspec.Struct, frozen=True):
    """The selections that apply to the whole dashboard, and each mode's `ModeState`.

    Attributes:
        screen: The name of the current screen, which also determines the current mode.
        pane: The number of the focused pane, counted from 1.
        scroll: The scroll offset of the focused pane, in lines. It is counted from the end in a log, and from the top
            in other panes.
        zoom: Whether the focused pane is enlarged to replace the other panes.
        follow: Whether logs follow their newest line.
        filter: The text by which the user filters rows, or "". Draw `shown_filter` instead.
        prompt: The open prompt, if any.
        armed: Whether keys may inject faults. The user turns this off as a safety lock.
        observer: Whether this client is read-only.
        ascii: Whether to draw with ASCII characters only.
        colour: Whether to use colors.
        presenting: Whether the dashboard is laid out for showing to an audience.
        pressed: The latest key presses with their labels, which are shown while `presenting` is set.
        mode: The title bar's label for the data source, "LIVE" or "REPLAY". It is unrelated to `ModeState`.
        speed: The speed of a replay.
        paused: Whether a replay is paused.
        status: The last command and its response.
        pending: The commands whose response is slow to come.
        silent_s: For how long a running lab has sent nothing, or 0 if that is not unusual.
        has_lab: Whether the session has a lab or a recording of one.
        waiting: The title bar's label for background work that waits for the user, or "".
        is_new_user: Whether the user has never sent a command.
        history: The command history, oldest first.
        secrets: The values that are hidden when the user types them, and that stay out of the saved history.
        adapt_commands: Rewrites the commands that a text suggests, so that the user can run them as shown.
        tabs: The tabs in the title bar.
        records: One `ModeState` for each mode whose state has been changed. Read them with `mode_state`.
    """

    screen: str = HOME_SCREEN
    pane: int = 1
    zoom: bool = False
    scroll: int = 0
    follow: bool = True
    filter: str = ""
    prompt: Prompt | None = None
    armed: bool = True
    observer: bool = False
    ascii: bool = False
    colour: bool = True
    presenting: bool = False
    pressed: tuple[str, ...] = ()
    mode: str = "LIVE"
    speed: float = 1.0
    paused: bool = False
    status: StatusText = StatusText()
    pending: tuple[str, ...] = ()
    silent_s: int = 0
    has_lab: bool = True
    waiting: str = ""
    is_new_user: bool = False
    history: tuple[str, ...] = ()
    secrets: tuple[str, ...] = ()
    adapt_commands: Callable[[str], str] = str
    tabs: tuple[Tab, ...] = ()
    records: tuple[ModeState, ...] = ()

    @property
    def shown_filter(self) -> str:
        return self.hide_secrets(self.filter)

    def hide_secrets(self, text: str) -> str:
        """Hide each secret, and each start of one, in a text that the user typed or that quotes such a text.

        Browsers can mirror the screen. Each character becomes an asterisk, so that a caret keeps its place.
        """
        shown = list(text)
        for secret in self.secrets:
            for start in range(len(text)):
                length = 0
                while length < len(secret) and text.startswith(secret[length], start + length):
                    length += 1
                if length >= min(_SECRET_START_CHARS, len(secret)):
                    shown[start : start + length] = "*" * length
        return "".join(shown)

    def mode_state[S: ModeState](self, state_type: type[S]) -> S:
        """Return a mode's state, with default values if it was never set."""
        for state in self.records:
            if isinstance(state, state_type):
                return state
        return state_type()

    def with_mode_state(self, state: ModeState) -> UiState:
        """Return a copy with a mode's whole state replaced, or `self` if nothing changes."""
        state_type = type(state)
        if state == self.mode_state(state_type):
            return self
        # Omit defaults and sort the rest, so that equal states compare equal whatever their history.
        states = [other for other in self.records if not isinstance(other, state_type)]
        if state != state_type():
            states.append(state)
        return replace(self, records=tuple(sorted(states, key=lambda each: type(each).__name__)))

    def with_mode_fields(self, state_type: type[ModeState], **fields: object) -> UiState:
        """Return a copy with the given fields of a mode's state replaced."""
        return self.with_mode_state(replace(self.mode_state(state_type), **fields))
