"""In a shared server drill, no key, command or fault of any role reaches a shell. No servers run."""

import asyncio
from contextlib import nullcontext, suppress
from unittest import mock

import pytest

from cluster.commands.verbs.user_node_tables import SERVER_VERBS_BY_SPELLING
from cluster.core.errors import UsageError
from scenarios.drill.model import team
from scenarios.drill.model.actions import DrillAction
from scenarios.drill.model.team import NotPermitted, Team
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.driver import ServerDriver
from scenarios.drill.servers.planning import build_spec
from scenarios.drill.trainee.observations import BatchObservation, ObservedProcess
from tests.programs import needs
from tests.scenarios.drill.servers.files import UNBLOCK, write_drill
from tests.tui.web.drill.consoles import open_console, press, text_of
from tests.tui.web.drill.stepped import ANN, BOB, INSTRUCTOR, MEMBERS, SteppedDrill
from tests.tui.web.drill.test_permissions import ALL_KEYS, CHARACTERS
from tui.modes.drill.run import DrillOptions
from tui.web.drill.handle import MemberHandle
from tui.web.drill.shared import SharedDrill

pytestmark = [pytest.mark.exhaustive, needs("redis-server", "redis-cli")]
every_role = pytest.mark.parametrize("member", MEMBERS, ids=lambda member: member.role.value)
LINES = (
    "shell",
    "shell true",
    "SHELL true",
    "!",
    "! true",
    "restart cache",
    "at 1 restart cache",
    "batch 2 shell true",
)


@pytest.fixture
def host(monkeypatch):
    """Record the driver's calls that would act on the host."""
    calls = mock.Mock()
    for name in ("submit_command", "run_command", "open_shell", "inject"):
        getattr(calls, name).return_value = ""
        monkeypatch.setattr(ServerDriver, name, getattr(calls, name))
    return calls


@pytest.fixture
async def drill(tmp_path, monkeypatch, host):
    """A server drill whose first batch never ends."""
    observation = BatchObservation(processes=(ObservedProcess("cache", True, 1, 1, 0.0),), files=("trace/cache",))
    monkeypatch.setattr(ServerDriver, "start", lambda self: nullcontext())
    monkeypatch.setattr(ServerDriver, "run_batch", lambda self, batch: asyncio.Event().wait())
    monkeypatch.setattr(ServerDriver, "observe", lambda self, is_running=False: observation)
    monkeypatch.setattr("tui.modes.drill.run.VIEW_UPDATE_INTERVAL_S", 0.01)
    servers = load_server_drill(write_drill(tmp_path), 1)
    options = DrillOptions(build_spec(servers), 2, 0, 1, 1.0, {}, tmp_path, None, None, blind=True, servers=servers)
    drill = SteppedDrill(SharedDrill(options, Team([ANN, BOB, INSTRUCTOR])), mock.Mock())
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(drill.shared.run_when_started())
        await drill.start()
        await drill.wait_until(lambda: drill.shared.view.batches)
        yield drill
        await drill.shared.run.close()


async def test_host_runs_commands(drill, host):
    drill.shared.run.execute("restart cache")
    assert host.mock_calls == [mock.call.submit_command("restart cache")]


@every_role
async def test_no_key_or_typed_line_runs_a_command(drill, host, member):
    for key in ALL_KEYS:
        console = open_console(drill, member)
        press(console, "c")
        for _ in range(2):  # the first `r` only focuses the processes
            console.press(key, CHARACTERS.get(key, ""))
    for line in LINES:
        console = open_console(drill, member)
        press(console, "c", ":")
        console.paste(line)
        press(console, "tab", "enter")
    assert host.mock_calls == []
    press(console, "!")
    assert "only the operator" in text_of(console)


@every_role
async def test_session_denies_commands_even_if_the_role_allows_them(drill, host, member, monkeypatch):
    verbs = ("shell", "restart", "set", "rollback", "added-later")
    monkeypatch.setitem(team.ALLOWED_VERBS, member.role, verbs)
    for verb in verbs:
        with pytest.raises(NotPermitted, match="only the operator"):
            drill.shared.run.session.perform_as(member, DrillAction(verb, "cache"))
    handle = MemberHandle(drill.shared, member)
    with pytest.raises(NotPermitted):
        await handle.open_shell()
    assert not {"shell", "restart"} & {*handle.list_completions("")}
    assert host.mock_calls == []


@every_role
async def test_only_the_instructor_injects_and_only_signals_and_network_faults(drill, host, member):
    for word in (*SERVER_VERBS_BY_SPELLING, "shell", "ACTION", '"action"', "every 1s action"):
        with suppress(UsageError):
            drill.shared.instruct(member, f"inject {word} cache", lambda result: None)
    injected = {SERVER_VERBS_BY_SPELLING[call.args[0].split()[0]].name for call in host.mock_calls}
    allowed = {"pause", "crash", "partition", "isolate", "latency", "loss", "throttle"}
    assert injected == (allowed if member == INSTRUCTOR else set())


@every_role
async def test_only_the_instructor_receives_the_repair(drill, member):
    view = repr(drill.shared.team_view(member))
    assert (UNBLOCK in view) == (member == INSTRUCTOR)
    assert "no_replicas" not in view
