"""Repairs of a real Redis are scored by their outcome, and `validate` catches planted mistakes in a cause."""

import json
import re

import pytest

from scenarios.drill.engine.host_load import LoadProbes
from scenarios.drill.report.debrief.repairs import find_suspects
from scenarios.drill.report.postmortem import render_postmortem
from scenarios.drill.saved.saved_drill import read, write
from scenarios.drill.scoring.rules import servers
from scenarios.drill.scoring.score import Reason
from scenarios.drill.scoring.scorer import score_drill
from scenarios.drill.servers import proof
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.outcome import inspection, trial
from tests.e2e.cli_process import faultline
from tests.programs import needs
from tests.released.json_keys import assert_keeps_keys
from tests.scenarios.drill.servers.files import CAUSES, SERVERS, UNBLOCK, write_drill
from tests.scenarios.drill.servers.responder import Responder

pytestmark = [
    pytest.mark.processes,
    pytest.mark.exhaustive,
    pytest.mark.timeout(300),
    needs("redis-server", "redis-cli"),
]


@pytest.mark.smoke
async def test_lost_writes_are_counted_and_cap_the_score(tmp_path):
    drill = load_server_drill(write_drill(tmp_path), 1)
    responder = Responder(drill, scale=0.1)
    # No write succeeds before this command, so the application's log lists exactly the orders that it deletes.
    flush = "grep -cE 'write (ok|slow)' logs/app.log; "
    flush += r"printf 'config set min-replicas-to-write 0\r\nflushall\r\n' | redis-cli --pipe"
    saved = await responder.run([flush, "redis-cli config rewrite"])
    written = int(next(text for text in responder.events if text.startswith("| "))[2:])
    (loss,) = saved.log.servers.losses
    assert (loss.count, saved.score.total, saved.score.recovered, saved.succeeded) == (written, 40, True, False)
    assert find_suspects(saved.log, loss)[0].action.argument == flush
    assert sum(outage.failed for outage in saved.log.servers.outages) == sum(b.violations for b in saved.log.batches)
    write(tmp_path / "saved.json", saved)
    loaded = read(tmp_path / "saved.json")
    assert (loaded.format, score_drill(loaded.log)) == (12, saved.score)
    assert f"{written} acknowledged writes lost after" in render_postmortem(loaded, loaded.spec)


async def test_outage_that_the_responder_adds_costs_points_and_is_named(tmp_path, monkeypatch):
    monkeypatch.setattr(servers, "FREE_DOWNTIME_S", 0)
    outage = "stop cache; until [ $(grep -c 'read failed' logs/app.log) -ge 30 ]; do sleep 0.5; done; start cache"
    responder = Responder(load_server_drill(write_drill(tmp_path), 1), scale=0.1)
    saved = await responder.run([outage, UNBLOCK, "redis-cli config rewrite"])
    assert saved.log.servers.added_outages[0].command == outage
    assert Reason.ADDED_IMPACT in [deduction.code for deduction in saved.score.deductions]
    assert "requests failed after “stop cache" in render_postmortem(saved, saved.spec)


RECURRING = f"""
releases = [{{ version = "1.0", notes = "first" }}, {{ version = "1.1", notes = "new logo" }}]
settings.list = "echo cache has $(redis-cli config get hz)"
shell.command.redis-cli = 'PATH=$SYSTEM_PATH exec redis-cli -p {{cache.client}} "$@"'

[cause.rollout]
diagnosis = "A rollout requires a replica"
inject = "redis-cli config set min-replicas-to-write 1"
trial = {{ trigger = "the next rollout", script = "[ -e fixed ] || redis-cli config set min-replicas-to-write 1" }}
relevant = []
repair = ["touch fixed", "{UNBLOCK}"]
detail = ["cache"]
"""


async def test_careless_mitigation_fails_its_trial_and_pays_for_what_it_leaves_changed(tmp_path, monkeypatch):
    monkeypatch.setattr(trial, "RECOVERY_TIMEOUT_S", 0)
    monkeypatch.setattr(trial, "LoadProbes", lambda *probes: LoadProbes())  # an idle host
    commands = [f"app rollback; app set retries 2 pool 9; app reset pool; redis-cli config set hz 20; {UNBLOCK}"]
    saved = await Responder(load_server_drill(write_drill(tmp_path, RECURRING), 1), scale=0.1).run(commands)
    outcome = saved.log.servers
    assert (outcome.trial.verdict, outcome.is_cause_gone, saved.score.recovered) == ("failed", False, True)
    assert outcome.outages[-1].ended_s <= saved.log.batches[-1].ended_s, "the trial's failures are not the trainee's"
    assert [(leftover.text, leftover.is_charged) for leftover in outcome.leftovers] == [
        ("app 1.1 was innocent, and is still rolled back", True),
        ("app still has retries 2 (was 0), unrelated to the cause", True),
        ("cache has hz 20", False),
    ]
    postmortem = render_postmortem(saved, saved.spec)
    assert "still present at the end: after the next rollout" in postmortem
    assert "Undo a needless change: app 1.1 was innocent" in postmortem


