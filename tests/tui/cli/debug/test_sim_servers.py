"""`faultline sim FILE.toml` with real etcd and Redis: sweeps, reports, repros and the Python API."""

import base64
import json
import math
import re
import shlex
import shutil
import subprocess
import sys
import threading
import zlib
from pathlib import Path

import psutil
import pytest

import faultline
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.repros import dependencies
from cluster.user_systems.sim.search import determinism
from tests.cluster.lab.supervisor.labs import ProcessWatcher, read_descendants
from tests.cluster.sim.sweep.test_dask_engine import farm
from tests.e2e.cli_process import environment
from tests.programs import needs
from tui.cli import run
from tui.cli.debug import sim_single_run, sweep_progress

pytestmark = [pytest.mark.exhaustive, needs("native", "redis-server")]
CACHE = """
[param]
fsync = "always"
password = "default-secret"

[server.cache]
ports = ["client"]
password = "{param.password}"
client = "redis://127.0.0.1:{client}"
command = [
  "redis-server", "--bind", "127.0.0.1", "--port", "{client}", "--dir", "{data}", "--requirepass", "{password}",
  "--appendonly", "yes", "--appendfsync", "{param.fsync}", "--appendfilename", "{env.CACHE_TOKEN}",
]
"""
TOKEN = "token-from-the-environment"
PASSWORD = ("--param", "password=given-secret")
LOSSY = ("--param", "fsync=everysec", *PASSWORD)
POWER = ("--faults", "power", "--for", "3s", "--rate", "20", "--seeds", "0..3")
SIM = (sys.executable, "-m", "tui", "sim")


@pytest.fixture(scope="module")
def failed_sweep(tmp_path_factory):
    folder = tmp_path_factory.mktemp("sweep")
    (folder / "cache.toml").write_text(CACHE)
    variables = environment(folder, CACHE_TOKEN=TOKEN)
    command = [*SIM, "cache.toml", *POWER, *LOSSY, "--out", str(folder), "--details"]
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 1, done.stderr
    return done


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CACHE_TOKEN", TOKEN)
    Path("cache.toml").write_text(CACHE)


@pytest.fixture
def repro(failed_sweep):
    return shutil.copy(re.search(r"repro +(\S+)", failed_sweep.stdout)[1], "repro.json")


@pytest.fixture
def sim(capsys):
    def run_sim(*arguments):
        run(["sim", "--json", *arguments])
        out, err = capsys.readouterr()
        assert out, err
        return json.loads(out)

    return run_sim


def assert_refused(capsys, arguments, reason):
    assert run(arguments) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert reason in line


def test_config_error_quotes_the_offending_line(capsys):
    run(["sim", "cache.toml", "--param", "fsync=sometimes"])
    assert re.search(r"""'appendfsync "sometimes"': argument.* must be""", capsys.readouterr().err)


@pytest.mark.parametrize(("faults", "is_untested"), [("all", False), ("pause,partition", True)])
def test_single_server_is_vacuous_only_with_named_network_faults(sim, faults, is_untested):
    report = sim("cache.toml", "--faults", faults, "--for", "5s", "--rate", "40", "--seeds", "0..0")
    assert report["exit_code"] == (3 if is_untested else 0)
    assert ("partition" in report["reason"]) == is_untested


def test_report_has_server_names_and_no_messages(failed_sweep):
    assert re.search(r"faults +at [\d.]+ power cache for", failed_sweep.stdout)
    assert "on cache  ← not linearizable" in failed_sweep.stdout
    assert re.search(r"seed \d failed: linearizability: .* on cache", failed_sweep.stderr)
    assert not re.search(r"\b(n1|m\d+|messages|given-secret)\b", failed_sweep.stdout + failed_sweep.stderr)


def test_report_relates_a_faults_time_to_the_runs_clock(failed_sweep):
    patterns = (r"at (\S+) power", r"start at (\S+) s", r"at (\S+) s, cache lost")
    fault_s, began_s, lost_s = (float(re.search(pattern, failed_sweep.stdout)[1]) for pattern in patterns)
    assert began_s + fault_s == pytest.approx(lost_s, abs=0.001)


