"""Opens what if on a re-enactment of the lab (`I`), and saves the lab's run as a script (`S`).

While a re-enactment loads, a prompt shows the progress. The prompt takes every key, so none reaches the lab, and
closing it cancels the work. The keys of the what-if menu wait for the simulation. The prompt names any other key as
ignored.
"""

import asyncio
import os
from collections.abc import Callable
from contextlib import closing
from functools import partial
from itertools import count
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands.places import NO_PLACES
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import SECOND, Micros
from cluster.lab.session.live import LiveSession
from cluster.lab.session.milestones import find_milestones
from cluster.lab.session.playback import Playback
from cluster.lab.session.recording import Recording
from cluster.lab.session.reenactment_worker import ReenactmentRequest, read_events, reenact_in_worker
from cluster.sim.reenactment.script import format_script
from cluster.sim.reenactment.search import PRESENT, check_can_reenact
from cluster.telemetry.impact.builder import is_schedule
from cluster.telemetry.reducers.freeze import lab_age_us
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR
from cluster.telemetry.view import ClusterView
from cluster.text.output_files import write_new_file
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.lab.mode import LabMode
from tui.modes.lab.panes.fault_selection import find_selected_fault, list_faults
from tui.modes.lab.slowness_exits import Exits
from tui.modes.reenactment import keys
from tui.modes.reenactment.run import ReenactedRun, forget_drawings
from tui.shell import reducer as r
from tui.shell.action import Action
from tui.shell.controller import Context, Controller
from tui.state import Prompt, hints

LOADING_PROMPT = "reenacting"
_FILE_PROMPT = "script:"
_MENU_KEYS = ("up", "down", "j", "k", "enter")
_MENU_FOLLOWS = "then the menu opens"
_RECENT_US = 10 * SECOND  # a fault that ended longer ago can still be selected on the faults screen
NEEDS_BUILT_IN = {
    keys.REENACT.name: "what if needs the built-in cluster: to simulate your system, use faultline sim",
    keys.SAVE_SCRIPT.name: "saving a run as a script needs the built-in cluster",
}
NO_FAULT = "no fault to ask about yet: press I after a fault"


class _Subject(NamedTuple):
    """The fault at which a re-enactment opens. In a run without faults, 0 stands for the latest rumor.

    `on_opened` is called when the debugger shows it. Without it, the what-if menu opens.
    """

    fault_id: int
    text: str
    on_opened: Callable[[], None] | None = None


