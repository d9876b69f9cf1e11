"""What the comparison of before and after reports, for real listing scripts on planted files."""

import asyncio
import os

import pytest

from scenarios.drill.servers.comparison.recorder import Report, StateRecorder
from scenarios.drill.servers.comparison.store_lister import group_keys
from scenarios.drill.servers.loading.causes_file import CausesFile, FilesTable, ListingTable, SettingsTable, ShellTable
from scenarios.drill.servers.outcome.measurements import find_alert_peak
from scenarios.drill.servers.shell.shells import ScriptResult
from scenarios.drill.servers.shell.workspace import create_workspace
from scenarios.drill.trainee.observations import BatchObservation, ObservedLine
from tests.programs import needs

STATE = {"listing": {"state": ListingTable(script="cat state; cat error >&2 2>/dev/null && exit 1; true")}}
FILES = {"files": FilesTable(include=(".", "$VAULT"), ignore=("*.pid", "db/base/"))}


@pytest.fixture
def compare(tmp_path):
    """Return the report for three bash scripts: the setup, the injection and the trainee's commands."""
    for name in ("home", "vault"):
        (tmp_path / name).mkdir()
    environment = {"PATH": os.environ["PATH"], "VAULT": str(tmp_path / "vault")}

    async def run(script, timeout_s=None):
        options = {"cwd": tmp_path / "home", "env": environment, "stderr": asyncio.subprocess.PIPE}
        process = await asyncio.create_subprocess_exec("bash", "-ec", f"umask 22; {script}", **options)
        _, errors = await process.communicate()
        return ScriptResult(process.returncode, errors.decode().splitlines())

    async def run_drill(setup, injection, commands, *, is_overtaken=False, **tables):
        recorder = StateRecorder(CausesFile(**tables), run, tmp_path, ["Zqx-declared"])
        assert await run(setup) == (0, [])
        await recorder.record_start()
        assert await run(injection) == (0, [])
        await recorder.record_injection(lambda: is_overtaken)
        assert await run(commands) == (0, [])
        report = await recorder.compare()
        assert list(tmp_path.glob("listing-*")) == []
        return report

    return run_drill


def state(*lines, error=""):
    text = "".join(f"{line}\\n" for line in lines).replace("|", "\\t")
    return f"printf '{text}' >state; " + (f"echo {error} >error" if error else "rm -f error")


async def test_only_what_differs_from_the_injected_state_is_reported(compare):
    report = await compare(
        state("same|1", "left|0", "undone|0", "tuned|0", "gone|1", "body||a"),
        state("same|1", "left|2", "undone|2", "tuned|2", "gone|1", "body||a"),
        state("same|1", "left|2", "undone|0", "tuned|1", "body||b", "new|5"),
        **STATE,
    )
    changes = ("tuned: now 1 (was 2)", "body: changed", "new: added (5)", "gone: removed (was 1)")
    assert report == Report(changes, reverted=("undone: now 0 (was 2)",))


async def test_failed_listing_is_named_and_removes_nothing(compare):
    report = await compare(state("a|1", "b|1"), "", state("a|2", error="refused"), **STATE)
    assert report == Report(("a: now 2 (was 1)",), caveats=("state not compared in full: refused",))


async def test_listing_that_fails_at_the_start_adds_nothing(compare):
    report = await compare(state(error="refused"), "", state("a|1"), **STATE)
    assert (report.changes, report.caveats) == ((), ("state not compared: refused",))


@pytest.mark.parametrize("is_overtaken", [False, True], ids=["server down", "overtaken by a command"])
async def test_change_is_kept_if_the_injected_state_is_unknown(compare, is_overtaken):
    injection = state("a|2") if is_overtaken else state(error="down")
    report = await compare(state("a|1"), injection, state("a|2"), is_overtaken=is_overtaken, **STATE)
    assert report.changes == ("a: now 2 (was 1)",)
    assert report.caveats == ("the changes in state may include the incident's own, which could not be recorded",)


async def test_risky_change_survives_the_limit_of_the_list(compare):
    report = await compare(state("key|1"), "", state(*(f"note{number}|1" for number in range(201))), **STATE)
    assert (len(report.changes), report.changes[0]) == (200, "key: removed (was 1)")


async def test_no_secret_is_shown(compare):
    report = await compare(
        state("db masterauth|Zqx-old", "hash||Zqx-old"),
        "",
        state(
            "db masterauth|Zqx-new",
            "hash||Zqx-new",
            "app.api_key|Zqx-key",
            "command|PGPASSWORD=Zqx-typed AWS_SECRET_ACCESS_KEY=Zqx-aws ship",
            f"long|{'x' * 997}Zqx-declared",
            error="Zqx-declared",
        ),
        **STATE,
    )
    assert len(report.changes) == 5
    assert "Zqx" not in repr(report)


