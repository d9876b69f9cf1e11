"""Which changes are left at the end of a server drill, and which of them cost points."""

from types import SimpleNamespace

import pytest

from scenarios.drill.servers.orders.deployment import OrderDeployment
from scenarios.drill.servers.outcome import leftovers
from scenarios.drill.servers.releases import Release
from scenarios.drill.servers.shell.app_command import run_app_command

REVERTED = "reverted"


def build_drill(relevant=None, baseline=None, other_releases=()):
    file = SimpleNamespace(other_releases=other_releases)
    cause = SimpleNamespace(relevant=relevant, releases=[Release(version=version, notes="") for version in "34"])
    return SimpleNamespace(baseline=baseline, cause=cause, file=file)


@pytest.fixture
def find(monkeypatch):
    """Run the trainee's `app` commands after a cause that deploys 3 and 4, and sets the pool to 1."""
    monkeypatch.setattr(leftovers, "find_running_leader", lambda view: view.primary)

    def run(commands, relevant, primary="n1", down=(), *, was_disturbed=False, harmless=()):
        servers = [SimpleNamespace(node=f"n{number}", name=f"db{number}") for number in (1, 2)]
        nodes = {server.node: SimpleNamespace(process="up") for server in servers}
        view = SimpleNamespace(lab=SimpleNamespace(servers=servers), nodes=nodes, primary="n1")
        deployment = OrderDeployment([Release(version=version, notes="") for version in "12"])
        drill = build_drill(relevant, other_releases=[Release(version=version, notes="") for version in harmless])
        finder = leftovers.LeftoverFinder(SimpleNamespace(view=view), [deployment], drill)
        with deployment.excuse_changes():
            deployment.deploy(Release(version="3", notes="", settings={"retries": "3"}))
            deployment.deploy(Release(version="4", notes=""))
            deployment.override({"pool": 1})
        for command in commands:
            run_app_command(SimpleNamespace(deployment=deployment), command.split())
        view.primary = primary
        for node in down:
            nodes[node].process = "down"
        left, reverted = finder.find((), was_disturbed=was_disturbed)
        return {each.text: each.is_charged for each in left} | dict.fromkeys(reverted, REVERTED)

    return run


@pytest.mark.parametrize(
    ("commands", "relevant", "expected"),
    [
        ([], [], {}),
        pytest.param(["rollback", "deploy 4", "set retries 5", "set retries 3", "reset pool"], [], {}, id="undone"),
        (["rollback"], [], {"app 4 was innocent, and is still rolled back": True}),
        pytest.param(["deploy 2"], ["3"], {"app 3 and 4 are rolled back": REVERTED}, id="4 has to go with 3"),
        (
            ["deploy 1"],
            ["3"],
            {"app 2 was innocent, and is still rolled back": True, "app 3 and 4 are rolled back": REVERTED},
        ),
        (
            ["set pool 8 retries 1"],
            ["pool"],
            {"app still has retries 1 (was 3), unrelated to the cause": True, "app has pool 8 (was 1)": False},
        ),
        pytest.param(
            ["rollback", "set pool 8"],
            None,
            {"app 4 is rolled back": REVERTED, "app has pool 8 (was 1)": False},
            id="the file has not opted in",
        ),
        pytest.param(["deploy 1"], None, {"app 2, 3 and 4 are rolled back": False}, id="2 is not the incident's"),
        pytest.param(["set retries 0"], ["retries"], {"app has retries 0 (was 3)": REVERTED}, id="the earlier value"),
    ],
)
def test_application_is_charged_only_for_irrelevant_changes_that_remain(find, commands, relevant, expected):
    assert find(commands, relevant) == expected


@pytest.mark.parametrize(
    ("command", "charged"),
    [("rollback", ["app 4 was innocent, and is still rolled back"]), ("rollback 3^", []), ("set pool 8", [])],
)
def test_harmless_release_is_charged_without_a_relevant_list(find, command, charged):
    found = find([command], None, harmless="24")
    assert [text for text, is_charged in found.items() if is_charged is True] == charged


@pytest.mark.parametrize(
    ("relevant", "was_disturbed", "is_charged"),
    [([], False, True), (["primary"], False, False), (None, False, False), ([], True, False)],
)
def test_moved_primary_is_charged_only_if_the_trainee_moved_it_without_need(find, relevant, was_disturbed, is_charged):
    found = find([], relevant, "n2", ["n1"], was_disturbed=was_disturbed)
    assert found.pop("db1 is still stopped") is False
    assert list(found.values()) == [is_charged]


def test_program_of_an_application_that_died_by_itself_is_no_change(monkeypatch):
    monkeypatch.setattr(leftovers, "find_running_leader", lambda view: None)
    nodes = {name: SimpleNamespace(process="up") for name in ("worker", "reports")}
    servers = [SimpleNamespace(name=name, node=name) for name in nodes]
    view = SimpleNamespace(lab=SimpleNamespace(servers=servers), nodes=nodes, faults={})
    finder = leftovers.LeftoverFinder(SimpleNamespace(view=view), [], build_drill(baseline="measured"))
    nodes["worker"].process = nodes["reports"].process = "down"
    view.faults[1] = SimpleNamespace(fault=SimpleNamespace(kind="stop", targets=("reports",)))
    assert [each.text for each in finder.find((), was_disturbed=False).left] == ["reports is still stopped"]
