"""Each role's keys and commands, by enumeration: nothing outside the role changes the drill or touches the host."""

import importlib.util
import os
import string
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from cluster.commands import VERBS as LAB_VERBS
from cluster.core.errors import UsageError
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.team import Member, NotPermitted
from scenarios.drill.prompt.completion import USAGES
from tests.tui.web.drill.consoles import open_console, press, text_of
from tests.tui.web.drill.stepped import ANN, BOB, INSTRUCTOR, MEMBERS, SteppedDrill
from tui.modes.drill.state import DrillState
from tui.modes.registry import load_modes
from tui.shell.action import Action
from tui.shell.input.prompts import SHELL_COMMANDS
from tui.terminal.key_names import key_name
from tui.web.drill import keys, permissions
from tui.web.drill.console import BrowserConsole
from tui.web.drill.controller import TeamMode
from tui.web.drill.handle import MemberHandle
from tui.web.drill.view import OBSERVER

pytestmark = pytest.mark.exhaustive

ALL_ACTIONS = (*load_modes().actions, *keys.ACTIONS)
CHARACTERS = {key_name(character): character for character in string.printable if character.isprintable()}
ALL_KEYS = sorted(
    {key for action in ALL_ACTIONS for key in (*action.keys, *action.fallback_keys)}
    | {f"ctrl+{letter}" for letter in string.ascii_lowercase}
    | {f"f{number}" for number in range(1, 13)}
    | {"backspace", "delete", *CHARACTERS}
)
# What each role may change. The lists are written out, so that a change of the product's own lists fails a test.
RESPONDER_EFFECTS = {"take", "pin", "unpin", "diagnose", "detail", "note", "hint", "set", "restart"}
EFFECTS = {
    ANN: RESPONDER_EFFECTS | {"severity", "update", "answer", "over"},
    BOB: RESPONDER_EFFECTS,
    INSTRUCTOR: {"instructor hint", "instructor note", "inject", "pause"},
    OBSERVER: set(),
}
# Keys that lead to each kind of screen or dialog. Those of other roles do nothing.
STARTING_POINTS = ("", "c l up", "c d", "c m", "c s", "c p", "c o", "c D", "t", "?", "1")
EACH_MEMBER = pytest.mark.parametrize("member", MEMBERS, ids=lambda member: member.role)
_HOST_EVENTS = ("subprocess.", "os.system", "os.exec", "os.fork", "os.posix_spawn", "os.kill", "os.mkdir", "os.remove")
_host_access: list[list[str]] = []  # an audit hook cannot be removed, so it records only while this has an entry


def _audit(event: str, arguments: tuple[object, ...]) -> None:
    if _host_access and (event == "open" or event.startswith(_HOST_EVENTS)):
        if event == "open" and isinstance(arguments[0], int):
            return  # a descriptor, such as that of a new .pyc file, whose path was audited when it was opened
        path = Path(str(arguments[0]))
        is_module = path.suffix == ".py" or "__pycache__" in path.parts
        is_checkpoint = "drills" in (path.name, path.parent.name)  # the drill saves one after every action
        if not is_module and not is_checkpoint:
            _host_access[-1].append(f"{event} {path}")


sys.addaudithook(_audit)


@contextmanager
def recording_host_access() -> Iterator[list[str]]:
    """Collect the processes started or signalled and the files opened, except modules and checkpoints."""
    _host_access.append([])
    try:
        yield _host_access[-1]
    finally:
        _host_access.pop()


def take_effects(drill: SteppedDrill) -> set[str]:
    """Return what has changed in the drill, and restore the state after the page, with one pin."""
    session = drill.session
    effects = {record.action.verb for record in session.actions[1:]}
    effects |= {f"instructor {remark.kind}" for remark in session.remarks}
    effects |= {"inject"} if session.driver._queued_injections else set()
    effects |= {"pause"} if session.is_paused else set()
    if effects:
        del session.actions[1:], session.remarks[:], session.driver._queued_injections[:]
        session.set_paused(False)
        drill.shared.run.update_view()
    return effects


