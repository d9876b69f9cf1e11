"""A shared drill on a real server, with the operator in a terminal and the team on WebSockets."""

import asyncio
import json
import os
import re
import signal
from contextlib import closing

import pytest

from tests.cluster.lab.supervisor.labs import ProcessWatcher, parent_of
from tests.e2e.terminal import BATCHES_DEADLINE_S, Terminal
from tests.e2e.test_drill_resume import descendants
from tests.programs import needs
from tests.scenarios.drill.servers.files import UNBLOCK, write_drill
from tests.tui.web.client import connect, download
from tests.tui.web.drill.test_site import type_line

pytestmark = [
    pytest.mark.processes,
    pytest.mark.exhaustive,
    pytest.mark.timeout(400),
    needs("tmux", "redis-server", "redis-cli"),
]


def start_drill_and_open_shell(terminal, runtime):
    """Return the commander's link."""
    options = ("--servers", write_drill(runtime), "--share", "--scale", "0.15", "--batches", "100", "--json")
    environment = {"XDG_STATE_HOME": str(runtime / "state"), "SHELL": "/bin/sh"}
    terminal.start("drill", *options, redirected=f"> {runtime}/result.json", **environment)
    link = re.search(r"commander\)\s+(http\S+)", terminal.until("Type `start`"))[1]
    terminal.type_line("start")
    terminal.until("Type ! for a shell", within_s=BATCHES_DEADLINE_S)
    terminal.type_line("!")
    terminal.until("drill ~")
    return link


async def test_team_follows_the_operator_from_the_page_to_the_post_mortem(runtime):
    with closing(Terminal(runtime, 80, 24)) as terminal:
        link = start_drill_and_open_shell(terminal, runtime)
        async with connect(link) as commander:
            await commander.send("resize", columns=220, rows=60)
            await commander.send("key", key="enter")
            await commander.wait_for_text("You were paged")
            await type_line(commander, f":shell touch {runtime}/denied")
            await commander.wait_for_text("only the operator")
            terminal.type_line("PGPASSWORD=hunter2 read r")
            await commander.wait_for_text("operator  $ PGPASSWORD=*** read r (still running)")
            await type_line(commander, ":ack")
            await commander.wait_for_text("Commander ack")
            terminal.press("Enter")
            assert "joined" not in await asyncio.to_thread(terminal.until, r"\[Commander\] ack")
            terminal.type_line(f"{UNBLOCK}; redis-cli config rewrite; exit")
            await asyncio.to_thread(terminal.until, "Commander joined", "The shell has closed")
            terminal.type_line("! echo $((6 * 7))th \"PASSWORD 'hunter2'\"")
            await type_line(commander, ":find 2th")
            await commander.wait_for_text("42th PASSWORD '***'")
            terminal.type_line("end")  # a recovery would need fast requests, which a busy machine cannot promise
            await commander.wait_for_text("DEBRIEF")
        _, post_mortem = await download(link, "post-mortem.md")
        terminal.type_line("quit")
        terminal.wait_for_exit()
    assert rf"| operator | \$ {UNBLOCK}" in post_mortem.decode()
    assert "| operator | responder | 3 shell commands |" in post_mortem.decode()
    assert json.loads((runtime / "result.json").read_text())["log"]["servers"]["is_cause_gone"]
    saved = [path.read_bytes() for path in (runtime / "state").rglob("*") if path.is_file()]
    assert b"PGPASSWORD=***" in b"".join(saved)
    assert b"hunter2" not in b"".join([*saved, post_mortem, (runtime / "result.json").read_bytes()])
    assert not (runtime / "denied").exists()


@pytest.mark.parametrize("ending", [signal.SIGKILL, "hangup", pytest.param(signal.SIGTERM, marks=pytest.mark.slow)])
def test_killed_host_leaves_no_process_or_file(runtime, ending):
    with closing(Terminal(runtime, 80, 24)) as terminal:
        start_drill_and_open_shell(terminal, runtime)
        with closing(ProcessWatcher(descendants(terminal.shell))) as family:
            if ending == "hangup":
                terminal.hang_up()
            else:
                os.kill(parent_of(terminal.supervisor()), ending)
            assert family.still_there() == []
        assert os.listdir(runtime / "faultline") == []
