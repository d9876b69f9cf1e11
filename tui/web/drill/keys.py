"""Declares the keys that a team drill adds to a single-user drill, and builds the footer that lists the keys."""

from scenarios.drill.model.team import RESPONDERS_MAX
from tui.modes.drill import keys as drill_keys
from tui.modes.drill.state import CONSOLE_SCREEN, DrillState
from tui.shell.action import Action
from tui.shell.mode import Footer, MainKey
from tui.state import UiState
from tui.web.drill.view import TeamState

HELP_TOPICS = {"instructor": "Instructor", "team": "Team", **drill_keys.HELP_TOPICS}
# The instructor's actions in the footer, with their priorities. A narrow footer drops the highest numbers first.
_INSTRUCTOR_KEYS = {
    "watch-responder": 0,
    "show-overview": 0,
    "show-console": 1,
    "send-hint": 0,
    "inject-fault": 0,
    "toggle-pause": 0,
    "add-note": 2,
}

ACTIONS = (
    Action(
        name="start-drill",
        scope="waiting",
        keys=("S", "shift+s"),
        key_label="S",
        group="team",
        label="Start the drill",
        description="Start the drill for everyone. Participants can still join later.",
    ),
    Action(
        name="team-page",
        scope="team",
        keys=("t",),
        key_label="t",
        group="team",
        label="Team",
        description="Show the connected participants and the team's actions.",
    ),
    Action(
        name="close-page",
        scope="page",
        keys=("escape", "enter"),
        key_label="esc",
        group="team",
        label="Close",
        description="Close this page.",
    ),
    Action(
        name="watch-responder",
        scope="instructor",
        keys=tuple(str(number) for number in range(1, RESPONDERS_MAX + 1)),
        key_label=f"1–{RESPONDERS_MAX}",
        group="instructor",
        label="Watch",
        description="Press a responder's number to watch their screen. The responder is not notified.",
    ),
    Action(
        name="show-overview",
        scope="instructor",
        keys=("g",),
        fallback_keys=("escape",),
        key_label="g",
        group="instructor",
        label="Ground truth",
        description="Show the ground truth, the responders and their actions.",
    ),
    Action(
        name="show-console",
        scope="instructor",
        keys=("c",),
        key_label="c",
        group="instructor",
        label="Console",
        description="Open your own console to read the metrics and logs.",
    ),
    Action(
        name="send-hint",
        scope="instructor",
        keys=("h",),
        key_label="h",
        group="instructor",
        label="Hint",
        description="Send a hint to everyone's ALERTS pane. The hint costs no points.",
    ),
    Action(
        name="inject-fault",
        scope="instructor",
        keys=("i",),
        key_label="i",
        group="instructor",
        label="Inject",
        description="Inject an extra fault without notifying the team. The score is then marked as not comparable.",
    ),
    Action(
        name="toggle-pause",
        scope="instructor",
        keys=("space",),
        key_label="space",
        group="instructor",
        label="Pause",
        description="Pause or resume the drill and its scoring clock. Requests that are under way still complete.",
    ),
    Action(
        name="add-note",
        scope="instructor",
        keys=("n",),
        key_label="n",
        group="instructor",
        label="Note",
        description="Add a note to the debrief. The note is hidden from the team until then.",
    ),
)
# The help lists these before the drill's own main keys.
MAIN_KEYS = (
    MainKey("start-drill", "Start the drill for everyone."),
    MainKey("team-page", "Show the team and its actions."),
    MainKey("watch-responder", "Watch a responder's screen."),
    MainKey("show-overview", "Show the ground truth."),
    MainKey("show-console", "Open your own console."),
    MainKey("send-hint", "Send a hint to everyone."),
    MainKey("inject-fault", "Inject an extra fault."),
    MainKey("toggle-pause", "Pause or resume the drill."),
)


def scopes(ui: UiState) -> frozenset[str]:
    """Return the names of the active scopes. They depend on which overlay, such as the help, is open."""
    state = ui.mode_state(TeamState)
    if state.overlay == "guide" and not state.has_started:
        return frozenset({"global", "rows", "waiting"})
    if state.overlay in ("guide", "help", "team"):
        return frozenset({"rows", "page"})
    if state.overlay:
        return frozenset({"global", "rows", "team", "instructor"})
    if ui.mode_state(DrillState).dialog:
        return drill_keys.scopes(ui)
    return drill_keys.scopes(ui) | ({"team", "instructor"} if ui.screen == CONSOLE_SCREEN else {"team"})


def footer(ui: UiState) -> Footer:
    state = ui.mode_state(TeamState)
    drill = drill_keys.footer(ui)
    *drill_groups, general = drill.groups
    hidden = {*ui.mode_state(DrillState).disabled_actions}
    hidden |= {"overview": {"show-overview"}, "": {"show-console", "add-note"}}.get(state.overlay, set())
    labels = {**drill.labels, "toggle-pause": ("Resume" if state.is_paused else "Pause",)}
    groups = ({"start-drill": 0, "close-page": 0}, _INSTRUCTOR_KEYS, *drill_groups, {"team-page": 2, **general})
    return Footer(groups, hidden, labels)
