"""The scenes behind the golden screens: a starting state, the keys to press, and the terminal sizes."""

from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import NamedTuple

from cluster.core.types import SECOND
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.lab.session.playback import Playback, Recording
from cluster.telemetry.view import EMPTY, ClusterView
from scenarios.catalog import load_incident
from tests.cluster.debugger.user_systems.sample_lab import SampleLab
from tests.tui.builders import ui_state
from tests.tui.debug_runs import new_debug_run
from tests.tui.drill_views import MOMENTS, FakeDrill
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.own.sample_servers import isolated_leader, split_brain
from tests.tui.modes.own.sample_states import divergent_logs, relayed_value
from tui.modes.debugger.run import DebugRun
from tui.modes.demo.state import DemoState
from tui.modes.incidents.state import VARIANTS
from tui.state import UiState
from tui.tools.screenshots.capture import Screenshot, capture_dashboard
from tui.tools.screenshots.conditions import view_when

FOLDER = Path(__file__).parent
STOPS = ("stale-lock-holder", "election-storm")
RECORDING = str(FOLDER / "drill.flt")
PHI_RECORDING = str(FOLDER / "phi.flt")
ELECTION_REPLAY = ("n", "n", "n", "m", "space", "end", *["comma"] * 8)
SIZES = ((80, 24), (120, 36), (200, 50))


class Scene(NamedTuple):
    """One dashboard state to capture.

    Attributes:
        at_s: Seconds since the lab started. With `screen`, seconds since the workload started, or 0 for finished runs.
        replay: Show the recording in replay mode, paused at `at_s`.
        screen: "incidents", "run" or "demo" to show the recorded pair of incident runs instead of the lab.
        step: The demo step.
        drill: The name of a sample drill state to show instead of the lab.
        debug: Show the debugger on a run in which the leader is partitioned.
        servers: Show a sample lab of servers with two leaders.
        own: Builds a sample lab of user-supplied nodes to show instead, in the debugger if `debug` is set.
        recording: The path of the lab's recording.
    """

    name: str
    at_s: float
    keys: tuple[str, ...] = ()
    sizes: tuple[tuple[int, int], ...] = SIZES
    replay: bool = False
    ascii: bool = False
    screen: str = ""
    sides: tuple[str, ...] = VARIANTS
    step: str = "question"
    drill: str = ""
    debug: bool = False
    recording: str = RECORDING
    servers: bool = False
    own: Callable[[], SampleLab] | None = None


