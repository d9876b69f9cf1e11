"""The causes that are generated for an application, and the files that cannot have a drill."""

import re

import pytest

from cluster.core.errors import UsageError
from scenarios.drill.servers.definition import build_survey_lab, load_server_drill, write_causes
from scenarios.drill.servers.loading.model import Setup
from scenarios.drill.servers.own.calls import Call, Kind, Route
from scenarios.drill.servers.own.preparation import _describe_hang, _judge_requests
from scenarios.drill.servers.planning import build_spec
from scenarios.drill.trainee.shell_effects import is_read_only
from tests.programs import needs
from tests.scenarios.drill.servers.files import write_drill
from tests.scenarios.drill.servers.own.applications import ORDER, STORE, build_baseline, build_call, build_record
from tui.cli import run

pytestmark = needs("postgres", "redis-server", "redis-cli")


@pytest.fixture
def store(tmp_path):
    path = tmp_path / "store" / "app.toml"
    path.parent.mkdir()
    path.write_text(STORE)
    return path


def test_stack_with_both_databases_gets_every_kind_of_cause(store):
    drill = load_server_drill(str(store), 1, is_new_seed=True, setup=Setup(baseline=build_baseline()))
    assert (drill.slug, len(drill.file.cause), list(drill.file.jobs)) == ("store-drill", 18, ["reports"])
    assert drill.file.shell.env["PGDATABASE"] == "store"
    assert drill.file.cause["table_lock"].detail == ("reports", "orders")  # not the worker's table
    assert len({cause.diagnosis for cause in drill.file.cause.values()}) == 18
    for cause in drill.file.cause.values():
        assert all(is_read_only(each.command) for each in cause.diagnostics), cause.diagnosis
    calls = {component.name: component.calls for component in build_spec(drill).drill.service.components}
    assert list(calls)[:2] == ["buyer", "web"]
    assert (calls["buyer"], calls["worker"]) == (("web",), ("db", "queue"))


def test_seed_gives_the_same_drill_and_the_saved_file_is_that_drill(store):
    setup = Setup(baseline=build_baseline())
    generated = [load_server_drill(str(store), seed, setup=setup) for seed in (5, 5, *range(6, 12))]
    assert (generated[0].file, generated[0].cause_name) == (generated[1].file, generated[1].cause_name)
    assert len({drill.cause_name for drill in generated}) > 2
    whole = load_server_drill(str(store), 5, is_new_seed=True, setup=setup)
    store.with_suffix(".causes.toml").write_text(write_causes(str(store), 5, setup))
    assert load_server_drill(str(store), 5, setup=setup).file == whole.file


def test_causes_concern_only_what_the_baseline_has_used(store):
    odd = Kind(Route("web", "db"), "INSERT O'Neil")
    text = write_causes(str(store), 1, Setup(baseline=build_baseline(kinds=(ORDER, odd))))
    families = re.findall(r'family = "(\w+)"', text)
    assert (families.count("postgres"), families.count("redis")) == (2, 0)
    assert "Neil" not in text
    assert "worker" not in text[text.index("other_releases") :]


@pytest.mark.parametrize(
    ("old", "new", "remedy"),
    [
        ("driver = true", "", "needs customers; add a .server.NAME. with driver = true"),
        ("driver = true", "suite = true", "server.buyer: this driver runs only once"),
        ("driver = true", 'driver = true\non_exit = "finish"', "make it an endless loop"),
        ('preset = "redis"', 'address = "127.0.0.1:1"', "server.queue.address: a drill damages its servers"),
        ("server.worker", "server.requests", "a log of the drill has this name"),
    ],
)
def test_unsuitable_file_is_refused_before_anything_starts(store, old, new, remedy):
    store.write_text(STORE.replace(old, new))
    with pytest.raises(UsageError, match=remedy):
        build_survey_lab(str(store), Setup())


