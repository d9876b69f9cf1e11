"""The stories of applications that use a real Redis or PostgreSQL."""

import pytest
from msgspec.structs import replace

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.search.shrink import shrink
from tests.cluster.user_systems.sim.servers.rig import open_sweep
from tests.cluster.user_systems.sim.servers.test_applications import run_story
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native"), needs("redis-server"), needs("redis-cli")]


def shell_table(table, script, keys=""):
    """Return a table whose script calls Redis as `r`. A check fails at once, unless `keys` has a `within`."""
    if table.startswith("check.") and "within" not in keys:
        keys += "\nwithin = '0s'"
    return f"[{table}]\ncommand = ['sh', '-c', '''alias r='redis-cli -u {{redis.url}}'\n{script}''']\n{keys}\n"


def write_queue(path, work):
    orders = "for n in $(seq 101 108); do sleep 0.5; r SADD accepted J$n; r RPUSH jobs J$n; done"
    path.write_text(
        REDIS
        + shell_table("server.worker", f"while sleep 0.05; do {work}; done", "depends_on = ['redis']")
        + shell_table("server.shop", orders, "driver = true")
        + shell_table("check.done", "r SDIFF accepted done | sort -r")
    )


REDIS = "[server.redis]\npreset = 'redis'\n"
TAKE_JOB = 'job=$(r LPOP jobs) && test "$job" && r SADD done $job'


@pytest.fixture
def path(tmp_path):
    return tmp_path / "app.toml"


def test_lost_response_to_a_lock_is_shown_instead_of_a_later_crash(path):
    write_queue(path, f'test "$(r SETNX lock 1)" = 1 || continue; {TAKE_JOB}; r DEL lock')
    story = run_story(path, "at 0.7 lose-response worker after SETNX", "at 4 crash worker for 300ms", for_s=5)
    assert [line.text.partition(", and")[0] for line in story.lines] == [
        "worker to redis: SETNX lock 1 → 1",
        "the response to worker is lost",
        "worker to redis: SETNX lock 1 → 0",
        "shop to redis: SADD accepted J108 → 1",
        "shop to redis: RPUSH jobs J108 → 7",
        "the check done fails",
    ]
    assert "exit" not in story.remark  # that of the shop is normal


def test_pause_that_only_fills_the_queue_is_shrunk_away(path):
    write_queue(path, TAKE_JOB)
    pause, loss = "at 0.2 pause n2 for 1100ms", 'at 1.25 lose-response n2 after "LPOP jobs"'
    with open_sweep(path, for_s=5, faults="none") as (launcher, plan):
        setup = choose_setup(plan, 0)
        assert not run_program(launcher, replace(setup, faults=(loss,))).findings
        failing = run_program(launcher, replace(setup, faults=(pause, loss)))
        best = shrink(launcher, failing, ("done", ""), lambda _: None).best
    assert best.setup.faults == ('at 0.2 lose-response n2 after "LPOP jobs returns data"',)


def test_lost_update_without_a_fault_shows_both_updates(path):
    work = "sleep 0.{index}; for _ in 1 2 3; do n=$(r GET total); sleep 0.3; r SET total $((n + 1)); done"
    path.write_text(
        REDIS
        + shell_table("server.worker", work, "count = 2\ndriver = true")
        + shell_table("check.total", "test $(r GET total) = 6 || echo the sum is too low", "precheck = false")
    )
    assert [line.text for line in run_story(path).lines[:-1]] == [
        "worker1 to redis: GET total → nil",
        "worker2 to redis: GET total → nil",
        "worker1 to redis: SET total 1 → OK",
        "worker2 to redis: SET total 1 → OK",
    ]


@needs("postgres")
def test_write_that_is_rolled_back_to_a_savepoint_is_not_called_committed(path):
    statements = [
        "CREATE TABLE sales (id text); CREATE TABLE mails (id text)",
        *("BEGIN", "SAVEPOINT s", "INSERT INTO sales VALUES ('S17')", "ROLLBACK TO s"),
        *("INSERT INTO mails VALUES ('S17')", "COMMIT WORK"),
    ]
    command = ["psql", "-X", "{db.url}", *(f"--command={each}" for each in statements)]
    path.write_text(
        f"[server.db]\npreset = 'postgres'\n[server.shop]\ndriver = true\ncommand = {command}\n"
        "[check.sold]\nprecheck = false\nwithin = '0s'\n"
        "command = ['psql', '-XAt', '{db.url}', '-c', 'TABLE mails EXCEPT TABLE sales']\n"
    )
    assert [line.text for line in run_story(path).lines[:-1]] == [
        "shop to db: INSERT INTO sales VALUES ('S17') → INSERT 0 1, rolled back",
        "shop to db: INSERT INTO mails VALUES ('S17') → INSERT 0 1, then committed",
    ]
