"""Renders the parts of the on-call console that appear only when a team runs a drill. All functions are pure.

The parts are a team bar, a line that suggests the next step, and the roster and activity panes. There are also three
full-screen overlays: a guide for newcomers, the team's actions, and the ground truth.
"""

from itertools import chain

from rich.cells import cell_len, set_cell_size

from cluster.text.durations import format_minutes
from scenarios.drill.model.team import Role
from tui.modes.drill.panes import console_narrator, debrief_narrator
from tui.modes.drill.state import DrillState
from tui.state import Row, Span, UiState
from tui.web.drill.view import Activity, Participant, TeamState, TeamView
from tui.widgets.drawing.spans import count, fit, join_names, width_of, wrap_to_rows

PARAGRAPH_LINES_MAX = 20
TEXT_CELLS_MAX = 110  # longer lines of prose are hard to read
ROLE_NAMES = {
    Role.COMMANDER: "incident commander",
    Role.RESPONDER: "responder",
    Role.INSTRUCTOR: "instructor",
    Role.OBSERVER: "observer",
}
_INTRODUCTION = (
    "This is an on-call drill. A small service handles requests. After a healthy minute or two, an "
    "incident begins. The responders are paged, find the root cause in the metrics and logs, and mitigate it."
)
_SERVER_INTRODUCTION = (
    "This is an on-call drill on real servers. After the page, the responders look for the root cause in the metrics "
    "and logs. Only the operator, in the host's terminal, can run commands. They appear in CHANGES."
)
_READ_ONLY_KEY_HINTS = (
    ("tab ↑ ↓", "Switch panes and select rows. You can also click a row."),
    ("/", "Search the logs."),
)
_RESPONDER_KEY_HINTS = (
    ("a", "Acknowledge the page."),
    *_READ_ONLY_KEY_HINTS,
    ("e", "Pin a log line as evidence."),
    ("d", "Diagnose the root cause. Only the team's latest diagnosis is scored."),
    ("m", "Mitigate by changing a setting. Consult the team first: needless changes cost points."),
)
# What each role does, and its main keys.
_GUIDES = {
    Role.COMMANDER: (
        "You lead the response. Only you can set the severity, post status updates and resolve the incident.",
        (
            *_RESPONDER_KEY_HINTS,
            ("s u R", "Set the severity, post status updates regularly, and reply to stakeholders."),
            ("D", "Resolve the incident after the service has recovered."),
        ),
    ),
    Role.RESPONDER: (
        "You work on the incident. {commander} sets the severity, posts status updates and resolves the incident.",
        _RESPONDER_KEY_HINTS,
    ),
    Role.INSTRUCTOR: (
        "You will see the root cause when the drill starts, so do not share your screen. Your actions appear in the "
        "debrief.",
        (
            ("g", "Show the ground truth and the team's actions."),
            ("1 2 …", "Watch a responder's screen."),
            ("c", "Read the metrics and logs yourself."),
            ("h i n", "Send a hint, inject an extra fault, or add a note to the debrief."),
            ("space", "Pause or resume the drill."),
        ),
    ),
    Role.OBSERVER: ("You can read the metrics and logs, but you cannot change anything.", _READ_ONLY_KEY_HINTS),
}
_COMMON_KEY_HINTS = (("t ?", "Show the team's actions (t) or all keys (?). The bottom rows suggest the next step."),)
_KEY_CELLS = 10