def test_key_that_needs_the_orders_is_refused(store):
    causes = '[cause.loss]\ndiagnosis = "x"\ninject = "x"\ncheck = "x"\nrepair = ["x"]\nneeds_all_orders = true'
    store.with_suffix(".causes.toml").write_text(causes)
    with pytest.raises(UsageError, match=r"cause\.loss\.needs_all_orders: this key needs the drill's own application"):
        build_survey_lab(str(store), Setup())


@pytest.mark.parametrize(
    ("errors", "problem"),
    [
        ([""] * 20, ""),
        ([""] * 15 + ["404 Not Found"] * 5, ""),
        (
            [""] * 15 + ["500 Oops"] * 5,
            "5 of the drivers' 20 requests fail without any fault, such as POST /orders: 500",
        ),
        (["401 Unauthorized"] * 20, "20 of the drivers' 20 requests fail"),
        ([""] * 3, "the drivers sent only 3 requests"),
        ([], "no driver has had a response"),
    ],
)
def test_application_must_work_without_faults(errors, problem):
    found = _judge_requests([build_call(ORDER, 1, error=error) for error in errors])
    assert (bool(found), found[: len(problem)]) == (bool(problem), problem)


def test_too_few_requests_are_blamed_on_slow_responses():
    found = _judge_requests([build_call(ORDER, 2.1 * number, latency_s=2) for number in range(9)])
    assert "a response takes 2.0 s on average (the slowest: buyer → web, POST /orders)" in found
    assert "run more drivers, such as with `count` in [server.buyer]" in found


def test_generated_causes_leave_the_severity_to_the_measurements(store):
    drill = load_server_drill(str(store), 1, is_new_seed=True, setup=Setup(baseline=build_baseline()))
    assert {cause.severity for cause in drill.file.cause.values()} == {"measured"}
    assert build_spec(drill).drill.severity is None


def test_cause_of_an_application_that_states_no_severity_has_a_measured_one(tmp_path):
    causes = 'customers = "drivers"\ncause.dead = { diagnosis = "Dead", inject = ":", check = ":", repair = [":"] }'
    servers = '[server.buyer]\ndriver = true\ncommand = ["true"]\n[server.web]\ncommand = ["true"]'
    drill = load_server_drill(write_drill(tmp_path, causes, servers), 1, setup=Setup(baseline=build_baseline()))
    assert build_spec(drill).drill.severity is None


def test_application_must_not_turn_to_a_redirect_without_faults():
    results = ["201 Created"] * 10 + ["302 Found"] * 10
    records = [build_record(ORDER, 1, 2, result, is_error=False) for result in results]
    found = _judge_requests([Call(ORDER, record, 1, 2, has_response=True) for record in records])
    assert "`POST /orders` worked at first, but its last 10 requests were redirected (302 Found)" in found


@pytest.mark.parametrize(
    ("answered_s", "problem"),
    [(1, "web hangs without any fault (POST /orders: no response within 4 s); fix that first"), (3, "")],
    ids=["the last request", "a long poll"],
)
def test_request_that_hangs_without_faults_is_named(answered_s, problem):
    hung = build_call(ORDER, 2, error="no response within 4 s")
    assert _describe_hang([hung], [build_call(ORDER, answered_s)]) == problem


def test_successful_request_is_no_evidence(store):
    drill = load_server_drill(str(store), 1, is_new_seed=True, setup=Setup(baseline=build_baseline()))
    lines = [f"{route} ok: POST /orders: 9 ms" for route in drill.baseline.routes]
    for cause in drill.file.cause.values():
        assert not any(cause.app_evidence and re.search(cause.app_evidence, line) for line in lines), cause.diagnosis


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (("postgres", "--save-causes"), "needs your own application's file"),
        (("app.toml", "--param", "token=***"), "token is masked"),
        (("double-refund", "--param", "a=1"), "without a server file cannot be combined with --param"),
    ],
)
def test_option_that_cannot_apply_is_rejected(arguments, error, capsys):
    assert run(["drill", *arguments]) == 2
    assert error in " ".join(capsys.readouterr().err.split())