async def page_and_pin(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    drill.shared.execute(ANN, "pin 3:trace/w1:30")


def press_and_confirm(console: BrowserConsole, key: str) -> None:
    """Press a key, and complete the dialog or prompt that it may have opened."""
    console.press(key, CHARACTERS.get(key, ""))
    if console.store.ui.prompt is not None:
        console.press("paste", "pause w1 1s")
    elif selecting := {"mitigate": "right", "diagnose": "down", "severity": "down"}.get(
        console.store.ui.mode_state(DrillState).dialog
    ):
        console.press(selecting)
    for confirming in ("enter", "enter"):
        if console.store.ui.prompt is not None or console.store.ui.mode_state(DrillState).dialog:
            console.press(confirming)


def test_bytecode_write_of_a_lazy_import_is_not_host_access(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The help key imports a module lazily, and the first import after an edit writes its .pyc file."""
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    monkeypatch.setattr(sys, "pycache_prefix", None)
    source = tmp_path / "uncached.py"
    source.write_text("VALUE = 1")
    (tmp_path / "__pycache__").mkdir()
    spec = importlib.util.spec_from_file_location("uncached", source)
    with recording_host_access() as host_access:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))
    assert Path(spec.cached).exists()
    assert host_access == []


def test_file_opened_through_a_descriptor_is_host_access(tmp_path: Path) -> None:
    path = tmp_path / "notes.txt"
    with recording_host_access() as host_access:
        os.fdopen(os.open(path, os.O_CREAT | os.O_WRONLY), "w").close()
    assert host_access == [f"open {path}"]


@EACH_MEMBER
async def test_no_key_has_an_effect_outside_the_role(drill: SteppedDrill, member: Member) -> None:
    await page_and_pin(drill)
    session = drill.session
    console = open_console(drill, member)
    initial = console.store.ui
    effects: set[str] = set()
    with recording_host_access() as host_access:
        for starting_point in STARTING_POINTS:
            console.store.ui = initial
            press(console, *starting_point.split())
            opened = console.store.ui
            for key in ALL_KEYS:
                console.store.ui = opened
                press_and_confirm(console, key)
                assert console.store.ui.screen == "console", key
                effects |= take_effects(drill)
    assert host_access == []
    assert drill.session is session
    assert effects == EFFECTS[member] - {"restart"}  # the stepped drill has no process to restart


@EACH_MEMBER
async def test_no_key_in_the_debrief_writes_a_file_or_starts_a_run(drill: SteppedDrill, member: Member) -> None:
    await drill.run_to_page()
    await drill.run_to_debrief()
    session = drill.session
    actions = [*session.actions]
    started: list[object] = []
    console = BrowserConsole(drill.shared, member, started.append)
    console.sync()
    initial = console.store.ui
    with recording_host_access() as host_access:
        for key in ALL_KEYS:
            console.store.ui = initial
            press_and_confirm(console, key)
            assert console.store.ui.screen == "debrief", key
    assert (host_access, started, session.actions, session.remarks) == ([], [], actions, [])


@EACH_MEMBER
async def test_only_commander_and_instructor_can_start(drill: SteppedDrill, member: Member) -> None:
    console = BrowserConsole(drill.shared, member, lambda work: work.close())
    for key in ALL_KEYS:
        console.press("escape")
        press_and_confirm(console, key)
    if member in (ANN, INSTRUCTOR):
        await drill.wait_until(lambda: drill.shared.has_started)
        assert drill.session.actions == []
    else:
        with pytest.raises(NotPermitted):
            drill.shared.start(member)
        drill.shared.start()  # raises if a key had started the drill


@EACH_MEMBER
async def test_no_typed_command_has_an_effect_outside_the_role(drill: SteppedDrill, member: Member) -> None:
    await page_and_pin(drill)
    arguments = ("", "1", "w1", "fencing on", "3:trace/w1:30", "a", "pause w1 1s")
    words = {
        *USAGES,
        *Verb,
        *SHELL_COMMANDS,
        "sev1",
        "q",
        "exit",
        "shell",
        "screenshot",
        "note",
        "inject",
        "wait",
        "go",
    }
    lines = [f"{word} {argument}" for word in sorted(words) for argument in arguments]
    lines += [f"{verb.name} w1" for verb in LAB_VERBS] + ["at 1 severity 1", "batch 9 resolve", "at 0 update text"]
    console = open_console(drill, member)
    handle = MemberHandle(drill.shared, member)
    initial = console.store.ui
    typed: set[str] = set()
    direct: set[str] = set()
    with recording_host_access() as host_access:
        for line in lines:
            console.store.ui = initial
            press(console, ":")
            console.press("paste", line)
            console.press("enter")
            assert member == ANN or console.store.ui.mode_state(DrillState).dialog not in ("severity", "resolve"), line
            typed |= take_effects(drill)
            for execute in (handle.execute, lambda text: drill.shared.instruct(member, text, print)):
                try:
                    execute(line)
                except UsageError:
                    continue
                direct |= take_effects(drill)
    assert host_access == []
    assert direct == EFFECTS[member]
    assert typed == (direct if member.is_responder else set())


@EACH_MEMBER
async def test_no_click_has_an_effect_outside_the_role(drill: SteppedDrill, member: Member) -> None:
    await page_and_pin(drill)
    console = open_console(drill, member)
    console.size = (200, 50)
    initial = console.store.ui
    effects: set[str] = set()
    with recording_host_access() as host_access:
        for column in range(0, 210, 3):
            console.store.ui = initial
            console.click(column, 49)
            press_and_confirm(console, "down")
            effects |= take_effects(drill)
    assert host_access == []
    assert effects <= EFFECTS[member]
    assert bool(effects) == (member != OBSERVER)


@EACH_MEMBER
async def test_no_role_has_an_action_that_reaches_the_host(drill: SteppedDrill, member: Member) -> None:
    forbidden = {
        "quit",
        "shell",
        "palette",
        "themes",
        "copy-row",
        "copy-pane",
        "present",
        "post-mortem",
        "repeat-drill",
    }
    assert forbidden | permissions.ALLOWED_ACTIONS[member.role] <= {action.name for action in ALL_ACTIONS}
    modes = BrowserConsole(drill.shared, member, print).modes
    assert not forbidden & modes.by_name.keys()
    assert not modes.tabs


@pytest.mark.preflight
async def test_new_action_is_denied_until_it_is_listed(drill: SteppedDrill, monkeypatch: pytest.MonkeyPatch) -> None:
    new = Action(name="new", scope="console", keys=("X",), key_label="X", group="drill", label="New")
    monkeypatch.setattr(TeamMode, "actions", (*TeamMode.actions, new))
    await drill.run_to_page()
    press(open_console(drill, ANN), "X")
    monkeypatch.setitem(permissions.ALLOWED_ACTIONS, ANN.role, permissions.ALLOWED_ACTIONS[ANN.role] | {"new"})
    with pytest.raises(KeyError, match="new"):  # the key now reaches the controller, which has no handler for it
        press(open_console(drill, ANN), "X")


async def test_drill_rejects_what_a_wrong_allow_list_lets_through(
    drill: SteppedDrill, monkeypatch: pytest.MonkeyPatch
) -> None:
    everything = frozenset(action.name for action in ALL_ACTIONS if action.scope != "instructor")
    monkeypatch.setitem(permissions.ALLOWED_ACTIONS, OBSERVER.role, everything)
    await page_and_pin(drill)
    console = open_console(drill, OBSERVER)
    with recording_host_access() as host_access:
        press(console, "a", "s", "1", "enter", "escape", "q", "T", "y", "ctrl+z", "ctrl+p")
    assert (take_effects(drill), host_access) == (set(), [])
    handle = MemberHandle(drill.shared, OBSERVER)
    with pytest.raises(NotPermitted):
        handle.write_post_mortem()
    with pytest.raises(NotPermitted):
        await handle.run()


async def test_host_access_is_detected(drill: SteppedDrill, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    await drill.run_to_page()
    await drill.run_to_debrief()
    with recording_host_access() as host_access:
        name = drill.shared.run.write_post_mortem()
    assert (tmp_path / name).is_file()
    assert any(access.startswith("open ") for access in host_access)  # the file gets its name only once it is whole


async def test_responder_is_told_who_may_set_the_severity(drill: SteppedDrill) -> None:
    await drill.run_to_page()
    console = open_console(drill, BOB)
    assert "Severity" not in text_of(console)
    press(console, "s")
    assert "(Ann)" in text_of(console).splitlines()[-2]
