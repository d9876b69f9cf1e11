"""What the `app` command does to the application's requests, on a slow store in virtual time."""

import asyncio
import random
from contextlib import nullcontext
from itertools import pairwise

import pytest

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.telemetry.events import CommandDone
from scenarios.drill.servers.loading.causes_file import CausesFile, read_causes_file
from scenarios.drill.servers.loading.release_checks import find_order_errors
from scenarios.drill.servers.orders import application
from scenarios.drill.servers.orders.application import Application
from scenarios.drill.servers.orders.ledger import Ledger
from scenarios.drill.servers.releases import Release
from scenarios.drill.servers.shell.app_command import run_app_command
from tests.scenarios.drill.servers.files import CAUSES
from tests.scenarios.drill.servers.virtual_time import pass_virtual_time, run_in_virtual_time

pytestmark = pytest.mark.exhaustive

RELEASES = (
    Release(version="1", notes="old"),
    Release(version="2", notes="bug", settings={"backoff": "10ms"}, bad_value="undefined"),
    Release(version="3", notes="innocent"),
)


def now_s():
    return asyncio.get_running_loop().time()


@pytest.fixture(autouse=True)
def _use_virtual_time(monkeypatch):
    monkeypatch.setattr(application, "now_us", lambda: now_s() * SECOND)
    monkeypatch.setattr(random, "uniform", random.Random(1).uniform)


class Shop:
    """An application and its store, in which a write takes `write_s(number of the write)`."""

    def __init__(self, write_s=lambda number: 0.01, releases=(), lock=None):
        self.write_s, self.lock = write_s, lock or nullcontext()
        self.values, self.requests, self.writes = {}, [], []
        self.active = self.most_active = 0
        self.ledger = Ledger()
        self.application = Application(self, self.ledger, now_s, self.requests.append, releases)

    async def execute(self, text):
        verb, key, *value = text.split()
        if verb == "put":
            self.writes.append((key, now_s()))
            duration_s = self.write_s(len(self.writes))
            self.active += 1
            self.most_active = max(self.most_active, self.active)
            async with self.lock:
                await pass_virtual_time(duration_s)
            self.active -= 1
            (self.values[key],) = value
        return CommandDone(now_s() * SECOND, "app", 1, text, True, "", value=self.values.get(key))

    def app(self, line):
        return run_app_command(self.application, line.split())

    def play(self, *lines):
        """Run each command and 20 s of traffic. Return the share of failures in the second half of each period."""

        async def run():
            traffic = asyncio.create_task(self.application.run(random.Random(1)))
            shares = []
            for line in lines:
                self.app(line)
                await pass_virtual_time(20)
                late = [request.has_failed for request in self.requests if request.answered_s > now_s() - 10]
                shares.append(sum(late) / len(late))
            traffic.cancel()
            return shares

        return run_in_virtual_time(run())


def test_pool_limits_the_concurrent_queries_and_queues_the_others():
    shop = Shop(lambda number: 0.3)
    assert shop.play("set pool 1") == [1]
    assert (shop.most_active, shop.application.load.in_use) == (1, 1)
    assert shop.application.load.queued > 5
    assert "no free connection within 1000 ms" in [request.error for request in shop.requests]
    assert Shop(lambda number: 0.3).play("set pool 1", "restart", "reset pool") == [1, 1, 0]


def test_retry_storm_outlasts_one_slow_write_until_the_retries_are_limited():
    shop = Shop(lambda number: 4 if number == 110 else 0.05, lock=asyncio.Lock())
    before, _, later, limited = shop.play("set retries 10 timeout 400ms", "status", "status", "set retries 1")
    assert (before, limited) == (0, 0)
    assert later > 0.5


def test_backoff_doubles_up_to_a_second(monkeypatch):
    monkeypatch.setattr(random, "uniform", max)
    shop = Shop(lambda number: 0.02)
    shop.play("set retries 4 timeout 10ms backoff 200ms")
    sent_s = [at_s for key, at_s in shop.writes if key == "order-1001"]
    assert [round(after - before, 3) for before, after in pairwise(sent_s)] == [0.21, 0.41, 0.81, 1.01]
    assert (shop.requests[0].attempts, shop.ledger.acknowledged) == (5, [])


@pytest.mark.parametrize(("switch", "keys"), [("on", ["order-1001"]), ("off", ["order-1001", "order-1001-2"])])
def test_retry_duplicates_an_order_only_without_idempotency_keys(switch, keys):
    shop = Shop(lambda number: 0.3 if number == 1 else 0.01)
    assert shop.play(f"set retries 1 timeout 100ms idempotency {switch}") == [0]
    assert sorted(key for key, value in shop.values.items() if value == "1001") == keys
    for key in keys:
        del shop.values[key]
        ledger = shop.ledger.copy_present()
        run_in_virtual_time(Application(shop, ledger, now_s, pytest.fail).audit())
        assert ledger.lost_count == (key == keys[-1]), "any one copy is enough"


