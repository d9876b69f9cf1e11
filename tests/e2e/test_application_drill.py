"""Drills on a team's own application, with generated causes and real programs."""

import json
import os
import re
import signal
import sys
from contextlib import closing
from pathlib import Path

import pytest

import cluster
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.model import Setup
from scenarios.drill.servers.own.baseline import measure_baseline
from scenarios.drill.servers.own.calls import Kind, Route
from tests.cluster.lab.supervisor.labs import ProcessWatcher, parent_of
from tests.e2e.terminal import BATCHES_DEADLINE_S, Terminal
from tests.e2e.test_drill_resume import descendants
from tests.programs import needs
from tests.scenarios.drill.servers.files import write_drill
from tests.scenarios.drill.servers.own.applications import NOTES, build_call
from tui.cli import run

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(400)]

SHOP = str(Path(cluster.__file__).parent / "examples" / "shop.toml")


@needs("tmux")
def test_shop_is_repaired_at_the_console_and_its_own_bug_costs_nothing(runtime):
    result = runtime / "result.json"
    with closing(Terminal(runtime, 80, 24)) as console:
        options = ("--cause", "dropped_route", "--level", "1", "--out", str(result))
        console.start("drill", SHOP, *options, XDG_STATE_HOME=str(runtime / "state"), SHELL="/bin/sh")
        console.until("PAGED", "ROUTES", r"checkout → payments .* no response", within_s=BATCHES_DEADLINE_S)
        console.press("!")
        console.until("drill ~")
        console.type_line("stop checkout; firewall | grep DROP | pin; diagnose drops")
        console.until("stands for your customers", "recorded pin", "recorded diagnose")
        console.type_line("firewall delete $(firewall | awk '/DROP/ { print $1; exit }')")
        console.until("deleted rule")
        console.type_line("until resolve 2>/dev/null; do sleep 1; done; exit")
        console.until("your application, not scored: charged-once failed", within_s=BATCHES_DEADLINE_S)
        console.press("q")
        console.wait_for_exit()
    drill = json.loads(result.read_text())
    servers = drill["log"]["servers"]
    (finding,) = servers["application"]["findings"]
    order = finding["evidence"].split()[1]
    assert sum(order in line for line in finding["story"]) >= 2
    assert (drill["format"], servers["is_cause_gone"], servers["leftovers"]) == (12, True, [])
    assert (servers["harms"], servers["harm_doubts"]) == ([], [])
    present_s, gone_s = servers["cause_removal_s"]
    (repair,) = (each for each in drill["log"]["deeds"] if each["deed"]["what"].startswith("firewall delete"))
    assert present_s < repair["ended_s"]
    assert repair["at_s"] < gone_s
    assert not {"cluster_damaged", "data_loss"} & {each["code"] for each in drill["score"]["deductions"]}
    assert os.listdir(runtime / "faultline") == []


def run_script(runtime, monkeypatch, capsys, arguments, commands):
    """Return the exit code and the `servers` of the result. The diagnosis is right if the cause is a firewall rule."""
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    script = runtime / "script.txt"
    script.write_text("".join(f"at 0 shell {command}\n" for command in commands) + "at 0 diagnose rejects the\n")
    code = run(["drill", *arguments, "--level", "1", "--script", str(script), "--pace", "responsive", "--json"])
    output = capsys.readouterr()
    assert output.out, output.err
    return code, json.loads(output.out)["log"]["servers"]


UNBLOCK = "firewall delete $(firewall | awk '/REJECT/ { print $1; exit }')"


def test_shop_without_its_database_does_not_pass(runtime, monkeypatch, capsys):
    commands = ("rm data/payments/charges.db; restart payments", UNBLOCK)
    code, servers = run_script(runtime, monkeypatch, capsys, (SHOP, "--cause", "rejected_route"), commands)
    (doubt,) = servers["harm_doubts"]
    assert code == 3
    assert doubt.startswith(f"the files of payments may have changed after “{commands[0]}”")


# As in BullMQ, Lua scripts add and remove the jobs, so the requests do not show which ones should be left.
SCRIPTED_QUEUE = """
[server.redis]
preset = "redis"
extra_args = ["--appendonly", "%s"]

[setup.jobs]
depends_on = ["redis"]
command = ["sh", "-c", "redis-cli -u {redis.url} RPUSH wait $(seq 2000)"]

[server.shop]
driver = true
depends_on = ["jobs"]
command = ["bash", "-c", '''
while sleep 0.2; do
  redis-cli -u {redis.url} EVAL "redis.call('RPUSH', KEYS[1], 'c'); redis.call('LPOP', KEYS[1])" 1 wait
done''']
"""


