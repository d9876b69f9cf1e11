"""The last rows of every screen: target, last command and undo; the keys; and the prompt that takes their place.

Law 1: the keys come from their table alone; what this keyboard may not do now is grey, what this seat never may is not there.
Law 2: a row never wraps: what does not fit is left out, the most needed first.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from textwrap import wrap

from msgspec.structs import replace

from cluster.telemetry.view import ClusterView
from scenarios.records.outcome import variant_name
from tui.modes.incidents.panes.run_status import proxied_processes
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.panes.fault_preview import targets
from tui.modes.lab.panes.recent_events import just_now
from tui.shell.action import IDLE_IN_DEBUGGER, MENUS, Action
from tui.shell.keys import BY_ACTION
from tui.state import LINES, PreviewLine, Prompt, Row, Span, UiState
from tui.widgets.drawing.spans import clip, width_of

NAMES_MAX = 8
LAST = "   last "

# It stays only where all else has room, signs between the groups included.
LEAST_NEEDED = 10
# These matter more than the next value of what would be turned.
MUST_FIT = 2
# Groups of keys from left to right, and which of them stay when there is little room (a lower number stays longer).
GROUPS: tuple[tuple[tuple[str, int], ...], ...] = (
    (
        ("cut", 1),
        ("isolate", 6),
        ("pause", 2),
        ("crash", 2),
        ("degrade", 5),
        ("clock", 8),
        ("disk", 8),
        ("restart", 4),
        ("transfer", 9),
        ("rumour", 9),
    ),
    (
        ("open", 1),
        ("run-broken", 1),
        ("run-canonical", 2),
        ("run-both", 1),
        ("run-by-hand", 2),
        ("end-run", 1),
    ),
    (
        ("let-happen", 0),
        ("let-be", 0),
        ("side-broken", 4),
        ("flip", 2),
        ("records", 5),
        ("act-pause", 2),
        ("act-crash", 2),
        ("act-restart", 3),
        ("act-heal", 3),
        ("write", 2),
        ("act-command", 3),
    ),
    (
        ("next-step", 0),
        ("last-step", 2),
        ("stand", 3),
        ("again", 1),
        ("recorded", 3),
        ("next-incident", 5),
        ("stops", 4),
        ("leave-stage", 2),
    ),
    (("take", 0), ("diagnose", 0), ("act", 0), ("over", 0)),
    (
        ("search", 2),
        ("pin-line", 2),
        ("restart-process", 6),
        ("follow", 5),
        ("batch-back", 4),
        ("hint", 3),
        ("drill-command", 3),
    ),
    (("answer", 0), ("letter", 3), ("value-back", 1), ("set-and-stay", 1), ("words", 1), ("close-question", 0)),
    (("post-mortem", 0), ("drill-again", 0)),
    (("time-back", 3), ("open-row", 3), ("to-cause", 1), ("to-effect", 2), ("why-this", 1), ("next-hit", 2)),
    (
        ("search-run", 3),
        ("go-on", 0),
        ("drop-message", 0),
        ("compare-futures", 1),
        ("leave-future", 2),
        ("debug-command", 3),
    ),
    (("undo", 3), ("heal", 5), ("heal-all", 2), ("freeze", 4)),
    (("play", 1), ("chapter-on", 2), ("line-back", 2), ("second-back", 4), ("slower", 5)),
    (
        ("mark", 6),
        ("inspect", 7),
        ("command", 4),
        ("filter", 9),
        ("copy-row", LEAST_NEEDED),
        ("next-pane", 8),
        ("zoom", 8),
        ("help", 0),
        ("quit", 1),
    ),
)


# On the timeline tab, freezing the lab matters more than injecting faults.
ON_TIMELINE_TAB = {"freeze": 0, "cut": 3, "heal-all": 4, "undo": 5}
# Keys of an incident that mean nothing while a run goes on, and those that mean something only then.
WHILE_NOTHING_RUNS = frozenset({"run-broken", "run-canonical", "run-both", "run-by-hand", "records"})
WHILE_IT_RUNS = frozenset({"end-run", "act-pause", "act-crash", "act-restart", "act-heal", "write", "act-command"})
# What enter does in each question at the desk of a drill.
ENTER_LABELS = {"diagnose": "Submit", "act": "Apply", "hint": "Show hint", "over": "Resolve"}
GROUP_SEPARATOR = "│ "  # between groups, where there is room for it


def key_rows(ui: UiState, width: int) -> list[Row]:
    """One row: ` p Partition  i Isolate … │ u Undo … │ ? Help`. It is the same wherever one stands."""
    return [_key_row(replace(ui, cursor="", scroll=0, line=(0, 0), moment=None, prompt=None, past=()), width)]


@lru_cache(maxsize=16)
def _key_row(ui: UiState, width: int) -> Row:
    wanted = _wanted(ui)
    ui = _with_room(ui, width)
    all_but_least = {name for importance, name in wanted if importance < LEAST_NEEDED}
    sign = (
        GROUP_SEPARATOR if ui.place == "lab" or len(_text_of_keys(all_but_least, GROUP_SEPARATOR, ui)) <= width else ""
    )
    kept: set[str] = set()
    for _, name in wanted:
        if len(_text_of_keys(kept | {name}, sign, ui)) <= width:
            kept.add(name)
    spans: list[Span] = [(" ", "")]
    for group in GROUPS:
        shown = [BY_ACTION[name] for name, _ in group if name in kept]
        if shown and sign and len(spans) > 1:
            spans.append((sign, "frame"))
        for action in shown:
            spans += _key_spans(action, ui)
    return tuple(spans)


def _wanted(ui: UiState) -> list[tuple[int, str]]:
    """The most needed first."""
    changed = ON_TIMELINE_TAB if ui.on_timeline_tab else {}
    return sorted(
        (changed.get(name, importance), name)
        for group in GROUPS
        for name, importance in group
        if _is_useful_now(name, ui)
    )


def _with_room(ui: UiState, width: int) -> UiState:
    """Where what must fit does not, what would be turned has its next value alone (its name stands above it), or its name."""
    must = {name for importance, name in _wanted(ui) if importance <= MUST_FIT}
    forms = [replace(ui, turn=(label,)) for label in ui.turn] or [ui]
    return next((form for form in forms if len(_text_of_keys(must, "", form)) <= width), forms[-1])


def _is_useful_now(name: str, ui: UiState) -> bool:
    """Whether this seat has the key, and it does anything as things stand."""
    if not BY_ACTION[name].offered(ui):
        return False
    if ui.desk is not None and name in ui.desk.idle:
        return False
    if ui.mode == "REPLAY" and name in ("mark", "command"):
        return False  # nothing can be asked of a recording
    if ui.place == "run" and (
        name in (WHILE_NOTHING_RUNS if ui.going else WHILE_IT_RUNS) or (ui.untried and name == "records")
    ):
        return False
    if name in IDLE_IN_DEBUGGER[ui.debugged]:
        return False
    if ui.calm and name == "run-by-hand":
        return False  # there would be nothing to decide
    if ui.asks and name in ("act-heal", "act-restart"):
        return False  # whoever stands with all others is not helped alone
    if ui.place == "list" and name == "end-run" and not ui.going:
        return False
    return not (ui.cold and name == "flip") and (name != "write" or ui.editor != "")


def action_at(ui: UiState, width: int, column: int) -> str:
    """The name of the action whose key stands at a column of the row of keys; "" for none."""
    (row,) = key_rows(ui, width)
    text = "".join(part for part, _ in row)
    ui = _with_room(ui, width)
    for name in (name for group in GROUPS for name, _ in group):
        action = BY_ACTION[name]
        written = f"{action.shown} {_label(action, ui)}"
        place = text.find(f" {written}  ") + 1
        if action.offered(ui) and place > 0 and place <= column < place + len(written):
            return name
    return ""


def _text_of_keys(names: set[str], sign: str, ui: UiState) -> str:
    """The row's text, were these its keys: only its length counts."""
    text = " "
    for group in GROUPS:
        keys = [f"{BY_ACTION[name].shown} {_label(BY_ACTION[name], ui)}  " for name, _ in group if name in names]
        text += (sign if keys and len(text) > 1 else "") + "".join(keys)
    return text.rstrip()