SCENES = (
    Scene("live-calm", 2.6),
    Scene("live-cut", 3.0),
    Scene("live-mended", 7.2),
    Scene("live-tables", 4.0, ("tab",), SIZES[:2]),
    Scene("live-events", 4.0, ("e",), SIZES[:2]),
    Scene("raft-cut", 4.0, ("2",)),
    Scene("raft-healed", 6.9, ("2",), ((80, 24),)),
    Scene("raft-why", 4.0, ("2", "tab", "tab"), ((80, 24),)),
    Scene("raft-progress", 8.5, ("2", "tab"), ((80, 24),)),
    Scene("gossip-cut", 4.0, ("3",)),
    Scene("gossip-lag", 4.0, ("3", "tab"), ((80, 24),)),
    Scene("faults", 4.0, ("6",)),
    Scene("faults-ascii", 8.5, ("6", "up"), SIZES[:1], ascii=True),
    Scene("picture-election", 0, ELECTION_REPLAY, debug=True),
    Scene("picture-ascii", 0, ELECTION_REPLAY, SIZES[:1], debug=True, ascii=True),
    Scene("detector-pause", 9.0, ("7",), recording=PHI_RECORDING),
    Scene("detector-silent", 4.6, ("7",), SIZES[:1], recording=PHI_RECORDING),
    Scene("detector-chart", 9.0, ("7", "tab"), SIZES[:2], recording=PHI_RECORDING),
    Scene("detector-chart-ascii", 9.0, ("7", "tab"), SIZES[:1], ascii=True, recording=PHI_RECORDING),
    Scene("phi-replay", 16.0, ("7", "down", "v"), SIZES[1:2], replay=True, recording=PHI_RECORDING),
    Scene("detector-tuning", 11.0, ("7", "s", "down"), SIZES[:1], recording=PHI_RECORDING),
    Scene("detector-ascii", 9.0, ("7",), SIZES[:2], ascii=True, recording=PHI_RECORDING),
    Scene("phi-old-recording", 4.0, ("7",), SIZES[:1], replay=True),
    Scene("journal", 8.5, ("6", "tab"), ((80, 24),)),
    Scene("inspector", 4.0, ("down", "down", "enter"), ((120, 36),)),
    Scene("wishes", 2.6, ("question_mark", "down"), SIZES[:1]),
    Scene("help-all-keys", 2.6, ("question_mark", "right"), SIZES[:1]),
    Scene("cut-proposed", 2.6, ("space", "p"), ((80, 24), (120, 36))),
    Scene("replay", 4.0, ("right",), replay=True),
    Scene("ascii", 4.0, (), ((80, 24),), ascii=True),
    Scene("incidents", 0, screen="incidents"),
    Scene("incidents-card", 0, ("tab",), ((80, 24),), screen="incidents"),
    Scene("run-picture", 0, (), ((80, 24), (120, 30)), screen="run"),
    Scene("run-picture-pause", 1.6, ("down",), ((80, 24), (120, 30)), screen="run"),
    Scene("run-preview", 0, (), ((80, 24),), screen="run", sides=()),
    Scene("run-pause", 1.6, ("e",), screen="run"),
    Scene("run-over", 0, ("e",), screen="run"),
    Scene("run-rows", 0, ("e", "enter"), screen="run"),
    Scene("run-broken", 0, ("e", "down"), ((80, 24), (120, 36)), screen="run", sides=("broken",)),
    Scene("run-canonical", 2.9, ("e", "right"), ((80, 24),), screen="run"),
    Scene("run-course", 1.6, ("e", "tab", "z"), ((80, 24),), screen="run"),
    Scene("run-findings", 0, ("e", "shift+tab", "down"), ((80, 24), (120, 36)), screen="run"),
    Scene("run-line", 1.6, ("colon", "p", "a", "u", "s", "e", "space"), ((120, 36),), screen="run"),
    Scene("run-help", 0, ("question_mark", "tab"), ((120, 36),), screen="run"),
    Scene("run-ascii", 1.6, ("e",), ((80, 24), (120, 36)), ascii=True, screen="run"),
    Scene("run-picture-ascii", 0, (), ((80, 24),), ascii=True, screen="run"),
    Scene("demo-question", 0, (), SIZES[:2], screen="demo", sides=()),
    Scene("demo-broken", 1.6, (), SIZES[:2], screen="demo", sides=("broken",), step="broken"),
    Scene("demo-remedies", 0, (), SIZES[:1], screen="demo", sides=("broken",), step="remedies"),
    Scene("demo-canonical", 0, (), SIZES[:2], screen="demo", step="canonical"),
    Scene("demo-list", 0, ("escape", "down"), SIZES[:1], screen="demo", step="lesson"),
    Scene("demo-lesson", 0, (), SIZES[:2], screen="demo", step="lesson"),
    Scene("console-quiet", 0, (), SIZES[:2], drill="quiet"),
    Scene("console-paging", 0, (), SIZES[:2], drill="paging"),
    Scene("console-log", 0, ("l", "up"), SIZES, drill="investigating"),
    Scene("console-figures", 0, ("tab", "tab"), SIZES[:1], drill="investigating"),
    Scene("console-search", 0, ("slash", *"order-1003", "enter"), SIZES[:2], drill="acted"),
    Scene("console-search-older", 0, ("left", "slash", *"order-1003", "enter"), SIZES[1:2], drill="acted"),
    Scene("console-service", 0, ("o",), SIZES[:1], drill="quiet"),
    Scene("console-severity", 0, ("s", "2"), SIZES[:1], drill="taken"),
    Scene("console-pins", 0, ("p",), SIZES[:1], drill="acted"),
    Scene("console-diagnose", 0, ("d",), SIZES[:2], drill="acted"),
    Scene("console-act", 0, ("m", "down"), SIZES[:2], drill="taken"),
    Scene("console-over", 0, ("D",), SIZES[:1], drill="recovered"),
    Scene("debrief", 0, (), SIZES[:2], drill="debrief"),
    Scene("debrief-score", 0, ("tab", "tab"), SIZES[:2], drill="debrief"),
    Scene("debrief-lesson", 0, ("tab", "tab", "tab"), SIZES[:1], drill="debrief"),
    Scene("time", 0, ("n",), debug=True),
    Scene("time-cut", 0, ("n", "n", "n"), debug=True),
    Scene("time-why", 0, ("n", "n", "n", "w", "down", "down"), SIZES[:2], debug=True),
    Scene("time-message", 0, ("n", "enter"), SIZES[:1], debug=True),
    Scene("time-compare", 0, ("n", "d", "v"), debug=True),
    Scene("time-open", 0, ("end", "enter", "down"), SIZES[1:2], debug=True),
    Scene("time-search", 0, ("slash", *"vote", "enter", "n"), SIZES[:1], debug=True),
    Scene("time-line", 0, ("n", "colon", "w", "h"), SIZES[:1], debug=True),
    Scene("time-ascii", 0, ("n", "n", "n"), SIZES[:2], ascii=True, debug=True),
    Scene("present-lab", 3.0, ("B", "down"), SIZES[:2]),
    Scene("present-run", 0, ("B",), SIZES[:1], screen="run"),
    Scene("servers", 0, servers=True),
    Scene("servers-inspector", 0, ("enter",), SIZES[:1], servers=True),
    Scene("live-members", 0, (), SIZES[:2], own=isolated_leader),
    Scene("gossip-members", 0, ("3",), SIZES[:2], own=isolated_leader),
    Scene("why-members", 0, ("W",), SIZES[:1], own=isolated_leader),
    Scene("live-own", 0, (), SIZES[:2], own=divergent_logs),
    Scene("inspector-own", 0, ("enter",), SIZES[:1], own=divergent_logs),
    Scene("raft-own", 0, ("2",), SIZES[:2], own=divergent_logs),
    Scene("gossip-own-spread", 0, ("3",), SIZES[:2], own=relayed_value),
    Scene("gossip-own-suspects", 0, ("3", "tab"), SIZES[:2], own=divergent_logs),
    Scene("picture-own", 0, ("end", "m", "space", "end", *["comma"] * 4), SIZES[:2], own=divergent_logs, debug=True),
    Scene("too-small", 4.0, (), ((40, 10),)),
)
# The one screen that is also compared in colour. It uses the styles of every node state, partition side and term.
COLOURED = (Scene("raft-cut", 4.0, ("2",)), (120, 36))


