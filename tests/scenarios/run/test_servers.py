"""A run's servers: lookup by backend and role, validation of backend URLs, and link faults between peers."""

import asyncio
from contextlib import ExitStack
from pathlib import Path

import msgspec
import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.faults.plan import LinkFault
from scenarios.backends.etcd.embedded import RaftGroup
from scenarios.backends.group import KINDS, Group, load_backend_kind
from scenarios.records import RunParams
from scenarios.run.backend_overrides import check_packages, parse_backend_overrides
from scenarios.run.servers import PeerLinkInjector, Servers, prepare_servers
from scenarios.spec.backends import Backend
from scenarios.spec.link_rules import LinkRule
from tests.programs import needs

PARAMS = RunParams("slug", "broken", {"election_ms": "50", "lock": "raft"}, seed=3, scale=2.0)
KV = Backend(description="x", kind="etcd", count=3, timers_ms={"election": "$election_ms", "heartbeat": 20})
BACKENDS = {
    "kv": KV,
    "locks": Backend(description="x", count=3),
    "redis": Backend(description="x"),
    "db": Backend(description="x", kind="ringstore", count=3),
}


def prepared(tmp_path: Path, stack: ExitStack, **backends: Backend) -> Servers:
    return prepare_servers(backends, PARAMS, {}, tmp_path, lambda process, event, fields: None, stack)


def test_group_servers_are_numbered_and_selectors_resolve(tmp_path: Path) -> None:
    with ExitStack() as stack:
        servers = prepared(tmp_path, stack, kv=KV)
        assert servers.names == ("kv1", "kv2", "kv3")
        assert servers.resolve_target("kv") == servers.names
        assert servers.resolve_target("kv2") == ("kv2",)
        assert servers.resolve_target("w1") == ("w1",)
        with pytest.raises(UsageError, match=r"zz\.leader: this run does not manage a backend named 'zz'"):
            servers.resolve_target("zz.leader")
        (injector,) = servers.injectors
        assert injector.links == {(a, b) for a in servers.names for b in servers.names if a != b}


def test_timers_follow_settings_and_scale(tmp_path: Path) -> None:
    with ExitStack() as stack:
        servers = prepared(tmp_path, stack, kv=KV)
        group = servers._groups["kv"]
        assert isinstance(group, RaftGroup)
        assert group._policy.raft.election_min_us == 100_000
        assert group._policy.raft.heartbeat_us == 40_000


def test_setting_change_reaches_the_group_that_uses_it(tmp_path: Path) -> None:
    with ExitStack() as stack:
        servers = prepared(tmp_path, stack, kv=KV)
        group = servers._groups["kv"]
        assert isinstance(group, RaftGroup)
        servers.apply_settings({**PARAMS.settings, "lock": "redis"})
        assert group._policy.raft.election_min_us == 100_000
        servers.apply_settings({**PARAMS.settings, "election_ms": "150"})
        assert group._policy.raft.election_min_us == 300_000


def test_backend_unused_by_the_settings_has_no_servers(tmp_path: Path) -> None:
    with ExitStack() as stack:
        assert prepared(tmp_path, stack, kv=Backend(description="x", kind="etcd", when="lock=redis")).names == ()


@pytest.mark.parametrize(
    ("urls", "said"),
    [
        ({"kv": ("redis://h:1",)}, "--backend kv: unsupported scheme redis:// for etcd: expected etcd://HOST:2379"),
        ({"kv": ("h:1",)}, "--backend kv: expected a URL such as etcd://HOST:2379 (did you mean etcd://h:1?), or etcd"),
        ({"locks": ("redis://h:1,h:2",)}, "--backend locks: expected 3 comma-separated URLs, not 2"),
        ({"redis": ("redis://h:1", "redis://h:2")}, "--backend redis: expected one URL, not 2"),
        ({"db": ("redis://h:1",)}, "--backend db: a backend of kind 'ringstore' is built in and cannot be replaced"),
        ({"kw": ("etcd://h:1",)}, "slug has no backend 'kw' (did you mean 'kv'?); backends: kv, locks, redis, db"),
    ],
)
def test_invalid_backend_url_is_rejected(urls: dict[str, tuple[str, ...]], said: str) -> None:
    with pytest.raises(UsageError) as caught:
        parse_backend_overrides(BACKENDS, urls, "slug")
    assert str(caught.value) == said


