"""Answers to a server drill's detail question. The answers are model-written."""

import pytest

from scenarios.drill.model.actions import Verb
from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.scoring.server_detail import find_rival_names, matches_server_detail
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.detail_candidates import list_detail_candidates
from tests.programs import needs
from tests.scenarios.drill.saved_drills import build_drill, with_log
from tests.scenarios.drill.servers.files import CAUSES, SERVERS, write_drill

JOB = ("billing", "data/billing/task.sh")
SERVER = ("db1",)
PRIMARY = ("db1", "primary", "master", "db1 redis.conf", "min-replicas-to-write")
REPLICA = ("db2", "replica", "masterauth")
TAG = ("nofailover", "tags")
PAUSE = ("pause", "maintenance")
CANDIDATES = ((*JOB, *PRIMARY, *REPLICA, *TAG, *PAUSE), ("db1", "db2"), ("billing",), ("reports",))


def matches(answer, details, candidates=CANDIDATES):
    return matches_server_detail(answer, details, "Which server, job or setting is at fault?", candidates)


@pytest.mark.parametrize(
    ("details", "answers"),
    [
        (JOB, ["Billing's export on db1", "billing, not reports", "billing never commits or rolls back"]),
        (JOB, ["reports is blocked by billing", "db1 is full of billing's sessions", "billing; reports waits"]),
        (JOB, ["reports hangs because billing has a lock", "billing, because reports has no lock"]),
        (SERVER, ["DB 1", "db2 is fine, db1 is read-only", "neither billing nor reports: db1", "billing on db1"]),
        (SERVER, ["db2 was only stopped, db1 is corrupt", "data/db1/redis.conf, not db2's"]),
        (PRIMARY, ["MIN_REPLICAS_TO_WRITE=2", "min replicas to write is 2", "db1 wants 2 replicas"]),
        (REPLICA, ["db2 cannot log in to db1", "db2 is not streaming", "wrong master auth", "stale replicas"]),
        (TAG, ["the nofailover tag on db2", "db2's no-failover tag", "after maintenance db2 kept nofailover"]),
        (PAUSE, ["the cluster is paused", "pause: true on db1 and db2"]),
    ],
)
def test_correct_answer_in_ordinary_words_is_accepted(details, answers):
    assert [answer for answer in answers if not matches(answer, details)] == []


@pytest.mark.parametrize(
    ("details", "answers"),
    [
        (JOB, ["", "?", "SERVER", "db1", "reports", "reports, not billing", "billing is blocked by reports"]),
        (JOB, ["it isn't billing", "I don't think it's billing", "billing is fine", "billing, maybe reports"]),
        (JOB, ["billing reports", "the billing job and the reports job", "billing is broken, reports is broken"]),
        (SERVER, ["db11", "db1 or 2", "db1/db2", "db1 billing reports", "db2 lost its data, db1 was stopped"]),
        (("db1", "db2"), ["db1, db2, billing, reports", "db1 or billing"]),
        (("billing", "purge.lua"), ["purge.lua in reports"]),
        (PRIMARY, ["min-replicas-to-write on db2", "primary or replica", "db2's redis.conf"]),
        (TAG, ["the noloadbalance tag", "nofailover pause", "nofailover on db2 or ttl"]),
        (PAUSE, ["not paused", "pause, ttl, loop_wait", "pause loop_wait max_connections"]),
    ],
)
def test_wrong_denied_hedged_or_listed_answer_is_rejected(details, answers):
    assert [answer for answer in answers if matches(answer, details)] == []


@pytest.mark.parametrize(
    ("answer", "names"),
    [
        ("I ruled out billing, it is reports", ["billing", "reports"]),
        ("Reports waits on BILLING", ["billing", "reports"]),
        ("db2 cannot log in to DB 1", ["db1", "db2"]),
        ("billing, not reports", []),
        ("billing on db1", []),
    ],
)
def test_console_asks_about_names_that_compete(answer, names):
    assert find_rival_names(answer, CANDIDATES) == names


def test_server_is_only_context_if_no_cause_has_one_as_its_detail():
    assert matches("etcd has pause: true", PAUSE, (PAUSE, ("etcd",)))
    assert not matches("etcd has pause: true", PAUSE, ((*PAUSE, "etcd"), ("etcd",)))


@pytest.mark.parametrize(("candidates", "is_correct"), [((), False), ((("w1",), ("w1", "w2")), True)])
def test_result_without_candidates_keeps_its_score(candidates, is_correct):
    drill = build_drill("..✖✖✓✓", (16, Verb.DETAIL, "w1, not w2"))
    drill = with_log(drill, servers=ServerOutcome(source="redis", detail_candidates=candidates))
    assert drill.score.is_detail_correct is is_correct


@needs("redis-server")
def test_candidates_are_the_details_of_all_causes_and_the_server_groups(tmp_path):
    other = '[cause.other]\ndiagnosis = "x"\ninject = "x"\ncheck = "x"\nrepair = ["x"]\ndetail = ["save"]'
    workers = '[server.worker]\ncount = 2\ncommand = ["sleep", "9"]'
    drill = load_server_drill(write_drill(tmp_path, CAUSES + other, SERVERS + workers), 1)
    assert list_detail_candidates(drill) == (("cache", "save"), ("cache",), ("worker1", "worker2"))
