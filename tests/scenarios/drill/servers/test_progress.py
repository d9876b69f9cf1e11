"""The solved causes that `drills` lists, and the cause that a drill without a seed gets."""

import json
from unittest.mock import ANY

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.report.history import save
from scenarios.drill.saved.saved_drill import QUIT
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.causes_file import read_causes_file
from scenarios.drill.servers.loading.files import find_files
from scenarios.drill.servers.planning import build_spec
from scenarios.drill.servers.progress import Progress, list_next_causes, summarize_progress
from tests.programs import needs
from tests.scenarios.drill.saved_drills import GOOD_RESPONSE, build_drill
from tests.scenarios.drill.servers.files import CAUSES, write_drill
from tests.scenarios.drill.servers.test_choice import plan
from tui.cli.drill import drills
from tui.cli.drill.server_choice import choose_server_drill
from tui.cli.user_paths import drills_home

pytestmark = pytest.mark.exhaustive

REDIS_CAUSES = list(read_causes_file(find_files("redis")[1], 0).cause)


def build(cause, *, is_solved=True, total=90, source="Redis"):
    drill = build_drill("..✖✖✓✓", *GOOD_RESPONSE)
    plan = replace(drill.log.plan, slug="redis-drill", cause=cause)
    log = replace(drill.log, plan=plan, servers=ServerOutcome(source=source, is_cause_gone=is_solved))
    return replace(drill, log=log, score=replace(drill.score, total=total))


@pytest.fixture
def save_history(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def save_all(*history):
        for at_s, drill in enumerate(history):
            save(drills_home(), replace(drill, at_s=at_s))

    return save_all


@pytest.mark.parametrize(
    ("past", "expected"),
    [
        ("", "abcd"),
        ("ABC", "d"),
        ("aBc", "ad"),
        ("abcd", "abc"),
        ("ABcD", "ac"),
        ("ABCDA", "bc"),
        ("aABbC", "bd"),
        ("xA", "bcd"),
    ],
)
def test_next_cause_is_unseen_or_failed(past, expected):
    """Each letter is a drill of that cause, in upper case if it was solved."""
    history = [replace(build(name.lower(), is_solved=name.isupper()), at_s=at_s) for at_s, name in enumerate(past)]
    assert sorted(list_next_causes("abcd", history)) == list(expected)


@needs("redis-server", "redis-cli")
@pytest.mark.parametrize("has_script", [False, True])
def test_code_repeats_the_unseen_cause_and_its_menu(save_history, has_script):
    *seen, unseen = REDIS_CAUSES
    save_history(*map(build, seen))
    drill = choose_server_drill("redis", None, 1, "", has_script=has_script)
    assert (drill.seed, drill.cause_name) == (1, unseen)
    repeated = choose_server_drill("redis", 1, 1, drill.code, has_script=has_script)
    assert (repeated.file, plan(repeated)) == (drill.file, plan(drill))


@needs("redis-server", "redis-cli")
def test_script_and_person_get_the_same_cause_from_a_seed():
    def choose(has_script):
        return [choose_server_drill("redis", seed, seed, "", has_script=has_script).cause_name for seed in range(12)]

    assert choose(has_script=True) == choose(has_script=False)
    assert {*choose(has_script=True)} - {*REDIS_CAUSES[:5]}, "the seeds must reach the later causes too"


@needs("redis-server", "redis-cli")
@pytest.mark.parametrize("seed", [None, 1])
def test_family_outranks_the_history(save_history, seed):
    save_history(build("damaged_aof"))
    assert choose_server_drill("redis", seed, 1, "", "Restore", has_script=False).cause_name == "damaged_aof"


def test_drills_names_only_the_solved_causes(save_history):
    save_history(
        build("maxmemory", total=95),
        build("maxmemory", total=80),
        build("min_replicas", is_solved=False),
        replace(build("replica_auth"), ended=False, stop_reason=QUIT),
    )
    text = CliRunner().invoke(drills.command).stdout
    assert f"redis 1 of {len(REDIS_CAUSES)} maxmemory 95 ? etcd 0 of" in " ".join(text.split())
    assert [name for name in REDIS_CAUSES if name in text] == ["maxmemory"]
    document = json.loads(CliRunner().invoke(drills.command, ["--json"]).stdout)
    progress = document["progress"]["redis"]
    assert (progress["causes"], progress["solved"]) == (len(REDIS_CAUSES), {"maxmemory": 95})


@needs("redis-server")
def test_users_file_is_counted_apart_from_the_shipped_system(tmp_path):
    spec = build_spec(load_server_drill(write_drill(tmp_path, f'other_diagnoses = ["x"]{CAUSES}'), 1))
    progress = summarize_progress([replace(build("no_replicas", source="moved/redis.toml"), spec=spec)])
    assert (progress["redis-drill"], progress["redis"].solved) == (Progress(1, {"no_replicas": 90}, ANY), {})


def test_file_that_extends_a_shipped_drill_counts_only_its_own_causes():
    drill = build("ours", source="team.causes.toml")
    log = replace(drill.log, servers=replace(drill.log.servers, own_causes=("ours", "unseen")))
    assert summarize_progress([replace(drill, log=log)])["redis-drill"] == Progress(2, {"ours": 90}, ANY)