@needs("redis-server", "redis-cli")
@pytest.mark.parametrize("has_aof", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_restart_of_redis_is_harmless_only_if_it_logs_its_writes(runtime, monkeypatch, capsys, has_aof):
    path = runtime / "queue.toml"
    path.write_text(SCRIPTED_QUEUE % ("yes" if has_aof else "no"))
    arguments = (str(path), "--cause", "rejected_route")
    code, servers = run_script(runtime, monkeypatch, capsys, arguments, ("restart redis", UNBLOCK))
    assert (code == 0, not servers["harm_doubts"]) == (has_aof, has_aof)


RELAY = """
[server.bank]
command = ["{python}", "-m", "http.server", "--bind", "127.0.0.1", "--directory", "{data}", "{http}"]
ports = ["http"]
proxied = ["http"]

[server.web]
depends_on = ["bank"]
env.BANK = "http://127.0.0.1:{bank.http.proxy}/?token=Zq81xT7pLm42vB"
command = ["{python}", "-c", '''
import http.server, os, sys, urllib.request
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print("received", self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        urllib.request.urlopen(os.environ["BANK"], timeout=5).close()
        self.send_response(201)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
''', "{http}"]
ports = ["http"]
proxied = ["http"]

[server.buyer]
driver = true
command = ["{python}", "-c", '''
import contextlib, sys, time, urllib.request
while not time.sleep(0.1):
    with contextlib.suppress(OSError):
        urllib.request.urlopen("http://127.0.0.1:" + sys.argv[1] + "/orders", b"order", timeout=5).close()
''', "{web.http.proxy}"]
"""
RELAY_CAUSES = """
customers = "drivers"
pace = "responsive"
other_releases = [{ program = "bank", version = "7", notes = "new logo" }]

[cause.two_releases]
diagnosis = "Two bad releases"
releases = [
  { program = "web", version = "2", notes = "orders", fails = "POST /orders" },
  { program = "web", version = "3", notes = "bank", replace.BANK = ["{bank.http.proxy}", "8"], crashes = "no module" },
]
check = '[ "$(app get web release)" = 1.0 ]'
repair = ["app rollback web 2^"]
"""
POST = "import sys, urllib.request; urllib.request.urlopen(sys.argv[1], sys.argv[2].encode())"


@pytest.mark.slow
def test_each_bad_release_lasts_until_it_is_rolled_back(runtime, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    post = f"{sys.executable} -c '{POST}' http://127.0.0.1:$(port web http.proxy)/orders"
    commands = (
        "until [ $(grep -c 'no module' logs/web.log) -ge 2 ]; do sleep 0.2; done; ! restart web",
        "app diff web | grep -F '+ BANK http://127.0.0.1:8/?token=***' | pin",
        f"app rollback web; {post} swallowed 2>&1 | grep 'HTTP Error 500'",
        f"app rollback web; app set web BANK Zz SIGNING_KEY Zq81xT7pLm42vB; ! {post} lost",
        f"app reset web BANK SIGNING_KEY; {post} served",
        "until grep 'received served' logs/web.log; do sleep 0.2; done; ! grep swallowed logs/web.log",
        "until app releases bank | grep '7 .*running'; do sleep 1; done; app rollback bank",
    )
    script = runtime / "script.txt"
    script.write_text("".join(f"at 0 shell {command}\n" for command in commands))
    run(["drill", write_drill(runtime, RELAY_CAUSES, RELAY), "--script", str(script), "--pace", "responsive", "--json"])
    output = capsys.readouterr()
    assert output.out, output.err
    log = json.loads(output.out)["log"]
    assert [each["exit_code"] for each in log["deeds"] if each["deed"]["verb"] == "shell"] == [0] * len(commands)
    servers = log["servers"]
    assert servers["is_cause_gone"]
    charged = [each["text"] for each in servers["leftovers"] if each.get("is_charged")]
    assert charged == ["bank 7 was innocent, and is still rolled back"]
    assert (servers["harms"], servers["harm_doubts"]) == ([], []), "no program has any file"
    assert "proxy answered POST /orders with 500 while web 2 ran" in servers["application"]["simulated"]
    assert "Zq81xT7pLm42vB" not in output.out + output.err


@pytest.mark.slow
def test_frozen_program_is_found_with_ps_and_repaired_with_sigcont(runtime, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    path = runtime / "relay.toml"
    path.write_text(RELAY)
    script = runtime / "script.txt"
    frozen = "ps -o pid,stat,comm -p $(status | awk '$4 ~ /^[0-9]+$/ { print $4 }' | paste -sd, -) | grep ' T'"
    script.write_text(f"at 0 shell {frozen} | pin; kill -CONT $({frozen} | awk '{{ print $1 }}')\n")
    run(["drill", str(path), "--cause", "hung_program", "--script", str(script), "--pace", "responsive", "--json"])
    drill = json.loads(capsys.readouterr().out)
    assert drill["log"]["servers"]["is_cause_gone"]
    assert drill["score"]["parts"]["evidence"] > 0


def find_seed(path, first, second):
    """Return a seed that draws the cause `first`, and then `second`."""
    insert = Kind(Route("writer", "db"), "INSERT notes")
    baseline = measure_baseline([build_call(insert, tick / 4) for tick in range(32)], ["writer"], 0, 8)

    def draw(seed, unpaged):
        return load_server_drill(path, seed, setup=Setup(baseline=baseline, unpaged=unpaged)).cause_name

    return next(seed for seed in range(500) if draw(seed, {}) == first and draw(seed, {first: "no"}) == second)


@pytest.mark.slow
@needs("postgres")
def test_cause_that_cannot_start_is_replaced_and_only_the_trainees_losses_are_scored(runtime, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    path = runtime / "notes.toml"
    path.write_text(NOTES)
    script = runtime / "script.txt"
    script.write_text(
        "at 1 ack\n"
        "at 1 shell logs writer | grep starting | pin\n"
        "at 1 shell restart all; psql -c '\\d notes' | grep audit\n"
        "at 1 shell psql -c 'DROP TRIGGER compliance_audit ON notes' -c 'DROP FUNCTION notify_audit_service'\n"
        "at 1 shell psql -c 'TRUNCATE notes' -c \"UPDATE plans SET name = 'paid'\"\n"
        "at 1 diagnose trigger\n"
    )
    seed = find_seed(str(path), "exhausted_sequence", "slow_trigger")
    options = ("--seed", str(seed), "--script", str(script), "--pace", "responsive", "--param", "token=Zq81xT7pLm42vB")
    run(["drill", str(path), *options, "--json"])
    output = capsys.readouterr()
    log = json.loads(output.out)["log"]
    servers = log["servers"]
    assert (log["plan"]["cause"], servers["is_cause_gone"]) == ("slow_trigger", True)
    assert [each["exit_code"] for each in log["deeds"] if each["deed"]["verb"] == "shell"] == [0] * 4
    assert servers["leftovers"] == []
    harms = {each["subject"]: (bool(each["deleted"]), bool(each["overwritten"])) for each in servers["harms"]}
    assert (harms.keys(), harms["table notes"]) == ({"table notes", "table plans"}, (True, False))
    assert json.loads(output.out)["score"]["total"] <= 40
    assert servers["application"]["passed"] == ["no-empty-note"]
    assert "starting with" in output.out
    assert "Zq81xT7pLm42vB" not in output.out + output.err


# Three queues, of which the table and the stream keep 9,000 finished jobs. The list is not in Redis's first database.
QUEUES = r"""
[server.db]
preset = "postgres"
[server.redis]
preset = "redis"

[setup.schema]
depends_on = ["db", "redis"]
command = ["bash", "-ec", '''
psql -X {db.url} -c "CREATE TABLE jobs (id serial, state text)" \
  -c "INSERT INTO jobs (state) SELECT 'done' FROM generate_series(1, 9000)"
redis-cli -u {redis.url} EVAL "for n = 1, 9000 do redis.call('XADD', 'events', '*', 'n', n) end" 0
redis-cli -u {redis.url} XGROUP CREATE events mail $ ENTRIESREAD 9000''']

[server.shop]
driver = true
depends_on = ["schema"]
command = ["bash", "-c", '''
while sleep 0.2; do
  echo "INSERT INTO jobs (state) VALUES ('new');" >&3
  printf '%s\n' 'SELECT 2' 'LPUSH emails hello' 'SELECT 0' 'XADD events * n 1' >&4
done 3> >(psql -Xq {db.url}) 4> >(redis-cli -u {redis.url} >/dev/null)''']

[server.worker]
depends_on = ["schema"]
command = ["bash", "-c", '''
while sleep 0.2; do
  echo "UPDATE jobs SET state = 'done' WHERE id IN
    (SELECT id FROM jobs WHERE state = 'new' FOR UPDATE SKIP LOCKED);" >&3
  printf '%s\n' 'SELECT 2' 'RPOP emails 99' 'SELECT 0' 'XREADGROUP GROUP mail me NOACK STREAMS events >' >&4
done 3> >(psql -Xq {db.url}) 4> >(redis-cli -u {redis.url} >/dev/null)''']
"""
QUEUES_CAUSES = """
customers = "drivers"
cause.dead = { diagnosis = "A dead worker", inject = "fault crash worker", check = ":", repair = ["start worker"] }
"""
QUEUES_SCRIPT = """
at 0 shell until [ $(routes | grep -c growing) = 3 ]; do sleep 1; done; routes | grep ^queue
at 0 shell start worker; until [ $(routes | grep -c ': [0-9] waiting') = 3 ]; do sleep 1; done; status worker
at 0 shell { echo 'BEGIN; LOCK jobs;'; until routes db | grep -q 'depth unknown'; do sleep 1; done; } | psql
at 0 shell ! grep -E 'monitoring|count\\(|LLEN' logs/db.log logs/requests.log
"""


@pytest.mark.slow
@needs("postgres", "redis-server", "redis-cli")
def test_backlog_is_shown_without_finished_jobs_and_measuring_leaves_no_trace(runtime, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    script = runtime / "script.txt"
    script.write_text(QUEUES_SCRIPT)
    options = ("--script", str(script), "--pace", "responsive", "--json")
    run(["drill", write_drill(runtime, QUEUES_CAUSES, QUEUES), *options])
    output = capsys.readouterr()
    log = json.loads(output.out)["log"]
    text = output.out + output.err
    depths = dict(re.findall(r"queue (\S+)(?: \(mail\))? on \w+: ([\d,]+) waiting for worker, growing", text))
    assert depths.keys() == {"emails", "events", "jobs"}
    assert all(0 < int(depth.replace(",", "")) < 9000 for depth in depths.values())
    assert re.search(r"worker +up +- +\d+ +- +1\b", text)
    assert [each["exit_code"] for each in log["deeds"] if each["deed"]["verb"] == "shell"] == [0] * 4
    assert log["servers"]["leftovers"] == []


FLAKY = """
[server.web]
command = ["{python}", "-c", '''
import http.server, sys, time
began = time.monotonic()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if time.monotonic() - began > 20 else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
''', "{http}"]
ports = ["http"]
proxied = ["http"]
ready = { tcp = "127.0.0.1:{http}" }

[server.buyer]
driver = true
command = ["{python}", "-c", '''
import contextlib, sys, time, urllib.request
while not time.sleep(0.1):
    with contextlib.suppress(OSError):
        urllib.request.urlopen("http://127.0.0.1:" + sys.argv[1], timeout=5).close()
''', "{web.http.proxy}"]
"""
FLAKY_CAUSES = """
customers = "drivers"
cause.cut = { diagnosis = "A firewall rule", inject = "fault reject buyer '|' web", check = ":", repair = [":"] }
"""
WORKER = """
[server.worker]
on_exit = "restart"
command = ["{python}", "-c", "import sys, time; time.sleep(3); %s"]
"""


def test_application_that_later_fails_by_itself_gets_no_score(runtime, monkeypatch, capsys):
    monkeypatch.setenv("XDG_STATE_HOME", str(runtime / "state"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    script = runtime / "script.txt"
    script.write_text("at 20 shell firewall delete $(firewall | awk '/REJECT/ { print $1; exit }')\n")
    options = ("--script", str(script), "--scale", "0.25", "--batches", "9")
    assert run(["drill", write_drill(runtime, FLAKY_CAUSES, FLAKY), *options]) == 3
    assert "not scored: the application fails by itself" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("ending", "problem"),
    [("sys.exit('no licence')", "worker has exited"), pytest.param("1 / 0", "worker exits", marks=pytest.mark.slow)],
)
def test_program_that_exits_without_any_fault_is_named(runtime, monkeypatch, capsys, ending, problem):
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    assert run(["drill", write_drill(runtime, FLAKY_CAUSES, FLAKY + WORKER % ending), "--script", os.devnull]) == 2
    assert problem in capsys.readouterr().err


def test_saved_causes_are_proven(runtime, monkeypatch, capsys):
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(runtime))
    path = runtime / "shop.toml"
    path.write_text(Path(SHOP).read_text().replace("{dir}", str(Path(SHOP).parent)))
    assert run(["drill", str(path), "--save-causes"]) == 0
    output = capsys.readouterr().out
    assert "Saved 7 causes" in output
    assert "Left out bad_setting, because no program gets the address" in output
    assert run(["drill", str(path), "--save-causes"]) == 2
    assert run(["validate", str(path), "--cause", "dead_program"]) == 0
    assert "✓ dead_program: NoResponses paged; the repair works" in capsys.readouterr().out


@needs("tmux")
def test_drill_that_is_killed_while_it_prepares_leaves_nothing(runtime):
    with closing(Terminal(runtime, 80, 24)) as terminal:
        terminal.start("drill", SHOP, XDG_STATE_HOME=str(runtime / "state"))
        terminal.until("choosing an outage", within_s=BATCHES_DEADLINE_S)
        with closing(ProcessWatcher(descendants(terminal.shell))) as family:
            os.kill(parent_of(terminal.supervisor()), signal.SIGKILL)
            assert family.still_there() == []
        assert os.listdir(runtime / "faultline") == []