class ReenactmentController(Controller):
    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._lab = context.controller_for_class(LabMode)
        self._loading: asyncio.Task[object] | None = None
        self._menu_keys: list[tuple[str, str]] | None = None  # None unless the what-if menu is to open
        self._key_feedback = ""
        self.prompts = {LOADING_PROMPT: self._handle_loading_key, _FILE_PROMPT: self._handle_file_key}
        self._store.listen(self._cancel_if_dismissed)

    def run_action(self, action: Action, key: str = "") -> None:
        if self._store.view.has_user_nodes:
            self._dashboard.show_toast(NEEDS_BUILT_IN[action.name])
        elif action is keys.SAVE_SCRIPT:
            self._ask_for_file()
        elif (subject := self._choose_subject()) is None:
            self._dashboard.show_toast(NO_FAULT)
        else:
            self._begin(subject)

    def explain_slowness(self, zone: str, exits: Exits) -> None:
        """Re-enact the last seconds of the lab, and open `why slow` there."""
        debugger = self._context.controller_for_class(DebuggerMode)
        self._begin(_Subject(PRESENT, "why a write is slow", partial(debugger.open_slowness, zone, exits)))

    def _begin(self, subject: _Subject) -> None:
        if not self._shows_progress:
            self._menu_keys = [] if subject.on_opened is None else None
            self._key_feedback = ""
            self._show_progress(subject, "reading the run")
            self._dashboard.run_in_background(self._open(subject), "re-enact")

    def _find_recording(self) -> str:
        """Return the path of a recording that has the run's events."""
        session = self._context.session
        if isinstance(session, Playback):
            return session.recording.path
        if isinstance(session, LiveSession):
            return find_milestones(session.run_dir)
        raise UsageError("this needs a running lab or a recording")

    # ---- the re-enactment -------------------------------------------------------------------------------------------

    def _choose_subject(self) -> _Subject | None:
        view = self._store.view
        faults = list(list_faults(view).values())
        if self._store.ui.screen == "faults" and (selected := find_selected_fault(view, self._store.ui)):
            faults.append(selected)
        elif _is_present_of_interest(view):
            return _Subject(PRESENT, "the present")
        for fault in reversed(faults):
            if not is_schedule(fault.start):
                return _Subject(fault.id, f"fault #{fault.id}: {fault.start.text}")
        has_rumor = any(rumor.text != STARTUP_RUMOUR for rumor in view.rumours)
        return _Subject(0, "the latest rumor") if has_rumor else None

    @property
    def _shows_progress(self) -> bool:
        prompt = self._store.ui.prompt
        return prompt is not None and prompt.kind == LOADING_PROMPT

    def _show_progress(self, subject: _Subject, progress: str) -> None:
        preview = hints(subject.text, f"{progress} …")
        self._store.dispatch(r.PromptOpened(Prompt(LOADING_PROMPT, self._loading_label, preview=preview)))

    @property
    def _loading_label(self) -> str:
        return f"Re-enacting this run in the simulator   esc cancel   {self._key_feedback}".rstrip()

    def _handle_loading_key(self, prompt: Prompt, key: str, character: str) -> None:
        if key in keys.REENACT.keys:
            self._menu_keys = self._menu_keys or []
            self._key_feedback = _MENU_FOLLOWS
        elif self._menu_keys is not None and key in _MENU_KEYS:
            self._menu_keys.append((key, character))
            self._key_feedback = _MENU_FOLLOWS
        else:
            is_visible = character.isprintable() and character.strip()
            self._key_feedback = f"{character if is_visible else key} was ignored"
        self._store.dispatch(r.PromptOpened(replace(prompt, label=self._loading_label)))

    def _cancel_if_dismissed(self) -> None:
        if self._loading is not None and not self._shows_progress:
            self._loading.cancel()
            self._loading = None

    async def _open(self, subject: _Subject) -> None:
        if self._loading is not None or not self._shows_progress:
            return  # esc came before this task started
        self._loading = asyncio.current_task()
        try:
            run = await self._load(subject)
        finally:
            if self._loading is asyncio.current_task():  # otherwise, an open prompt is a newer one
                self._loading = None
                self._store.dispatch(r.PromptClosed())
        self._context.controller_for_class(DebuggerMode).visit(run, on_return=partial(self._close, run))
        if self._menu_keys is not None:
            self._dashboard.call_when_screen_is_shown(self._open_menu)
        elif subject.on_opened is not None:
            self._dashboard.call_when_screen_is_shown(partial(self._call_if_open, run, subject.on_opened))

    def _call_if_open(self, run: ReenactedRun, callback: Callable[[], None]) -> None:
        if not run.is_stopped:  # esc may have come first
            callback()

    def _open_menu(self) -> None:
        if self._menu_keys is not None:
            self._context.controller_for_class(DebuggerMode).open_questions("what if", self._menu_keys)

    async def _load(self, subject: _Subject) -> ReenactedRun:
        assert self._store.view.lab is not None, "the lab is running"
        check_can_reenact(self._store.view.lab)
        if self._lab.playback is not None and not self._store.ui.paused:
            self._lab.playback.do("play")  # pause, so that esc returns to the same moment
        trace = self._lab.rolling_trace
        request = ReenactmentRequest(
            path=self._find_recording(),
            fault_id=subject.fault_id,
            now_us=self._store.view.latest_event_us,
            segments=() if trace is None else trace.copy_segments(),
        )
        setup = await reenact_in_worker(request, partial(self._show_progress, subject))
        self._show_progress(subject, "drawing the timeline")
        return await asyncio.to_thread(ReenactedRun, setup)

    def _close(self, run: ReenactedRun) -> None:
        run.stop()
        self._menu_keys = None  # esc may have come before the menu opened
        for pane in DebuggerMode.panes:
            self._dashboard.replace_renderer(pane, None)  # the painter remembers each pane's last view
        forget_drawings()

    # ---- the script -------------------------------------------------------------------------------------------------

    def _ask_for_file(self) -> None:
        preview = hints(f"Type a file name, or press enter for {_find_unused_name()}. esc cancel")
        self._store.dispatch(r.PromptOpened(Prompt(_FILE_PROMPT, "save this run's commands as", preview=preview)))

    def _handle_file_key(self, prompt: Prompt, key: str, character: str) -> None:
        if key != "enter":
            self._store.dispatch(r.PromptKeyTyped(key, character))
            return
        name = prompt.value.strip() or _find_unused_name()
        self._store.dispatch(r.PromptClosed())
        self._dashboard.run_in_background(self._save_script(os.path.expanduser(name)), "save script")

    async def _save_script(self, name: str) -> None:
        now_us = self._store.view.latest_event_us
        script = await asyncio.to_thread(_read_script, self._find_recording(), now_us, name)
        try:
            write_new_file(Path(name), script.encode())
        except FileExistsError as error:
            raise UsageError(f"{name} already exists: press S and choose another name") from error
        except OSError as error:
            raise EnvironmentFailed(f"cannot write {name}: {error.strerror}") from error
        self._dashboard.show_toast(f"saved {name}: its first line has the command that runs it")


def _is_present_of_interest(view: ClusterView) -> bool:
    """Check whether a lab with zones or nodes' own settings has no recent fault or rumor to ask about."""
    if view.places == NO_PLACES or view.faults:
        return False
    times_us = [past.ended_us for past in view.past_faults]
    times_us += [rumor.began_us for rumor in view.rumours if rumor.text != STARTUP_RUMOUR]
    return all(lab_age_us(view, at_us) > _RECENT_US for at_us in times_us)


def _find_unused_name() -> str:
    names = (f"run-{number}.txt" for number in count(1))
    return next(name for name in names if not os.path.lexists(name))


def _read_script(path: str, now_us: Micros, file_name: str) -> str:
    with closing(Recording(path)) as recording:
        return format_script(read_events(recording, now_us), file_name)
