"""The keys and footer of the drill mode."""

from tui.modes.drill.state import CHANGES_PANE, CONSOLE_SCREEN, DrillState
from tui.shell.action import Action
from tui.shell.keys import FOOTER_TAIL_PRIORITIES
from tui.shell.mode import Footer
from tui.state import UiState

HELP_TOPICS = {"drill": "Drill"}  # `Action.group` -> its heading on the help screen

# The footer's groups of keys. Each maps action names to priorities. A narrow footer drops the highest numbers first.
_FOOTER_GROUPS = (
    {
        "acknowledge": 0,
        "severity": 2,
        "status-update": 2,
        "answer": 1,
        "diagnose": 0,
        "mitigate": 0,
        "open-shell": 0,
        "roll-back": 3,
        "resolve": 0,
    },
    {
        "service": 3,
        "search": 1,
        "pin-line": 2,
        "all-lines": 5,
        "list-pins": 5,
        "restart-process": 6,
        "follow": 5,
        "previous-batch": 4,
        "hint": 1,
        "drill-command": 3,
    },
    {
        "submit-dialog": 0,
        "select-root-cause": 3,
        "select-severity": 1,
        "unpin": 1,
        "write-detail": 1,
        "previous-value": 1,
        "apply-and-stay": 1,
        "write-summary": 1,
        "close-dialog": 0,
    },
    {"post-mortem": 0, "repeat-drill": 0},
    FOOTER_TAIL_PRIORITIES,
)
# Dialog -> the footer's label for the Enter key.
ENTER_KEY_LABELS = {
    "diagnose": "Submit",
    "mitigate": "Apply",
    "hint": "Show hint",
    "resolve": "Resolve",
    "severity": "Set",
    "service": "Close",
    "pins": "Show in log",
}
# Dialog -> the `Action.scope` values whose keys work while the dialog is open. Any other key closes the dialog and acts
# on the drill's main screen.
_DIALOG_SCOPES = {
    "diagnose": {"rows", "diagnosis"},
    "mitigate": {"rows", "mitigation"},
    "severity": {"rows", "severity"},
    "service": {"rows"},
    "pins": {"rows", "pin-list"},
}

