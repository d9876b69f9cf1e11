"""The cause and the menu that a seed, a code or a family selects."""

import hashlib
from pathlib import Path

import msgspec
import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.drill.servers import definition
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.detail_candidates import list_detail_candidates
from scenarios.drill.servers.loading.files import find_files
from scenarios.drill.servers.planning import build_spec, plan_server_drill
from tests.programs import needs
from tests.scenarios.drill.servers.files import CAUSES, write_drill

pytestmark = needs("redis-server", "redis-cli")


def plan(drill, level=2):
    return plan_server_drill(build_spec(drill), drill.seed, level, drill=drill)


def build_causes(names, family=""):
    table = '\n[cause.{0}]\nfamily = "{1}"\ndiagnosis = "{0}"\ninject = "x"\ncheck = "x"\nrepair = ["x"]\n'
    return "".join(table.format(name, family) for name in names.split())


@pytest.mark.exhaustive
@needs("postgres")
def test_seeds_keep_the_drills_of_0_7_0(monkeypatch):
    """A failure means that shared seeds change. Append causes, and leave the file's other lists as they are."""
    monkeypatch.setattr(definition, "explain_unavailable", lambda *requirements: "")
    digest = hashlib.sha256()
    for seed in range(70_994, 71_006):
        for cause in ("", "deleted_rows"):
            drill = load_server_drill("postgres", seed, cause)
            menu = plan(drill)
            shown = (menu.choices, drill.cause.change, drill.file.other_changes)
            digest.update(msgspec.json.encode((menu.cause, shown, drill.cause.detail, list_detail_candidates(drill))))
    assert digest.hexdigest()[:16] == "49eb0351f2e2d748"


@pytest.mark.exhaustive
@needs("postgres")
def test_every_cause_is_a_wrong_entry_for_some_new_seed():
    drills = [load_server_drill("postgres", seed, "read_only", is_new_seed=True) for seed in range(16)]
    tables = msgspec.toml.decode(Path(find_files("postgres")[1]).read_text())["cause"]
    assert {choice.id for drill in drills for choice in plan(drill).choices} >= tables.keys()


def test_code_survives_appended_causes_but_not_another_seed(tmp_path):
    causes = CAUSES + build_causes("second third")
    drill = load_server_drill(write_drill(tmp_path, causes), 5, "second", is_new_seed=True)
    path = write_drill(tmp_path, causes + build_causes("fourth"))
    assert plan(load_server_drill(path, 5, drill.code)) == plan(drill)
    with pytest.raises(UsageError, match="needs the --seed"):
        load_server_drill(path, 6, drill.code)


def test_cause_is_drawn_only_if_its_precondition_holds(tmp_path):
    causes = CAUSES + build_causes("met", "tools") + 'precondition = "command -v redis-server"'
    causes += build_causes("unmet", "tools") + 'precondition = "echo looking; echo no such tool; false"'
    path = write_drill(tmp_path, causes)
    assert {load_server_drill(path, seed, family="tools").cause_name for seed in range(6)} == {"met"}
    with pytest.raises(EnvironmentFailed, match="unmet cannot run here: no such tool"):
        load_server_drill(path, 1, "unmet")


def test_menu_offers_the_whole_requested_family(tmp_path):
    causes = CAUSES + build_causes("a1 a2 a3 a4 a5 a6") + build_causes("b1 b2 b3 b4 b5", "network")
    drill = load_server_drill(write_drill(tmp_path, causes), 1, family="network")
    assert sorted(plan(drill, level=1).choice_texts) == ["b1", "b2", "b3", "b4", "b5"]


@pytest.mark.parametrize(
    ("cause", "family", "advice"),
    [
        ("damaged", "", "--family restore"),
        ("", "backup", "choose from restore"),
        ("maxmemory", "restore", "not in the family restore"),
    ],
)
def test_error_names_no_other_cause(cause, family, advice):
    with pytest.raises(UsageError, match=advice) as error:
        load_server_drill("redis", 1, cause, family=family)
    assert {name for name in load_server_drill("redis", 1).file.cause if name in str(error.value)} <= {cause}


@pytest.mark.parametrize(
    "names", [("A.TOML", "A.causes.toml"), ("A.TOML", "A.CAUSES.TOML"), ("a.toml", "a.Causes.toml")]
)
def test_server_file_and_causes_file_find_each_other_in_any_letter_case(tmp_path, names):
    paths = [tmp_path / name for name in names]
    for path in paths:
        path.touch()
    for path in paths:
        found = find_files(str(path))
        assert all(map(Path.samefile, paths, found, strict=True))
