from collections.abc import Coroutine

import pytest
from msgspec.structs import replace

from cluster.commands.places import Places
from cluster.commands.zone_options import parse_zones
from cluster.telemetry import events as e
from cluster.telemetry.view import ClusterView
from tests.tui.builders import MODES, build_context, ui_state
from tests.tui.fake_session import FakePlayback
from tests.tui.sample_raft_gossip import ZERO, cut, healthy, lab, no_leader, split_brain, up
from tui.modes.lab.controller import DEBUGGER_QUERY_HINT
from tui.modes.lab.mode import LabMode
from tui.modes.lab.state import LabState
from tui.shell.action import DEFAULT_PAUSE_S, Action
from tui.shell.input.keyboard import Keyboard
from tui.shell.reducer import StateChanged
from tui.shell.store import Store


class RecordingDashboard:
    """Records the controller's calls to the dashboard, in order."""

    def __init__(self) -> None:
        self.sent: list[str] = []
        self.said: list[str] = []
        self.confirmed: list[tuple[str, str, str]] = []
        self.opened: list[str] = []
        self.left = False
        self.lit = "nodes"

    def submit(self, text: str) -> None:
        self.sent.append(text)

    def confirm(self, text: str, sentence: str, typed: str, on_confirm: object) -> None:
        self.confirmed.append((text, sentence, typed))

    def show_toast(self, text: str, *, bad: bool = False) -> None:
        self.said.append(text)

    def open(self, what: str) -> None:
        self.opened.append(what)

    def run_in_background(self, work: Coroutine[object, object, object], name: str) -> None:
        work.close()
        self.opened.append(name)

    def copy(self, what: str) -> None:
        self.opened.append(f"copy {what}")

    def suspend_to_shell(self) -> None:
        self.opened.append("shell")

    def request_quit(self) -> None:
        self.left = True

    def pane_count(self) -> int:
        return 5

    def focused_pane(self) -> str:
        return self.lit


class Bench:
    """A keyboard, its store and its dashboard."""

    def __init__(self, view: ClusterView | None = None, session: object = None, **ui: object) -> None:
        self.store = Store(view or healthy(), ui_state(**ui), client_name="me")  # type: ignore[arg-type]
        self.dashboard = RecordingDashboard()
        context = build_context(self.store, self.dashboard, session=session)
        self.keyboard = Keyboard(context)
        self.lab = context.controller_for_class(LabMode)

    def press(self, *keys: str) -> RecordingDashboard:
        for key in keys:
            self.keyboard.press(key, key if len(key) == 1 else " " if key == "space" else "")
        return self.dashboard

    def type(self, text: str) -> RecordingDashboard:
        return self.press(*("space" if sign == " " else sign for sign in text))

    @property
    def prompt(self) -> str:
        return self.store.ui.prompt.value if self.store.ui.prompt else ""

    @property
    def preview(self) -> tuple[str, ...]:
        return tuple(line.text for line in self.store.ui.prompt.preview) if self.store.ui.prompt else ()

    @property
    def tones(self) -> tuple[str, ...]:
        return tuple(line.tone for line in self.store.ui.prompt.preview)


@pytest.mark.parametrize(
    ("keys", "text"),
    [
        (("i",), "isolate n1"),
        (("x",), "crash n1"),
        (("down", "x"), "crash n2"),
        (("j", "j", "i"), "isolate n3"),
        (("g", "5"), "pause n1 5s"),
        (("g", "enter"), f"pause n1 {DEFAULT_PAUSE_S}s"),
        (("space", "down", "space", "x"), "crash n1,n2"),
        (("space", "down", "space", "space", "i"), "isolate n1"),
        (("p", "enter"), "partition n3,n4 | rest"),
        (("space", "p", "enter"), "partition n1 | rest"),
        (("t",), "transfer n1"),
        (("n",), "rumor from n1"),
        (("u",), "undo"),
        (("h",), "heal n1"),
        (("H",), "heal"),
        (("r",), "restart n1"),
        (("f",), "freeze"),
        (("F",), "to role leader"),
        (("minus",), "pace slower"),
        (("plus",), "pace faster"),
        (("w",), "workload on"),
        (("d", "d", "enter"), "latency n1 80ms ±20ms"),
        (("d", "l", "enter"), "loss n1 20%"),
        (("d", "u", "enter"), "dup n1 10%"),
        (("d", "o", "enter"), "reorder n1 20%"),
        (("d", "t", "enter"), "throttle n1 64kB/s"),
        (("c", "s", "enter"), "skew n1 +500ms"),
        (("c", "d", "enter"), "drift n1 1.05"),
        (("k", "s", "enter"), "disk n1 slow 200ms"),
        (("k", "h", "enter"), "disk n1 hang"),
        (("k", "f", "enter"), "disk n1 fail"),
        (("colon", *"isolate", "space", *"leader", "enter"), "isolate leader"),
    ],
    ids=lambda value: "-".join(value) if isinstance(value, tuple) else value,
)
def test_key_sends_command_for_target(keys: tuple[str, ...], text: str) -> None:
    dashboard = Bench().press(*keys)
    assert dashboard.sent == [text]
    assert dashboard.said == []