@cache
def view_at(at_s: float, path: str = RECORDING) -> ClusterView:
    recording = Recording(path)
    opened_us = recording.began_us
    view = view_when(recording.events(0, recording.event_count), lambda view: view.now_us - opened_us >= at_s * SECOND)
    recording.close()
    assert view is not None, f"the recording ends before {at_s} s"
    return view


@cache
def _headlines() -> tuple[str, ...]:
    cards = (load_incident(slug).spec for slug in STOPS)
    return tuple(card.demo.summary for card in cards if card.demo is not None)


async def render_scene(scene: Scene, size: tuple[int, int]) -> Screenshot:
    """Render a scene at a terminal size."""
    if scene.servers:
        return await capture_dashboard(split_brain().view, size, scene.keys)
    if scene.own and scene.debug:
        lab = scene.own()
        ui = UiState(screen="timeline", has_lab=False)
        run = DebugRun(ReadOnlyDebugger(lab.run(), lambda name, data: None), "sample")
        return await capture_dashboard(ClusterView(lab=lab.view.lab), size, scene.keys, ui, debugged=run)
    if scene.own:
        return await capture_dashboard(scene.own().view, size, scene.keys)
    if scene.drill:
        ui = ui_state(screen="console", has_lab=False)
        return await capture_dashboard(EMPTY, size, scene.keys, ui, drill=FakeDrill(MOMENTS[scene.drill]))
    if scene.debug:
        run = new_debug_run()
        await run.advance()
        return await capture_dashboard(
            EMPTY, size, scene.keys, UiState(screen="timeline", has_lab=False, ascii=scene.ascii), debugged=run
        )
    if scene.screen:
        demo = DemoState(STOPS, step=scene.step, headlines=_headlines()) if scene.screen == "demo" else None
        ui = ui_state(demo, screen=scene.screen, slug="stale-lock-holder", ascii=scene.ascii)
        return await capture_dashboard(EMPTY, size, scene.keys, ui, incidents=incidents_at(scene.at_s, scene.sides))
    if not scene.replay:
        return await capture_dashboard(
            view_at(scene.at_s, scene.recording), size, scene.keys, UiState(ascii=scene.ascii)
        )
    playback = Playback.open(scene.recording)
    view = playback.seek(round(scene.at_s * SECOND))
    ui = UiState(mode="REPLAY", observer=True, paused=True)
    return await capture_dashboard(view, size, scene.keys, ui, session=playback)


def golden_path(scene: Scene, size: tuple[int, int]) -> Path:
    return FOLDER / f"{scene.name}-{size[0]}x{size[1]}.txt"