def test_suggested_replay_repeats_the_run_elsewhere_and_saves_logs(failed_sweep, sim, monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", "/nowhere", prepend=":")
    monkeypatch.setenv("FAULTLINE_PYTHONPATH", "/elsewhere" * 50)
    arguments = re.search(r"recheck .* sim (.*)", failed_sweep.stdout)[1].replace("***", "given-secret")
    report = sim(*shlex.split(arguments), "--log-dir", "logs")
    assert (report["exit_code"], report["replay"]["same"]) == (1, True)
    assert report["servers"] == [{"node": "n1", "name": "cache"}]
    assert len(re.findall(r"(?m)^\d+\.\d{6} .*Ready to accept", Path("logs/cache.log").read_text())) == 2


def test_setup_step_that_times_out_is_quoted_and_saved(capsys):
    script = "echo login {cache.password}; sleep 1; printf waiting..; sleep 99"
    Path("cache.toml").write_text(f'{CACHE}[setup.schema]\ncommand = ["sh", "-c", "{script}"]')
    assert run(["sim", "cache.toml", "--seeds", "0..0", "--ready-timeout", "2s", "--log-dir", "logs"]) == 4
    assert 'schema did not finish within 2 s (ready_timeout); its last line was "waiting.."' in capsys.readouterr().err
    log = Path("logs/schema.log").read_text()
    assert re.fullmatch(r"# .*\n0\.\d{6} login \*\*\*\n2\.\d{6} waiting\.\.\n# faultline checksum \w+\n", log)


@pytest.mark.parametrize(
    ("options", "activity"), [((), "replaying the repro"), (("--log-dir", "logs"), r"saving the logs of seed \d")]
)
def test_single_run_shows_its_progress(repro, monkeypatch, capsys, options, activity):
    is_shown = threading.Event()
    show_line = sweep_progress.Progress.show_line

    def show(progress, line):
        if ", at " in line:
            progress._shown_s = -math.inf
            show_line(progress, line)
            is_shown.set()

    def run_slowly(*arguments, **keywords):
        outcome = run_program(*arguments, **keywords)
        assert is_shown.wait(60)
        return outcome

    monkeypatch.setattr(sweep_progress.Progress, "show_line", show)
    monkeypatch.setattr(sim_single_run, "run_program", run_slowly)
    assert run(["sim", "--repro", repro, "cache.toml", *LOSSY, *options]) == 1
    assert re.match(rf"\d+ s, {activity}, at \d+\.\d+ s\n", capsys.readouterr().err)


@pytest.mark.processes
def test_real_time_failure_suggests_a_simulation_that_finds_it(sim, tmp_path):
    Path("cache.toml").write_text(CACHE.replace('"yes"', '"no"'))
    Path("script").write_text("at 0 put 0 777\nat 1 crash cache for 100ms")
    command = [*SIM[:-1], "own", "cache.toml", *PASSWORD, "--headless", "--for=2s", "--rate=100", "--script=script"]
    variables = environment(tmp_path, CACHE_TOKEN=TOKEN)
    report = subprocess.run(command, env=variables, capture_output=True, text=True, check=False).stdout
    arguments = shlex.split(re.search(r"simulate .* sim (.*)", report)[1])
    assert arguments == ["cache.toml", "-w", "lin-kv", "--param=password=***"]
    assert run(["sim", *arguments]) == 2  # until the mask is replaced
    assert sim(*arguments[:-1], *PASSWORD, "--for=3s", "--no-shrink")["exit_code"] == 1


def test_repro_has_hashes_but_no_secret(repro):
    stored = json.loads(Path(repro).read_text())
    content = Path(repro).read_bytes() + zlib.decompress(base64.b64decode(stored["recording"]))
    assert b"--requirepass '***'" in content
    assert b"-secret" not in content
    assert TOKEN.encode() not in content
    assert stored["format"] == "faultline repro 15"
    assert list(stored["dependencies"]["programs"]) == ["redis-server"]
    assert "libc.so.6" in stored["dependencies"]["system"]


def test_changed_parameter_is_a_fix(repro, sim):
    report = sim("--repro", repro, "cache.toml", "--param", "fsync=always", *PASSWORD)
    assert (report["exit_code"], report["seeds"]) == (0, 19)  # its only seed had failed
    assert report["replay"]["difference"] == "--param fsync has changed"


@pytest.mark.parametrize(
    ("part", "name", "value", "code"),
    [("programs", "redis-server", ["0"], 0), ("system", "libc.so.6", ["0"], 3), ("machine", "the kernel", "2.6", 3)],
)
def test_missed_failure_passes_only_if_a_program_has_changed(repro, sim, part, name, value, code):
    stored = json.loads(Path(repro).read_text())
    stored["setup"]["faults"] = stored["plan"]["fault_kinds"] = []
    stored["dependencies"][part][name] = value
    Path(repro).write_text(json.dumps(stored))
    report = sim("--repro", repro, "cache.toml", *LOSSY, "--seeds", "0..0")
    assert (report["exit_code"], report["replay"]["difference"]) == (code, f"{name} has changed")


@pytest.mark.parametrize(
    ("is_shipped", "params", "code"),
    [(True, (), 3), (True, ("--param", "new=1"), 3), (True, ("--param", "new=2"), 0), (False, (), 0)],
)
def test_new_version_of_a_shipped_file_is_no_fix(repro, sim, monkeypatch, is_shipped, params, code):
    stored = json.loads(Path(repro).read_text())
    stored["setup"]["faults"] = stored["plan"]["fault_kinds"] = []
    stored["dependencies"]["shipped"].append(stored["program"]["hash"])
    Path(repro).write_text(json.dumps(stored))
    action = "\n[server.cache.action.new]\ncommand = ['true']\n"
    Path("cache.toml").write_text(CACHE.replace("[param]", "[param]\nnew = 1") + action)
    if is_shipped:
        monkeypatch.setattr(dependencies, "_hash_examples", lambda: (dependencies._hash_file("cache.toml"),))
    assert sim("--repro", repro, "cache.toml", *LOSSY, *params, "--seeds", "0..0")["exit_code"] == code


def test_replay_needs_the_same_servers_and_its_parameters(repro, capsys):
    Path("other.toml").write_text(CACHE.replace("server.cache", "server.store"))
    Path("node.py").touch()
    replay = ["sim", "--repro", repro]
    assert_refused(capsys, [*replay, "cache.toml", *PASSWORD], "was found with --param fsync=everysec")
    assert_refused(capsys, [*replay, "cache.toml", *LOSSY[:2], "--param", "password=***"], "replace ***")
    assert_refused(capsys, [*replay, "other.toml", *LOSSY], "needs the servers cache")
    assert_refused(capsys, [*replay, "node.py"], "needs the server file cache.toml")
    assert_refused(capsys, replay, "FILE.toml")


def test_another_password_is_not_a_fix(repro, sim):
    stored = json.loads(Path(repro).read_text())
    stored["setup"]["faults"] = stored["plan"]["fault_kinds"] = []
    Path(repro).write_text(json.dumps(stored))
    params = ("--param", "fsync=everysec", "--param", "password=every")  # which also masks a part of the other value
    assert sim("--repro", repro, "cache.toml", *params, "--seeds", "0..0")["exit_code"] == 3


def test_debugger_reruns_the_servers_for_each_branch(repro, capsys):
    assert_refused(capsys, ["debug", repro, "cache.toml", "--do", "why"], "--param fsync=everysec")
    commands = ("why violation", "drop fault 1", "experiment 1", "branch a", "to 0", "find tcp from cache")
    commands += ("pause cache for 1ms", "find fault", "branch a", "save saved.json")
    # The code would be 3 if recording the packets had changed the run.
    assert run(["debug", repro, "cache.toml", *LOSSY, "--json", *(f"--do={each}" for each in commands)]) == 1
    answers = {each["line"]: each["text"] for each in json.loads(capsys.readouterr().out)["answers"]}
    assert "on cache  ← not linearizable" in answers["why violation"]
    assert answers["drop fault 1"].endswith("no violation")
    assert answers["experiment 1"].endswith("no violation")
    assert re.search(r"tcp m\d+ from cache", answers["find tcp from cache"])
    assert "began: pause cache for 1ms" in answers["find fault"]
    saved = Path("saved.json").read_bytes()
    assert TOKEN.encode() not in saved + zlib.decompress(base64.b64decode(json.loads(saved)["recording"]))


def test_opening_a_repro_starts_nothing(repro, capsys, monkeypatch):
    monkeypatch.setattr(subprocess.Popen, "_execute_child", lambda *_: pytest.fail("a program was started"))
    assert_refused(capsys, ["debug", repro, "--do", "crash cache"], "debug repro.json FILE.toml")
    assert_refused(capsys, ["debug", repro, "--do", "gdb"], "debug REPRO FILE.toml")
    assert_refused(capsys, ["check", repro], "not a history")
    assert run(["replay", repro, "--chapters"]) == 0
    assert "cache restarts" in capsys.readouterr().out
    assert run(["export", repro, "--to", "history"]) == 0
    Path("history.jsonl").write_text(capsys.readouterr().out)
    assert run(["check", "history.jsonl"]) == 1


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("cache.toml -n 3", "set `count`"),
        ("cache.toml --watch a=b", "--watch does not apply"),
        ("cache.toml --watch term=x", "--watch does not apply"),
        ("cache.toml --pdb", "--pdb does not apply"),
        ("cache.toml --runtime shim", "native runtime"),
        ("cache.toml --log-dir logs", "needs a single run"),
        ("cache.toml --faults skwe", "did you mean 'skew'"),
        ("redis extra", "unexpected argument 'extra'"),
        ("node.py --param a=b", "--param applies only to a server file"),
        ("--init-timeout 3s", "--init-timeout applies only to a program"),
    ],
)
def test_unusable_option_is_refused(capsys, arguments, reason):
    assert_refused(capsys, ["sim", *arguments.split()], reason)


