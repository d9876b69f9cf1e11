import re

import pytest

from cluster.commands.verbs import VERBS
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from scenarios.catalog import find_entry
from tests.tui.builders import MODES, ui_state
from tests.tui.sample_raft_gossip import healthy
from tui.modes.debugger.state import DebuggerState, RunSource
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.status import incident_status_rows
from tui.modes.incidents.reducer import reconcile_selection
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.panes.status import status_rows
from tui.modes.lab.state import LabState
from tui.shell.painting.footer import action_at, key_rows, prompt_rows
from tui.state import PreviewLine, Prompt, Row, StatusText, UiState, hints
from tui.widgets.drawing.spans import text_of


def text(row: Row) -> str:
    return "".join(part for part, _ in row)


@pytest.mark.parametrize("width", [60, 80, 100, 120, 160, 200])
@pytest.mark.parametrize(
    "ui", [UiState(), UiState(observer=True), UiState(mode="REPLAY", observer=True)], ids=["live", "look", "tape"]
)
def test_the_row_of_keys_fits(width: int, ui: UiState) -> None:
    (row,) = key_rows(MODES, ui, width)
    assert len(text(row).rstrip()) <= width
    assert "? Help" in text(row)


def test_more_room_shows_more_keys() -> None:
    shown = [len(text(key_rows(MODES, UiState(), width)[0]).rstrip()) for width in (60, 80, 120, 200)]
    assert shown == sorted(set(shown))


def test_disarmed_keys_are_grey_and_repairs_are_not() -> None:
    (row,) = key_rows(MODES, UiState(armed=False), 200)
    grey = "".join(part for part, style in row if style == "disabled")
    assert "Crash" in grey
    assert "Partition" in grey
    assert "Undo" not in grey


def test_observer_sees_no_command_keys() -> None:
    written = text(key_rows(MODES, UiState(observer=True), 200)[0])
    assert "Crash" not in written
    assert "Zoom" in written


@pytest.mark.parametrize(
    ("debugged", "keys"), [(RunSource.SIMULATION, "dvu"), (RunSource.LIVE, "␣du"), (RunSource.RECORDING, "")]
)
def test_debugger_shows_only_keys_that_apply_to_the_run(debugged: RunSource, keys: str) -> None:
    written = text(key_rows(MODES, ui_state(DebuggerState(source=debugged), screen="timeline", has_lab=False), 80)[0])
    shown = {"␣": "space Resume", "d": "d Drop", "v": "v Compare", "u": "u Undo"}
    assert "".join(key for key, label in shown.items() if f" {label} " in written) == keys


def test_setting_key_is_shown_only_if_a_setting_can_change() -> None:
    assert "t Setting" in text(key_rows(MODES, UiState(screen="run"), 200)[0])
    assert "t Setting" not in text(key_rows(MODES, ui_state(screen="run", settings_locked=True), 200)[0])


@pytest.mark.parametrize(
    ("turn", "said"),
    [
        ("fencing → on", "t fencing → on"),
        ("client_idempotency_key → per_payment", "t → per_payment"),
        ("detector → phi_exponential_with_a_threshold", "t detector"),
    ],
)
def test_a_small_terminal_shows_what_t_would_set(turn: str, said: str) -> None:
    name, value = turn.split(" → ")
    shown = re.split(
        "  +",
        text(
            key_rows(MODES, ui_state(screen="run", setting=name, setting_key_labels=(turn, f"→ {value}", name)), 80)[0]
        ).strip(),
    )
    assert said in shown
    assert {"e Evidence", "S Settings", "? Help", "q Quit"} <= set(shown)


@pytest.mark.parametrize(
    ("ui", "keys"),
    [
        (UiState(screen="incidents"), "enter Open|b Broken|c Fixed|v Both|m Manual|tab Pane|? Help|q Quit"),
        (UiState(screen="run"), "b Broken|c Fixed|v Both|e Evidence|S Settings|t Setting|? Help|q Quit"),
        (
            ui_state(screen="run", has_no_runs=True),
            "b Broken|c Fixed|v Both|m Manual|S Settings|t Setting|? Help|q Quit",
        ),
        (
            ui_state(screen="run", is_busy=True),
            "s Stop|←→ Side|e Evidence|t Setting|g Pause|x Crash|: Cmd|? Help|q Quit",
        ),
    ],
    ids=["list", "over", "untried", "going"],
)
def test_small_terminal_shows_only_applicable_keys(ui: UiState, keys: str) -> None:
    assert [key.strip() for key in re.split("  +", text(key_rows(MODES, ui, 80)[0]).strip())] == keys.split("|")


