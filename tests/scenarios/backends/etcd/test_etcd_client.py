"""Tests of the `Kv` client against real etcd. Each check runs in a subprocess, because it loads gRPC."""

import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from scenarios.backends.probe import ProbeRequest, ProbeResult, probe_backends
from tests.marks import exhaustive_except
from tests.programs import needs
from tests.scenarios.backends.certificates import certificates, wait_until_listening
from tests.scenarios.backends.etcd.checks import CHECKS
from tests.scenarios.backends.etcd.group import ROOT
from tests.scenarios.backends.etcd.guarded import ENCODED, USER, guard_server
from tests.scenarios.backends.etcd.real import etcd_running

pytestmark = [pytest.mark.processes, needs("etcd")]


@pytest.fixture(scope="module")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with etcd_running(tmp_path_factory.mktemp("etcd")) as url:
        yield url


def checked(name: str, url: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-P", "-m", "tests.scenarios.backends.etcd.checks", name, url],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )


def named(url: str, user: str = "") -> str:
    """Return the URL with a hostname in place of the IP address."""
    return url.replace("127.0.0.1", f"{user}localhost")


def test_hostname_is_resolved_and_a_dead_endpoint_is_skipped(url: str) -> None:
    done = checked("put_get_delete", f"etcd://localhost:1,{named(url).removeprefix('etcd://')}")
    assert done.returncode == 0, done.stderr


@pytest.mark.exhaustive
def test_ipv6_address(tmp_path: Path) -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("no IPv6 on this machine")
    with etcd_running(tmp_path, "[::1]") as url:
        done = checked("put_get_delete", url)
    assert done.returncode == 0, done.stderr


@pytest.mark.exhaustive
def test_user_and_password_grant_only_the_needed_access(tmp_path: Path) -> None:
    with etcd_running(tmp_path) as url:
        guard_server(url)
        urls = {who: named(url, who) for who in ("", f"{USER}:guessed@", f"{USER}:{ENCODED}@")}
        found = probe_backends({who: ProbeRequest("etcd", (address,), 1) for who, address in urls.items()})
    where = named(url).removeprefix("etcd://")
    assert found == {
        "": ProbeResult(
            f"etcd at {where} rejected the request: authentication required: use etcd://USER:PASSWORD@HOST:PORT"
        ),
        f"{USER}:guessed@": ProbeResult(
            f"etcd at {where} rejected the request: etcdserver: authentication failed, invalid user ID or password"
        ),
        f"{USER}:{ENCODED}@": ProbeResult(min_ttl_ms=1_000),
    }


@pytest.mark.exhaustive
def test_mutual_tls_checks_both_certificates(tmp_path: Path) -> None:
    files = certificates(tmp_path)
    wants = [
        "--client-cert-auth",
        "--trusted-ca-file",
        files["cacert"],
        "--cert-file",
        files["server"],
        "--key-file",
        files["server_key"],
    ]
    with etcd_running(tmp_path, "127.0.0.1", *wants) as url:
        ours = {
            "trusted": f"{named(url)}?cacert={files['cacert']}&cert={files['cert']}&key={files['key']}",
            "strange": named(url),
            "without": f"{named(url)}?cacert={files['cacert']}",
            "another": f"{url}?cacert={files['cacert']}",
            "plain": named(url).replace("etcds", "etcd"),
        }
        wait_until_listening(url)
        found = {
            name: finding.error
            for name, finding in probe_backends(
                {name: ProbeRequest("etcd", (url,), 1) for name, url in ours.items()}
            ).items()
        }
    assert found.pop("trusted") == ""
    assert "certificate is not trusted: unable to get local issuer certificate" in found["strange"]
    assert "client certificate: add ?cert=FILE&key=FILE" in found["without"]
    assert "certificate is not trusted: IP address mismatch" in found["another"]
    assert "requires TLS: use etcds://HOST:PORT" in found["plain"]


@pytest.mark.exhaustive
def test_dead_server_is_named_in_the_error(tmp_path: Path) -> None:
    with etcd_running(tmp_path) as url:
        script = [sys.executable, "-P", "-c", _OUTLIVES_SERVER, url]
        client = subprocess.Popen(
            script,
            cwd=ROOT,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        assert client.stdout is not None
        assert client.stdout.readline() == "connected\n"
    with client:
        said, _ = client.communicate("it is gone\n", timeout=60)
    assert said == "cannot reach etcd: Connection refused\n"


_OUTLIVES_SERVER = """
import asyncio, sys
from scenarios.backends.etcd.etcd_client import EtcdKv
from scenarios.backends.etcd.interface import Refused

async def main():
    kv = await EtcdKv.open(sys.argv[1:], 5_000)
    print("connected", flush=True)
    sys.stdin.readline()
    said = ""
    while not said.endswith("refused"):  # the first requests may still use the old connection
        try:
            await kv.get("k")
        except Refused as refused:
            said = str(refused)
    print(said)
    await kv.close()

asyncio.run(main())
"""


def test_read_fails_over_when_the_first_member_is_silent(
    url: str,
) -> None:
    """`silent` accepts connections and never responds, like a partitioned member during a linearizable read."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        done = subprocess.run(
            [sys.executable, "-P", "-c", _READS_ON, f"etcd://127.0.0.1:{silent.getsockname()[1]}", url],
            cwd=ROOT,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
            capture_output=True,
            text=True,
            check=False,
            timeout=60,
        )
        assert (done.stdout, done.returncode) == ("None\n", 0), done.stderr
        silent.setblocking(False)
        silent.accept()[0].close()  # it was tried


_READS_ON = """
import asyncio, sys
from scenarios.backends.etcd.etcd_client import EtcdKv

async def main():
    kv = await EtcdKv.from_urls(sys.argv[1:], 8_000)
    print(await kv.get("nobody wrote it"))
    await kv.close()

asyncio.run(main())
"""


def test_proxy_environment_variables_are_ignored(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        for name in ("http_proxy", "https_proxy", "grpc_proxy", "HTTP_PROXY", "HTTPS_PROXY", "all_proxy"):
            monkeypatch.setenv(name, f"http://127.0.0.1:{proxy.getsockname()[1]}")
        monkeypatch.delenv("no_proxy", raising=False)
        monkeypatch.delenv("NO_PROXY", raising=False)
        done = checked("put_get_delete", named(url))
        assert done.returncode == 0, done.stderr
        proxy.setblocking(False)
        with pytest.raises(BlockingIOError):  # the proxy received no connection
            proxy.accept()


@pytest.mark.parametrize(
    "name",
    exhaustive_except(
        CHECKS, ["put_get_delete", "a_transaction_compares_and_takes_one_branch", "a_revoked_lease_takes_its_keys"]
    ),
)
def test_client_passes_the_kv_contract(name: str, url: str) -> None:
    done = checked(name, url)
    assert done.returncode == 0, done.stderr


@pytest.mark.exhaustive
def test_unreachable_server_is_reported_in_one_line() -> None:
    done = subprocess.run(
        [sys.executable, "-P", "-c", _NOBODY],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout == "cannot reach etcd at localhost:1: Connection refused\n"


_NOBODY = """
import asyncio
from scenarios.backends.etcd import etcd_client as foreign
from cluster.core.errors import EnvironmentFailed
foreign.CONNECT_TIMEOUT_S = 0.5
try:
    asyncio.run(foreign.EtcdKv.open(["etcd://localhost:1"], 200))
except EnvironmentFailed as error:
    print(error)
"""