def _label(action: Action, ui: UiState) -> str:
    """What is turned has a name, and so has what enter does in a question."""
    if action.name == "answer" and ui.desk is not None:
        return ENTER_LABELS.get(ui.desk.asks, action.label)
    return ui.turn[0] if action.name == "flip" and ui.turn else action.label


def _key_spans(action: Action, ui: UiState) -> tuple[Span, ...]:
    if not action.allowed(ui):
        return ((f"{action.shown} {_label(action, ui)}  ", "disabled"),)
    return ((action.shown, "key"), (f" {_label(action, ui)}  ", "dim"))


def status_rows(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    """One row: ` target: n4 n11 (marked)   last: crash n12   undo: …`; for whoever has never given a command, how to begin."""
    if ui.newcomer and not (view.last_command or ui.observer or ui.marked or ui.filter) and ui.armed:
        return [_first_steps(width)]
    spans: list[Span] = [(" target ", "dim"), (_first_names(targets(view, ui)), "marked" if ui.marked else "text")]
    spans.append((f" ({len(ui.marked)} marked)" if ui.marked else "", "dim"))
    if ui.observer:
        spans = [(" observer (read-only)", "dim")]
    elif not ui.armed:
        spans += [("   ", ""), ("disarmed (! to arm)", "warn")]
    if ui.filter:
        spans += [("   filter ", "dim"), (ui.filter, "accent")]
    if past := just_now(view):
        spans.append(("   just now ", "dim"))
        room = width - sum(len(text) for text, _ in spans)
        return [clip((*spans, (past if len(past) <= room else just_now(view, brief=True), "accent")), width)]
    if ui.last:
        spans += [(LAST, "dim"), (ui.last.text, "warn" if ui.last.failed else "text")]
    if ui.undo and not ui.observer:
        spans.append(("   undo ", "dim"))
        spans.append((ui.undo.fitted(width - width_of(spans)), "text"))
    return [clip(tuple(spans), width)]


def pressed_rows(ui: UiState, width: int) -> list[Row]:
    """One row, for a room that cannot see the keyboard: the last keys with their words, the newest last."""
    spans: list[Span] = [(" keys", "dim")] if ui.pressed else []
    for pressed in ui.pressed:
        key, _, word = pressed.partition(" ")
        spans += [("   ", ""), (key, "key"), (f" {word}" if word else "", "text")]
    return [clip(tuple(spans), width)]


def _first_steps(width: int) -> Row:
    begin: Row = (
        (" New here? ", "accent"),
        ("p", "key"),
        (" then ", "text"),
        ("enter", "key"),
        (" partitions the network. ", "text"),
    )
    more: Row = (("?", "key"), (" shows all keys.", "text"))
    return (*begin, *more) if sum(len(text) for text, _ in (*begin, *more)) <= width else clip(begin, width)


def incident_status_rows(view: IncidentView, ui: UiState, width: int) -> list[Row]:
    """The same of the incident screens: ` target w1, broken run   setting fencing   last pause w1`."""
    spans: list[Span] = [(" ", "")]
    if ui.screen == "run":
        run = view.runs.get(ui.side)
        between = (
            proxied_processes(run.processes[ui.process]) if run is not None and ui.process in run.processes else ""
        )
        if ui.process:
            spans += [
                ("target ", "dim"),
                (ui.process, "text"),
                (f" (proxy between {between})" if between else "", "dim"),
                (", ", "dim"),
            ]
        spans.append((f"{variant_name(ui.side)} run", "dim"))
        short = ui.last.shortest
        toggle: list[Span] = [("   setting ", "dim"), (ui.toggle or "–", "text")]
        if not short or width_of([*spans, *toggle]) + len(f"{LAST}{short}") <= width:  # else the key t names it
            spans += toggle
    else:
        spans += [("incident ", "dim"), (ui.slug or "–", "text")]
    if not ui.armed:
        spans += [("   ", ""), ("disarmed (! to arm)", "warn")]
    if ui.last:
        room = width - width_of(spans) - len(LAST)
        spans += [(LAST, "dim"), (ui.last.fitted(room), "text")]
    return [clip(tuple(spans), width)]


def _first_names(nodes: tuple[str, ...]) -> str:
    shown = " ".join(nodes[:NAMES_MAX])
    return f"{shown} +{len(nodes) - NAMES_MAX}" if len(nodes) > NAMES_MAX else shown or "–"


def prompt_rows(prompt: Prompt, width: int, height: int) -> list[Row]:
    """The question, with the caret where one types, and what would come of it, in `height` rows."""
    if prompt.verb in MENUS:
        return _menu_rows(prompt, width, height)
    label = f" {prompt.label}" + (" " if len(prompt.label) > 1 else "")  # ":" and "/" belong to what follows
    line: list[Span] = [(label, "prompt")]
    if prompt.verb in LINES:  # a line that somebody types
        before, under, after = _around_caret(prompt, width - len(label) - 1)
        line += [(before, "prompt"), (under or " ", "prompt+caret"), (after, "prompt")]
    used = sum(len(text) for text, _ in line)
    line.append((" " * max(0, width - used), "prompt"))
    rows: list[Row] = [clip(tuple(line), width)]
    return [*rows, *_preview_rows(prompt.preview, width, height - 1)]


def _around_caret(prompt: Prompt, room: int) -> tuple[str, str, str]:
    """What stands before, under and behind the caret, as much as fits, the caret always among it."""
    first = max(0, prompt.caret - max(1, room) + 1)
    before = prompt.value[first : prompt.caret]
    if first and before:
        before = "…" + before[1:]
    return before, prompt.value[prompt.caret :][:1], prompt.value[prompt.caret + 1 :][: max(0, room - len(before) - 1)]


def _preview_rows(lines: Sequence[PreviewLine], width: int, height: int) -> list[Row]:
    """Lay out a preview. Lines that do not fit share the last row, so that the third side of a partition is not lost."""
    if lines and lines[0].tone == "warning":
        lines = lines[: max(1, height + 1 - len(wrap(lines[0].text, max(8, width - 1))))]
    elif len(lines) > height > 0:
        rest = lines[height - 1 :]
        tone = next((line.tone for line in rest if line.tone != "hint"), rest[0].tone)
        lines = [*lines[: height - 1], PreviewLine("   ".join(line.text for line in rest), tone)]
    shown = _wrap_into_spare_rows(lines[: max(0, height)], width - 1, height)
    return [clip(((f" {line.text}", "text" if line.tone == "hint" else "warn"),), width) for line in shown]


def _wrap_into_spare_rows(lines: Sequence[PreviewLine], width: int, height: int) -> list[PreviewLine]:
    """Continue long lines on further rows while rows are left."""
    spare = height - len(lines)
    shown: list[PreviewLine] = []
    for text, tone in lines:
        parts = (
            wrap(text, max(8, width), max_lines=spare + 1, placeholder=" …") if spare and len(text) > width else [text]
        )
        spare -= len(parts) - 1
        shown += [PreviewLine(part, tone) for part in parts]
    return shown


def _menu_rows(prompt: Prompt, width: int, height: int) -> list[Row]:
    spans: list[Span] = [(f" {prompt.label}  ", "prompt")]
    for choice in MENUS[prompt.verb]:
        spans += [(choice.key, "prompt+key"), (f" {choice.label}   ", "prompt")]
    spans.append((" " * max(0, width - sum(len(text) for text, _ in spans)), "prompt"))
    return [clip(tuple(spans), width), *_preview_rows(prompt.preview, width, height - 1)]
