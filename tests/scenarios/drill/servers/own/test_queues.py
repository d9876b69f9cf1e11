"""Which calls of a baseline show a queue, and when a queue grows."""

import pytest

from cluster.telemetry.event_types.requests import RequestRecord
from cluster.user_systems.decoding.redis_commands import describe_command
from cluster.user_systems.decoding.sql import describe_statement
from scenarios.drill.servers.own.calls import Call, Kind, Route
from scenarios.drill.servers.own.queue_meter import Sample, measure_growth_per_s
from scenarios.drill.servers.own.queues import RedisKey, TableRows, find_queues

CUSTOMER_PATH = ("buyer", "web", "store")
TAKE = "UPDATE jobs SET state = 'done' WHERE id = (SELECT id FROM jobs {} ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)"


def build_call(caller, text, shape, **fields):
    record = RequestRecord(1, 1, caller, "store", text, shape, 0, command=text.split()[0].upper(), **fields)
    return Call(Kind(Route(caller, "store"), shape), record, 0, 0, has_response=True)


def redis(caller, line):
    command = describe_command(line.encode().split())
    return build_call(caller, command.text, command.shape, item=command.text.split()[1])


def sql(caller, statement, **fields):
    description, _ = describe_statement(statement)
    return build_call(caller, description.text, description.shape, subject=description.subject, **fields)


def find_sources(*calls):
    return [queue.source for queue in find_queues(calls, CUSTOMER_PATH)]


def find_rows(*takes, fill="INSERT INTO jobs DEFAULT VALUES"):
    """Each of `takes` finds a job twice."""
    return find_sources(sql("web", fill), *(sql("worker", take) for take in takes * 2))


@pytest.mark.parametrize(
    ("fill", "takes", "source"),
    [
        ("LPUSH low 7", ["BRPOP high low 1"], RedisKey("low")),
        ("RPUSH rq:queue:1 7", ["BLMOVE rq:queue:1 rq:started LEFT RIGHT 405"], RedisKey("rq:queue:1")),
        ("ZADD due 5 7", ["ZPOPMIN due"], RedisKey("due")),
        ("ZADD due 5 7", ["ZRANGEBYSCORE due -inf 9", "ZREM due 7"], RedisKey("due")),
        ("XADD events * a 7", ["XREADGROUP GROUP mail w1 COUNT 1 STREAMS events >"], RedisKey("events", "mail")),
        (
            "EVALSHA 5ab432e 2 bull:mail:wait bull:mail:active 7",
            ["BZPOPMIN bull:mail:marker 5", "EVALSHA cae3681 2 bull:mail:active bull:mail:wait"],
            RedisKey("bull:mail:wait"),
        ),
    ],
)
def test_key_that_one_program_fills_and_another_empties_is_a_queue(fill, takes, source):
    assert find_sources(redis("web", fill), *(redis("worker", take) for take in takes)) == [source]
    assert find_sources(*(redis("worker", line) for line in (fill, *takes))) == []


@pytest.mark.parametrize(
    ("fill", "take"),
    [
        pytest.param("LPUSH recent 7", "LRANGE recent 0 9", id="only read"),
        pytest.param("ZADD online 5 ann", "ZREM online ann", id="a set of members"),
        pytest.param("XADD events * a 7", "XREAD STREAMS events $", id="no consumer group"),
        pytest.param("LPUSH done 7", "LMOVE jobs done LEFT RIGHT", id="a destination"),
        pytest.param("EVALSHA 5ab432e 1 rate:limit", "EVALSHA 5ab432e 1 rate:limit", id="a shared script"),
        pytest.param("LPUSH inbox:4711 7", "LPOP inbox:4711", id="another key in each run"),
        pytest.param("LPUSH inbox:ann@example.com 7", "LPOP inbox:ann@example.com", id="personal data"),
    ],
)
def test_other_shared_key_is_no_queue(fill, take):
    assert find_sources(redis("web", fill), redis("worker", take)) == []


