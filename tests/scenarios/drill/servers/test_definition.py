"""Loading a server drill: its errors, and the choice of the cause."""

import re

import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform import namespaces
from scenarios.drill.launch.factory import load_drill_spec, plan_drill
from scenarios.drill.model.actions import parse_drill_script
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.loading.causes_file import fill_placeholders, read_causes_file
from scenarios.drill.servers.planning import build_spec
from tests.namespaces import needs_namespaces
from tests.programs import needs
from tests.scenarios.drill.servers.files import CAUSES, SERVERS, write_drill

pytestmark = pytest.mark.exhaustive


@pytest.mark.parametrize(
    ("correct", "planted", "message"),
    [
        ("hide =", "hidde =", "hidde"),
        ('"CONFIG REWRITE"', '"("', "cause.no_replicas.hide: invalid regular expression"),
        ("requires {count}", "requires {cuont}", "diagnosis: unknown placeholder {cuont}"),
        ("vary.count", 'vary."count a b c"', "at least one value for each name"),
        ("shell.command.redis-cli", 'shell.command."../x"', "not a valid name"),
        ("shell.command.redis-cli", "shell.command.stop", "stop is built in"),
        ("^{count}$", "(", "diagnostics[0].expect: invalid regular expression"),
        ("^{count}$", "", "diagnostics[0].expect: the value is empty"),
        ('"^{count}$"', "1", "diagnostics[0].expect: expected"),
        ("is {count}.", "is {cuont}.", "diagnostics[0].notice: unknown placeholder"),
        ("detail =", "wrong_repair =", "set both"),
        ("vary.count", 'roles.cahce = "x"\nvary.count', "roles.cahce: no such server"),
        ("detail =", "waives =", "waives: no [health] table is named"),
        ("hide =", 'requires = ["network"]\nhide =', "cause.no_replicas.requires"),
        ("hide =", 'requires = ["private_network"]\nhide =', 'shop.toml does not set network = "private"'),
        ("hide =", 'requires = ["disk_size"]\nhide =', "shop.toml does not set disk_size"),
        ("hide =", 'relevant = ["pol"]\nhide =', "relevant: unknown name"),
        ("hide =", 'trial = {trigger = "x", script = ""}\nhide =', "trial.script: the value is empty"),
        ("check =", "lesson =", "check: the value is empty or missing"),
        ("hide =", "alert =", "alert: no [alert] table is named"),
        ("vary.count", 'alert.HighLatency.probe = "true"\nvary.count', "HighLatency is built in"),
        ("vary.count", 'health.up = {problem = "x", check = " "}\nvary.count', "health.up.check: the value is empty"),
        ("vary.count", 'failover = {script = "", replication_delay_s = 60}\nvary.count', "expected 0 to 10"),
    ],
)
def test_invalid_causes_file_names_the_key(tmp_path, correct, planted, message):
    with pytest.raises(UsageError, match=re.escape(message)):
        load_server_drill(write_drill(tmp_path, CAUSES.replace(correct, planted)), 1)


@pytest.mark.filterwarnings("ignore::FutureWarning")  # only the product may turn it into an error
@pytest.mark.parametrize("key", ["hide", "evidence"])
@pytest.mark.parametrize(
    "pattern", ["a{99999999999999999999}", "[[:digit:]]+", "(?a)(?u)", pytest.param("(" * 5000 + ")" * 5000, id="deep")]
)
def test_unusable_pattern_names_the_key(tmp_path, key, pattern):
    causes = CAUSES.replace('hide = "CONFIG REWRITE"', f'{key} = "{pattern}"')
    with pytest.raises(UsageError, match=f"cause.no_replicas.{key}: invalid regular expression"):
        load_server_drill(write_drill(tmp_path, causes), 1)


def test_pattern_is_checked_again_with_the_values_of_running_servers(tmp_path):
    write_drill(tmp_path, CAUSES.replace("CONFIG REWRITE", "{cache.data}"))
    file = read_causes_file(str(tmp_path / "shop.causes.toml"), 1)
    with pytest.raises(UsageError, match="hide: invalid regular expression"):
        fill_placeholders(file, {"cache.data": "/runs/1)"}, "shop")


@pytest.mark.parametrize("hints", [["{big}" * 20], ["{big}"] * 20], ids=["one string", "many strings"])
def test_expansion_of_vary_is_limited(tmp_path, hints):
    causes = f'vary.big = ["{"x" * 100_000}"]{CAUSES}hints = {hints}'
    with pytest.raises(UsageError, match=r"cause\.no_replicas\.hints: the expanded file exceeds 1,000,000"):
        load_server_drill(write_drill(tmp_path, causes), 1)


def test_running_server_is_refused(tmp_path, refused_port):
    address = f"127.0.0.1:{refused_port}"
    with pytest.raises(UsageError, match="faultline did not start"):
        load_server_drill(write_drill(tmp_path, servers=f'server.cache.address = "{address}"'), 1)
    with pytest.raises(UsageError, match="only on servers that faultline starts"):
        load_server_drill(address, 1)


def test_missing_program_says_what_to_install(tmp_path):
    with pytest.raises(EnvironmentFailed, match=r"^shop-drill needs shopctl; to install it: brew install shop$"):
        load_server_drill(write_drill(tmp_path, f'shell.programs.shopctl = "brew install shop"\n{CAUSES}'), 1)


@needs("redis-server", "redis-cli")
def test_released_seed_keeps_its_cause_and_its_menu():
    plans = [plan_drill(build_spec(load_server_drill("Redis", seed)), seed, 2) for seed in range(4)]
    assert [plan.cause for plan in plans] == ["failing_snapshot", "maxmemory", "min_replicas", "blocking_keys"]
    assert [plan.choices[1].id for plan in plans] == [
        "sentinel_address",
        "other-2",
        "failing_snapshot",
        "failing_snapshot",
    ]


@needs("redis-server")
@needs_namespaces
def test_seed_keeps_its_cause_unless_it_draws_one_with_requirements(tmp_path, monkeypatch):
    def draw(causes):
        path = write_drill(tmp_path, causes, f'network = "private"\n{SERVERS}')
        return [load_server_drill(path, seed).cause_name for seed in range(20)]

    table = '[cause.{}]\ndiagnosis = "x"\ninject = "x"\ncheck = "x"\nrepair = ["x"]\n'
    portable = CAUSES + table.format("other")
    extended = portable + table.format("split") + 'requires = ["private_network"]'
    before = draw(portable)
    assert {new for old, new in zip(before, draw(extended), strict=True) if new != old} == {"split"}
    monkeypatch.setattr(namespaces, "explain_unavailable", lambda: "there are none")
    assert draw(extended) == before


def test_only_a_server_drill_accepts_shell_commands():
    with pytest.raises(UsageError, match="only a drill with --servers"):
        parse_drill_script("at 1 shell true", "script", load_drill_spec("stale-lock-holder", 1), ())
