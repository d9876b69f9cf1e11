"""The keys that all modes share, such as help and quit.

`Mode.scopes` returns the scopes that a mode enables. Most modes enable all of these:

| Scope     | Keys                                                               |
|-----------|--------------------------------------------------------------------|
| "global"  | Help, theme and suspend. Even the demo mode enables these.         |
| "tools"   | Copy, command palette and quit                                     |
| "rows"    | Up, down, page up and page down                                    |
| "panes"   | Next and previous pane, zoom, End (newest line) and Esc (back)     |
| "present" | Presentation mode                                                  |
| "menu"    | The menu. A drill omits it, so that nothing suggests the answer.   |
| "tabs"    | Switching screens, and `!` to lock the keys that inject faults     |

The keys of "tabs" are declared by the modes, not here.
"""

from tui.shell.action import TAB_GROUP, Action
from tui.state import UiState

SHELL_SCOPES = frozenset({"global", "tools", "rows", "panes", "present", "menu", "tabs"})
# An action's `group` only decides where the help screen lists it. It is independent of the action's scope.
HELP_HEADING_BY_GROUP = {TAB_GROUP: "Screens", "target": "Select", "look": "View", "tool": "General"}
# Each key in the footer has a priority number, starting at 0. A narrow footer drops the largest numbers first. A key
# with this number is shown only if all other keys and the separators fit.
LOWEST_PRIORITY = 10
# The keys at the right end of a typical footer, as action name -> priority.
FOOTER_TAIL_PRIORITIES = {
    "copy-row": LOWEST_PRIORITY,
    "next-pane": 8,
    "zoom": 8,
    "menu": LOWEST_PRIORITY,
    "help": 0,
    "quit": 1,
}
# In a help search or on the command line, these words lead to the menu, and become its filter.
MENU_TOPICS = (
    "drill",
    "talk",
    "demo",
    "incident",
    "server",
    "own",
    "debug",
    "debugger",
    "recent",
    "recording",
    "result",
)

ACTIONS = (
    Action(
        name="up",
        scope="rows",
        keys=("up", "J", "shift+j"),
        fallback_keys=("k",),
        key_label="↑ J",
        group="target",
        label="Up",
        description="Select the previous row. You can also press k, except on lab screens.",
    ),
    Action(
        name="down",
        scope="rows",
        keys=("down", "j"),
        key_label="↓ j",
        group="target",
        label="Down",
        description="Select the next row.",
    ),
    Action(
        name="next-pane",
        scope="panes",
        keys=("tab",),
        key_label="tab",
        group="look",
        label="Pane",
        description="Focus the next pane.",
    ),
    Action(
        name="last-pane",
        scope="panes",
        keys=("shift+tab",),
        key_label="⇧tab",
        group="look",
        label="Previous pane",
        description="Focus the previous pane.",
    ),
    Action(
        name="zoom",
        scope="panes",
        keys=("z",),
        key_label="z",
        group="look",
        label="Zoom",
        description="Maximize the focused pane, or restore the layout.",
    ),
    Action(
        name="scroll-up",
        scope="rows",
        keys=("pageup",),
        key_label="pgup",
        group="look",
        label="Page up",
        description="Scroll up one page.",
        order=1,
    ),
    Action(
        name="scroll-down",
        scope="rows",
        keys=("pagedown",),
        key_label="pgdn",
        group="look",
        label="Page down",
        description="Scroll down one page.",
        order=1,
    ),
    Action(
        name="newest",
        scope="panes",
        keys=("end",),
        key_label="end",
        group="look",
        label="Newest",
        description="Jump to the newest line and follow new lines.",
        order=1,
    ),
    Action(
        name="copy-row",
        scope="tools",
        keys=("y",),
        key_label="y",
        group="tool",
        label="Copy",
        description="Copy the selected row in full. Violations are copied with their evidence, and faults as commands.",
        keywords="copy a row to the clipboard",
    ),
    Action(
        name="copy-pane",
        scope="tools",
        keys=("Y", "shift+y"),
        key_label="Y",
        group="tool",
        label="Copy pane",
        description="Copy the focused pane. `:copy screen` copies the screen, and ctrl+c copies a mouse selection.",
        keywords="copy a pane to the clipboard",
    ),
    Action(
        name="themes",
        scope="global",
        keys=("T", "shift+t"),
        key_label="T",
        group="tool",
        label="Theme",
        description="Choose a color theme, with a live preview. Press esc to cancel.",
        keywords="change the colors",
    ),
    Action(
        name="present",
        scope="present",
        keys=("B", "shift+b"),
        key_label="B",
        group="tool",
        label="Present",
        description="Toggle presentation mode, which shows one pane and recent key presses, and hides private details.",
        keywords="present to an audience",
    ),
    Action(
        name="shell",
        scope="global",
        keys=("ctrl+z",),
        key_label="ctrl+z",
        group="tool",
        label="Suspend",
        description="Suspend the dashboard and go to the shell. The lab keeps running. Run `fg` to return.",
        keywords="go to the shell",
    ),
    Action(
        name="palette",
        scope="tools",
        keys=("ctrl+p",),
        key_label="ctrl+p",
        group="tool",
        label="Palette",
        description="Open the command palette to search for an action by name.",
    ),
    Action(
        name="menu",
        scope="menu",
        keys=("O", "shift+o"),
        key_label="O",
        group="tool",
        label="Menu",
        description="Open the menu of drills, talks, incidents, real servers, the debugger and recent results.",
        keywords="on-call training, drills, talks, demos, recordings",
    ),
    Action(
        name="help",
        scope="global",
        keys=("question_mark",),
        key_label="?",
        group="tool",
        label="Help",
        description="Show the main keys of this screen. All keys and the legend follow.",
    ),
    Action(
        name="back",
        scope="panes",
        keys=("escape",),
        key_label="esc",
        group="tool",
        label="Back",
        description="Close the prompt, exit zoom, or clear the filter or marks. Otherwise, go to the home screen.",
    ),
    Action(
        name="quit",
        scope="tools",
        keys=("q",),
        key_label="q",
        group="tool",
        label="Quit",
        description="Quit. If quitting would stop a lab or run, press q again to confirm.",
        keywords="exit",
    ),
)


def find_menu_filter(text: str) -> str | None:
    """Return the menu's filter for text such as `talk raft` or `menu`, or None if the text is about something else."""
    first, _, rest = text.strip().lower().partition(" ")
    if first == "menu":
        return rest
    return f"{first} {rest}".strip() if first.removesuffix("s") in MENU_TOPICS else None


def rejection_message(ui: UiState) -> str:
    """Return the message that explains why an action is not allowed."""
    return "read-only: observers cannot send commands" if ui.observer else "keyboard disarmed: press ! to arm it"