def render_team_bar(view: TeamView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the user's name and role, and the latest action of the team."""
    member = view.member
    spans: list[Span] = [Span(" "), Span(member.name, "title")]
    if member.name.lower() != member.role:
        spans.append(Span(f" ({ROLE_NAMES[member.role]})", "accent"))
    if view.drill.is_paused and view.drill.in_progress:
        spans += [Span(" │ ", "line"), Span("PAUSED", "badge.warn")]
    connected = sum(responder.is_connected for responder in view.responders)
    presence = Span(f"{connected} of {len(view.responders)} connected", "dim")
    latest = next((event for event in reversed(view.activity) if event.actor), None)
    action: list[Span] = []
    if latest is not None:
        action = [Span(" │ ", "line"), *_activity_prefix(latest), Span(latest.text, latest.style)]
    if width_of([*spans, presence, *action]) + 3 <= width:
        spans += [Span(" │ ", "line"), presence]
    return fit([[*spans, *action]], width, height)


def render_next_step(view: TeamView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the next step for the user's role."""
    text, style = _suggest_next_step(view, ui)
    return fit(wrap_to_rows(text, width - 2, style, " ", lines_max=height), width, height)


def _suggest_next_step(view: TeamView, ui: UiState) -> Span:
    drill = view.drill
    overlay = ui.mode_state(TeamState).overlay
    if not view.has_started:
        return Span(_describe_waiting(view), "accent")
    if overlay == "guide":
        return Span("The drill is running. Press enter to join it.", "accent")
    if overlay in ("help", "team"):
        return Span("Scroll with ↑ ↓. Press esc to go back.", "text")
    if drill.debrief is not None:
        outcome, style = debrief_narrator.describe_outcome(drill.debrief)
        return Span(f"{outcome} Download the post-mortem and the timeline below.", style)
    if drill.failure:
        return Span(f"The drill ended early: {drill.failure}.", "warn")
    if view.member.is_responder or drill.is_rerunning_unmitigated or drill.final_step:
        return console_narrator.suggest_next_step(drill, ui)
    if ui.mode_state(DrillState).dialog:
        return Span("Scroll with ↑ ↓. Press esc to go back.", "text")
    if overlay == "overview" and drill.is_paused:
        return Span(
            "The drill is paused: no new requests start and the scoring clock is stopped. Press space to resume.",
            "warn",
        )
    if overlay == "overview":
        return Span(
            "Press a responder's number to watch their screen. If the team is stuck, press h to send a hint.", "text"
        )
    return Span(
        "This console is read-only. Press tab to move between panes, ↑ ↓ to scroll, or / to search the logs.", "text"
    )


def _describe_waiting(view: TeamView) -> str:
    missing = [responder.member.name for responder in view.responders if not responder.is_connected]
    attendance = f"Not connected yet: {join_names(missing, 3)}." if missing else "All responders are connected."
    if view.member.role in (Role.COMMANDER, Role.INSTRUCTOR):
        return f"{attendance} Press S (shift+s) to start the drill for everyone."
    return f"{attendance} Waiting for {view.commander_name}, the instructor or the host to start the drill."


def render_guide(view: TeamView, width: int) -> list[Row]:
    """Render the introduction for a newcomer: the role, its main keys, and who else takes part."""
    member = view.member
    width = min(width, TEXT_CELLS_MAX)
    duties, key_hints = _GUIDES[member.role]
    article = {Role.RESPONDER: "a", Role.OBSERVER: "an"}.get(member.role, "the")
    greeting = "You are" if member.name.lower() == member.role else f"{member.name}, you are"
    rows: list[Row] = [(Span(f" {greeting} {article} {ROLE_NAMES[member.role]}.", "title"),)]
    rows += _paragraph(duties.format(commander=view.commander_name), width)
    rows += [(), *_paragraph(_SERVER_INTRODUCTION if view.drill.has_operator else _INTRODUCTION, width), ()]
    for key, text in (*key_hints, *_COMMON_KEY_HINTS):
        if key != "m" or not view.drill.has_operator:  # servers have no settings
            rows += wrap_to_rows(text, width - 1, "text", f" {key:<{_KEY_CELLS}}", "key")
    return [*rows, (), *_roster_rows(view)]


def render_team_overlay(view: TeamView, width: int) -> list[Row]:
    """Render the participants, followed by all events, newest first."""
    events = chain.from_iterable(_activity_rows(event, width, PARAGRAPH_LINES_MAX) for event in reversed(view.activity))
    heading: Row = (Span(" ACTIVITY", "heading"), Span(", newest first" if view.activity else ": none yet", "dim"))
    return [*_roster_rows(view), (), heading, *events]


def render_ground_truth(view: TeamView, width: int) -> list[Row]:
    """Render the facts about the incident. Only an instructor's view has any."""
    label_cells = max((len(fact.label) for fact in view.ground_truth), default=0) + 2
    return [
        row
        for fact in view.ground_truth
        for row in wrap_to_rows(
            fact.text, width - 1, fact.style, f" {fact.label:<{label_cells}}", lines_max=PARAGRAPH_LINES_MAX
        )
    ]


def render_roster(view: TeamView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the participants and whether each is connected."""
    return fit(_roster_rows(view), width, height)


def render_activity(view: TeamView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the newest events that fit, oldest first."""
    rows: list[Row] = []
    for event in reversed(view.activity):
        block = _activity_rows(event, width, 2)
        if len(rows) + len(block) > height:
            break
        rows = [*block, *rows]
    return fit(rows if view.activity else [(Span(" No actions yet.", "dim"),)], width, height)


def _roster_rows(view: TeamView) -> list[Row]:
    name_cells = max((cell_len(participant.member.name) for participant in view.participants), default=0) + 2
    others = [participant for participant in view.participants if not participant.member.is_responder]
    is_numbered = view.member.role == Role.INSTRUCTOR  # the numbers are the keys that show the responders' screens
    rows = [
        _participant_row(view, participant, f" {number}" if is_numbered else "", name_cells)
        for number, participant in enumerate(view.responders, 1)
    ]
    rows += [_participant_row(view, participant, "  " if is_numbered else "", name_cells) for participant in others]
    if view.observers:
        rows.append((Span(f" {'  ' * is_numbered}● ", "good"), Span(count(view.observers, "observer"), "dim")))
    return rows


def _participant_row(view: TeamView, participant: Participant, number: str, name_cells: int) -> Row:
    member = participant.member
    return (
        Span(number, "key"),
        Span(" ● ", "good") if participant.is_connected else Span(" ○ ", "dim"),
        Span(set_cell_size(member.name, name_cells), "title" if member == view.member else "text"),
        Span(ROLE_NAMES[member.role], "dim"),
        Span("" if participant.is_connected else ", not connected", "warn"),
    )


def _activity_prefix(event: Activity) -> Row:
    """Return the time and the actor that precede an event's text."""
    return Span(f"{format_minutes(event.at_s)} ", "dim"), Span(f"{event.actor} " if event.actor else "", "key")


def _activity_rows(event: Activity, width: int, lines_max: int) -> list[Row]:
    prefix: Row = (Span(" "), *_activity_prefix(event))
    first, *more = wrap_to_rows(event.text, width - 1, event.style, " " * width_of(prefix), lines_max=lines_max)
    return [(*prefix, first[1]), *more]


def _paragraph(text: str, width: int) -> list[Row]:
    return wrap_to_rows(text, width - 1, "text", " ", lines_max=PARAGRAPH_LINES_MAX)
