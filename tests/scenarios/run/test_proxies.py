"""Each process receives the proxy's address in place of the server's, with the rest of the URL unchanged."""

from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from cluster.core.errors import UsageError
from cluster.faults.plan import LinkFault
from scenarios.process_messages import RunnerMessage, SetLinkRules
from scenarios.records import RunParams
from scenarios.run.proxies import Proxies, prepare_proxies
from scenarios.spec.link_rules import LinkRule
from scenarios.spec.links import LinkSpec

PARAMS = RunParams("slug", "broken", {"far_ms": "40"}, seed=1, scale=2.0)
GROUPS = {"redis": ("redis",), "kv": ("kv1", "kv2"), "mqtt": ("mqtt",)}
URLS = {
    "redis": ("redis://:secret@127.0.0.1:6379/0",),
    "kv": ("raft://:ab@127.0.0.1:7001/n1", "raft://:ab@127.0.0.1:7002/n2"),
}
LINKS = (
    LinkSpec("w1", "payd"),
    LinkSpec("w1", "redis", delay_ms="far_ms", jitter_ms=1),
    LinkSpec("w2", "kv"),
    LinkSpec("w2", "mqtt"),
)


def proxies(stack: ExitStack, urls: dict[str, tuple[str, ...]] = URLS) -> Proxies:
    return prepare_proxies(LINKS, PARAMS, GROUPS, urls, Path("/work-dir"), stack)


def test_rpc_links_use_a_socket_and_byte_streams_use_a_port() -> None:
    with ExitStack() as stack:
        found = proxies(stack)
        assert found.names == ("x1", "x2", "x3", "x4")  # this run does not use mqtt
        assert found.rpc_routes("w1") == {"payd": "/work-dir/x1.sock"}
        assert found.rpc_routes("w2") == {}
        assert found.process_args("x1") == {
            "src": "w1",
            "dst": "payd",
            "delay_ms": 0.0,
            "jitter_ms": 0.0,
            "calls": True,
            "listen": "/work-dir/x1.sock",
            "target": "/work-dir/payd.sock",
        }
        assert found.process_args("x2") | {"listen": 0} == {
            "src": "w1",
            "dst": "redis",
            "delay_ms": 80.0,
            "jitter_ms": 2.0,
            "calls": False,
            "listen": 0,
            "target": "127.0.0.1:6379",
        }


def test_only_the_address_changes_and_only_for_the_links_source() -> None:
    with ExitStack() as stack:
        found = proxies(stack)
        port = found.process_args("x2")["listen"]
        assert found.proxied_urls("w1", URLS) == {**URLS, "redis": (f"redis://:secret@127.0.0.1:{port}/0",)}
        through = [urlsplit(url) for url in found.proxied_urls("w2", URLS)["kv"]]
        assert [(url.scheme, url.password, url.path) for url in through] == [
            ("raft", "ab", "/n1"),
            ("raft", "ab", "/n2"),
        ]
        assert [url.port for url in through] == [found.process_args(name)["listen"] for name in ("x3", "x4")]
        assert found.proxied_urls("payd", URLS) == URLS


def test_link_to_one_server_does_not_affect_the_others() -> None:
    with ExitStack() as stack:
        found = prepare_proxies([LinkSpec("w1", "kv2")], PARAMS, GROUPS, URLS, Path("/work-dir"), stack)
        assert found.names == ("x1",)
        assert found.process_args("x1")["dst"] == "kv2"
        assert found.proxied_urls("w1", URLS)["kv"][0] == URLS["kv"][0]
        assert urlsplit(found.proxied_urls("w1", URLS)["kv"][1]).port == found.process_args("x1")["listen"]
        assert found.servers_by_backend == {"kv": ("kv1", "kv2")}
        one = {"kv": ("etcd://127.0.0.1:1",)}
        with pytest.raises(UsageError, match=r"kv: this incident needs server kv2, .*\(1 given\)"):
            prepare_proxies([LinkSpec("w1", "kv2")], PARAMS, GROUPS, one, Path("/work-dir"), stack)


def test_external_backend_may_have_more_servers() -> None:
    with ExitStack() as stack:
        found = proxies(stack, {"kv": tuple(f"etcd://127.0.0.1:{port}" for port in (1, 2, 3))})
        assert found.servers_by_backend == {"kv": ("kv1", "kv2", "kv3")}


def test_server_without_a_port_cannot_be_proxied() -> None:
    with ExitStack() as stack, pytest.raises(UsageError, match="must be HOST:PORT"):
        proxies(stack, {"redis": ("unix:///run/redis.sock",)})


def test_edge_sends_only_faulty_links_to_the_proxy() -> None:
    sent: list[tuple[str, RunnerMessage]] = []
    with ExitStack() as stack:
        injector = proxies(stack).injectors(lambda name, order: sent.append((name, order)))[1]
    cut = LinkRule(LinkFault("redis", "w1", cut=True))
    injector.apply(3, {("redis", "w1"): cut})
    assert sent == [("x2", SetLinkRules(3, (cut,)))]


def test_peer_traffic_is_proxied_and_client_traffic_is_not() -> None:
    urls, peers = (
        {"kv": ("etcd://127.0.0.1:7001", "etcd://127.0.0.1:7002")},
        {"kv": ("http://127.0.0.1:8001", "http://127.0.0.1:8002")},
    )
    with ExitStack() as stack:
        found = prepare_proxies([], PARAMS, GROUPS, urls, Path("/work-dir"), stack, peers)
    assert found.names == ("x-kv1", "x-kv2")
    args = found.process_args("x-kv2")
    assert (args["target"], args["callers"]) == ("127.0.0.1:8002", {"kv1": "/work-dir/kv/kv1.pid"})
    behind = tuple(f"http://127.0.0.1:{found.process_args(name)['listen']}" for name in found.names)
    # Each member has one address, which all members use, including itself.
    assert found.proxied_urls("kv1", peers) == found.proxied_urls("kv2", peers) == {"kv": behind}
    assert found.proxied_urls("w1", urls) == urls
    (one, _) = found.injectors(lambda name, order: None)
    assert one.links == found.stream_links == {("kv1", "kv2"), ("kv2", "kv1")}