@pytest.mark.parametrize(("frozen", "text"), [(False, "freeze"), (True, "resume")])
def test_freeze_key_toggles(frozen: bool, text: str) -> None:
    assert Bench(replace(healthy(), frozen=frozen)).press("f").sent == [text]


def test_why_on_the_command_line_points_to_the_timeline() -> None:
    bench = Bench()
    bench.press("colon")
    bench.type("Why n3 suspected")
    dashboard = bench.press("enter")
    assert (dashboard.sent, dashboard.said) == ([], [DEBUGGER_QUERY_HINT])


@pytest.mark.parametrize(("process", "text"), [("up", "rumor from n3"), ("paused", "rumor"), ("down", "rumor")])
def test_rumor_starts_at_the_selected_node_if_it_runs(process: str, text: str) -> None:
    view = healthy()
    view = replace(view, nodes={**view.nodes, "n3": replace(view.nodes["n3"], process=process)})
    assert Bench(view, selected_node="n3").press("n").sent == [text]


def test_freeze_on_leader_key_cancels() -> None:
    assert Bench(replace(healthy(), freeze_condition="role leader")).press("F").sent == ["resume"]


@pytest.mark.parametrize(("rate", "text"), [(0, "workload on"), (40, "workload off")])
def test_the_same_key_starts_and_stops_the_workload(rate: int, text: str) -> None:
    ops = e.OpsCounted(ZERO, 1, 1, 0, 0, 900, 2_000, rate)
    assert Bench(replace(healthy(), ops=ops)).press("w").sent == [text]


# What goes back or on needs somewhere to go; each is tested where it goes.
NOWHERE_TO_GO = {
    "up",
    "scroll-down",
    "newest",
    "older-rumour",
    "newer-rumour",
    "back",
    "step-back",
    "second-back",
    "begin",
}


# The other modes' actions are tested in their own folders.
OWN_ACTIONS = [action for action in MODES.actions if isinstance(MODES.action_owner(action), LabMode | None)]


@pytest.mark.preflight
@pytest.mark.parametrize(
    "action",
    [a for a in OWN_ACTIONS if a.name not in NOWHERE_TO_GO],
    ids=lambda a: a.name,
)
def test_every_action_has_a_handler(action: Action) -> None:
    recording = action.role == "replay"
    zoned = replace(healthy(), places=Places(parse_zones("three-regions")))  # so that `mark-zone` has a zone to mark
    bench = Bench(zoned, session=FakePlayback([lab(5, 5), *up(5)]), mode="REPLAY" if recording else "LIVE", paused=True)
    bench.store.dispatch(StateChanged(LabState(observer_node="n2")))  # so that `auto-pair` has a selection to clear
    view, ui = bench.store.view, bench.store.ui
    bench.keyboard.run_action(action.name)
    dashboard = bench.dashboard
    assert (
        dashboard.sent
        or dashboard.said
        or dashboard.confirmed
        or dashboard.opened
        or dashboard.left
        or bench.store.ui != ui
        or bench.store.view is not view
    )


# ---- previews -------------------------------------------------------------------------------------------------------


def test_partition_is_previewed() -> None:
    bench = Bench()
    assert bench.press("p").sent == []
    assert bench.preview == (
        "A  n1 n2 n5  3 of 5 voters: quorum, elects a new leader",
        "B  n3★ n4  2 of 5 voters: no quorum, cannot commit",
    )
    assert bench.tones == ("hint", "caution")


def test_preview_includes_existing_partitions() -> None:
    view = Bench(split_brain()).store.view
    bench = Bench(view, selected_node="n1", marked_nodes=("n1", "n2"))
    bench.press("p")
    assert [line[:1] for line in bench.preview] == ["A", "B", "C"]
    assert "n3★ n5 n6 n7 n8  5 of 9 voters: quorum" in bench.preview[0] + bench.preview[1]


def test_crashed_and_paused_nodes_do_not_count_for_quorum() -> None:
    bench = Bench(no_leader(), marked_nodes=("n1",))
    bench.press("p")
    assert bench.preview[0] == "A  n2 n3 n4 n5  1 of 5 voters: no quorum, cannot commit"


@pytest.mark.parametrize(("rate", "digits"), [("64kB/s", "64,000"), ("8MB/s", "8,000,000"), ("8Mbps", "1,000,000")])
def test_throttle_preview_shows_bytes(rate: str, digits: str) -> None:
    bench = Bench()
    bench.press("colon")
    bench.type(f"throttle n1 {rate}")
    assert f" {digits} bytes per second" in bench.preview[0]


def test_proposed_partition_can_be_edited() -> None:
    bench = Bench()
    bench.press("p", "e")
    assert bench.prompt == "partition n3,n4 | rest"
    assert bench.press("enter").sent == ["partition n3,n4 | rest"]