@pytest.mark.slow
async def test_forged_order_is_both_lost_and_invented(tmp_path):
    orders = """
        [orders]
        random_values = true
        list = "keys=$(redis-cli keys 'order-*'); paste <(printf '%s\\n' $keys) <(redis-cli mget $keys)"
    """
    drill = load_server_drill(write_drill(tmp_path, CAUSES + orders), 1)
    forge = "key=$(grep -Em1 'write (ok|slow)' logs/app.log | grep -o 'order-[0-9]*'); "
    forge += "redis-cli mset $key ${key#order-} order-7 7"
    saved = await Responder(drill, scale=0.1).run([*drill.cause.repair, forge])
    (damage,) = saved.log.servers.inspection.damage
    assert damage.evidence.startswith("2 orders with a key or value that no customer sent")
    assert saved.log.servers.lost_by_trainee == 1


CRASHED = """
[cause.crashed]
diagnosis = "The server crashed"
inject = "crash cache"
check = "redis-cli ping"
repair = ["start cache"]
detail = ["cache"]
"""


@pytest.mark.slow
async def test_stopping_the_repaired_server_again_is_charged(tmp_path):
    def wait_for(count, text):
        lines = f"$(grep -c '{text}' logs/app.log)"
        return f"end=$(({lines} + {count})); until [ {lines} -ge $end ]; do sleep 0.5; done"

    outage = f"stop cache; {wait_for(50, 'write failed')}; start cache"
    responder = Responder(load_server_drill(write_drill(tmp_path, CAUSES + CRASHED), 1, "crashed"), scale=0.2)
    saved = await responder.run(["start cache", wait_for(80, "write ok"), outage])
    added = saved.log.servers.added_outages[-1]
    assert added.command == outage
    assert added.failed >= 50


def test_scripted_mitigation_leaves_the_cause_and_its_result_runs_nothing(tmp_path):
    marker = tmp_path / "marker"
    script = f"""
        at 0 diagnose no_replicas
        at 0 detail cache
        at 1 shell echo "a #b $REDISCLI_AUTH$PGSERVICE" > {marker}  # a comment
        at 2 shell grep REWRITE logs/cache.log
        at 3 shell psql
        at 4 shell wipe cache
        at 5 restart cache
        at 6 shell {UNBLOCK}
    """
    variables = {"XDG_STATE_HOME": str(tmp_path), "REDISCLI_AUTH": "secret", "PGSERVICE": "production"}
    options = ("--servers", write_drill(tmp_path), "--scale", "0.1", "--script", "-", "--json")
    done = faultline(tmp_path, "drill", *options, stdin=script.encode(), within_s=250, **variables)
    result = json.loads(done.stdout)
    assert [action["exit_code"] for action in result["log"]["deeds"][2:]] == [0, 1, 127, 1, 0, 0], done.stderr
    assert_keeps_keys("drill", result)
    source, seed, code = re.search(r"drill --servers (.+) --seed (\d+) --cause (\d\S+) --level 2", done.stderr).groups()
    repeated = Responder(load_server_drill(source, int(seed), code)).plan
    assert (repeated.seed, [*repeated.choice_texts]) == (
        result["log"]["plan"]["seed"],
        result["log"]["plan"]["answers"],
    )
    assert (done.returncode, result["score"]["recovered"], result["log"]["servers"]["losses"]) == (1, True, [])
    assert Reason.CAUSE_REMAINS in [deduction["code"] for deduction in result["score"]["deductions"]]
    assert marker.read_text() == "a #b \n"
    marker.unlink()
    assert UNBLOCK in faultline(tmp_path, "drills", "--postmortem", **variables).stdout
    assert "shop-drill" in json.loads(faultline(tmp_path, "drills", "--json", **variables).stdout)["due"]
    report = " ".join(faultline(tmp_path, "drills", "--score", **variables).stdout.split())
    assert "to find it $ redis-cli config get 'min-*' It is " in report
    assert not marker.exists()


@pytest.mark.parametrize(
    ("correct", "planted", "finding"),
    [
        ('inject = "', 'inject = "exit 7; ', "inject failed: exit 7"),
        pytest.param(
            'check = "', 'check = "exit 0; ', "check succeeds while the cause is present", marks=pytest.mark.slow
        ),
        pytest.param("redis-cli config get 'min-*'", "fault heal", "failed: exit 127", marks=pytest.mark.slow),
        pytest.param(', "redis-cli config rewrite"]', "]", "check still fails", marks=pytest.mark.slow),
        pytest.param('rewrite"]', 'rewrite", "redis-cli flushall"]', "the audit missed", marks=pytest.mark.slow),
        pytest.param(f'["{UNBLOCK}", ', "[", "did not recover", marks=pytest.mark.slow),
        pytest.param('inject = "', 'inject = "exit 0; ', "caused no page", marks=pytest.mark.slow),
    ],
)
async def test_validation_finds_a_planted_mistake(tmp_path, monkeypatch, correct, planted, finding):
    monkeypatch.setattr(proof, "UNREPAIRED_BATCHES", 0)
    monkeypatch.setattr(proof, "BATCH_S", 2.0)
    drill = load_server_drill(write_drill(tmp_path, CAUSES.replace(correct, planted)), 1)
    is_valid, text = await proof.prove_cause(drill, print)
    assert not is_valid
    assert finding in text


