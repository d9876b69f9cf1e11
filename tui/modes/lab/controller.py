"""The keys of a lab: a command at once, a question first, or another node under the cursor.

Law 1: nothing on the screen claims what was only asked: a command goes to the session, and the view changes when an event says so.
Law 2: safety is by blast radius: what would lose the quorum or data is confirmed, with its computed consequence; all else acts at once.
Law 3: an error of the person at the keyboard is one line on the screen.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.commands import BY_NAME, Command, Roster, complete, consequence, display_command, parse, verb_at
from cluster.commands.model import Wipe
from cluster.core.errors import UsageError
from cluster.telemetry.roster import roster_of
from tui.modes.lab.panes.fault_preview import cut_text, preview, targets
from tui.modes.lab.panes.log_lines import line_moved_to, shown
from tui.shell import reducer as r
from tui.shell.action import MENUS, SAFE, Action
from tui.shell.dashboard import Dashboard
from tui.shell.keys import choice_for, refusal
from tui.shell.prompts import OWN_WORDS, CommandLine, PauseQuestion, PromptHandler
from tui.shell.store import Store
from tui.state import PreviewLine, Prompt, hints

# Panes that list the log, and screens on which nothing else is scrolled.
LOG_PANES = frozenset({"events", "journal"})
LOG_SCREENS = frozenset({"live", "faults"})
MENU_HINT = "Press a key to choose a fault, then edit its command. esc cancels."


class LabKeys:
    """`do(action)` for what is asked of the cluster; `move` for the arrows."""

    def __init__(self, store: Store, dashboard: Dashboard) -> None:
        self._store = store
        self._dashboard = dashboard
        self._last = ""  # what `.` gives once more
        self._pause = PauseQuestion(store, "pause", self.ask)
        self._line = CommandLine(
            store,
            dashboard,
            ":",
            label=lambda: ":",
            offers=self._offers,
            explained=self._explained,
            give=self.ask,
        )
        self.answers: dict[str, PromptHandler] = {
            ":": self._line.answer,
            "cut": self._answer_cut,
            "pause": self._pause.answer,
            **dict.fromkeys(MENUS, self._answer_menu),
        }

    @property
    def _roster(self) -> Roster:
        return roster_of(self._store.view)

    # ---- deeds ------------------------------------------------------------------------------------------------------

    def do(self, action: Action) -> None:
        """One action that asks something of the cluster."""
        ui = self._store.ui
        view = self._store.view
        hit = ",".join(targets(view, ui))
        match action.name:
            case "cut":
                self._propose_cut()
            case "pause":
                self._pause.open(hit)
            case menu if menu in MENUS:
                self._store.act(r.PromptOpened(Prompt(menu, f"{menu} {hit.replace(',', ' ')}:", hit, hints(MENU_HINT))))
            case "repeat":
                if self._last:
                    self.ask(self._last)
                else:
                    self._dashboard.say("no previous command to repeat", bad=True)
            case "heal" if ui.screen == "faults" and self._dashboard.faults_in_order():
                self.ask(f"heal {self._chosen_fault()}")
            case "command":
                self._line.open()
            case "arm":
                self._arm()
            case "workload":
                running = view.ops is not None and view.ops.rate > 0
                self.ask(f"workload {'off' if running else 'on'}")
            case "freeze" | "to-leader" if view.frozen if action.name == "freeze" else view.until:
                self.ask("resume")
            case _:
                self.ask(action.text.format(T=hit))

    def _arm(self) -> None:
        self._store.act(r.SwitchTurned("armed"))
        self._dashboard.say("armed" if self._store.ui.armed else "disarmed: keys cannot inject faults; press ! to arm")

    def move(self, by: int) -> None:
        """The cursor of the nodes, of the faults, or of the lines of the log."""
        listed = self._dashboard.faults_in_order()
        if self._dashboard.pane() in LOG_PANES:
            self._choose_line(by)
        elif listed:
            place = listed.index(self._chosen_fault()) + by
            self._store.act(r.FaultChosen(listed[min(max(0, place), len(listed) - 1)]))
        else:
            self._store.act(r.CursorMoved(by, self._dashboard.nodes_in_order()))

    def scroll(self, lines: int) -> None:
        """So many lines back (negative: on); the log is what is scrolled wherever nothing else can be."""
        if self._dashboard.pane() in LOG_PANES or self._store.ui.screen in LOG_SCREENS:
            self._choose_line(-lines)
        else:
            self._store.act(r.Scrolled(lines))

    def _choose_line(self, by: int) -> None:
        ui = self._store.ui
        self._store.act(r.LineChosen(line_moved_to(shown(self._store.view, ui), ui, by)))

    def _chosen_fault(self) -> int:
        listed = self._dashboard.faults_in_order()
        return self._store.ui.fault if self._store.ui.fault in listed else listed[0]

    # ---- commands ---------------------------------------------------------------------------------------------------

    def ask(self, text: str) -> None:
        """Give one command: at once, or after a confirmation (law 2)."""
        try:
            asked = weighed(text, self._roster)
        except UsageError as error:
            self._dashboard.say(str(error), bad=True)
            return
        ui = self._store.ui
        if ui.observer or (not ui.armed and asked.danger != SAFE):
            self._dashboard.say(refusal(ui), bad=True)
        elif asked.sentence:
            self._dashboard.confirm(asked.text, asked.sentence, asked.typed)
        else:
            self.send(text)

    def send(self, text: str) -> None:
        """Give a command that needs no more questions."""
        self._last = text
        self._dashboard.submit(text)

    # ---- questions --------------------------------------------------------------------------------------------------

    def _propose_cut(self) -> None:
        try:
            text = cut_text(self._store.ui, self._roster)
            sides = preview(text, self._roster)
        except UsageError as error:
            self._dashboard.say(str(error), bad=True)
            return
        self._store.act(r.PromptOpened(Prompt("cut", f"{text}   enter apply · e edit · esc cancel", text, sides)))

    def _answer_cut(self, prompt: Prompt, key: str, character: str) -> None:
        if key == "enter":
            self._store.act(r.PromptClosed())
            self.ask(prompt.value)
        elif key == "e":
            self._line.open(prompt.value)

    def _answer_menu(self, prompt: Prompt, key: str, character: str) -> None:
        choice = choice_for(prompt.verb, key)
        if choice is not None:
            self._line.open(choice.text.format(T=prompt.value))
        elif (prompt.verb, key) == ("disk", "k"):  # hands that know vi meant the node above
            self._store.act(r.PromptClosed())
            self.move(-1)

    def open_line(self, text: str = "") -> None:
        """The line of commands."""
        self._line.open(text)

    def _offers(self, text: str) -> list[str]:
        """Nothing for whoever only looks: what the screen does itself the line knows."""
        return complete(text, self._roster) if not self._store.ui.observer else []

    def _explained(self, text: str) -> tuple[PreviewLine, ...]:
        """What could stand next, and what would come of the line as it stands."""
        if self._store.ui.observer:
            return hints("  ".join(OWN_WORDS))
        roster = self._roster
        offers = [line[len(text) - len(_last_word(text)) :] for line in self._offers(text)]
        lines = hints("  ".join(offers)) if offers else ()
        verb = verb_at(text)
        if verb is None:
            return lines
        lines += hints(f"{verb.usage} — {verb.help}")
        try:
            sentence = consequence(parse(text), roster)
            return (PreviewLine(sentence, "warning"), *lines) if sentence else (*preview(text, roster), *lines)
        except UsageError as error:
            return (*lines, PreviewLine(str(error), "warning")) if " " in text.strip() else lines


class CheckedCommand(NamedTuple):
    """A command as it is to be given, and what has to be confirmed first ("" for nothing); `typed`: what must be written out for it."""

    text: str
    danger: str
    sentence: str = ""
    typed: str = ""


def weighed(text: str, roster: Roster) -> CheckedCommand:
    """Raises `UsageError`."""
    command = parse(text)
    danger = BY_NAME[command.verb].danger
    sentence = consequence(command, roster)
    if sentence is None:
        return CheckedCommand(text, danger)
    # Whom the question names is struck, whoever leads when it is answered.
    meant = command if command.drawn else command.resolved(roster)
    return CheckedCommand(
        text if meant == command else display_command(meant.canonical()), danger, sentence, _to_be_typed(meant)
    )


def _to_be_typed(command: Command) -> str:
    """Wiping wants the name written out; everything else a button."""
    return ",".join(command.targets) if isinstance(command, Wipe) else ""


def _last_word(text: str) -> str:
    return text.replace(",", " ").rsplit(" ", 1)[-1]
