"""Every incident with a backend gives the same verdicts against an external server as against the built-in one.

If an incident's faults target the servers themselves, external servers are rejected before anything starts.
"""

import socket
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from scenarios.catalog import load_incident, load_specs
from scenarios.records import Records
from scenarios.run.external_servers import check_external_servers
from scenarios.run.runner import run
from scenarios.spec.backends import needed_backends
from scenarios.spec.model import IncidentSpec
from scenarios.watch.request import RunOptions
from tests.programs import needs, require
from tests.scenarios.backends.etcd.guarded import ENCODED, PASSWORD, USER, guard_server
from tests.scenarios.backends.etcd.real import DEFAULT_TIMERS, etcd_running
from tests.scenarios.backends.servers import mosquitto, redis_server
from tests.scenarios.faultline_runs import faultline

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(300)]

VERDICTS = {"broken": "FAIL", "canonical": "PASS"}


REAL: dict[str, Callable[[Path], AbstractContextManager[str]]] = {
    "redis": redis_server,
    "mqtt": mosquitto,
    "etcd": etcd_running,
}


def _reachable(card: IncidentSpec, variant: str) -> bool:
    toggles = card.variant_settings(variant)
    try:
        check_external_servers(card, toggles, dict.fromkeys(needed_backends(card.backends, toggles), ()))
    except UsageError:
        return False
    return True


def _trials(*, reachable: bool) -> Iterator[object]:
    for card in load_specs():
        for variant in VERDICTS:
            if (
                needed_backends(card.backends, card.variant_settings(variant))
                and _reachable(card, variant) is reachable
            ):
                yield pytest.param(card, variant, id=f"{card.slug}-{variant}")


@pytest.mark.slow
@pytest.mark.parametrize(("card", "variant"), [*_trials(reachable=True)])
@pytest.mark.processes
def test_verdict_is_the_same_on_an_external_server(card: IncidentSpec, variant: str, tmp_path: Path) -> None:
    with ExitStack() as stack:
        options = []
        for name, backend in needed_backends(card.backends, card.variant_settings(variant)).items():
            # One address is enough for a cluster. Independent servers are listed individually.
            count = 1 if backend.kind == "etcd" else backend.count
            folders = [tmp_path / f"{name}{i}" for i in range(count)]
            for folder in folders:
                folder.mkdir()
            options += [
                "--backend",
                f"{name}={','.join(stack.enter_context(REAL[backend.kind](folder)) for folder in folders)}",
            ]
        _, outcome = faultline(
            "run", card.slug, "--variant", variant, "--seed", "5", *options, "--runs", tmp_path / "runs"
        )
    assert outcome["verdict"] == VERDICTS[variant], outcome
    assert outcome["violations"]["count"] >= (card.verdict.min_violations if variant == "broken" else 0)
    assert all(outcome["coverage"].values())


@pytest.mark.processes
def test_default_etcd_works_by_hostname_with_a_password_and_an_http_proxy(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The run is slowed to etcd's minimum lease of 2 s. No request goes to the proxy, and no password is recorded."""
    with etcd_running(tmp_path, "127.0.0.1", *DEFAULT_TIMERS) as url, socket.create_server(("127.0.0.1", 0)) as proxy:
        guard_server(url)
        for name in ("http_proxy", "https_proxy", "grpc_proxy"):
            monkeypatch.setenv(name, f"http://127.0.0.1:{proxy.getsockname()[1]}")
        named = url.replace("127.0.0.1", f"{USER}:{ENCODED}@localhost")
        code, found = faultline("pair", "stale-lock-holder", "--backend", f"kv={named}", "--runs", tmp_path / "runs")
        proxy.setblocking(False)
        with pytest.raises(BlockingIOError):
            proxy.accept()
    assert (code, found["broken"]["verdict"], found["canonical"]["verdict"]) == (0, "FAIL", "PASS"), found
    assert found["canonical"]["scale"] == 2.0
    kept = b"".join(file.read_bytes() for file in (tmp_path / "runs").rglob("*") if file.is_file())
    assert kept
    assert ENCODED.encode() not in kept
    assert PASSWORD.encode() not in kept


@pytest.mark.parametrize(
    ("slug", "backend", "servers"),
    [
        pytest.param("stale-lock-holder", "kv=etcd", {"kv1", "kv2", "kv3"}, marks=pytest.mark.slow),
        pytest.param("2pc-in-doubt", "kv=etcd", {"kv1", "kv2", "kv3"}, marks=pytest.mark.slow),
        ("outbox-double-publish", "mqtt=mosquitto", {"mqtt"}),
        ("hll-bad-merge", "redis=redis-server", {"redis"}),
        pytest.param("lock-leak-crash", "redis=redis-server", {"redis"}, marks=pytest.mark.slow),
    ],
)
@pytest.mark.processes
def test_program_can_replace_the_built_in_server(slug: str, backend: str, servers: set[str], tmp_path: Path) -> None:
    require(backend.partition("=")[2])
    code, outcome = faultline("run", slug, "--variant", "canonical", "--backend", backend, "--runs", tmp_path)
    assert (code, outcome["verdict"]) == (0, "PASS"), outcome
    assert servers <= {
        line["process"] for line in Records(Path(outcome["run_dir"])).supervisor_log() if line["event"] == "started"
    }


@pytest.mark.slow
@needs("etcd")
@pytest.mark.parametrize(
    ("slug", "variant", "code"),
    [
        ("stale-config-read", "broken", 1),
        ("stale-config-read", "canonical", 0),
        ("split-brain-scheduler", "canonical", 0),
    ],
)
@pytest.mark.processes
def test_etcd_members_are_partitioned_like_built_in_ones(slug: str, variant: str, code: int, tmp_path: Path) -> None:
    got, outcome = faultline("run", slug, "--variant", variant, "--backend", "kv=etcd", "--runs", tmp_path)
    assert (got, outcome["verdict"]) == (code, VERDICTS[variant]), outcome
    assert outcome["violations"]["count"] >= (
        load_incident(slug).spec.verdict.min_violations if variant == "broken" else 0
    )
    assert all(outcome["coverage"].values())
    cut = next(line for line in Records(Path(outcome["run_dir"])).fault_log() if line["do"] == "cut")
    assert {f"x-kv{number}" for number in range(1, 6)} <= {*cut["who"]}


@pytest.mark.slow
@pytest.mark.processes
def test_real_redis_primary_and_replica_are_partitioned_like_built_in_ones(tmp_path: Path) -> None:
    require("redis-server")
    code, outcome = faultline("run", "split-brain-scheduler", "--backend", "redis=redis-server", "--runs", tmp_path)
    assert (code, outcome["verdict"]) == (1, "FAIL"), outcome
    assert all(outcome["coverage"].values())


@pytest.mark.parametrize(("card", "variant"), [*_trials(reachable=False)])
def test_faults_on_external_servers_are_rejected_before_the_run(
    card: IncidentSpec, variant: str, tmp_path: Path
) -> None:
    wanted = needed_backends(card.backends, card.variant_settings(variant))
    urls = {name: (f"{backend.kind}://127.0.0.1:1",) * backend.count for name, backend in wanted.items()}
    with pytest.raises(UsageError, match=r"requires servers that faultline starts itself|cannot be replaced"):
        run(load_incident(card.slug), RunOptions(variant, backends=urls), tmp_path)
    assert list(tmp_path.iterdir()) == []
