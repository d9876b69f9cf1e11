"""The keys of the incident screens: what they and command lines do on the list and before the runs.

Law 1: as for the lab: nothing is claimed that was only asked; what a run answers is told when it does.
Law 2: a key asks for the incident that stood under the cursor when it went down, whatever is still being read or runs meanwhile.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Protocol

from cluster.commands import parse
from cluster.core.errors import UsageError
from scenarios.records.outcome import variant_name
from scenarios.watch.messages import HAPPENED, NOTHING
from tui.modes.incidents import commands
from tui.modes.incidents.search import SEARCH_VERB, IncidentSearch
from tui.modes.incidents.view import COMPARISON_PANE, SIDES
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.dashboard import Dashboard
from tui.shell.prompts import CommandLine, PauseQuestion, PromptHandler
from tui.shell.store import Store
from tui.state import Prompt, StatusText, hints

WRITE_VERB = "write:"
WRITE_HINT = "space or enter sends the word · esc closes"


class Runs(Protocol):
    """What it needs of whoever runs incidents (`tui.modes.incidents.runs`)."""

    def list_reported(self) -> None: ...
    async def load(self) -> None: ...
    def turn_to(self, slug: str) -> None: ...
    async def read(self, slug: str) -> None: ...
    async def open(self, run_dir: Path) -> None: ...
    async def run(
        self, slug: str, sides: tuple[str, ...], *, by_hand: bool = False, without: tuple[str, ...] = ()
    ) -> None: ...
    async def end(self) -> None: ...
    def ask(self, slug: str, side: str, text: str) -> None: ...
    def choose(self, slug: str, side: str, toggle: str, value: str) -> None: ...


class IncidentKeys:
    """`do(action)` for the actions of the incident screens; `move`, `ask` and prompts for what they share with the lab's."""

    def __init__(self, store: Store, dashboard: Dashboard, incident_runs: Runs) -> None:
        self._store = store
        self._dashboard = dashboard
        self._runs = incident_runs
        self._pause = PauseQuestion(store, "run-pause", self.ask)
        self._line = CommandLine(
            store,
            dashboard,
            "run:",
            label=lambda: f"{variant_name(store.ui.side)}:",
            offers=lambda text: commands.offers(self._store.incidents, store.ui.side, text),
            explained=lambda text: commands.explained(self._store.incidents, store.ui.side, text),
            give=self.ask,
        )
        self._search = IncidentSearch(store, self._go_to)
        self.answers: dict[str, PromptHandler] = {
            SEARCH_VERB: self._search.answer,
            "run-pause": self._pause.answer,
            "run:": self._line.answer,
            WRITE_VERB: self._answer_writing,
        }

    # ---- coming and going -------------------------------------------------------------------------------------------

    def enter(self) -> None:
        """The list; from a run, back to it. Whoever comes from the lab while an incident asks sees what it asks."""
        running = self._store.incidents.running
        if self._store.ui.place in ("lab", "time"):
            self._store.note(last=StatusText())  # it was done to the lab
            if running is not None and running.asks:
                self._store.act(r.IncidentItemChosen("slug", running.slug))
                self._load_chosen_incident()
                self._show_screen("run")
                return
        self._choose_first_incident()
        self._show_screen("incidents")
        self._dashboard.begin(self._load(), "list")

    def watch(self, side: str, settings: tuple[str, ...], *, without: tuple[str, ...] = ()) -> None:
        """The dashboard was opened for this run: it begins at once."""

        self._choose_first_incident()
        slug = self._store.ui.slug

        async def begin() -> None:
            await self._load()
            for setting in settings:
                toggle, _, value = setting.partition("=")
                self._runs.choose(slug, side, toggle, value)
            await self._runs.run(slug, (side,), without=without)

        self._dashboard.begin(begin(), "watch")

    def visit(self, run_dir: Path) -> None:
        """The dashboard was opened for a run that is over."""

        async def come() -> None:
            await self._runs.load()
            await self._runs.open(run_dir)
            self._store.act(r.IncidentItemChosen("slug", self._store.incidents.slug))
            first = next(iter(self._store.incidents.runs))
            self._store.act(
                r.IncidentItemChosen("side", first if self._store.incidents.differences is None else SIDES[0])
            )

        self._dashboard.begin(come(), "visit")

    def _choose_first_incident(self) -> None:
        """The cursor stands on a line before anything is read: the next key may be on its way (law 2)."""
        self._runs.list_reported()
        listed = self._store.incidents.listed
        if self._store.ui.slug not in {line.slug for line in listed}:
            self._store.act(r.IncidentItemChosen("slug", listed[0].slug))
        self._runs.turn_to(self._store.ui.slug)

    async def _load(self) -> None:
        await self._runs.load()
        await self._runs.read(self._store.ui.slug)

    def back(self) -> bool:
        """Escape: from a run to the list, from there to the lab if there is one. Returns whether it meant anything."""
        if self._store.ui.screen == "run":
            self.enter()
            return True
        if self._store.ui.screen == "incidents" and self._store.ui.lab:
            self._show_screen("live")
            return True
        return False

    def _show_screen(self, screen: str) -> None:
        if self._store.ui.screen != screen:
            self._store.act(r.ScreenChosen(screen, 1))

    # ---- choosing ---------------------------------------------------------------------------------------------------

    def move(self, by: int) -> None:
        """The cursor of the list, of the processes, of the toggles or of the violations, whatever pane is chosen."""
        ui = self._store.ui
        view = self._store.incidents
        if ui.screen == "incidents":
            if self._dashboard.pane() == "incident_card":
                self._store.act(r.Scrolled(by))
            else:
                self._choose("slug", tuple(line.slug for line in view.listed), by)
                self._load_chosen_incident()
        elif self._dashboard.pane() == "toggles":
            self._choose("toggle", tuple(toggle.name for toggle in view.toggles), by)
        elif self._dashboard.pane() == "findings":
            outcome = view.runs[ui.side].outcome if ui.side in view.runs else None
            count = len(outcome.violations.evidence) if outcome is not None else 0
            self._store.act(r.IncidentItemChosen("finding", min(max(0, ui.finding + by), max(0, count - 1))))
        else:
            self._choose("process", view.processes(ui.side), by)

    def turn(self, by: int) -> None:
        """Another pane; of the two pictures only that of the chosen side is on the way."""
        count = self._dashboard.panes()
        place = self._store.ui.pane
        for _ in range(count):
            place = (place - 1 + by) % max(1, count) + 1
            if self._store.ui.screen != "run" or place > len(SIDES) or SIDES[place - 1] == self._store.ui.side:
                break
        self._store.act(r.PaneChosen(count, to=place))

    def _go_to(self, slug: str) -> None:
        self._store.act(r.IncidentItemChosen("slug", slug))
        self._load_chosen_incident()

    def _load_chosen_incident(self) -> None:
        another = self._store.incidents.slug != self._store.ui.slug
        self._runs.turn_to(self._store.ui.slug)
        for what in (
            ("process", "toggle") if another else ()
        ):  # also one of the same name was that of the other incident
            self._store.act(r.IncidentItemChosen(what, ""))
        if another:
            self._store.note(last=StatusText())  # it was done to that one
        self._dashboard.begin(self._runs.read(self._store.ui.slug), "look")

    def _choose(self, what: str, among: tuple[str, ...], by: int) -> None:
        now = getattr(self._store.ui, what)
        if among:
            place = among.index(now) + by if now in among else 0
            self._store.act(r.IncidentItemChosen(what, among[min(max(0, place), len(among) - 1)]))

    # ---- doing ------------------------------------------------------------------------------------------------------

    def do(self, action: Action) -> None:
        """One action of the group "incidents"."""
        self._handlers()[action.name]()

    def _handlers(self) -> dict[str, Callable[[], None]]:
        return {
            "open": self._open,
            "find-incident": self._search.open,
            "run-broken": partial(self.run, ("broken",)),
            "run-canonical": partial(self.run, ("canonical",)),
            "run-both": partial(self.run, SIDES),
            "run-first": partial(self.run, SIDES),
            "run-by-hand": partial(self.run, ("broken",), by_hand=True),
            "end-run": self._end,
            "side-broken": partial(self._store.act, r.IncidentItemChosen("side", "broken")),
            "side-canonical": partial(self._store.act, r.IncidentItemChosen("side", "canonical")),
            "flip": self._turn_toggle,
            "records": self._look_closer,
            "let-happen": partial(self._answer, HAPPENED, "inject fault"),
            "let-be": partial(self._answer, NOTHING, "skip fault"),
            "act-pause": lambda: self._pause.open(self._store.ui.process),
            "act-crash": partial(self._command_on_process, "crash"),
            "act-restart": partial(self._command_on_process, "restart"),
            "act-heal": partial(self._command_on_process, "heal"),
            "write": self._write,
            "act-command": self._line.open,
        }

    def _open(self) -> None:
        self._show_screen("run")
        if self._store.incidents.differences is not None:
            self._store.act(r.PaneChosen(self._dashboard.panes(), to=COMPARISON_PANE))
        self._load_chosen_incident()

    def _look_closer(self) -> None:
        """From what differs to every row, from a violation to its records."""
        if self._dashboard.pane() == "differences":
            self._store.act(r.PaneChosen(self._dashboard.panes(), to=SIDES.index(self._store.ui.side) + 1))
        else:
            self._dashboard.open("records")

    def run(self, sides: tuple[str, ...], *, by_hand: bool = False) -> None:
        side = self._store.ui.side if self._store.ui.side in sides else sides[0]
        self._show_screen("run")
        self._store.act(r.IncidentItemChosen("side", side))
        self._store.note(last=StatusText())  # what was set "for the next run" is now that of this one
        self._dashboard.begin(self._runs.run(self._store.ui.slug, sides, by_hand=by_hand), "run")

    def _end(self) -> None:
        view = self._store.incidents
        if view.elsewhere is not None:
            self._dashboard.say(
                f"{view.elsewhere.slug} is the running incident: select it and press s to stop it", bad=True
            )
        else:
            self._dashboard.begin(self._runs.end(), "end")

    def _turn_toggle(self) -> None:
        ui = self._store.ui
        view = self._store.incidents
        toggle = next((one for one in view.toggles if one.name == ui.toggle), None)
        if toggle is None:
            self._dashboard.say("this incident has no settings", bad=True)
            return
        if view.goes_on(ui.side) and not toggle.hot:
            self._dashboard.say(f"{toggle.name} is not a live setting: change it after the run ends", bad=True)
            return
        values = view.next_values(toggle, ui.side)
        if view.goes_on(ui.side):
            self.ask(f"set {toggle.name} {values[0]}")
        else:
            self._choose_next(toggle.name, values)

    def _choose_next(self, toggle: str, values: tuple[str, ...]) -> None:
        """The first of these that goes together with the other toggles: else a key could never turn past one that does not."""
        refused = ""
        for value in values:
            try:
                self._set_for_next_run(toggle, value)
            except UsageError as error:
                refused = refused or str(error)
            else:
                break
        if refused:
            self._dashboard.say(refused, bad=True)

    def _set_for_next_run(self, toggle: str, value: str) -> None:
        side = self._store.ui.side
        self._runs.choose(self._store.ui.slug, side, toggle, value)
        self._store.note(
            last=StatusText(
                f"{toggle}={value} for the next {variant_name(self._store.ui.side)} run", f"{toggle}={value}"
            )
        )

    def _answer(self, answer: str, text: str) -> None:
        self._runs.ask(self._store.ui.slug, self._store.ui.side, answer)
        self._store.note(last=StatusText(f"{text} ({variant_name(self._store.ui.side)})", text))

    def _command_on_process(self, verb: str) -> None:
        self.ask(f"{verb} {self._store.ui.process}")

    def ask(self, text: str) -> None:
        """One line of the grammar, for the chosen run; a toggle for the next run where none goes on."""
        ui = self._store.ui
        view = self._store.incidents
        try:
            words = text.replace("=", " ", 1).split()
            if not view.goes_on(ui.side) and words[:1] and words[0].lower() == "set" and len(words) == 3:
                self._set_for_next_run(words[1], words[2])
                return
            parse(text, commands.dialect(view, ui.side))
            self._runs.ask(ui.slug, ui.side, text)
            self._store.note(last=StatusText(f"{text} ({variant_name(ui.side)})", text))
        except UsageError as error:
            self._dashboard.say(str(error), bad=True)

    # ---- prompts ----------------------------------------------------------------------------------------------------

    def _write(self) -> None:
        """A line from which each word goes on its way as soon as it is whole: others are to see it come."""
        if name := self._store.ui.editor:
            self._store.act(r.PromptOpened(Prompt(WRITE_VERB, f"{name} writes:", "", hints(WRITE_HINT))))
        else:
            self._dashboard.say("no editor is running", bad=True)

    def _answer_writing(self, prompt: Prompt, key: str, character: str) -> None:
        if key not in ("space", "enter"):
            self._store.act(r.PromptKeyTyped(key, character))
            return
        if word := prompt.value.strip():
            self.ask(f"type {self._store.ui.editor} {word}")
        self._write()