async def test_files_are_compared_by_mode_and_hash_and_copies_are_named(compare):
    setup = "mkdir -p tls db/base old; echo Zqx >tls/ca.key; echo a >db/key; echo b >task; echo c >$VAULT/dump"
    commands = """
        cp tls/ca.key db/key; chmod 600 tls/ca.key; cp task task.old; echo d >task; rm $VAULT/dump; rmdir old
        cp -R tls db/spare; ln -s / root; mkfifo pipe; touch db/base/1 db/server.pid .psql_history $'a\\nb'
    """
    assert sorted((await compare(setup, "", commands, **FILES)).changes) == [
        "$VAULT/dump: removed",
        "a\\nb: added, mode 644",
        "db/key: changed, identical to tls/ca.key",
        "db/spare/: added, with 1 file, including copies of tls/ca.key",
        "old/: removed",
        "pipe: added, mode 644",
        "root: added, link to /",
        "task.old: added, identical to the earlier task, mode 644",
        "task: changed",
        "tls/ca.key: now mode 600 (was mode 644)",
    ]


async def test_edited_file_is_reported_by_its_settings_unless_they_are_the_same(compare):
    listing = {"settings": ListingTable(script="list_config a.conf; list_config b.conf")}
    setup = "printf 'fsync = on # safe\\nport: 1\\n' | tee a.conf >b.conf"
    commands = "printf 'fsync = off\\nport: 1\\n' >a.conf; echo '# a note' >>b.conf"
    report = await compare(setup, "", commands, listing=listing, **FILES)
    assert report.changes == ("a.conf, fsync: now off (was on)", "b.conf: changed")


async def test_statements_of_settings_list_include_the_removed_ones(compare):
    before = state("db has hz 10", "db has a limit", "the task was edited|1")
    after = state("db has hz 20", "the task was edited|2")
    report = await compare(before, "", after, settings=SettingsTable(list="cat state"))
    assert report.changes == ("db has hz 20", "the task was edited", "no longer true: db has a limit")


def test_keys_are_grouped_without_their_ids():
    keys = ["session:f4:cart", "session:9a", "/feeds/catalog/17", "/feeds/catalog/latest", "job-17", "flag"]
    lines = group_keys((key, b"", key == "session:9a") for key in keys)
    assert [line[:2] for line in lines] == [
        ("keys /feeds/catalog/*", "2 keys"),
        ("keys flag", "1 key"),
        ("keys job-*", "1 key"),
        ("keys session:*", "2 keys, 1 expiring"),
    ]


def test_peak_of_an_alert_is_its_highest_finding_and_no_error_of_the_probe():
    texts = ["Copies: on db1: 3", "Copies: on db1: 135", "Copies: port 5432 refused", "Copies: on db1: 20", "Lag: 900"]
    observation = BatchObservation(lines=tuple(ObservedLine(0, "trace/alerts", text) for text in texts))
    assert find_alert_peak("Copies", [observation]) == "on db1: 135"


@pytest.mark.parametrize("shell", ["bash", pytest.param("zsh", marks=needs("zsh"))])
async def test_typed_command_waits_for_the_listing_but_an_acknowledgement_does_not(tmp_path, shell):
    may_end = asyncio.Event()

    async def run(script, timeout_s):
        await may_end.wait()
        return ScriptResult(0, [])

    recorder = StateRecorder(CausesFile(**STATE), run, tmp_path, [])
    folder = create_workspace(tmp_path, ShellTable(), [], os.environ["PATH"])
    (folder / "bin/ack").write_text("#!/bin/sh\necho acknowledged\n")
    listing = asyncio.create_task(recorder.record_injection(lambda: False))
    options = ["--rcfile", folder / ".zshrc"] if shell == "bash" else ["--no-global-rcs"]
    environment = {"PATH": os.environ["PATH"], "HOME": folder / "home", "DRILL_DIR": folder, "ZDOTDIR": folder}
    pipes = {"stdin": asyncio.subprocess.PIPE, "stdout": asyncio.subprocess.PIPE, "stderr": asyncio.subprocess.STDOUT}
    process = await asyncio.create_subprocess_exec(
        shell, *options, "-i", env=environment, start_new_session=True, **pipes
    )
    process.stdin.write(b"ack\nack; touch repaired\nexit\n")
    output = await process.stdout.readuntil(b"your command runs in a moment")
    assert output.count(b"acknowledged\n") == 1
    assert not (folder / "home/repaired").exists()
    assert b"touch" not in (folder / "commands").read_bytes(), "a recorded command would discard the listing"
    may_end.set()
    await listing
    await process.communicate()
    assert (folder / "home/repaired").exists()