def test_divergence_shows_decoded_packets_without_passwords(sim, monkeypatch):
    Path("name.conf").write_text("replicaof 127.0.0.1 10010\nmasteruser user0\nmasterauth default-secret\n")
    Path("cache.toml").write_text(
        CACHE + '[server.copy]\nports = ["client"]\ndepends_on = ["cache"]\n'
        'command = ["redis-server", "{dir}/name.conf", "--port", "{client}", "--dir", "{data}"]'
    )
    run_program = determinism.run_program

    def edit_and_run(*args, **kwargs):
        Path("name.conf").write_text(Path("name.conf").read_text().replace("user0", "user00"))
        return run_program(*args, **kwargs)

    monkeypatch.setattr(determinism, "run_program", edit_and_run)
    report = sim("cache.toml", "-w", "none", "--faults", "none", "--for", "1s", "--calm")
    assert report["exit_code"] == 3
    assert r"AUTH\r\n$6\r\nuser00\r\n$14\r\n***\r\n" in report["divergence"]["first"]
    assert "user000" in report["divergence"]["second"]


@needs("etcd")
@pytest.mark.parametrize(("length", "changes"), [("4s", 1), ("100ms", 0)])
def test_etcd_script_reports_whether_the_leader_changed(capsys, length, changes):
    lines = ("at 0 latency etcd1 > etcd2 1ms", f"at 0.5 isolate leader for {length}", "at 1 expect writes within 4s")
    Path("script.txt").write_text("\n".join(lines))
    assert run(["sim", "etcd", "--script", "script.txt", "--for", "5s", "--rate", "10", "--seeds", "0..0"]) == 0
    out = capsys.readouterr().out
    assert f"changed in {changes} of 1 seed" in out
    assert ("no seed changed the leader" in out) == (not changes)