def test_a_click_on_a_key_finds_its_action() -> None:
    ui = UiState()
    (row,) = key_rows(MODES, ui, 200)
    written = text(row)
    for name in ("create-partition", "crash", "undo", "help"):
        action = MODES.by_name[name]
        assert action_at(MODES, ui, 200, written.index(f"{action.key_label} {action.label}")) == name
    assert action_at(MODES, ui, 200, 0) == ""
    assert action_at(MODES, ui, 200, written.index("│")) == ""


def test_every_key_of_the_row_has_a_label() -> None:
    footers = [mode.footer(UiState(screen=screen)) for mode in MODES.modes for screen in mode.screens]
    names = {name for footer in footers for group in footer.groups for name in group}
    assert [name for name in names if not MODES.by_name[name].label] == []


def test_the_status_names_target_last_and_undo() -> None:
    view = healthy()
    ui = ui_state(
        selected_node="n2",
        status=StatusText("crash n1"),
        undo_description=StatusText("crash n1 (the processes start again)"),
    )
    written = text(status_rows(view, ui, 120)[0])
    assert "target n2" in written
    assert "last crash n1" in written
    assert "undo crash n1" in written
    assert "n4 n5 (2 marked)" in text(status_rows(view, ui_state(marked_nodes=("n5", "n4")), 120)[0])


@pytest.mark.parametrize("width", [20, 60, 80])
def test_the_status_never_wraps(width: int) -> None:
    ui = ui_state(status=StatusText("x" * 100), undo_description=StatusText("y" * 100), filter="z" * 100)
    assert len(text(status_rows(healthy(), ui, width)[0])) <= width


@pytest.mark.parametrize("width", [40, 60, 80, 100, 120])
def test_the_status_shortens_or_omits_a_part_instead_of_cutting_it_off(width: int) -> None:
    ui = ui_state(
        marked_nodes=("n1", "n2"),
        armed=False,
        filter="election timeout",
        status=StatusText("restart n1: n1 is running, so there is nothing to restart", "restart n1: rejected"),
        undo_description=StatusText("partition n1,n2 | n3,n4,n5 (restore connectivity)", "partition n1,n2 | n3,n4,n5"),
    )
    written = text(status_rows(healthy(), ui, width)[0])
    assert written.startswith(" target n1 n2 (2 marked)")
    assert "…" not in written


def test_caret_highlights_its_character() -> None:
    (row,) = prompt_rows(Prompt(":", ":", "cut n1", caret_index=4), 40, 1)
    assert [part for part, style in row if style == "prompt+caret"] == ["n"]
    (row,) = prompt_rows(Prompt(":", ":", "cut"), 40, 1)
    assert [part for part, style in row if style == "prompt+caret"] == [" "]


@pytest.mark.parametrize(("verb", "label"), [("run:", "broken:"), ("write:", "alice writes:")])
def test_run_prompt_shows_the_typed_text(verb: str, label: str) -> None:
    (row,) = prompt_rows(Prompt(verb, label, "pause w1"), 60, 1)
    assert "".join(text for text, _ in row).strip() == f"{label} pause w1"


@pytest.mark.parametrize("at", [0, 40, 119, 120])
def test_caret_stays_visible_in_a_long_line(at: int) -> None:
    row = prompt_rows(Prompt(":", ":", "x" * 120, caret_index=at), 40, 1)[0]
    column = 0
    for part, style in row:
        if style == "prompt+caret":
            break
        column += len(part)
    else:
        pytest.fail("no caret")
    assert column < 40


def test_preview_shows_every_side_of_a_partition() -> None:
    rows = prompt_rows(Prompt("cut", "cut", "", hints("A  n1", "B  n2", "C  n3")), 60, 3)
    assert [text(row).strip() for row in rows[1:]] == ["A  n1", "B  n2   C  n3"]


@pytest.mark.parametrize("words", ["no quorum", "!important", "zzz"])
@pytest.mark.parametrize(("tone", "style"), [("hint", "text"), ("caution", "warn"), ("warning", "warn")])
def test_preview_style_follows_the_tone_and_not_the_text(words, tone, style):
    _, row = prompt_rows(Prompt(":", ":", "", (PreviewLine(words, tone),)), 80, 3)
    assert row == ((f" {words}", style),)


@pytest.mark.parametrize(("failed", "style"), [(True, "warn"), (False, "text")])
def test_last_command_is_highlighted_only_if_it_failed(failed, style):
    (row,) = status_rows(healthy(), UiState(status=StatusText("any words", failed=failed)), 80)
    assert ("any words", style) in row


def test_preview_row_shared_with_a_caution_is_highlighted():
    sides = (*hints("A", "B"), PreviewLine("C", "caution"))
    assert prompt_rows(Prompt("cut", "cut", "", sides), 60, 3)[1:] == [((" A", "text"),), ((" B   C", "warn"),)]


