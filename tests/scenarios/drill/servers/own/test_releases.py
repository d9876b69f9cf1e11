"""The releases of a team's own programs: which causes are generated, what `app` does, and what it shows."""

from collections import Counter
from types import SimpleNamespace

import pytest

from cluster.core.errors import UsageError
from cluster.server_file.model import Server
from cluster.telemetry.control import SetRelease
from scenarios.drill.servers.changes import plan_changes
from scenarios.drill.servers.definition import load_server_drill, write_causes
from scenarios.drill.servers.loading.model import Setup
from scenarios.drill.servers.own.app_command import run_app_command
from scenarios.drill.servers.own.deployments import ProgramDeployment, describe_simulation
from scenarios.drill.servers.releases import Release
from scenarios.drill.servers.shell.variables import mask_app_arguments
from tests.programs import needs
from tests.scenarios.drill.servers.own.applications import INSERT, ORDER, STORE, build_baseline

needs_presets = needs("postgres", "redis-server", "redis-cli")

SECRETS = ("Zq81-hunter", "k9f2Lm0x", "0123456789abcdef0123", "opensesame", "Tt7-declared")
ENV = {
    "DATABASE_URL": "postgresql://app:Zq81-hunter@127.0.0.1:7001/shop",
    "HOOK": "http://127.0.0.1:7001/shop?token=k9f2Lm0x",
    "SENTRY_DSN": "http://0123456789abcdef0123@127.0.0.1:7001/shop",
    "API_KEY": "opensesame 7001/shop",
    "PARTNER": "Tt7-declared on 7001/shop",
}
HARMLESS = Release(program="web", version="b2", notes="tracing", settings={"TRACE": "5"})
WRONG = Release(program="web", version="c3", notes="move", replace=dict.fromkeys(ENV, ("7001/shop", "7001/shop_v2")))
CRASHING = Release(program="worker", version="d4", notes="limits", crashes="no module")


class Programs:
    def __init__(self, *releases):
        web = [Server(node=f"n{n}", name=f"web{n}", group="web", command=(), env=ENV | {"ID": str(n)}) for n in (1, 2)]
        worker = [Server(node="n3", name="worker", group="worker", command=())]
        self.deployments = {
            servers[0].group: ProgramDeployment(servers, (), [HARMLESS], ["Tt7-declared"]) for servers in (web, worker)
        }
        for release in releases:
            self.deployments[release.program].deploy(release)

    def app(self, line):
        return run_app_command(self.deployments, line.split())

    def list_behaviors(self, name):
        return self.deployments[name].list_behaviors()


def test_harmless_release_shows_but_changes_nothing():
    programs = Programs(HARMLESS)
    assert programs.app("diff web") == "web b2: tracing\n  - TRACE not set here\n  + TRACE 5"
    assert programs.list_behaviors("web") == [SetRelease("n1"), SetRelease("n2")]


def test_defect_lasts_through_a_later_release_until_its_own_is_rolled_back():
    programs = Programs(WRONG, HARMLESS)
    programs.app("rollback web")
    assert [each.env["HOOK"] for each in programs.list_behaviors("web")] == [ENV["HOOK"].replace("shop", "shop_v2")] * 2
    assert "ID" not in programs.list_behaviors("web")[1].env
    programs.app("deploy web b2")
    assert programs.app("rollback web c3^").startswith("web: deployed 1.0 in place of b2")
    assert programs.list_behaviors("web") == [SetRelease("n1"), SetRelease("n2")]


@pytest.mark.parametrize("line", ["rollback worker", "worker rollback", "Rollback Worker 1.0", "rollback D4^"])
def test_spellings_of_a_rollback(line):
    programs = Programs(CRASHING)
    assert programs.list_behaviors("worker")[0].stand_in[-1] == "no module"
    programs.app(line)
    assert programs.list_behaviors("worker") == [SetRelease("n3")]


@pytest.mark.parametrize("line", ["set worker URL http://a/B?c=D", "set worker URL=http://a/B?c=D"])
def test_set_keeps_the_value_as_typed(line):
    programs = Programs()
    programs.app(line)
    assert programs.list_behaviors("worker") == [SetRelease("n3", {"URL": "http://a/B?c=D"})]


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("rollback", "name the program, as in `app rollback NAME`; choose from web, worker"),
        ("rollback wbe", "did you mean 'web'"),
        ("rollback web d4", "unknown release"),
        ("rollback worker 1.0^", "1.0 is the oldest release"),
        ("set web DATABASE_URL postgresql://app:***@127.0.0.1:7001/shop", "only hides a secret"),
        ("set web DATABASE_URL", "usage: app set NAME VARIABLE VALUE"),
        ("set web", "usage: app set NAME VARIABLE VALUE"),
        ("get web DATABSE_URL", "did you mean 'DATABASE_URL'"),
        ("restart web", "a command of its own: restart NAME"),
        ("scale web 3", "unknown command"),
        ("rolback web", "did you mean 'rollback'"),
        ("rollback web c3^^", "1.0 is the oldest release"),
        ("set API_KEY=opensesame", "expected a program, not .API_KEY.; choose"),
    ],
)
def test_invalid_command_changes_nothing(line, error):
    programs = Programs(WRONG, CRASHING)
    before = programs.app("diff")
    with pytest.raises(UsageError, match=error):
        programs.app(line)
    assert programs.app("diff") == before


