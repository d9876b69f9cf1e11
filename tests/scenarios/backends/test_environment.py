"""The user's environment variables configure neither the servers that we start nor their loopback clients."""

import asyncio
import os
import subprocess
import sys
import urllib.request
from types import SimpleNamespace

import pytest

from cluster.processes import ports
from cluster.processes.environment import bypass_proxy_for_loopback
from scenarios.backends.group import GroupSpec, load_backend_kind
from scenarios.backends.mqtt.client import check
from tests.programs import needs
from tests.scenarios.backends.servers import ROOT, embedded
from tui.tools.bench.baselines.etcd import Etcd

PROXY_VARIABLES = ("http_proxy", "HTTP_PROXY", "https_proxy", "ALL_PROXY", "mqtt_proxy")


@pytest.fixture
def environ(monkeypatch):
    """Return `os.environ` without proxy exemptions, which are restored after the test."""
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.setenv(name, "")  # records the original state, also of a variable that is unset
        monkeypatch.delenv(name)
    return os.environ


@pytest.fixture
def configured(environ, monkeypatch, tmp_path):
    """Export settings of the user's own servers, and proxies on a loopback port where nothing listens."""
    unused = ports.allocate(1)
    settings = {
        "ETCD_DATA_DIR": str(tmp_path / "users-etcd"),
        "ETCD_WAL_DIR": str(tmp_path / "users-wal"),
        "ETCD_INITIAL_CLUSTER_STATE": "existing",
        "GOMAXPROCS": "1",
        "LC_COLLATE": "xx_XX.UTF-8",
        "NOTIFY_SOCKET": str(tmp_path / "users-systemd"),
        **dict.fromkeys(PROXY_VARIABLES, f"http://127.0.0.1:{unused.ports[0]}"),
    }
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
    yield settings
    unused.close()


@pytest.mark.processes
@pytest.mark.parametrize(("kind", "program"), [("etcd", "etcd"), ("redis", "redis-server"), ("mqtt", "mosquitto")])
def test_server_inherits_only_what_it_needs_to_run(kind, program, configured, monkeypatch, tmp_path):
    fake = tmp_path / "bin" / program
    fake.parent.mkdir()
    fake.write_text("#!/bin/sh\nenv\n")
    fake.chmod(0o700)
    monkeypatch.setenv("PATH", f"{fake.parent}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("ETCD_UNSUPPORTED_ARCH", "arm64")
    module = load_backend_kind(kind, program)
    spec = GroupSpec(("s1",), (20_001, 20_002)[: module.PORTS_PER_SERVER], tmp_path, seed=1)
    launch = module.prepare(spec, lambda *_: None).build_launch("s1")

    command = [sys.executable, "-m", "tests.scenarios.backends.servers", launch.entry]
    done = subprocess.run(command, input=launch.payload, cwd=ROOT, capture_output=True, check=True)

    inherited = dict(line.split("=", 1) for line in done.stdout.decode().splitlines())
    assert inherited["PATH"] == os.environ["PATH"]
    assert inherited["ETCD_UNSUPPORTED_ARCH"] == "arm64"
    assert not inherited.keys() & configured.keys()


@pytest.mark.exhaustive
@pytest.mark.processes
@pytest.mark.parametrize(("kind", "program"), [pytest.param("etcd", "etcd", marks=needs("etcd")), ("redis", "")])
def test_real_server_starts_despite_the_users_settings(kind, program, configured, tmp_path):
    with embedded(kind, tmp_path, program):
        assert not list(tmp_path.glob("users-*"))


@needs("etcd")
@pytest.mark.processes
async def test_benchmark_etcd_elects_a_leader_despite_the_users_settings(configured, monkeypatch, tmp_path):
    monkeypatch.setattr(urllib.request, "_opener", None)  # urlopen caches the proxies of its first call
    etcd = Etcd()
    try:
        await etcd.start(1)
    finally:
        await etcd.stop()
    assert not list(tmp_path.glob("users-*"))


@pytest.mark.processes
def test_mqtt_client_reaches_a_loopback_broker_without_the_proxy(configured, monkeypatch, tmp_path):
    def connect_through_proxy(*_, **__):
        raise ConnectionRefusedError("the client used the proxy")

    pysocks = SimpleNamespace(
        HTTP=1, SOCKS4=2, SOCKS5=3, get_default_proxy=lambda: None, create_connection=connect_through_proxy
    )
    monkeypatch.setattr("paho.mqtt.client.socks", pysocks)
    with embedded("mqtt", tmp_path) as url:
        assert asyncio.run(check(url)) == 0


@pytest.mark.parametrize(
    ("before", "host", "after"),
    [
        ({}, "127.0.0.1", "127.0.0.1"),
        ({}, "::1", "::1"),
        ({}, "broker.example", None),
        ({}, "192.0.2.1", None),
        ({"NO_PROXY": "a.example"}, "localhost", "a.example,localhost"),
        ({"no_proxy": "a.example,127.0.0.1"}, "127.0.0.1", "a.example,127.0.0.1"),
        ({"no_proxy": "*"}, "127.0.0.1", "*"),
    ],
)
def test_only_loopback_hosts_are_added_to_the_proxy_exemptions(before, host, after, environ):
    environ.update(before)
    bypass_proxy_for_loopback(host)
    assert environ.get("no_proxy") == after
