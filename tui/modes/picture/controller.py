"""Opens instant replays, and drives the animation of the current film or of the maximized CLUSTER pane."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.debugger.built_in.breakpoints import parse_breakpoints
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.picture.clip import Clip, Footage
from cluster.debugger.picture.episodes import clip_episode, clip_rumour, clip_write, find_newest_rumour
from cluster.debugger.picture.frames import Film
from tui.modes.debugger.mode import DebuggerMode
from tui.modes.debugger.panes.selection import selected_step
from tui.modes.debugger.view import DebugView
from tui.modes.lab.mode import LabMode
from tui.modes.lab.questions import Question, list_notable_questions, list_writes
from tui.modes.lab.state import LabState, is_topology_maximized
from tui.modes.picture.live_topology import LiveTopology
from tui.modes.picture.player import Player
from tui.modes.picture.state import PictureState
from tui.modes.picture.traces import LabTraces
from tui.modes.picture.view import PictureView
from tui.shell.action import Action
from tui.shell.controller import Context, Controller
from tui.shell.reducer import StateChanged
from tui.state import UiState
lazy from tui.modes.picture.export import save_clip

FRAMES_PER_S: Final = 21  # slightly above 20, so that a late frame does not take the rate below that
NOTHING_TO_REPLAY: Final = "no election, suspicion, rumor or put to replay: press p, g or n to cause one"
TRACING_WAS_OFF: Final = "tracing was off. It is on now: repeat the event, then press m"
_FRAME_MAX_S: Final = 0.25  # after a stall, a film continues where it was


class PictureController(Controller):
    """`players` has the player of each screen that shows a film."""

    traces_class = LabTraces

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.players: dict[str, Player] = {}
        self._traces = self.traces_class(context)
        self._topology = LiveTopology(self._store, self._traces)
        self._is_topology_shown = False
        self._is_animating = False
        self._questions: list[Question] = []  # the first one is on screen
        self._origin = self._store.ui
        self._handlers: dict[str, Callable[[], None]] = {
            "instant-replay": self._replay_latest,
            "moving-picture": self._maximize_topology,
            "replay-selection": partial(
                self._replay_selected_row, self._clip_row, "Replaying the events around step {step:,}."
            ),
            "next-clip": self._replay_next,
            "save-clip": lambda: self._dashboard.run_in_background(self._save_clip(), "save clip"),
            "close-clip": self._close,
        }

    def start(self) -> None:
        self._store.listen(self._start_or_stop_animation)
        self._start_or_stop_animation()

    def run_action(self, action: Action, key: str = "") -> None:
        if action.name in self._handlers:
            self._handlers[action.name]()
        elif (player := self.players.get(self._store.ui.screen)) is not None:
            player.run_action(action.name)

    def play(self, player: Player) -> None:
        self.players[player.screen] = player
        self._start_or_stop_animation()

    # ---- animation --------------------------------------------------------------------------------------------------

    def _find_playing(self) -> Player | None:
        player = self.players.get(self._store.ui.screen)
        return player if player is not None and player.is_playing else None

    def _shows_topology(self) -> bool:
        return is_topology_maximized(self._store.ui)

    def _start_or_stop_animation(self) -> None:
        if self._shows_topology() != self._is_topology_shown:
            self._is_topology_shown = not self._is_topology_shown
            self._dashboard.replace_renderer("topology", self._topology.rows if self._is_topology_shown else None)
        if not self._is_animating and (self._is_topology_shown or self._find_playing()):
            self._is_animating = True
            self._dashboard.run_in_background(self._animate(), "animation")

    async def _animate(self) -> None:
        clock = asyncio.get_running_loop().time
        due_s = previous_s = clock()
        try:
            while (player := self._find_playing()) or self._is_topology_shown:
                elapsed_s = clock() - previous_s
                previous_s += elapsed_s
                if player is not None:
                    player.advance(min(elapsed_s, _FRAME_MAX_S))
                    self._dashboard.request_animation_frame()
                elif await self._topology.advance(elapsed_s) and self._is_topology_shown:
                    self._dashboard.replace_renderer("topology", self._topology.rows)
                due_s = max(due_s + 1 / FRAMES_PER_S, clock())
                await asyncio.sleep(due_s - clock())
        finally:
            self._is_animating = False

    def _maximize_topology(self) -> None:
        self._traces.start_tracing()
        if self._is_topology_shown:
            self._topology.cycle_protocol()
        else:
            self._store.set_ui_fields(screen="live", pane=1, zoom=True, scroll=0, follow=True)
            self._store.dispatch(StateChanged(replace(self._store.ui.mode_state(LabState), shows_messages=True)))

    # ---- instant replay ---------------------------------------------------------------------------------------------

    def _list_questions(self) -> list[Question]:
        selected = self._context.controller_for_class(LabMode).ask_about_selection()
        view = self._store.view
        questions = [*filter(None, [selected]), *list_notable_questions(view, self._store.ui.screen, list_writes(view))]
        return list(filter(self._can_replay, dict.fromkeys(questions)))

    def _can_replay(self, question: Question) -> bool:
        return bool(question.is_event or question.write or question.topic == "rumor") and self._traces.covers(question)

    def _replay_latest(self) -> None:
        self._questions = self._list_questions()
        if self._questions:
            self._origin = self._store.ui
            self._start_loading()
        else:
            self._dashboard.show_toast(TRACING_WAS_OFF if self._traces.start_tracing() else NOTHING_TO_REPLAY)

    def _replay_next(self) -> None:
        if len(self._questions) < 2:
            self._dashboard.show_toast("no other event to replay")
            return
        self._questions = [*self._questions[1:], self._questions[0]]
        self._start_loading()

    def _start_loading(self) -> None:
        self.players.pop("picture", None)
        self._show_view(PictureView(caption="Loading messages …"))
        self._store.return_to(UiState(screen="picture"))
        self._dashboard.run_in_background(self._load(self._questions), "instant replay")

    async def _load(self, questions: list[Question]) -> None:
        try:
            clip, explain = await self._build_clip(questions[0])
        except UsageError:
            if questions is self._questions:
                self._close()
            raise
        if questions is self._questions:  # otherwise the user has moved on
            following = f" Press m to see {questions[1].text}." if len(questions) > 1 else ""
            self._show_clip(clip, f"Replaying {questions[0].text}.{following}", explain)

    async def _build_clip(self, question: Question) -> tuple[Clip, Callable[[], None]]:
        """Return the clip of a question's event, and the function that answers the question."""
        run = await self._traces.read_excerpt(question)
        assert isinstance(run, RecordedRun), "the lab has built-in nodes"
        footage = Footage(run.trace, run.nodes, run.at_us, run.trace.first_step, run.steps_available)
        step = run.step_at_host_time(question.at_us - 1)
        if question.write is not None:
            if (clip := clip_write(footage, *question.write, step)) is None:
                raise UsageError(f"cannot replay {question.text}: the trace does not include it")
            explain = self._context.controller_for_class(DebuggerMode).explain
            return clip, partial(explain, run, clip.footage.last_step, "")
        (pattern,) = parse_breakpoints((question.topic,))
        if question.is_event and (match := next(run.find_matches(pattern, step), None)) is not None:
            step = match.step
            clip = clip_episode(footage, step, *pattern.subjects)
        elif not question.is_event and (rumour := find_newest_rumour(run.trace, step)) is not None:
            clip = clip_rumour(footage, rumour)
        else:
            raise UsageError(f"cannot replay {question.text}: the trace does not include it")
        return clip, partial(self._context.controller_for_class(DebuggerMode).explain, run, step, question.topic)

    def _clip_row(self, footage: Footage, step: int) -> Clip:
        return clip_episode(footage, step)

    def _replay_selected_row(self, build_clip: Callable[[Footage, int], Clip], caption: str) -> None:
        debugger = self._context.controller_for_class(DebuggerMode)
        if debugger.end_explanation():
            return  # back to the film that it explained
        view = self._store.mode_view(DebugView)
        branch = view.branch
        if not branch.rows:
            self._dashboard.show_toast("no messages to replay yet")
            return
        step = selected_step(view, self._store.ui)
        footage = Footage(branch.trace, branch.nodes, branch.time_of_step, branch.trace.first_step, branch.step_count)

        def explain() -> None:
            self._close()
            debugger.run_command("why", focus_output=True)

        clip = build_clip(footage, step)
        if view.reenactment is not None:
            caption = f"This is a simulation. {caption}"
        self._origin = self._store.ui
        self._questions = []
        self._store.return_to(UiState(screen="picture"))
        self._show_clip(clip, caption.format(step=step), explain)

    def _show_clip(self, clip: Clip, caption: str, explain: Callable[[], None]) -> None:
        self.play(Player(Film(clip), caption, "picture", self._show_view, explain))

    def _show_view(self, view: PictureView) -> None:
        self._store.set_mode_view(view, self._store.ui.with_mode_state(PictureState(view.playback)))

    async def _save_clip(self) -> None:
        if (player := self.players.get("picture")) is None:
            raise UsageError("the replay is still loading")
        self._dashboard.show_toast("saving the replay …")
        self._dashboard.show_toast(f"saved {await save_clip(player.film)} in the current directory")

    def _close(self) -> None:
        self._questions = []
        self.players.pop("picture", None)
        self._store.return_to(self._origin)
