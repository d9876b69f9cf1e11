"""The commands and the client input that a drill's shell records, and their times."""

import os
import subprocess

import pytest

from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.actions import DrillAction
from scenarios.drill.servers.loading.causes_file import ShellTable, read_causes_file
from scenarios.drill.servers.shell.command_log import CommandLog
from scenarios.drill.servers.shell.operations import INFRASTRUCTURE_USAGES
from scenarios.drill.servers.shell.workspace import create_workspace
from tests.programs import needs
from tests.scenarios.drill.servers.files import CAUSES, write_drill
from tests.scenarios.faultline_runs import ROOT

PID = os.getpid()


class Shell:
    def __init__(self, run_dir, command, table=None):
        self.folder = create_workspace(run_dir, table or ShellTable(), [], "")
        self.now_s = 0
        self.journal = Journal(print)
        self.journal.now_s = lambda: self.now_s
        self.log = CommandLog(self.folder, self.journal, print)
        self.write("commands", f"begin {PID} 1 {command}\0")

    def write(self, name, text, mode="a"):
        """Write to a file, and poll a second later."""
        with (self.folder / name).open(mode) as file:
            file.write(text)
        self.now_s += 1
        self.log.poll()

    def end(self):
        self.write("commands", f"end {PID} 0\0")
        return [(record.at_s, record.ended_s, record.description) for record in self.journal.actions]


@pytest.mark.parametrize("line", ["ack", " answer 10 ", "ack; severity 1 && update 'a; $(b)'", 'update "it\'s (db1)"'])
def test_console_action_is_not_a_command(tmp_path, line):
    assert Shell(tmp_path, line).end() == []


@pytest.mark.parametrize(
    "line", ["updatedb", "ack; wipe db", "ack\nwipe db", 'update "$(wipe db)"', "update `wipe db`", "hint >data/db/x"]
)
def test_line_that_does_more_than_an_action_is_a_command(tmp_path, line):
    assert len(Shell(tmp_path, line).end()) == 1


def test_command_of_the_causes_file_replaces_an_action(tmp_path):
    write_drill(tmp_path, f"shell.command.update = 'echo mine'\n{CAUSES}")
    shell = Shell(tmp_path, "update db", read_causes_file(str(tmp_path / "shop.causes.toml"), 1).shell)
    assert shell.end() == [(0, 2, "$ update db (exit 0)")]
    assert (shell.folder / "bin/update").read_text().endswith("echo mine\n")


def test_rewritten_history_gives_each_statement_once(tmp_path):
    shell = Shell(tmp_path, "redis-cli")
    for history in ("ping\n", "", "ping\ndel", "ping\ndel a\n", "del a\nping\n"):
        shell.write(f"{PID}.history", history, "w")
    assert shell.end() == [
        (0, 7, "$ redis-cli (exit 0)"),
        (1, 2, "$ redis-cli ▸ ping (entered)"),
        (4, 5, "$ redis-cli ▸ del a (entered)"),
        (5, 6, "$ redis-cli ▸ ping (entered)"),
    ]


@pytest.mark.parametrize("edge", ["*", "/"], ids=["psql 16", "psql 17"])
def test_psql_statement_is_dated_and_backslash_command_is_marked(tmp_path, edge):
    shell = Shell(tmp_path, "psql")
    shell.write(f"{PID}.queries", f"{edge}******** QUERY *********{edge}\ntruncate\norders;\n")
    shell.write(f"{PID}.queries", f"{edge}{'*' * 24}{edge}\n\nTRUNCATE TABLE\n")
    shell.write("home/.psql_history", "truncate\x01orders;\n\\dt\n\\q\n")
    assert shell.end() == [
        (0, 5, "$ psql ▸ \\dt (exit 0; input undated, within 5 s of the client's start)"),
        (2, 3, "$ psql ▸ truncate orders; (entered)"),
    ]