ACTIONS = (
    Action(
        name="acknowledge",
        scope="console",
        keys=("a",),
        key_label="a",
        group="drill",
        label="Ack",
        description="Acknowledge the page.",
        keywords="acknowledge the page",
    ),
    Action(
        name="severity",
        scope="console",
        keys=("s",),
        key_label="s",
        group="drill",
        label="Severity",
        description="Set the incident's severity, from SEV1 (critical) to SEV3 (minor), by the policy that is shown.",
        keywords="set the severity",
    ),
    Action(
        name="status-update",
        scope="console",
        keys=("u",),
        key_label="u",
        group="drill",
        label="Update",
        description="Post a status update. Posting late, or a false all-clear, costs points.",
        keywords="post a status update",
    ),
    Action(
        name="answer",
        scope="console",
        keys=("R", "shift+r"),
        key_label="R",
        group="drill",
        label="Reply",
        description="Answer a stakeholder's question (levels 2 and 3).",
        keywords="answer the stakeholder",
    ),
    Action(
        name="service",
        scope="console",
        keys=("o",),
        key_label="o",
        group="drill",
        label="Overview",
        description="Show the service overview: its components and their dependencies.",
        keywords="show the service overview",
    ),
    Action(
        name="diagnose",
        scope="console",
        keys=("d",),
        key_label="d",
        group="drill",
        label="Diagnose",
        description="Choose the root cause and add a summary. Only the latest diagnosis is scored.",
        keywords="choose the root cause",
    ),
    Action(
        name="mitigate",
        scope="console",
        keys=("m",),
        key_label="m",
        group="drill",
        label="Mitigate",
        description="Change a service setting. Live settings apply immediately; others apply within seconds.",
        keywords="apply a mitigation",
    ),
    Action(
        name="open-shell",
        scope="console",
        keys=("exclamation_mark",),
        key_label="!",
        group="drill",
        label="Shell",
        description="In a drill with --servers, open a shell. Type exit to return.",
        keywords="open a shell",
    ),
    Action(
        name="roll-back",
        scope="console",
        keys=("b",),
        key_label="b",
        group="drill",
        label="Roll back",
        description="Roll back the release that is selected in CHANGES.",
        keywords="roll back a release",
    ),
    Action(
        name="hint",
        scope="console",
        keys=("h",),
        key_label="h",
        group="drill",
        label="Hint",
        description="Show the next hint, which costs points. Asks for confirmation.",
        keywords="get a hint",
    ),
    Action(
        name="resolve",
        scope="console",
        keys=("D", "shift+d"),
        key_label="D",
        group="drill",
        label="Resolve",
        description="Resolve the incident. Asks for confirmation.",
        keywords="resolve the incident",
    ),
    Action(
        name="search",
        scope="console",
        keys=("slash",),
        key_label="/",
        group="drill",
        label="Search",
        description="Search all logs for text, such as an order ID, a request ID or a log level.",
        keywords="search the log",
    ),
    Action(
        name="pin-line",
        scope="console",
        keys=("e",),
        key_label="e",
        group="drill",
        label="Pin",
        description="Pin the selected log line as evidence, or unpin it. Pin a few lines that show the incident.",
        keywords="pin evidence",
    ),
    Action(
        name="all-lines",
        scope="console",
        keys=("l",),
        key_label="l",
        group="drill",
        label="Lines",
        description="Switch the log between groups of repeated lines and all lines.",
        keywords="show all log lines",
    ),
    Action(
        name="list-pins",
        scope="console",
        keys=("p",),
        key_label="p",
        group="drill",
        label="Pins",
        description="List the pinned lines.",
        keywords="list the pinned evidence",
    ),
    Action(
        name="restart-process",
        scope="console",
        keys=("r",),
        key_label="r",
        group="drill",
        label="Restart",
        description="Restart the selected process. If it is not running, it starts with the next requests.",
        keywords="restart a process",
    ),
    Action(
        name="follow",
        scope="console",
        keys=("enter",),
        key_label="enter",
        group="drill",
        label="Follow",
        description=(
            "Show the log lines for the selected metric, process or group. "
            "If a log line is selected, search the logs of all processes for its order ID or key."
        ),
        keywords="follow a request across processes",
    ),
    Action(
        name="previous-batch",
        scope="console",
        keys=("left",),
        key_label="←→",
        group="drill",
        label="Period",
        description="Show the log and processes of an earlier (←) or later (→) period.",
        keywords="view earlier log lines",
    ),
    Action(
        name="next-batch",
        scope="console",
        keys=("right",),
        key_label="→",
        group="drill",
        label="Later",
        description="Show the next period.",
    ),
    Action(
        name="first-line",
        scope="console",
        keys=("home",),
        key_label="home",
        group="drill",
        label="First line",
        description="Go to the first line of the focused pane. Press end for the last line.",
    ),
    Action(
        name="drill-command",
        scope="console",
        keys=("colon",),
        key_label=":",
        group="drill",
        label="Cmd",
        description=(
            "Type a drill command: ack, severity, update, answer, log, find, pin, diagnose, detail, mitigate, "
            "rollback, resolve. Press tab to complete a command, or ↑ for command history."
        ),
        keywords="type a drill command",
    ),
    Action(
        name="submit-dialog",
        scope="dialog",
        keys=("enter",),
        key_label="enter",
        group="drill",
        label="Confirm",
        description="Confirm the selection in the open dialog.",
    ),
    Action(
        name="select-root-cause",
        scope="diagnosis",
        keys=(*"abcdefgh", *"ABCDEFGH", *(f"shift+{letter}" for letter in "abcdefgh")),
        key_label="letter",
        group="drill",
        label="Select",
        description="Select the diagnosis with this letter, then press enter to submit it.",
    ),
    Action(
        name="previous-value",
        scope="mitigation",
        keys=("left",),
        key_label="←→",
        group="drill",
        label="Value",
        description="Select another value for the setting.",
    ),
    Action(
        name="next-value",
        scope="mitigation",
        keys=("right",),
        key_label="→",
        group="drill",
        label="Next value",
        description="Select the next value.",
    ),
    Action(
        name="apply-and-stay",
        scope="mitigation",
        keys=("space",),
        key_label="space",
        group="drill",
        label="Apply, keep open",
        description="Apply the selected value and keep the dialog open.",
    ),
    Action(
        name="write-summary",
        scope="diagnosis",
        keys=("w",),
        key_label="w",
        group="drill",
        label="Summary",
        description="Write a one-sentence summary for the post-mortem.",
    ),
    Action(
        name="write-detail",
        scope="diagnosis",
        keys=("t",),
        key_label="t",
        group="drill",
        label="Detail",
        description="Answer the follow-up question about the diagnosis (levels 2 and 3).",
    ),
    Action(
        name="select-severity",
        scope="severity",
        keys=("1", "2", "3"),
        key_label="1–3",
        group="drill",
        label="Select",
        description="Select this severity, then press enter to set it.",
    ),
    Action(
        name="unpin",
        scope="pin-list",
        keys=("e",),
        key_label="e",
        group="drill",
        label="Unpin",
        description="Remove the selected pin.",
    ),
    Action(
        name="close-dialog",
        scope="dialog",
        keys=("escape",),
        key_label="esc",
        group="drill",
        label="Back",
        description="Close the dialog.",
    ),
    Action(
        name="post-mortem",
        scope="debrief",
        keys=("W", "shift+w"),
        key_label="W",
        group="drill",
        label="Write post-mortem",
        description="Write a draft post-mortem (Markdown) to the current directory.",
        keywords="write the post-mortem",
    ),
    Action(
        name="repeat-drill",
        scope="debrief",
        keys=("A", "shift+a"),
        key_label="A",
        group="drill",
        label="Again",
        description="Repeat this incident with a new seed.",
        keywords="repeat the drill",
    ),
)


def scopes(ui: UiState) -> frozenset[str]:
    """Return the scopes whose actions are active, which depends on the screen and the open dialog."""
    if dialog := ui.mode_state(DrillState).dialog:
        return frozenset({"global", "tools", "dialog", *_DIALOG_SCOPES.get(dialog, ())})
    return frozenset({"global", "tools", "rows", "panes", "console" if ui.screen == CONSOLE_SCREEN else "debrief"})


def footer(ui: UiState) -> Footer:
    state = ui.mode_state(DrillState)
    labels = {"submit-dialog": (ENTER_KEY_LABELS[state.dialog],)} if state.dialog in ENTER_KEY_LABELS else {}
    response_keys, *other_groups = _FOOTER_GROUPS
    if ui.pane == CHANGES_PANE:
        response_keys = {**response_keys, "roll-back": 0}
    if ui.screen != CONSOLE_SCREEN and ui.pane == 1:
        labels["next-pane"] = ("Details",)
    return Footer((response_keys, *other_groups), state.disabled_actions, labels)