def test_stopped_application_fails_each_request_once_and_leaks_no_connection():
    shop = Shop(lambda number: 0.3)
    assert shop.play("set pool 1", "stop") == [1, 1]
    orders = sorted(request.order for request in shop.requests if request.operation == "write")
    assert orders == list(range(1001, orders[-1] + 1))
    assert shop.application.load[:3] == (0, 0, 0)
    assert shop.application.find_risk() == "app is stopped"


def test_release_keeps_the_bug_and_the_settings_of_its_predecessor():
    shop = Shop(releases=RELEASES)
    shop.app("set pool 4")
    assert shop.app("get backoff") == "10ms"
    shop.play("status", "rollback", "rollback")
    assert [shop.values[f"order-{order}"] for order in (1050, 1150, 1250)] == ["undefined", "undefined", "1250"]
    assert [shop.app(f"get {name}") for name in ("release", "backoff", "pool")] == ["1", "100ms", "4"]


@pytest.mark.parametrize("line", ["set timeout 500ms", "SET Timeout=0.5s", "set pool = 16 timeout = 500MS"])
def test_spellings_of_a_setting(line):
    assert Shop().app(line) == "configured: timeout 1000ms -> 500ms"


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("set pool 2 timeout 5s", "timeout: expected 10ms to 1000ms"),
        ("set timeout 500", "timeout: expected 10ms to 1000ms"),
        ("set pool 0", "pool: expected 1 to 20"),
        ("set retrys 1", "did you mean 'retries'"),
        ("set pool", "expected names and values"),
        ("rollback", "1.0 is the oldest release"),
        ("deploy 9", "choose from 1.0"),
        ("deploy", "usage: app deploy VERSION"),
        ("scale", "unknown command"),
    ],
)
def test_invalid_command_changes_nothing(line, error):
    shop = Shop()
    before = shop.app("status")
    with pytest.raises(UsageError, match=error):
        shop.app(line)
    assert shop.app("status") == before


@pytest.mark.parametrize("setting", ["pool 1", "timeout 99ms", "retries 6", "idempotency off"])
def test_unsafe_setting_is_a_risk_unless_the_cause_made_it(setting):
    shop = Shop()
    shop.app("set pool 2 timeout 100ms retries 5")
    assert shop.application.find_risk() == ""
    shop.app(f"set {setting}")
    assert shop.application.find_risk().startswith(setting.replace(" ", " is now "))
    shop = Shop()
    with shop.application.deployment.excuse_changes():
        shop.app(f"set {setting}")
    assert shop.application.find_risk() == ""


@pytest.mark.parametrize(("before", "after"), [("set idempotency off", "status"), ("status", "set retries 11")])
def test_cause_excuses_only_its_own_settings(before, after):
    shop = Shop()
    shop.app(before)
    with shop.application.deployment.excuse_changes():
        shop.app("set retries 10")
    shop.app(after)
    assert shop.application.find_risk()


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ('version = "1.0"', "version: expected a new version"),
        ('version = "2", bad_value = "a b"', "bad_value: expected one word"),
    ],
)
def test_invalid_release_is_rejected(tmp_path, keys, error):
    path = tmp_path / "shop.causes.toml"
    path.write_text(f'{CAUSES}releases = [{{ notes = "new", {keys} }}]')
    with pytest.raises(UsageError, match=rf"cause.no_replicas.releases\[0\].{error}"):
        read_causes_file(str(path), 1)


@pytest.mark.parametrize(
    ("keys", "error"),
    [
        ({"settings": {"pool": "99"}}, "releases[0].settings: pool: expected 1 to 20"),
        ({"crashes": "boom"}, "releases[0].crashes: this key needs your own application"),
    ],
)
def test_release_must_fit_the_orders(keys, error):
    ((key, reason),) = find_order_errors(CausesFile(releases=(Release(version="2", notes="", **keys),)))
    assert f"{key}: {reason}".startswith(error)


def test_diff_shows_what_is_in_effect():
    shop = Shop(releases=RELEASES)
    shop.app("rollback")
    shop.app("set pool 4")
    assert shop.app("diff").splitlines() == [
        *("app, by `app set`:", "  - pool 16", "  + pool 4"),
        *("app 2: bug", "  - backoff 100ms", "  + backoff 10ms"),
    ]
