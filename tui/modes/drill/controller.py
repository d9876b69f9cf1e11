"""The keys of a drill: those of the desk, of a question that is open there, and of the debrief.

Law 1: what is done goes to the drill as a line of `drill --lines`: one grammar for keys, `:` and scripts.
Law 2: nothing is claimed that was only asked: what came of it is on the screen when the drill has it.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Protocol

from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.deeds import command_name
from scenarios.drill.looking import split_command
from tui.modes.drill.copy_text import text_of_drill_row
from tui.modes.drill.panes import alerts, changes, log, metrics, mitigations, processes, root_cause, score, timeline
from tui.modes.drill.panes.dialog import LETTERS
from tui.modes.drill.panes.marks import chosen, log_is_narrowed
from tui.modes.drill.reducer import with_existing_batch, without_stale_row
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import CHANGES_PANE, LOG_PANE, PROCESSES_PANE, DrillView
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import APP_NAME, Context, Controller, QuitNotice
from tui.shell.prompts import CommandLine
from tui.state import Prompt, UiState, hints

SEARCH_HINT = "Filter the log by text, such as an order ID. enter applies, esc cancels."
ACCOUNT_HINT = "State the root cause and your evidence. enter resolves, esc goes back."
WORDS_HINT = "Summarize the incident in one sentence. enter saves, esc cancels."
ALL_LINES = 1_000_000_000  # more than any pane has
# Panes of text, in which no row is chosen.
SCROLLED = {
    "page": alerts.rows,
    "happened": timeline.rows,
    "points": score.rows,
    "lesson": root_cause.rows,
    "mitigations": mitigations.rows,
}


class Drill(Protocol):
    """What it needs of whoever plays the drill (`tui.modes.drill.run`)."""

    view: DrillView
    changed: Callable[[DrillView], None]  # after every change of it

    async def play(self) -> None: ...
    async def read(self, batch: int) -> None: ...
    def give(self, line: str) -> str: ...
    def offers(self, text: str) -> tuple[str, ...]: ...
    def explained(self, text: str) -> tuple[str, ...]: ...
    def write_post_mortem(self) -> str: ...


class DrillController(Controller):
    """`enter()` once, then `do(action, key)`; `move`, `turn` and `back` for what all panes share."""

    def __init__(self, context: Context, drill: Drill) -> None:
        super().__init__(context)
        store = context.store
        dashboard = context.dashboard
        self._drill = drill
        drill.changed = self._take_view
        self._reading = 0  # the older batch whose lines were asked for
        self._line = CommandLine(
            store,
            dashboard,
            "drill:",
            label=lambda: ":",
            offers=drill.offers,
            explained=lambda text: hints(*drill.explained(text)),
            give=self._execute_typed_line,
        )
        self.prompts = {
            "drill:": self._line.answer,
            "words:": self._write_words,
            "account:": self._tell_first,
        }
        self._handlers: dict[str, Callable[[], None]] = {
            "take": self._take,
            "diagnose": partial(self._ask, "diagnose"),
            "act": partial(self._ask, "act"),
            "hint": partial(self._ask, "hint"),
            "over": partial(self._ask, "over"),
            "search": self._search,
            "pin-line": self._pin,
            "restart-process": self._restart,
            "follow": self._follow,
            "first-line": lambda: self.move(-ALL_LINES),
            "batch-back": partial(self._show_other_batch, -1),
            "batch-on": partial(self._show_other_batch, 1),
            "drill-command": self._line.open,
            "answer": self._answer,
            "set-and-stay": lambda: self._answer(stay=True) if self._desk.asks == "act" else None,
            "value-back": partial(self._turn_value, -1),
            "value-on": partial(self._turn_value, 1),
            "words": lambda: store.act(
                r.PromptOpened(Prompt("words:", "Summary:", self._view.words, hints(WORDS_HINT)))
            ),
            "close-question": self._close,
            "post-mortem": self._write_post_mortem,
            "drill-again": self.enter,
        }

    @property
    def _desk(self) -> DrillState:
        return self._store.ui.of(DrillState)

    @property
    def _view(self) -> DrillView:
        return self._store.get(DrillView)

    def reconcile(self, before: UiState, ui: UiState) -> UiState:
        return with_existing_batch(without_stale_row(before, ui), self._view)

    def row_text(self) -> str:
        return text_of_drill_row(self._view, self._store.ui)

    def title(self) -> str:
        """Return a title that reveals nothing that the trainee has to find out."""
        return f"{APP_NAME} drill"

    def quit_notice(self) -> QuitNotice:
        return QuitNotice("The drill will end and will not be scored." if self._view.goes_on else "")

    def _take_view(self, view: DrillView) -> None:
        """Whoever is paged may look elsewhere."""
        if len(view.pages) > len(self._view.pages) and view.taken_s is None:
            self._dashboard.bell()
        self._store.publish(view)
        held = view.shown_batch(self._desk.batch) if self._desk.batch else None
        if held is not None and held.state != "work" and not held.seen.lines and self._reading != held.number:
            self._reading = held.number
            self._dashboard.begin(self._drill.read(held.number), "read")

    def enter(self) -> None:
        """A drill begins."""
        self._dashboard.begin(self._drill.play(), "drill")

    def do(self, action: Action, key: str = "") -> None:
        if action.name != "letter":
            self._handlers[action.name]()
        elif self._desk.asks == "diagnose" and key:
            self._choose(LETTERS.index(key[-1].upper()))

    def _change_desk(self, **fields: object) -> None:
        self._store.act(r.StateChanged(replace(self._desk, **fields)))

    def _execute_line(self, line: str) -> bool:
        """Whether it was understood."""
        try:
            effect = self._drill.give(line)
        except UsageError as error:
            self._dashboard.say(str(error), bad=True)
            return False
        verb, argument = split_command(line)
        if verb == "hint":
            self._dashboard.say(f"hint shown in the ALERTS pane (−{self._view.hint_costs} points)")
        elif verb == "diagnose":
            self._dashboard.say("diagnosis submitted; you can change it at any time")
        elif effect:
            self._dashboard.say(f"{' '.join(filter(None, (command_name(verb), argument)))}: {effect}")
        return True

    def _take(self) -> None:
        self._execute_line("take")

    # ---- panes ------------------------------------------------------------------------------------------------------

    def move(self, by: int) -> None:
        """The chosen row, or line of a question; afterwards the text."""
        store = self._store
        desk = self._desk
        if desk.asks:
            self._choose(desk.chosen + by)
        elif self._dashboard.pane() in SCROLLED:
            self._scroll(by)
        elif self._dashboard.pane() == "log":
            count = len(log.lines(self._view, store.ui))
            place = max(0, log.place(self._view, store.ui) + by)
            self._stay_at_batch()
            self._change_desk(row=-1 if place >= count - 1 else place)
        elif names := self._names():
            at = changes.place(self._view, store.ui) if self._dashboard.pane() == "changes" else chosen(store.ui, names)
            self._change_desk(name=names[min(max(0, at + by), len(names) - 1)])

    def _scroll(self, by: int) -> None:
        """Not beyond the end: the way back would begin with keys that do nothing."""
        view = self._view
        ui = self._store.ui
        name = self._dashboard.pane()
        for room in self._dashboard.row_panes(name):
            lines = SCROLLED[name](view, replace(ui, scroll=0), room.cells, ALL_LINES)
            self._store.act(r.Scrolled(min(by, max(0, len(lines) - room.lines_free) - ui.scroll)))

    def to_newest(self) -> None:
        """The last row; in the log of the newest batch also those that are still to come."""
        self.move(ALL_LINES)
        newest = self._view.batches[-1:]
        if self._dashboard.pane() == "log" and newest and self._desk.batch == newest[0].number:
            self._change_desk(batch=0)

    def _names(self) -> list[str]:
        """What can be chosen in the chosen pane."""
        view = self._view
        ui = self._store.ui
        match self._dashboard.pane():
            case "figures":
                return [figure.name for figure in metrics.figures(view)]
            case "processes":
                return [one.name for one in processes.processes(view, ui)]
            case "changes":
                return changes.names(view)
        return []

    def _stay_at_batch(self) -> None:
        """The next batch does not take away what somebody looks at: escape goes to the newest."""
        batch = self._view.shown_batch(self._desk.batch)
        if batch is not None:
            self._change_desk(batch=batch.number)

    def back(self) -> bool:
        """Escape: the log has all lines again, then the newest batch. Returns whether it meant anything."""
        if self._store.ui.zoom:
            return False
        if log_is_narrowed(self._store.ui) and self._dashboard.pane() != "processes":
            self._store.act(r.FilterChanged(""))
            self._change_desk(process="", row=-1)
            return True
        if self._desk.batch:
            self._change_desk(batch=0, row=-1)
            return True
        return False

    def _show_other_batch(self, by: int) -> None:
        """Another batch."""
        numbers = [*dict.fromkeys(batch.number for batch in self._view.batches)]
        now = self._view.shown_batch(self._desk.batch)
        if now is None:
            return
        place = min(max(0, numbers.index(now.number) + by), len(numbers) - 1)
        newest = place == len(numbers) - 1
        self._change_desk(batch=0 if newest and by > 0 else numbers[place], row=-1)
        if not newest:
            self._dashboard.begin(self._drill.read(numbers[place]), "read")

    def _show_log(self, text: str = "", process: str = "") -> None:
        self._store.act(r.PaneChosen(self._dashboard.panes(), to=LOG_PANE))
        self._store.act(r.FilterChanged(text))
        self._change_desk(process=process, row=-1)

    def _follow(self) -> None:
        """What belongs to the chosen row, in the log."""
        view = self._view
        ui = self._store.ui
        names = self._names()
        self._stay_at_batch()
        match self._dashboard.pane():
            case "figures" if names:
                self._show_log(names[chosen(ui, names)])
            case "processes" if names:
                self._show_log(process=names[chosen(ui, names)])
            case "log" if name := log.thread(view, ui):
                self._show_log(name)
            case "log" if log.line(view, ui) is None:
                self._dashboard.say("no log line selected", bad=True)
            case "log":
                self._dashboard.say("no other process logged an ID from this line")
            case _:
                self._show_log()

    def _search(self) -> None:
        self._store.act(r.PaneChosen(self._dashboard.panes(), to=LOG_PANE))
        self._store.act(r.PromptOpened(Prompt("/", "/", self._store.ui.filter, hints(SEARCH_HINT))))

    def _pin(self) -> None:
        """The file of the line that is chosen in the log: a look at it comes first."""
        line = log.line(self._view, self._store.ui)
        if self._store.ui.pane != LOG_PANE:
            self._store.act(r.PaneChosen(self._dashboard.panes(), to=LOG_PANE))
            self._dashboard.say("select a log line with ↑ ↓, then press e to pin its file")
        elif line is None:
            self._dashboard.say("no log line selected", bad=True)
        elif self._execute_line(f"pin {line.file}"):
            self._dashboard.say(f"pinned {line.file} as evidence")

    def _restart(self) -> None:
        """The chosen process: a look at the list comes first."""
        if self._store.ui.pane != PROCESSES_PANE:
            self._store.act(r.PaneChosen(self._dashboard.panes(), to=PROCESSES_PANE))
            self._dashboard.say("select a process with ↑ ↓, then press r to restart it")
        elif names := self._names():
            self._execute_line(f"restart {names[chosen(self._store.ui, names)]}")

    # ---- questions --------------------------------------------------------------------------------------------------

    def _ask(self, what: str) -> None:
        view = self._view
        pane = self._store.ui.pane
        if what in ("hint", "over") and not view.pages:
            self._dashboard.say("you have not been paged yet")
            return
        chosen = (view.diagnosed or 0) if what == "diagnose" else 0
        self._store.act(r.PaneChosen(1, to=1))
        self._change_desk(asks=what, pane=pane)
        self._choose(chosen)

    def _choose(self, place: int) -> None:
        """A line of the open question; of a setting its present value stands ready."""
        view = self._view
        asks = self._desk.asks
        count = len(view.answers) if asks == "diagnose" else len(view.levers) if asks == "act" else 1
        place = min(max(0, place), max(0, count - 1))
        self._change_desk(chosen=place, value=view.levers[place].now if asks == "act" and view.levers else "")

    def _turn_value(self, by: int) -> None:
        levers = self._view.levers
        if self._desk.asks == "act" and levers:
            values = levers[self._desk.chosen].values
            place = values.index(self._desk.value) if self._desk.value in values else 0
            self._change_desk(value=values[(place + by) % len(values)])

    def _answer(self, *, stay: bool = False) -> None:
        """What is chosen is done, and the desk is there again, unless somebody wants to `stay` at the question."""
        view = self._view
        desk = self._desk
        match desk.asks:
            case "diagnose" if view.answers:
                line = f"diagnose {LETTERS[desk.chosen]}"
            case "act" if view.levers:
                lever = view.levers[desk.chosen]
                if desk.value == lever.now:
                    self._dashboard.say(f"{lever.name} is already {lever.now}; select another value with ← →")
                    return
                line = f"set {lever.name} {desk.value}"
            case "over" if not view.words:
                self._store.act(r.PromptOpened(Prompt("account:", "Summary:", "", hints(ACCOUNT_HINT))))
                return
            case _:
                line = desk.asks
        if self._execute_line(line) and not stay:
            self._close()

    def dismiss_dialog(self) -> bool:
        """For a key that means nothing in the open question: it is one of the desk, and arms nothing there. Whether one was open."""
        is_open = bool(self._desk.asks)
        if is_open:
            self._close()
        return is_open

    def _close(self) -> None:
        pane = self._desk.pane
        self._change_desk(asks="")
        self._store.act(r.PaneChosen(1, to=pane))

    def _write_words(self, prompt: Prompt, key: str, character: str) -> None:
        """A key in one's own sentence."""
        if key != "enter":
            self._store.act(r.PromptKeyTyped(key, character))
            return
        self._store.act(r.PromptClosed())
        if prompt.value.strip():
            self._execute_line(f"note {prompt.value.strip()}")

    def _tell_first(self, prompt: Prompt, key: str, character: str) -> None:
        """Before anybody is told what it was; whoever says nothing is told all the same."""
        self._write_words(prompt, key, character)
        if key == "enter" and self._execute_line("over"):
            self._close()

    # ---- lines ------------------------------------------------------------------------------------------------------

    def _execute_typed_line(self, line: str) -> None:
        """What only looks is looked at in a pane; anything else is done."""
        verb, rest = split_command(line)
        match verb:
            case "ps":
                self._store.act(r.PaneChosen(self._dashboard.panes(), to=PROCESSES_PANE))
            case "find":
                self._show_log(rest)
            case "log":
                process, _, text = rest.partition(" ")
                self._show_log(text.strip(), process)
            case "settings":
                self._ask("act")
            case "changes":
                self._store.act(r.PaneChosen(self._dashboard.panes(), to=CHANGES_PANE))
            case "answers":
                self._ask("diagnose")
            case _:
                self._execute_line(line)

    def _write_post_mortem(self) -> None:
        try:
            self._dashboard.say(f"wrote {self._drill.write_post_mortem()}")
        except OSError as error:
            self._dashboard.say(f"cannot write {error.filename}: {error.strerror}", bad=True)