def test_partition_of_all_nodes_is_rejected() -> None:
    dashboard = Bench(marked_nodes=("n1", "n2", "n3", "n4", "n5")).press("p")
    assert dashboard.sent == []
    assert dashboard.said == ["'rest' is empty: every node is already named"]


# ---- blast radius ---------------------------------------------------------------------------------------------------


def test_quorum_loss_needs_confirmation() -> None:
    dashboard = Bench(marked_nodes=("n1", "n2", "n3")).press("x")
    assert dashboard.sent == []
    ((text, sentence, typed),) = dashboard.confirmed
    assert (text, typed) == ("crash n1,n2,n3", "")
    assert "2 of 5 voters" in sentence


def test_partition_that_keeps_quorum_needs_no_confirmation() -> None:
    assert Bench().press("p", "enter").confirmed == []


def test_reset_is_confirmed() -> None:
    dashboard = Bench().press("R")
    assert dashboard.sent == []
    assert dashboard.confirmed[0][0] == "reset"


def test_wipe_requires_typed_node_name() -> None:
    bench = Bench()
    bench.press("colon")
    bench.type("wipe n3")
    dashboard = bench.press("enter")
    assert dashboard.sent == []
    assert dashboard.confirmed[0][2] == "n3"


@pytest.mark.parametrize("keys", [("x",), ("p",), ("i",), ("g",), ("d",), ("c",), ("k",), ("R",)], ids="".join)
def test_disarmed_keyboard_injects_no_faults(keys: tuple[str, ...]) -> None:
    bench = Bench(armed=False)
    dashboard = bench.press(*keys, "enter")
    assert dashboard.sent == []
    assert dashboard.confirmed == []
    assert bench.store.ui.prompt is None
    assert dashboard.said[0] == "keyboard disarmed: press ! to arm it"


def test_the_command_line_is_disarmed_too() -> None:
    bench = Bench(armed=False)
    bench.press("colon")
    dashboard = bench.type("crash n1").said + bench.press("enter").said
    assert bench.dashboard.sent == []
    assert "keyboard disarmed: press ! to arm it" in dashboard


def test_a_disarmed_keyboard_still_heals() -> None:
    assert Bench(armed=False).press("H", "u").sent == ["heal", "undo"]


def test_disarming_and_arming_again() -> None:
    assert Bench().press("exclamation_mark", "x", "exclamation_mark", "x").sent == ["crash n1"]


def test_observer_sends_no_commands() -> None:
    bench = Bench(observer=True)
    dashboard = bench.press("x", "i", "p", "H", "u", "f", "exclamation_mark")
    bench.press("colon")
    bench.type("heal")
    bench.press("enter")
    assert dashboard.sent == []
    assert not bench.store.ui.prompt


# ---- the list of faults ----------------------------------------------------------------------------------------------


def test_on_the_list_of_faults_the_arrows_choose_one_and_h_heals_it() -> None:
    bench = Bench(screen="faults")
    bench.store.apply_events(
        (*cut(ZERO, 1, ("n1",), ("n2", "n3", "n4", "n5")), *cut(ZERO, 2, ("n2",), ("n1", "n3", "n4", "n5")))
    )
    assert bench.press("h", "up", "h", "up", "up", "h").sent == ["heal 2", "heal 1", "heal 1"]


def test_k_once_more_closes_the_disk_menu_and_goes_up() -> None:
    bench = Bench(selected_node="n3")
    bench.press("k")
    assert bench.store.ui.prompt is not None
    bench.press("k")
    assert (bench.store.ui.prompt, bench.store.ui.mode_state(LabState).selected_node) == (None, "n2")


def test_in_the_log_the_arrows_choose_a_line_and_nowhere_else() -> None:
    bench = Bench(split_brain())
    bench.press("down", "up", "up")
    assert bench.store.ui.follow
    bench.dashboard.lit = "events"
    bench.press("up", "up")
    assert not bench.store.ui.follow
    bench.press("down", "down")
    assert bench.store.ui.follow


def test_page_keys_scroll_log_or_focused_pane() -> None:
    bench = Bench(split_brain())
    bench.press("pageup")
    assert (bench.store.ui.follow, bench.store.ui.scroll) == (False, 0)
    bench.press("end", "2", "pageup")
    assert (bench.store.ui.follow, bench.store.ui.scroll) == (True, 10)


def test_dot_repeats_last_command() -> None:
    assert Bench().press("i", "down", "full_stop").sent == ["isolate n1", "isolate n1"]


def test_dot_without_previous_command_reports_error() -> None:
    dashboard = Bench().press("full_stop")
    assert dashboard.sent == []
    assert len(dashboard.said) == 1


def test_starting_a_rumor_selects_it_instead_of_an_older_one() -> None:
    bench = Bench(screen="gossip", rumour_index=1)
    assert bench.press("n").sent[0].startswith("rumo")
    assert bench.store.ui.mode_state(LabState).rumour_index == 0