@needs("etcd")
def test_missed_expectation_of_etcd_replays_in_another_directory(sim, monkeypatch, tmp_path):
    Path("script.txt").write_text("at 0.1 expect no leader within 100ms")
    options = ("-w", "none", "--script", "script.txt", "--for", "500ms", "--calm", "--out", "elsewhere")
    (violation,) = sim("etcd", *options, "--no-shrink")["violations"]
    monkeypatch.chdir("elsewhere")
    report = sim("--repro", str(tmp_path / violation["repro"]), "etcd")
    assert (report["exit_code"], report["replay"]["same"]) == (1, True)


async def test_api_finds_lost_writes_from_an_async_test():
    options = {"servers": Path("cache.toml"), "faults": "power", "duration": 3, "rate": 20, "seeds": range(4)}
    assert faultline.simulate(**options).verdict == "pass"
    report = faultline.simulate(**options, params={"fsync": "everysec"})
    assert report.verdict == "violation"
    assert "on cache" in report.reason
    with pytest.raises(faultline.UsageError, match="nodes= does not apply to a server file"):
        faultline.simulate(**options, nodes=5)


@pytest.mark.slow
def test_workers_repeat_the_runs_of_a_local_sweep(sim, tmp_path):
    with farm(tmp_path, "worker") as dask:
        reports = [sim("cache.toml", *POWER, *engine) for engine in ((), ("--jobs", "2"), ("--engine", dask.address))]
    assert {(each["exit_code"], each["trace_hash"]) for each in reports} == {(0, reports[0]["trace_hash"])}


@needs("etcd")
def test_killed_sweep_leaves_no_process_or_file(tmp_path):
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    Path("etcd3.log").symlink_to("/dev/stdout")
    command = [*SIM, "etcd", "--seeds", "0..0", "--for", "10m", "--faults", "none", "--log-dir", "."]
    with subprocess.Popen(command, env=environment(tmp_path, TMPDIR=str(temporary)), stdout=subprocess.PIPE) as sweep:
        try:
            assert any(b"elected leader" in line for line in sweep.stdout)
            names = read_descendants(sweep.pid, psutil.Process.name)
            assert list(names.values()).count("etcd") == 3
            assert list(temporary.iterdir())
            watcher = ProcessWatcher(list(names))
        finally:
            sweep.kill()
    assert watcher.still_there() == []
    watcher.close()
    assert not list(temporary.iterdir())


def test_page_dates_the_decisive_fault_on_the_history_scale_and_has_no_secret(failed_sweep):
    path = Path(re.search(r"(?m)^page +(\S+)", failed_sweep.stdout)[1])
    page = path.read_text()
    causes = json.loads(path.with_suffix(".json").read_text())["diagnosis"]["causes"]
    fault = next(cause for cause in causes if cause["kind"] == "fault")
    assert f"{fault['at_us'] / 1e6:.1f} s</a></td><td>cache loses power <b class=fault>← without this" in page
    assert "acknowledged by cache" in page
    assert "logged Redis version=" in page
    assert "[server.cache]" in page
    assert not re.search(f"default-secret|given-secret|{TOKEN}", page)
