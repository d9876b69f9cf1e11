"""Server drills at the responsive pace, on real servers."""

import pytest

from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.causes_file import read_causes_file
from scenarios.drill.servers.loading.systems import SYSTEMS
from tests.programs import needs
from tests.scenarios.drill.servers import files
from tests.scenarios.drill.servers.responder import Responder
from tests.scenarios.drill.servers.test_shipped import PROGRAMS, list_runs, read_shipped

SEED = 3


def test_only_a_file_that_opts_in_is_responsive(tmp_path):
    path = tmp_path / "team.causes.toml"
    paces = []
    for text in ('extends = "redis"', 'extends = "redis"\npace = "responsive"', files.CAUSES):
        path.write_text(text)
        paces.append(read_causes_file(str(path), SEED).pace)
    assert paces == ["fixed", "responsive", "fixed"]
    assert {read_shipped(system).pace for system in SYSTEMS} == {"responsive"}


@pytest.mark.exhaustive
@pytest.mark.processes
@pytest.mark.timeout(300)
@needs(*PROGRAMS["redis"])
async def test_repair_ends_the_failing_batch_and_starts_a_countdown(tmp_path):
    drill = load_server_drill(files.write_drill(tmp_path), SEED)
    responder = Responder(drill, scale=2, is_responsive=True)
    saved = await responder.run(drill.cause.repair, idle_batches=0)
    assert saved.succeeded, saved.log.servers
    assert len(saved.log.plan.batches) > len(responder.plan.batches)  # for the time that short batches have saved
    assert any(event.startswith("confirming recovery: up to ") for event in responder.events)


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(("system", "cause", "seed"), list_runs(SEED))
async def test_shipped_cause_pages_and_recovers(system, cause, seed):
    drill = load_server_drill(system, seed, cause)
    saved = await Responder(drill, scale=1, is_responsive=True).run(drill.cause.repair, idle_batches=2)
    assert not any(batch.clean for batch in saved.log.valid_affected_batches[:2])
    assert [record.description for record in saved.log.actions if record.exit_code] == []
    assert saved.succeeded, saved.log.servers
    assert saved.score.total >= 90, saved.score.deductions


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    ("system", "cause", "command"),
    [
        pytest.param(system, cause, command, marks=needs(*PROGRAMS[system]), id=cause)
        for system, cause, command in (
            ("postgres", "idle_transaction", ""),
            ("postgres", "paused_replay", ""),
            ("redis", "blocking_keys", "stop catalog pricing; sleep 7; start catalog pricing"),
        )
    ],
)
async def test_repair_that_helps_only_briefly_is_not_confirmed(system, cause, command):
    drill = load_server_drill(system, SEED, cause)
    commands = [command] if command else drill.cause.wrong_repair
    saved = await Responder(drill, scale=1, batches=6, is_responsive=True).run(commands)
    assert saved.log.servers.first_recovery_s is None
    assert not saved.score.recovered


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@needs(*PROGRAMS["redis"])
async def test_equal_response_scores_alike_at_either_pace():
    drill = load_server_drill("redis", SEED, "min_replicas")
    fixed = await Responder(drill, scale=1).run(drill.cause.repair)
    responsive = await Responder(drill, scale=1, is_responsive=True).run(drill.cause.repair)
    assert abs(fixed.score.total - responsive.score.total) <= 5