@pytest.mark.exhaustive
@pytest.mark.parametrize("program", ["bash", pytest.param("zsh", marks=needs("zsh"))])
def test_late_poll_gives_each_statement_to_its_own_command(tmp_path, program):
    shell = Shell(tmp_path, "")
    script = rf"""
        . "{ROOT}/scenarios/drill/servers/shell/startup.sh"
        PATH="{os.environ["PATH"]}"
        query() {{ printf '********* QUERY **********\n%s\n{"*" * 26}\n' "$1" >>"$DRILL_PSQL_LOG"; }}
        _drill_start '1 ls'; _drill_end
        _drill_start '2 redis-cli -n 1'; echo 'get a' >>"$REDISCLI_HISTFILE"; _drill_end
        _drill_start '3 psql one'; query 'select 1;'; _drill_end
        _drill_start '4 redis-cli -n 2'; echo 'get b' >>"$REDISCLI_HISTFILE"; _drill_end
        _drill_start '5 psql two'; query 'select 2;'; _drill_end
    """
    environment = {**os.environ, "DRILL_DIR": str(shell.folder)}
    subprocess.run([program, "-c", script], env=environment, capture_output=True, check=True)
    shell.log.poll()
    statements = [record.action.argument for record in shell.journal.actions if record.result == "entered"]
    assert statements == [
        "redis-cli -n 1 ▸ get a",
        "psql one ▸ select 1;",
        "redis-cli -n 2 ▸ get b",
        "psql two ▸ select 2;",
    ]


def test_statement_of_a_command_that_begins_during_a_poll_waits_for_the_next(tmp_path, monkeypatch):
    shell = Shell(tmp_path, "ls")
    read_logs = shell.log._read_logs

    def read_logs_late(pid):
        monkeypatch.undo()
        with (shell.folder / "commands").open("a") as file:
            file.write(f"end {PID} 0 1 0\0begin {PID} 2 redis-cli\0")
        (shell.folder / f"{PID}.history").write_text("ping\n")
        return read_logs(pid)

    monkeypatch.setattr(shell.log, "_read_logs", read_logs_late)
    shell.write("events", "")
    shell.write("events", "")
    assert shell.end() == [
        (0, 3, "$ ls (exit 0)"),
        (1, 4, "$ redis-cli (exit 0)"),
        (1, 3, "$ redis-cli ▸ ping (entered)"),
    ]


def test_psql_without_a_query_log_has_undated_input(tmp_path):
    shell = Shell(tmp_path, "psql")
    shell.write("home/.psql_history", "_HiStOrY_V2_\nselect\\0401;\n")
    assert shell.end() == [(0, 3, "$ psql ▸ select 1; (exit 0; input undated, within 3 s of the client's start)")]


@pytest.mark.parametrize("system", ["postgres", "redis", "etcd", "patroni"])
def test_help_and_prompt_fit_a_small_terminal(tmp_path, system):
    table = read_causes_file(str(ROOT / f"cluster/examples/{system}-drill.causes.toml"), 1).shell
    commands = [name for name in INFRASTRUCTURE_USAGES if name != "routes"]  # that one takes the place of `app`
    lines = (create_workspace(tmp_path, table, [], "", commands) / "help").read_text().splitlines()
    assert len(lines) < 24
    assert max(map(len, lines)) <= 80


def test_teammates_text_reaches_the_shell_without_control_characters(tmp_path):
    shell = Shell(tmp_path, "true")
    shell.journal.add_action(ActionRecord(1, DrillAction("update", "slow\x1b[1m\x9b1m\rwrites"), actor="Ann"))
    event = (shell.folder / "events").read_text().removesuffix("\n")
    assert "[Ann] update: slow" in event
    assert event.isprintable()


@pytest.mark.parametrize(
    ("command", "logged"),
    [
        ("export PGPASSWORD=hunter2; psql", "export PGPASSWORD=***; psql"),
        ('cd "$HOME"; redis-cli -a hunter2; ls', 'cd "$HOME"; redis-cli -a ***; ls'),
        ("PGPASSWORD='hunter; 2'; psql", "PGPASSWORD='***'; psql"),
        ("PGPASSWORD=hunter;2 psql", "PGPASSWORD=*** psql"),
        (r"PGPASSWORD=hunter\; psql", "PGPASSWORD=*** psql"),
        ("psql 'password=hunter2; host=db'", "psql 'password=*** host=db'"),
    ],
)
def test_masking_keeps_only_a_semicolon_that_ends_a_command(tmp_path, command, logged):
    [record] = Shell(tmp_path, command).journal.actions
    assert record.action.argument == logged


def test_passwords_are_masked_in_commands_and_statements(tmp_path):
    shell = Shell(tmp_path, "PGPASSWORD=hunter2 psql")
    shell.write(f"{PID}.queries", f"********* QUERY **********\nalter role app password\n'hunter2';\n{'*' * 26}\n")
    shell.write("home/.psql_history", "\\c password=hunter2\n")
    shell.end()
    assert [record.action.argument for record in shell.journal.actions] == [
        "PGPASSWORD=*** psql ▸ \\c password=***",
        "PGPASSWORD=*** psql ▸ alter role app password '***';",
    ]