def test_status_shows_as_much_of_a_recent_anomaly_as_fits() -> None:
    at_us = healthy().now_us
    view = fold_all(
        healthy(),
        [
            e.RoleReported("n2", at_us, "leader", 9, "n2", "votes"),
            e.RoleReported("n3", at_us + 160_000, "follower", 8, None, "it heard term 9"),
        ],
    )
    assert text(status_rows(view, UiState(), 120)[0]).endswith(
        "were both leader for 160 ms; n3 stepped down: it heard term 9"
    )
    assert text(status_rows(view, UiState(), 70)[0]).endswith("just now n2 and n3 were both leader for 160 ms")


@pytest.mark.parametrize(
    ("slug", "offered"), [("stale-lock-holder", True), ("bloom-skips-urls", False), ("rate-limit-bypass", False)]
)
def test_manual_run_is_offered_only_for_incidents_with_faults(slug: str, offered: bool) -> None:
    ui = reconcile_selection(
        ui_state(screen="incidents", slug=slug), IncidentView(incident=build_incident_details(find_entry(slug)))
    )
    assert ("Manual" in "".join(text for text, _ in key_rows(MODES, ui, 120)[0])) is offered


def test_all_commands_are_offered_in_whole_words() -> None:
    words = "  ".join(verb.verb for verb in VERBS)
    first, *offered = [text(row) for row in prompt_rows(Prompt(":", ":", "", hints(words)), 120, 3)]
    assert first.startswith(" :")
    assert "  ".join(offered).split() == words.split()
    assert max(map(len, offered)) <= 120


def test_truncated_list_ends_with_a_whole_word() -> None:
    words = ["cut", "isolate", "throttle"] * 12
    (_, *offered) = [text(row) for row in prompt_rows(Prompt(":", ":", "", hints("  ".join(words))), 60, 3)]
    *shown, more = " ".join(offered).split()
    assert more == "…"
    assert shown == words[: len(shown)]


@pytest.mark.parametrize(
    ("last", "short"),
    [("as it happened (broken)", "as it happened"), ("idempotency=on for the next broken run", "idempotency=on")],
)
def test_last_action_of_a_run_is_never_truncated(last: str, short: str) -> None:
    ui = ui_state(screen="run", process="refund-worker", setting="idempotency", status=StatusText(last, short))
    told = [text(incident_status_rows(IncidentView(), ui, width)[0]) for width in (80, 120)]
    assert [row.partition("last ")[2] for row in told] == [short, last]


def test_status_omits_a_long_setting_so_that_the_last_action_fits() -> None:
    ui = ui_state(
        screen="run",
        process="auditor-1",
        setting="inconsistency_metric",
        status=StatusText("as it happened (broken)", "as it happened"),
    )
    told = [text(incident_status_rows(IncidentView(), ui, width)[0]) for width in (80, 120)]
    assert told[0] == " target auditor-1, broken run   last as it happened (broken)"
    assert told[1] == " target auditor-1, broken run   setting inconsistency_metric   last as it happened (broken)"


def test_warning_displaces_usage_in_a_small_preview() -> None:
    warning = "None of the 5 voters can store then, and 3 must. No write can commit until the fault ends."
    usage = "disk T slow 200ms | hang | fail — Make the nodes' disks slow, hang or fail."
    prompt = Prompt(":", ":", "", (PreviewLine(warning, "warning"), PreviewLine(usage)))
    narrow, wide = ([text(row).strip() for row in prompt_rows(prompt, width, 3)] for width in (80, 120))
    assert " ".join(narrow[1:]) == warning
    assert wide[1:] == [warning, usage]


def test_undo_hint_omits_the_effect_if_it_does_not_fit() -> None:
    ui = ui_state(
        status=StatusText("cut n1,n2 | rest"),
        undo_description=StatusText("cut n1,n2 | n3,n4,n5 (the links carry messages again)", "cut n1,n2 | n3,n4,n5"),
    )
    told = [text(status_rows(healthy(), ui, width)[0]).partition("undo ")[2] for width in (80, 120)]
    assert told == ["cut n1,n2 | n3,n4,n5", ui.mode_state(LabState).undo_description.text]


def test_menu_narrows_its_gaps_to_fit():
    prompt = Prompt("degrade", "n0:", "", choices=(("l", "loss"), ("t", "throttle")))
    rows = [text_of(prompt_rows(prompt, width, 2)[:1]) for width in (25, 24)]
    assert rows == [" n0:  l loss   t throttle", " n0:  l loss  t throttle"]
