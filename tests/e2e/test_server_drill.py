"""A server drill in a real terminal: its shells log each command, and nothing outlives the drill."""

import json
import os
import signal
from contextlib import closing

import pytest

from tests.cluster.lab.supervisor.labs import ProcessWatcher, parent_of
from tests.e2e.terminal import BATCHES_DEADLINE_S, Terminal
from tests.e2e.test_drill_resume import descendants
from tests.programs import needs, require
from tests.scenarios.drill.servers.files import write_drill

pytestmark = [
    pytest.mark.processes,
    pytest.mark.exhaustive,
    pytest.mark.timeout(300),
    needs("tmux", "redis-server", "redis-cli"),
]


def start_drill(terminal, runtime, *options):
    options = ("--servers", write_drill(runtime), "--scale", "0.1", "--batches", "100", *options)
    terminal.start("drill", *options, XDG_STATE_HOME=str(runtime / "state"), SHELL="/bin/sh", PGHOST="production")
    terminal.until("PAGE", within_s=BATCHES_DEADLINE_S)


def test_commands_in_bash_and_zsh_reach_the_result(runtime):
    (runtime / "second").mkdir()
    in_bash = {"env | grep production": 1, "(exit 3)": 3, "unset PS0": 0, "status nobody": 1, "echo $((6 * 7))th": 0}
    in_zsh = {"[ -z $ZSH_VERSION ]": 1, "redis-cli echo hi": 0}
    pins = {"seq 3 | pin": 1, "redis-cli config get 'min-r*' | grep write | pin": 0}
    with closing(Terminal(runtime, 120, 36)) as console, closing(Terminal(runtime / "second", 120, 36)) as second:
        start_drill(console, runtime, "--out", str(runtime / "result.json"))
        console.press("!")
        console.until("Each command is logged", "drill ~")
        for command in ("", *in_bash, ""):
            console.type_line(command)
        console.until("42th")
        console.type_line("""ack; update "We're on it; more soon"; resolve""")
        console.until("recorded ack", "recorded update", "\nresolve: rejected")
        for command in pins:
            console.type_line(command)
        console.until(r"pin: 3 lines are now", r"recorded pin \d+:trace/shell:\d \(min-replicas-to-write\)")
        console.type_line("redis-cli")
        console.until(r":\d+>")
        console.type_line("strlen nothing")
        console.until(r"\(integer\) 0\n.*:\d+>")
        console.press("C-d")
        console.until(r"drill ~ .\s*\Z")
        console.type_line("exit")
        console.until("ALERTS")
        second.start("drill", "--shell", XDG_RUNTIME_DIR=str(runtime), SHELL=require("zsh"))
        second.until("drill ~")
        for command in in_zsh:
            second.type_line(command)
        console.until(r"echo hi \(exit 0\)")
        second.type_line("severity 9; severity 2")
        second.until("\nseverity: expected 1", "recorded severity 2")
        console.until("SEV2")
        second.type_line("redis-cli")
        second.until(r":\d+>")
        second.type_line("echo bye")
        console.until("echo bye")
        console.press("q", "q")
        console.wait_for_exit()
        assert "The drill has ended." in second.wait_for_exit()
    actions = json.loads((runtime / "result.json").read_text())["log"]["deeds"]
    logged = [
        (action["deed"]["what"], action.get("exit_code")) for action in actions if action["deed"]["verb"] == "shell"
    ]
    in_client = [("redis-cli", 0), ("redis-cli ▸ strlen nothing", None)]
    assert logged[:-2] == [*in_bash.items(), *pins.items(), *in_client, *in_zsh.items()]
    assert [command for command, _ in logged[-2:]] == ["redis-cli", "redis-cli ▸ echo bye"]
    others = [
        (action["deed"]["verb"], action["deed"]["what"]) for action in actions if action["deed"]["verb"] != "shell"
    ]
    assert others.pop(3)[0] == "pin"
    assert others == [("take", ""), ("update", "We're on it; more soon"), ("over", ""), ("severity", "2")]
    assert os.listdir(runtime / "faultline") == []


@pytest.mark.parametrize("ending", ["SIGKILL at the text prompt", "SIGTERM", "hangup"])
def test_drill_that_ends_during_a_shell_leaves_no_process_or_file(runtime, ending):
    is_killed = ending.startswith("SIGKILL")
    with closing(Terminal(runtime, 120, 36)) as terminal:
        start_drill(terminal, runtime, *["--lines"] * is_killed)
        terminal.type_line("shell" if is_killed else ":shell")
        terminal.until("drill ~")
        pid_file = runtime / "daemon.pid"
        terminal.type_line(f"redis-server --port 0 --unixsocket s --daemonize yes --pidfile {pid_file}; sleep 600")
        terminal.wait_for(lambda: pid_file.exists() and pid_file.read_text())
        with closing(ProcessWatcher([int(pid_file.read_text()), *descendants(terminal.shell)])) as family:
            if ending == "hangup":
                terminal.hang_up()
            else:
                os.kill(parent_of(terminal.supervisor()), signal.SIGKILL if is_killed else signal.SIGTERM)
            assert family.still_there() == []
        assert os.listdir(runtime / "faultline") == []
