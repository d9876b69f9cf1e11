"""The page of a run, and the files that are kept with it."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.policy import Policy
from cluster.lab.supervisor.opened_event import build_opened_event
from cluster.server_file.model import Client, Server, ServerFile
from cluster.server_file.passwords import mask_credentials, mask_source_code
from cluster.telemetry.event_types.reported_state import StateFact, StateViolated
from cluster.telemetry.event_types.traffic import KIND_USER_NODES, PHASE_RUNNING, PhaseChanged, StderrLine, StderrLogged
from cluster.telemetry.events import CheckStatusChanged, FreezeChanged
from cluster.telemetry.history.history_line import HistoryLine
from tests.e2e.cli_process import environment
from tests.programs import needs
from tui.browser.run_page.page import Page
from tui.browser.run_page.timeline import Timeline
from tui.cli import run
from tui.cli.own import options
from tui.cli.own.pages import read_server_file

S = 1_000_000
ECHO = str(Path(__file__).parents[4] / "cluster/examples/echo.py")
CACHE = """
[server.cache]
ports = ["client"]
password = "hunter22"
client = "redis://127.0.0.1:{client}"
command = [
  "sh", "-c", "printf '%0500d-end\\\\n' 0; exec redis-server --bind 127.0.0.1 --port {client} --requirepass {password}",
]
"""


def render(*items):
    opened = build_opened_event(run="test", seed=1, nodes=("n1", "n2"), voters=("n1",), policy=Policy())
    return Page(Timeline([replace(opened, at_us=10 * S, kind=KIND_USER_NODES), *items]), "violation", (), {}).render()


def operation(f, key, value, at_s, node, outcome="ok"):
    return [HistoryLine(1, kind, f, key, (value,), at_s * S, node) for kind in ("invoke", outcome)]


def test_lost_write_is_shown_in_lab_time_without_stale_or_unacknowledged_ones():
    page = render(
        *operation("write", "slot/0", "5", 11, "n1", "info"),
        *operation("write", "slot/1", "6", 11, "n1"),
        *operation("write", "slot/2", "7", 12, "n1"),
        FreezeChanged(13 * S, True),
        FreezeChanged(18 * S, False),
        *operation("read", "slot/1", "6", 19, "n1"),
        *(line for slot in range(3) for line in operation("read", f"slot/{slot}", None, 20, "n2")),
        CheckStatusChanged(21 * S, "acked", "violated", "lost", 2),
    )
    assert set(re.findall(r"slot/\d", page)) == {"slot/2"}
    assert "2.0000 s</td><td>client c1, write of key slot/2: 7, acknowledged by n1" in page
    assert "5.0000 s</td><td>client c1, read of key slot/2: no value, answered by n2" in page
    assert "Not established" in page


@pytest.mark.parametrize(("durable", "linearizable"), [("violated", "ok"), ("ok", "violated"), ("ok", "ok")])
def test_disagreement_of_durability_and_linearizability_is_explained(durable, linearizable):
    states = {"acked": durable, "linearizable": linearizable}
    page = render(*(CheckStatusChanged(21 * S, name, state, "", 2) for name, state in states.items()))
    assert ("only the keys slot/N" in page) == (durable != linearizable)


@pytest.mark.exhaustive
def test_state_facts_and_logs_are_text_of_limited_size():
    lines = tuple(StderrLine(11 * S + number, "n1", "<img>" * 1_000) for number in range(2_000))
    fact = StateFact(at_us=12 * S, node="n2", text="role = <img>")
    page = render(StderrLogged(11 * S, lines), StateViolated(12 * S, "n2", "election safety", (fact,)))
    assert "2.0000 s</td><td>n2: role = &lt;img&gt;" in page
    assert "<img" not in page
    assert "lines omitted: 1970" in page
    assert len(page) < 500_000


@pytest.mark.parametrize(
    "text",
    ['password = "%s"', "PGPASSWORD=%s psql", '["--requirepass", "%s"]', "redis://:%s@db", '{"password":"%s"}'],
)
def test_undeclared_password_is_masked_but_not_a_placeholder(text):
    assert mask_credentials(text % "hunter22", ()) == text % "***"
    assert mask_credentials(text % "{password}", ()) == text % "{password}"


def test_story_comes_first_and_selects_the_logs():
    lines = [StderrLine(10 * S + 1, "n1", "starting up")]
    lines += (StderrLine(12 * S + number * S // 100, "n1", f"line {number}.") for number in range(800))
    page = render(
        PhaseChanged(11 * S, PHASE_RUNNING),
        StderrLogged(20 * S, tuple(lines)),
        *operation("write", "slot/1", "<img>", 12, "n1"),
        *operation("read", "slot/1", None, 20, "n2"),
        CheckStatusChanged(21 * S, "acked", "violated", "lost", 2),
    )
    first, *_, last = re.findall("<h2.*?>(.*?)</h2>", page)
    assert (first, last) == ("An acknowledged write was lost.", "Checks")
    assert re.findall(r'href="#(story-\d)".*?>(.*?)<', page) == [("story-1", "2.0 s"), ("story-2", "10.0 s")]
    assert re.findall(r'id="(story-\d)"><td>(.*?)<', page) == [("story-1", "2.0000"), ("story-2", "10.0000")]
    texts = ("starting up", "line 0.", "line 400.", "line 799.", "<img")
    assert [text for text in texts if text in page] == ["line 0.", "line 799."]


@pytest.mark.parametrize(
    ("name", "data", "shown"),
    [
        ("adapter.py", b"login('hunter22')", "login('***')"),
        ("adapter", b"#!/bin/sh\n\tcat", "#!/bin/sh\n    cat"),
        ("adapter", b"\x7fELF\xff", None),
        ("archive.sh", b"#!/bin/sh\n\0", None),
        ("client.key", b"c2VjcmV0", None),
        pytest.param("large.py", b"#" * 50_001, None, id="large"),
    ],
)
def test_only_an_adapters_source_code_is_included(tmp_path, name, data, shown):
    (tmp_path / name).write_bytes(data)
    (tmp_path / "db.toml").touch()
    client = Client(kind="adapter", command=("sh", "-c", f"run '{{dir}}/{name}'"))
    server = Server(node="n1", name="db", group="db", command=("db",), client=client, password="hunter22")
    file = ServerFile(path=str(tmp_path / "db.toml"), servers=(server,), constants={"dir": str(tmp_path)})
    sources = read_server_file(file)
    assert sources.get(f"Adapter: {name}") == shown
    assert ("Adapter" in sources) == (shown is None)


@pytest.mark.parametrize(
    "code",
    [
        'API_TOKEN = "%s"',
        "export CONSUL_HTTP_TOKEN=%s",
        'curl -H "X-Consul-Token: %s" "$url"',
        "curl -H 'Authorization: Bearer %s'",
        'password := "%s"',
        "db_password: str = '%s'",
        '{"Authorization": "Bearer %s"}',
        'os.getenv("PGPASSWORD", "%s")',
        'get(url, auth=("root", "%s"))',
        "-----BEGIN PRIVATE KEY-----\n%s\n-----END PRIVATE KEY-----",
    ],
)
def test_secret_in_source_code_is_masked(code):
    assert "hunter22" not in mask_source_code(code % "hunter22", ())


def test_shipped_adapters_are_not_garbled_by_masking():
    for name in ("postgres_adapter.py", "socket_raft_adapter.py"):
        code = Path(ECHO).with_name(name).read_text()
        assert mask_source_code(code, ()) == code


def test_oldest_runs_are_removed_above_the_size_limit(tmp_path, monkeypatch):
    monkeypatch.setattr(options, "state_home", lambda: tmp_path)
    monkeypatch.setattr(options, "KEPT_BYTES_MAX", 25)
    runs = [tmp_path / "own" / f"20200101-00000{number}-abcd" for number in range(3)]
    for path in runs:
        path.mkdir(parents=True)
        (path / "run.flt").write_bytes(bytes(10))
    options.create_log_dir()
    assert [path.exists() for path in runs] == [False, True, True]


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_writable", [True, False])
def test_page_option_leaves_a_passing_verdict_unchanged(tmp_path, capsys, monkeypatch, is_writable):
    path = tmp_path / ("run.html" if is_writable else "missing/run.html")
    monkeypatch.setattr("tui.cli.own.options.check_output", lambda *_: None)  # the directory vanishes during the run
    arguments = [
        "-w",
        "echo",
        "-n",
        "1",
        "--seeds",
        "0..0",
        "--for=3s",
        "--rate=20",
        "--faults=none",
        "--json",
        "--page",
        str(path),
    ]
    assert run(["sim", ECHO, *arguments]) == 0
    out, err = capsys.readouterr()
    assert json.loads(out)["page"] == str(path) * is_writable
    assert "<h1>PASS" in path.read_text() if is_writable else "cannot save the page" in err


@pytest.mark.processes
class TestRealTime:
    pytestmark = needs("redis-server")

    def test_failure_leaves_a_recording_and_a_page(self, tmp_path, capsys):
        (tmp_path / "cache.toml").write_text(CACHE)
        done = subprocess.run(
            [sys.executable, "-m", "tui", "own", "cache.toml", "--json", "--rate=100", "--for=2s", "--script=-"],
            input="at 1 crash cache for 100ms",
            cwd=tmp_path,
            env=environment(tmp_path),
            capture_output=True,
            text=True,
            check=False,
        )
        report = json.loads(done.stdout)
        assert done.returncode == 1, done.stderr
        page = Path(report["page"]).read_text()
        assert f"Write 1 of {report['lost_writes']['n1']}," in page
        assert "0" * 500 + "-end" in page
        assert page.count('aria-label="Witness"') == 1 + bool(report["witness"])
        assert "hunter22" not in page
        assert re.findall("<h2>(.*?)</h2>", page)[0] == "An acknowledged write was lost."
        assert re.search(r"at 1 crash cache for 100ms  # due at [\d.]+ s of this run", page)
        assert run(["check", report["recording"]]) == 1
        assert " at cache " in capsys.readouterr().out
        run(["check", "--json", report["recording"]])
        assert '"node":"n1"' in capsys.readouterr().out
