"""Probing real servers reports each failure in one line, without the password."""

import asyncio
import socket
from pathlib import Path
from typing import Any

import pytest

from scenarios.backends import probe
from scenarios.backends.address import ETCD, parse_urls
from scenarios.backends.mqtt.client import MqttClient
from scenarios.backends.mqtt.local import _hash_password as hashed
from scenarios.backends.probe import ProbeRequest, probe_backends
from scenarios.backends.reachability import diagnose_connection
from tests.scenarios.backends.certificates import certificates
from tests.scenarios.backends.servers import mosquitto, redis_server

pytestmark = pytest.mark.processes

PASSWORD, ENCODED = "p@ss:w/rd?", "p%40ss%3Aw%2Frd%3F"


def refused(kind: str, *urls: str) -> list[str]:
    """Probe the URLs, and return the error messages without their location prefix."""
    found = probe_backends({url: ProbeRequest(kind, (url,), 1) for url in urls})
    said = [found[url].error for url in urls]
    assert not any("p@ss" in line or "guessed" in line or "\n" in line for line in said)
    return [line.partition(": ")[2] for line in said]


def with_user(url: str, user: str) -> str:
    return url.replace("127.0.0.1", f"{user}@localhost")


@pytest.mark.exhaustive
def test_redis_with_password_database_and_socket(tmp_path: Path) -> None:
    sock = tmp_path / "r.sock"
    acl = "user drill on >drill ~other:* +@all"
    with redis_server(tmp_path, f'requirepass "{PASSWORD}"', f"unixsocket {sock}", acl) as url:
        ours = with_user(url, f":{ENCODED}")
        inside = f"unix://:{ENCODED}@{sock}?db=1"
        assert refused("redis", ours, ours.replace("/0", "/3"), inside) == ["", "", ""]
        *known, may = refused(
            "redis", url, with_user(url, ":guessed"), ours.replace("/0", "/99"), with_user(url, "drill:drill")
        )
    assert known == [
        "Redis rejected the request: authentication required: use redis://USER:PASSWORD@HOST:PORT",
        "Redis rejected the request: invalid username-password pair or user is disabled.",
        "Redis rejected the request: DB index is out of range",
    ]
    assert "no permissions" in may.lower()  # the wording differs between releases


def test_redis_in_cluster_mode(tmp_path: Path) -> None:
    with redis_server(tmp_path, "cluster-enabled yes") as url:
        (why,) = refused("redis", url)
    assert "cluster mode is not supported" in why


@pytest.mark.exhaustive
def test_redis_with_tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    files = certificates(tmp_path)
    lines = [
        f"tls-cert-file {files['server']}",
        f"tls-key-file {files['server_key']}",
        f"tls-ca-cert-file {files['cacert']}",
    ]
    with socket.create_server(("127.0.0.1", 0)) as reserved:
        port = reserved.getsockname()[1]
    with redis_server(tmp_path, f"tls-port {port}", *lines):
        secure = f"rediss://localhost:{port}?cacert={files['cacert']}"
        found = refused(
            "redis", f"{secure}&cert={files['cert']}&key={files['key']}", secure, f"redis://localhost:{port}"
        )
        monkeypatch.setattr(probe, "TLS_REJECTION_WAIT_S", 0)  # as if the rejection came late
        late = asyncio.run(probe._check_servers(probe.ProbeRequest("redis", (secure,), 1)))
    assert late.error.endswith(found[1])
    assert found[0] == ""
    assert found[1].startswith("the server requires a trusted client certificate: add ?cert=FILE&key=FILE")
    assert found[2] == "the server requires TLS: use rediss://HOST:PORT"


def test_mqtt_with_password_and_acl(tmp_path: Path) -> None:
    (tmp_path / "passwords").write_text(f"drill:{hashed(PASSWORD)}\nguest:{hashed('guest')}\n", encoding="utf-8")
    (tmp_path / "acl").write_text("user drill\ntopic readwrite #\nuser guest\ntopic read #\n", encoding="utf-8")
    for file in ("passwords", "acl"):
        (tmp_path / file).chmod(0o600)
    lines = ("allow_anonymous false", f"password_file {tmp_path / 'passwords'}", f"acl_file {tmp_path / 'acl'}")
    with mosquitto(tmp_path, *lines) as url:
        found = refused(
            "mqtt",
            with_user(url, f"drill:{ENCODED}"),
            with_user(url, "drill:guessed"),
            url,
            with_user(url, "guest:guest"),
        )
    assert found[0] == ""
    assert "Not authorized" in found[1]
    assert "Not authorized" in found[2]
    assert "'faultline:' are not delivered" in found[3]


@pytest.mark.exhaustive
def test_missing_permission_is_named_after_a_slow_login(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    connect = MqttClient.__aenter__

    async def connect_slowly(client: MqttClient) -> MqttClient:
        await asyncio.sleep(1.5)  # allow(sleep): the injected delay of a login
        return await connect(client)

    monkeypatch.setattr(MqttClient, "__aenter__", connect_slowly)
    (tmp_path / "acl").write_text("topic read #\n", encoding="utf-8")
    (tmp_path / "acl").chmod(0o600)
    with mosquitto(tmp_path, "allow_anonymous true", f"acl_file {tmp_path / 'acl'}") as url:
        result = asyncio.run(probe._check_servers(ProbeRequest("mqtt", (url,), 1)))
    assert result.error.endswith("are not delivered: check this user's permissions")


@pytest.mark.exhaustive
def test_mqtt_with_tls(tmp_path: Path) -> None:
    files = certificates(tmp_path)
    lines = (
        "allow_anonymous true",
        f"cafile {files['cacert']}",
        f"certfile {files['server']}",
        f"keyfile {files['server_key']}",
    )
    with mosquitto(tmp_path, *lines) as url:
        secure = url.replace("mqtt://127.0.0.1", "mqtts://localhost")
        found = refused("mqtt", f"{secure}?cafile={files['cacert']}", secure)
    assert found[0] == ""
    assert found[1].startswith("the server's certificate is not trusted: ")


@pytest.mark.exhaustive
def test_probe_reports_a_closed_port_and_a_wrong_protocol(tmp_path: Path) -> None:
    with redis_server(tmp_path) as url:
        other = url.replace("redis://", "mqtt://").removesuffix("/0")
        assert refused("mqtt", "mqtt://localhost:1") == ["connection refused"]
        assert refused("mqtt", other) != [""]
    assert refused("redis", f"unix://{tmp_path}/none.sock") == ["no such socket"]


def test_probe_requires_only_enough_servers(tmp_path: Path) -> None:
    with redis_server(tmp_path) as url:
        urls = (url, "redis://localhost:1", "redis://localhost:2")
        found = probe_backends({str(enough): ProbeRequest("redis", urls, enough) for enough in (1, 2)})
    assert found["1"].error == ""
    why = "connection refused"
    assert found["2"].error == f"localhost:1: {why}; localhost:2: {why}"


@pytest.mark.parametrize(
    "failure", [socket.gaierror(socket.EAI_NONAME, "Name or service not known"), UnicodeError("label too long")]
)
async def test_unknown_host_is_reported(failure: Exception, monkeypatch: pytest.MonkeyPatch) -> None:
    async def look_up(*_: Any, **__: Any) -> Any:
        raise failure

    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", look_up)
    (address,) = parse_urls(ETCD, "etcd://nobody:1")
    assert (await diagnose_connection(address)).startswith("host not found (")