@pytest.mark.parametrize(
    ("take", "rows"),
    [
        (TAKE.format("WHERE state = 'new'"), TableRows("jobs", "state = 'new'")),
        (
            TAKE.format("j WHERE j.tries < 5 AND (j.state IN ('new', 'retry') OR j.run_at <= now() - interval '5 s')"),
            TableRows("jobs", "tries < 5 AND (state IN ('new', 'retry') OR run_at <= now() - interval '5 s')"),
        ),
        (
            'SELECT "jobs"."id" FROM app.jobs WHERE "jobs"."done_at" IS NULL LIMIT 5 FOR UPDATE OF jobs SKIP LOCKED',
            TableRows("app.jobs", "done_at IS NULL"),
        ),
        ("delete from jobs where id = (select id from jobs limit 1 for update skip locked)", TableRows("jobs", "true")),
    ],
)
def test_depth_of_a_table_counts_the_rows_that_its_consumer_accepts(take, rows):
    assert find_rows(take) == [rows]


@pytest.mark.parametrize(
    "rest",
    [
        "WHERE run_at <= '2027-01-09 17:41:45'",
        "WHERE run_at <= 1799516505",
        "WHERE owner = 'worker7'",
        "WHERE password = 'sesame'",
        "WHERE kind = 'mail.send'",
        "WHERE pg_try_advisory_lock(id)",
        "WHERE NOT EXISTS (SELECT 1 FROM paused WHERE is_on)",
        "JOIN tenants ON tenant = tenants.id WHERE is_active",
    ],
)
def test_table_is_left_out_if_its_condition_cannot_be_repeated(rest):
    assert find_rows(TAKE.format(rest)) == []


def test_conditions_of_one_consumer_add_up():
    found = find_rows(TAKE.format("WHERE lane = 'fast'"), TAKE.format("WHERE lane = 'slow'"))
    assert found == [TableRows("jobs", "(lane = 'fast') OR (lane = 'slow')")]


def test_cursor_and_reservation_are_no_queues():
    fill = sql("buyer", "INSERT INTO jobs DEFAULT VALUES")
    after = [TAKE.format(f"WHERE id > {number}") for number in (7, 8)]
    polls = [sql("worker", after[0], is_empty=True), *(sql("worker", take) for take in after)]
    assert find_sources(fill, *polls) == []
    assert find_sources(fill, *[sql("web", TAKE.format("WHERE is_free"))] * 2) == []


@pytest.mark.parametrize(
    ("fill", "take", "table", "condition"),
    [
        (
            "SELECT unnest(procrastinate_defer_jobs_v2('{}')) AS id",
            "SELECT id FROM procrastinate_fetch_job_v2(NULL::varchar[], 1)",
            "procrastinate_jobs",
            "status = 'todo' AND (scheduled_at IS NULL OR scheduled_at <= now())",
        ),
        (
            "INSERT INTO pgboss.job_common (name) SELECT 'mail'",
            "WITH next AS ( SELECT j.id FROM pgboss.job_common j WHERE j.name = 'mail' AND j.state < 'active' "
            "AND NOT EXISTS (SELECT 1 FROM pgboss.queue) ) UPDATE pgboss.job_common SET state = 'active'",
            "pgboss.job_common",
            "name = 'mail' AND state < 'active' AND start_after <= now()",
        ),
    ],
)
def test_queue_of_a_library_is_found(fill, take, table, condition):
    assert find_rows(take, fill=fill) == [TableRows(table, condition)]


@pytest.mark.parametrize(
    ("depths", "growth_per_s"),
    [
        pytest.param([7], 0, id="first sample"),
        pytest.param([0, 0, 0, 0, 0, 2, 4, 6, 8, 10, 12], 2, id="consumer stopped"),
        pytest.param([0, 1, 0, 0, 1, 0, 0, 1, 0, 0, 1], 0, id="healthy"),
        pytest.param([6, 8, 0, 2, 4, 6, 0, 2, 4, 6, 8], 0, id="batches"),
        pytest.param([2, 4, 6, 8, 10, 12, 12, 12, 12, 12, 12], 0, id="producer stopped too"),
        pytest.param([2, 4, 6, 8, 10, 12, 14, 16, 18, 15, 12], -3, id="consumer is back"),
        pytest.param([2, 4, 6, 8, 10, 12, 14, 16, 0, 0, 0], 0, id="drained"),
    ],
)
def test_growth_is_a_lasting_change(depths, growth_per_s):
    assert measure_growth_per_s([Sample(*each) for each in enumerate(depths)]) == growth_per_s
