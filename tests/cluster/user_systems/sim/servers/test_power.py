"""Power losses after failed syncs and actions, and the data that they cannot reach."""

import errno

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.failure_story.builder import build_failure_story
from cluster.failure_story.records import StoryRecords
from cluster.user_systems.sim.disk.mappings import MAPPED_BYTES_MAX
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.run.diagnostics import UNTESTED_POWER_NOTE
from tests.cluster.user_systems.sim.servers.rig import fill_unique_name, open_sweep, python_table
from tests.cluster.user_systems.sim.servers.test_fleet import WAIT, run  # noqa: F401
from tests.programs import needs
from tui.cli.exits import report_internal_error

# ruff: noqa: F811
pytestmark = [needs("native"), pytest.mark.exhaustive]

SAVER = """
    os.chdir('{data}')
    if os.path.exists('saved'):
        assert open('state').read() == 'value'
    time.sleep(1)
    fd = os.open('state', os.O_WRONLY | os.O_CREAT)
    os.write(fd, b'value')
    while True:
        try:
            os.fsync(fd)
            break
        except OSError:
            time.sleep(0.2)
            %s
    os.fsync(os.open('saved', os.O_CREAT))
    time.sleep(1e6)
"""


@pytest.mark.parametrize(
    ("response", "fails"),
    [
        ("continue", True),
        ("os.close(fd); os.open('.', 0); fd = os.open('state', os.O_WRONLY)", True),
        ("os.pwrite(fd, b'value', 0)", False),
        ("raise", False),
    ],
)
def test_server_must_rewrite_or_exit_after_a_failed_sync(run, response, fails):
    outcome, _ = run(python_table("server.a", SAVER % response), "at 0 disk a fail for 2s", "at 4 power a for 1ms")
    assert bool(outcome.findings) == fails
    assert any("Linux does not retry the write" in text for text in outcome.crash_details) == fails


def test_descriptor_that_was_open_during_a_failed_sync_can_still_save_the_data(run):
    """Linux would report the failure to it too, and the server might then respond correctly."""
    code = SAVER.replace("    while True:", "    other = os.open('state', os.O_WRONLY)\n    while True:") % "fd = other"
    code = code.replace("time.sleep(0.2)", "time.sleep(2)")
    outcome, _ = run(python_table("server.a", code), "at 0 disk a fail for 2s", "at 4 power a for 1ms")
    assert (outcome.findings, outcome.lost_changes) == ((), ())


MAPPER = """
    import mmap
    os.chdir('{data}')
    if os.path.exists('saved'):
        assert open('table', 'rb').read(5) == b'value'
    time.sleep(1)
    file = open('table', 'w+b')
    file.write(b'x' * %d)
    file.flush()
    os.fsync(file)
    view = mmap.mmap(file.fileno(), 0)
    view[:5] = b'value'
    %s
    os.fsync(os.open('saved', os.O_CREAT))
    time.sleep(1e6)
"""


@pytest.mark.parametrize(("sync", "verdict"), [("pass", "violation"), ("view.flush()", "pass")])
def test_server_must_sync_its_mapped_file(run, monkeypatch, sync, verdict):
    monkeypatch.setattr("cluster.user_systems.sim.disk.machine._KEEP_CHANCES", (0,))
    outcome, _ = run(python_table("server.a", MAPPER % (100_000, sync)), "at 2 power a for 1ms")
    assert outcome.verdict == verdict
    assert [change.text for change in outcome.lost_changes] == (["mapped write table"] if sync == "pass" else [])


def test_mapped_file_that_is_too_large_leaves_power_untested(run):
    outcome, _ = run(python_table("server.a", MAPPER % (MAPPED_BYTES_MAX + 1, "pass")), "at 2 power a for 1ms")
    assert outcome.notes[UNTESTED_POWER_NOTE].endswith(": table")


@pytest.mark.parametrize(
    ("command", "losers"), [("cat {b.data}/f >/tmp/UNIQUE", "n1 n2"), ("sync", "n2"), ("echo >{b.data}/f", "n1")]
)
def test_action_syncs_only_the_disks_that_it_changes(run, monkeypatch, command, losers):
    monkeypatch.setattr("cluster.user_systems.sim.disk.machine._KEEP_CHANCES", (0,))
    command = fill_unique_name(command)
    code = "time.sleep(1); open('{data}/f', 'w').write('x');" + WAIT
    file = python_table("server.a", code, f"action.act.command = ['sh', '-c', '{command}']")
    outcome, _ = run(file + python_table("server.b", code), "at 2 action act a", "at 3 power all for 1s")
    assert {change.node for change in outcome.lost_changes} == set(losers.split())


@pytest.mark.parametrize(
    ("code", "is_noted"),
    [
        ("open('/dev/shm/UNIQUE', 'a+').write('x')", True),
        ("open('/tmp/UNIQUE', 'a').write('x'); open('/tmp/UNIQUE.lock', 'a+').write('x')", False),
        ("open('/tmp/UNIQUE', 'w').write('x'); open('/tmp/UNIQUE'); open('{data}/f', 'a+').write('x')", False),
        ("import mmap; f = open('/dev/shm/UNIQUE', 'a+'); f.truncate(9); mmap.mmap(f.fileno(), 9)[0] = 1", False),
    ],
)
def test_note_names_only_temporary_data_that_recovery_can_read(run, code, is_noted):
    outcome, _ = run(python_table("server.a", f"{fill_unique_name(code)}; {WAIT}"), "at 1 power a for 1s")
    assert (outcome.verdict, "temporary data" in outcome.notes) == ("pass", is_noted)


@pytest.mark.parametrize(("error", "raised"), [(OSError(errno.EIO, "bad"), EnvironmentFailed), (KeyError(), KeyError)])
def test_internal_failure_names_its_seed(run, monkeypatch, capsys, error, raised):
    def fail(*_):
        raise error

    monkeypatch.setattr("cluster.user_systems.sim.disk.model.rearrange", fail)
    with pytest.raises(raised, match="in seed 0") as caught:
        run(python_table("server.a", WAIT), "at 1 power a for 1s")
    if raised is KeyError:
        report_internal_error(caught.value)
        assert "in seed 0: KeyError" in capsys.readouterr().err


@pytest.mark.parametrize(("sync", "is_empty"), [("", True), ("os.fsync(file)", False)])
def test_story_names_the_empty_file_and_says_that_ext4_prevents_it(tmp_path, monkeypatch, sync, is_empty):
    monkeypatch.setattr("cluster.user_systems.sim.disk.machine._KEEP_CHANCES", (0,))
    code = f"""
        os.chdir('{{data}}')
        assert open('state').read()
        time.sleep(1)
        file = os.open('new', os.O_WRONLY | os.O_CREAT)
        os.write(file, b'1')
        {sync}
        os.rename('new', 'state')
        os.fsync(os.open('.', os.O_RDONLY))
        {WAIT}
    """
    (tmp_path / "lab.toml").write_text(python_table("server.a", code, "file.state = '0'"))
    events = []
    with open_sweep(tmp_path / "lab.toml", "at 2 power a for 1ms") as (launcher, plan):
        run_program(launcher, choose_setup(plan, 0), events.append)
    story = build_failure_story(StoryRecords(events))
    assert bool(story) == is_empty
    if story:
        assert story.lines[1].text == "a loses the unsynced 'write new', which leaves `state` empty"
        assert story.remark.startswith("POSIX allows the loss of 'write new', but ext4's defaults prevent it.")