def test_backend_urls_are_normalized() -> None:
    given = {"kv": (" etcd://u:p@A:1,b ",), "locks": ("redis://a", "redis://b,c"), "redis": (" Redis-Server",)}
    checked = parse_backend_overrides(BACKENDS, given, "slug")
    assert checked == {
        "kv": ("etcd://u:p@a:1", "etcd://u:p@b:2379"),
        "locks": ("redis://a:6379", "redis://b:6379", "redis://c:6379"),
        "redis": ("redis-server",),
    }
    assert parse_backend_overrides(BACKENDS, checked, "slug") == checked


@pytest.mark.parametrize("kind", sorted(KINDS))
def test_every_backend_kind_implements_the_module_interface(kind: str) -> None:
    module = load_backend_kind(kind)
    # Clients for external servers are optional packages.
    assert (module.URL_FORMAT is None) is (not module.CHECK_FUNCTION) is (not module.REQUIRED_PACKAGES)
    assert module.PRELOAD_MODULES
    assert callable(module.prepare)


@needs("etcd")
def test_substitute_program_keeps_the_process_names(tmp_path: Path) -> None:
    with ExitStack() as stack:
        card = msgspec.structs.replace(KV, builtin_only=("lock=lease",))
        servers = prepare_servers(
            {"kv": card}, PARAMS, {"kv": ("etcd",)}, tmp_path, lambda process, event, fields: None, stack
        )
        assert servers.names == ("kv1", "kv2", "kv3")
        assert [url.partition(":")[0] for url in servers.urls["kv"]] == ["etcd"] * 3
        assert servers.injectors == ()  # their link faults are applied by proxies
        assert [*map(len, servers.peer_addresses_to_proxy.values())] == [3]
        servers.apply_settings({**PARAMS.settings, "lock": "redis"})
        with pytest.raises(UsageError, match="lock=lease requires the built-in Raft cluster for backend kv"):
            servers.apply_settings({**PARAMS.settings, "lock": "lease"})
        with pytest.raises(UsageError, match="there is no leader"):
            servers.resolve_target("kv.leader")


class Peers(Group):
    """A fake server group. With `refuses`, its servers do not confirm link rules."""

    def __init__(self, *, refuses: bool = False) -> None:
        self.applied: list[tuple[LinkFault, ...]] = []
        self.refuses = refuses

    async def apply_link_faults(self, links: tuple[LinkFault, ...]) -> None:
        self.applied.append(links)
        if self.refuses:
            raise EnvironmentFailed("kv1 did not put it in force")


@pytest.mark.parametrize("refuses", [False, True])
async def test_edge_reports_whether_its_servers_applied_a_rule(refuses: bool) -> None:
    peers = Peers(refuses=refuses)
    injector = PeerLinkInjector("kv", peers, ("kv1", "kv2"))
    applied: list[tuple[str, int]] = []
    failed: list[str] = []
    cut = LinkFault("kv1", "kv2", cut=True)
    async with asyncio.TaskGroup() as tasks:
        injector.begin(tasks, lambda name, version: applied.append((name, version)), failed.append)
        injector.apply(4, {("kv1", "kv2"): LinkRule(cut)})
    assert peers.applied == [(cut,)]
    assert (applied, failed) == (([], ["kv1 did not put it in force"]) if refuses else ([("kv", 4)], []))


@pytest.mark.parametrize(
    ("kind", "missing", "instead"),
    [("mqtt", "amqtt", "; or install mosquitto and pass --backend bus=mosquitto"), ("redis", "redis", "")],
)
def test_missing_package_error_includes_the_install_command(
    monkeypatch: pytest.MonkeyPatch, kind: str, missing: str, instead: str
) -> None:
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None if name == missing else object())
    monkeypatch.setattr("scenarios.run.backend_overrides.install_command", lambda extra: f"pipx inject {extra}")
    with pytest.raises(EnvironmentFailed) as caught:
        check_packages({"bus": Backend(description="x", kind=kind)}, {})
    assert (
        str(caught.value) == f"this incident needs {missing} from the 'incidents' extra: pipx inject incidents{instead}"
    )