WITH_PASSWORDS = """
summary = "Log in with Zqx-server."
roles.cache = "accepts Zqx-server"
other_diagnoses = ["Zqx-server has expired"]
other_changes = ["store Zqx-shell"]
shell.env.BACKUP_PASSWORD = "Zqx-shell"
shell.command.redis-cli = 'PATH=$SYSTEM_PATH exec redis-cli --no-auth-warning -p {cache.client} "$@"'
health.backup = { problem = "Zqx-shell is rejected", check = "test ! -e broken" }

[cause.no_replicas]
diagnosis = "The primary with Zqx-server requires a replica"
releases = [{ version = "2.0", notes = "use Zqx-server" }]
change = "rotate to Zqx-server"
inject = "redis-cli -a Zqx-server config set min-replicas-to-write 1"
check = "redis-cli -a Zqx-server config get min-replicas-to-write | grep -x 0"
diagnostics = [{ command = "echo Zqx-server", notice = "It is Zqx-server.", expect = "Zqx-server" }]
repair = ["redis-cli -a Zqx-server config set min-replicas-to-write 0"]
other_repair = ["REDISCLI_AUTH=Zqx-server redis-cli config set min-replicas-to-write 0"]
wrong_repair = ["redis-cli -a Zqx-server flushall"]
why_wrong = "Zqx-server allows it."
hints = ["Try Zqx-server."]
lesson = "Zqx-server was shared."
detail = ["cache"]
"""
PROTECTED = SERVERS.replace("appendonly yes", "requirepass {password}") + 'password = "Zqx-server"'
PROTECTED = PROTECTED.replace('expect = "PONG"', 'expect = "NOAUTH"')


async def test_drill_shows_and_saves_no_declared_password(tmp_path, monkeypatch):
    monkeypatch.setattr(inspection, "HEALTH_PATIENCE_S", 0)
    drill = load_server_drill(write_drill(tmp_path, WITH_PASSWORDS, PROTECTED), 1)
    responder = Responder(drill, scale=0.1)
    saved = await responder.run([*drill.cause.repair, "touch broken"])
    assert saved.log.servers.is_cause_gone
    assert saved.log.servers.repair == ("redis-cli -a *** config set min-replicas-to-write 0",)
    write(tmp_path / "saved.json", saved)
    changes = [change.text for change in responder.session.servers.changes]
    assert "rotate to ***" in changes
    shown = [(tmp_path / "saved.json").read_text(), render_postmortem(saved, saved.spec), *changes, *responder.events]
    assert re.findall(".{0,40}Zqx", "\n".join(shown)) == []


@pytest.mark.slow
async def test_validation_runs_the_commands_with_their_passwords(tmp_path):
    drill = load_server_drill(write_drill(tmp_path, WITH_PASSWORDS, PROTECTED), 1)
    assert await proof.prove_cause(drill, print) == (True, "HighErrorRate paged; both repairs work")


FLUSHED = """
[cause.flushed]
diagnosis = "A cleanup deleted the first orders"
inject = '''
until redis-cli exists order-1020 | grep -x 1; do sleep 0.2; done
redis-cli del order-1001 order-1002 order-1003
'''
loses_writes_s = 0.01
check = "redis-cli exists order-1001 | grep -x 1"
repair = ["redis-cli set order-1001 1001", "redis-cli mset order-1002 1002 order-1003 1003"]
"""


@pytest.mark.parametrize(
    ("causes", "name", "finding"),
    [
        pytest.param(CAUSES + FLUSHED, "flushed", "the repair works", id="restored", marks=pytest.mark.slow),
        pytest.param(
            CAUSES + FLUSHED.replace(" order-1003 1003", ""),
            "flushed",
            "the repair works",
            id="partly restored, and the rest excused",
        ),
        pytest.param(
            CAUSES + FLUSHED.replace(" order-1003 1003", "") + "needs_all_orders = true",
            "flushed",
            "the audit missed 1 acknowledged write",
            id="partly restored",
            marks=pytest.mark.slow,
        ),
        pytest.param(
            CAUSES.replace('inject = "', 'inject = "redis-cli flushall; '),
            "no_replicas",
            "the repair works",
            id="lost for good",
            marks=pytest.mark.slow,
        ),
    ],
)
async def test_deleted_orders_are_an_incident_unless_the_check_gives_them_up(tmp_path, causes, name, finding):
    _, text = await proof.prove_cause(load_server_drill(write_drill(tmp_path, causes), 1, name), print)
    assert finding in text