def test_rollback_never_goes_forward():
    programs = Programs(WRONG, HARMLESS)
    programs.app("rollback web b2^^")
    with pytest.raises(UsageError, match=r"c3 is newer than the running 1\.0"):
        programs.app("rollback web b2^")


def test_hash_can_be_abbreviated():
    programs = Programs(Release(program="web", version="c101c8", notes="fixes"))
    assert programs.app("rollback c101^").startswith("web: deployed 1.0")


@pytest.mark.parametrize(
    ("typed", "recorded"),
    [
        ("app set web DB_PASSWORD s3cr3t; status", "app set web DB_PASSWORD ***; status"),
        ("app web set A 1 STRIPE_KEY 'a;b' && ls", "app web set A 1 STRIPE_KEY *** && ls"),
        ("app sett web API_TOKEN=two words", "app sett web API_TOKEN=***"),
        ("app set web DSN http://0123456789abcdef0123@h/1", "app set web DSN http://***@h/1"),
        ("app set web HOOK 'http://h/?token=k9f2&a=1'", "app set web HOOK 'http://h/?token=***&a=1'"),
        ("app set web  URL h:$(port db client.proxy)", "app set web  URL h:$(port db client.proxy)"),
        ("app rollback auth c3^", "app rollback auth c3^"),
    ],
)
def test_recorded_command_has_no_secret(typed, recorded):
    assert mask_app_arguments(typed) == recorded


def test_no_command_shows_a_secret():
    programs = Programs(WRONG)
    lines = (
        "diff",
        "diff web c3",
        "status web",
        *(f"get web {name}" for name in ENV),
        "set web API_KEY x1",
        "rollback web",
    )
    output = "\n".join(map(programs.app, lines))
    assert [secret for secret in SECRETS if secret in output] == []
    assert "  + DATABASE_URL postgresql://app:***@127.0.0.1:7001/shop_v2\n" in output


def test_debrief_says_which_effects_were_real():
    assert describe_simulation([CRASHING]) == "your code was not changed: a script that exits ran in place of worker d4"
    assert "so its errors were real" in describe_simulation([WRONG])
    assert describe_simulation([]) == ""


@pytest.fixture
def store(tmp_path):
    path = tmp_path / "app.toml"
    path.write_text(STORE)
    return path


def load(store, seed, cause="", **options):
    return load_server_drill(str(store), seed, cause, setup=Setup(baseline=build_baseline()), **options)


@needs_presets
def test_bare_seed_keeps_its_cause(store):
    causes = ["read_only", "rejected_route", "dead_program", "renamed_table", "rejected_route", "exhausted_sequence"]
    assert [load(store, seed).cause_name for seed in range(6)] == causes  # as in 0.11.0
    assert load(store, 0, family="releases").cause.releases


@needs_presets
def test_bad_deploy_fails_a_request_of_a_server_and_hangs_a_worker(store):
    releases = [load(store, seed, "bad_deploy").cause.releases[0] for seed in range(6)]
    defects = {(each.program, each.fails, bool(each.hangs)) for each in releases}
    assert defects == {("web", "POST /orders", False), ("worker", "", True)}


@needs_presets
def test_saved_setting_has_no_copy_of_the_password(store):
    text = write_causes(str(store), 1, Setup(baseline=build_baseline()))
    assert 'replace.REDIS_URL = ["{queue.client.proxy}", "8"]' in text
    assert "Zq81-hunter" not in text


@needs_presets
def test_cause_that_cannot_apply_is_left_out_with_the_reason(store):
    setup = Setup(baseline=build_baseline(kinds=(ORDER, INSERT)))  # web has its address in an argument
    assert "# bad_setting is left out, because no program gets the address" in write_causes(str(store), 1, setup)
    with pytest.raises(UsageError, match="bad_setting does not apply to this application, because no program gets"):
        load_server_drill(str(store), 1, "bad_setting", setup=setup)


@needs_presets
@pytest.mark.parametrize("name", ["crash_loop", "read_only"])
def test_changes_look_alike_whatever_the_cause(store, name):
    file = load(store, 1, name).file
    newest = Counter()
    for seed in range(300):
        plan = plan_changes(SimpleNamespace(seed=seed, file=file, cause_name=name, cause=file.cause[name]))
        texts = [*plan.earlier, *plan.own, *plan.later]
        deploys = [text for text in texts if any(text == release.change for _, release in file.list_releases())]
        assert (len(texts), len(deploys)) == (6, 3)
        newest[deploys[-1]] += 1
    assert max(newest.values()) < 0.4 * 300


@needs_presets
@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ('program = "db"', r"program: expected a program that is no driver, preset or job \(web, worker\)"),
        ('program = "worker", fails = "GET /"', "fails: server.worker has no `proxied` port"),
        ('program = "worker", replace.REDIS_UR = ["a", "b"]', "replace: server.worker sets no variable"),
        ('program = "web", bad_value = "x"', "bad_value: this key needs the drill's own application"),
    ],
)
def test_release_must_fit_the_server_file(store, keys, error):
    cause = f'releases = [{{ version = "2", notes = "new", {keys} }}]\ndiagnosis = "x"\ncheck = "x"\nrepair = ["x"]'
    store.with_suffix(".causes.toml").write_text(f"[cause.bad]\n{cause}")
    with pytest.raises(UsageError, match=rf"cause\.bad\.releases\[0\]\.{error}"):
        load(store, 1)
