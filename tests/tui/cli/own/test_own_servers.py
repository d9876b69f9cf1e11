"""The command line and the headless report of `faultline own FILE.toml`."""

import shlex

import pytest

from cluster.core.types import SECOND
from cluster.reports.report import Reporter
from cluster.reports.user_node_report import UserNodeReport, derive_user_node_verdict
from cluster.scripts.results import ScriptTracker
from cluster.telemetry import events as e
from cluster.telemetry.event_types import traffic
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.view import EMPTY
from tests.tui.cli.own.test_own import started  # noqa: F401 - fixture
from tests.tui.modes.own.sample_servers import sample_servers, split_brain
from tui.cli import run
from tui.cli.own.headless_report import format_client_addresses, format_own_report

FILE = """
[server.db]
count = 2
command = ["sh"]
ports = ["client"]
client = "redis://127.0.0.1:{client}"

[server.monitor]
command = ["sh"]
"""


@pytest.fixture
def runs(started, tmp_path):  # noqa: F811
    (tmp_path / "lab.toml").write_text(FILE)
    (tmp_path / "one.TOML").write_text('[server.db]\ncommand = ["sh"]')
    (tmp_path / "absent.toml").write_text('[server.db]\ncommand = ["no-such-db"]\ninstall = "apt install db"')
    (tmp_path / "faults.txt").write_text("at 1 reject db | monitor\n")
    (tmp_path / "reorder.txt").write_text("at 1 reorder db1 5%\n")
    return started


def test_server_file_takes_the_shared_options_and_server_names_in_scripts(runs):
    line = "lab.toml --headless --clients 3n --ready-timeout 5s --allow-external --nemesis kill --script faults.txt"
    assert run(["own", *line.split()]) == 0
    ((spec, steps, *_),) = runs
    assert (spec.user_nodes.servers.names, spec.clients, len(steps)) == (("db1", "db2", "monitor"), 6, 1)
    assert (spec.user_nodes.init_timeout_us, spec.user_nodes.allows_external, spec.user_nodes.nemesis) == (
        5 * SECOND,
        True,
        ("kill",),
    )


@pytest.mark.parametrize(
    ("line", "workload", "timeout_s"),
    [("lab.toml", "lin-kv", 30), ("lab.toml -w none", "", 30), ("one.TOML", "", 30), ("node", "lin-kv", 10)],
)
def test_defaults_depend_on_the_kind_of_lab(runs, line, workload, timeout_s):
    assert run(["own", "--headless", *line.split()]) == 0
    own = runs[0][0].user_nodes
    assert (own.workload, own.init_timeout_us, own.allows_external) == (workload, timeout_s * SECOND, False)


@pytest.mark.parametrize(
    ("line", "code", "cause"),
    [
        ("lab.toml -n 3", 2, "--node does not apply"),
        ("lab.toml --nodes n1,n2", 2, "--nodes"),
        ("lab.toml --latency 0", 2, "--latency"),
        ("lab.toml --latency-dist constant", 2, "--latency-dist"),
        ("lab.toml --leader ping", 2, "--leader"),
        ("lab.toml --log-net-send", 2, "--log-net-send"),
        ("lab.toml -- --verbose", 2, "extra_args"),
        ("lab.toml -w g-set", 2, "server.db.client"),
        ("lab.toml --script reorder.txt", 2, "reorder.txt"),
        ("one.TOML --nemesis partition", 2, "at least 2"),
        ("--bin lab.toml", 2, "--bin"),
        ("missing.toml", 2, "missing.toml"),
        ("absent.toml", 4, "apt install db"),
        ("node --allow-external", 2, "--allow-external"),
        ("node --allow-other-users", 2, "--allow-other-users"),
        ("lab.toml --proxy-port 7000", 2, "db1=7000"),
        ("lab.toml --proxy-port cache=7000", 2, "'cache'"),
        ("lab.toml --proxy-port db1=x", 2, "--proxy-port"),
        ("node -w none", 2, "--workload none"),
    ],
)
def test_error_is_one_line_that_names_the_cause(runs, capsys, line, code, cause):
    assert run(["own", "--headless", *shlex.split(line)]) == code
    (error,) = capsys.readouterr().err.splitlines()
    assert cause in error
    assert not runs


def test_several_running_servers_share_a_lab(runs, monkeypatch):
    monkeypatch.setattr("cluster.user_systems.server_spec.is_free", lambda _port: True)
    line = "db=127.0.0.1:7 Cache=redis://127.0.0.1:8 --proxy-port CACHE=9 --allow-other-users --headless"
    assert run(["own", *line.split()]) == 0
    file = runs[0][0].user_nodes.servers
    ports = {server.name: (server.attached_port, server.proxy_port) for server in file.servers}
    assert (ports, file.allow_other_users) == ({"db": (7, 0), "cache": (8, 9)}, True)


def build_report(lab):
    reporter = Reporter(EMPTY, ScriptTracker())
    reporter.feed(tuple(lab.events))
    verdict = derive_user_node_verdict(reporter.view, ())
    return UserNodeReport.build(reporter, verdict)


def test_report_counts_elections_and_attributes_lost_writes():
    lab = split_brain()
    lab.add(e.CheckStatusChanged(lab.tick(), "acked", "violated", "n1 acknowledged 7", 9))
    lab.add(RunChecked(lab.tick(), metrics={"lost_writes.n1": 7.0, "two_leaders_ms": 2500.0}))
    report = build_report(lab).document()
    assert (report["elections"], report["lost_writes"], report["two_leaders_ms"]) == (1, {"n1": 7}, 2500)
    assert report["servers"][1]["address"] == "127.0.0.1:15002"
    assert report["servers"][1]["ports"][0] == {"name": "peer", "port": 16002, "proxy_port": 17002, "host": "127.0.0.1"}
    assert "etcd1 acknowledged 7" in report["reason"]
    text = format_own_report(build_report(lab))
    assert "etcd2 (term 3)" in text
    assert not {"n1", "n2", "messages"} & set(text.split())
    lab.add(RunChecked(lab.tick(), metrics={"latency_max_ms": 1, "propagation_max_ms": 2}))
    rows = format_own_report(build_report(lab))
    assert "latency    max 1.0 ms\n           propagation time: max 2.0 ms" in rows


@pytest.mark.parametrize(("is_usage_error", "code"), [(True, 2), (False, 4)])
def test_exit_code_of_a_failed_start_depends_on_its_cause(is_usage_error, code):
    lab = sample_servers()
    lab.add(traffic.PhaseChanged(lab.tick(), traffic.PHASE_FAILED, "etcd1 failed", is_usage_error))
    report = build_report(lab).document()
    assert (report["exit_code"], report["verdict"]) == (code, "error")


def test_client_addresses_are_listed_by_server():
    lines = format_client_addresses(sample_servers(2).view)
    assert [(line.split()[0], line.split()[-1]) for line in lines] == [
        ("etcd1", "127.0.0.1:15001"),
        ("etcd2", "127.0.0.1:15002"),
    ]


def test_usage_error_points_to_the_help_of_its_command(capsys):
    assert run(["replay", "run.flt", "--headless"]) == 2
    assert "faultline replay --help" in capsys.readouterr().err
