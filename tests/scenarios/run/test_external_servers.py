"""Faults inside external servers are rejected. Faults on the links to them are allowed."""

import msgspec
import pytest

from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.backends.probe import ProbeRequest, ProbeResult
from scenarios.catalog import load_incident
from scenarios.run.external_servers import (
    check_external_servers,
    check_servers_can_freeze,
    probe_external_servers,
    why_unusable,
)
from scenarios.spec.backends import Backend
from scenarios.spec.faults import Fault
from scenarios.spec.model import IncidentSpec

URLS = {"kv": ("etcd://127.0.0.1:2379",)}
STALE = load_incident("stale-lock-holder").spec
RAFT = {**STALE.variant_settings("canonical"), "lock": "raft"}


def card_with(fault: Fault) -> IncidentSpec:
    return msgspec.structs.replace(
        STALE, backends={"kv": Backend(description="x", kind="etcd", count=3)}, faults=(*STALE.faults, fault)
    )


@pytest.mark.parametrize(
    "fault",
    [
        Fault(type="kill", target="kv.leader", at_ms=1),
        Fault(type="pause", target="kv2", at_ms=1, duration_ms=1),
        Fault(type="partition", target="kv1 w1 | kv2 kv3", at_ms=1),
        Fault(type="latency", target="kv.leader > kv.followers", at_ms=1, delay_ms=1),
    ],
)
def test_fault_inside_external_servers_is_rejected(fault: Fault) -> None:
    with pytest.raises(UsageError) as caught:
        check_external_servers(card_with(fault), RAFT, URLS)
    subject = f"fault[1] of stale-lock-holder ({fault.type})"
    said = f"--backend kv: {subject} requires servers that faultline starts itself"
    assert str(caught.value) == f"{said} (try --backend kv=etcd)"
    check_external_servers(card_with(fault), RAFT, {})
    check_external_servers(card_with(fault), RAFT, {"kv": ("etcd",)})


@pytest.mark.parametrize("given", ["etcd://127.0.0.1:2379", "etcd"])
def test_manual_run_requires_servers_that_can_be_frozen(given: str) -> None:
    with pytest.raises(UsageError, match="--backend kv: a manual run"):
        check_servers_can_freeze(STALE, RAFT, {"kv": (given,)})
    check_servers_can_freeze(STALE, STALE.variant_settings("broken"), {"kv": (given,)})  # which does not use them
    check_servers_can_freeze(STALE, STALE.variant_settings("broken"), {"redis": ("redis-server",)})


def test_message_loss_is_rejected_for_a_substitute_program() -> None:
    lossy = card_with(Fault(type="loss", target="kv1 | kv2 kv3", at_ms=1, percent=3))
    with pytest.raises(UsageError, match=r"\(loss\) requires the built-in Raft cluster$"):
        check_external_servers(lossy, RAFT, {"kv": ("etcd",)})
    with pytest.raises(UsageError, match=r"requires servers that faultline starts itself$"):
        check_external_servers(lossy, RAFT, URLS)


def test_features_of_the_built_in_raft_are_rejected_for_etcd() -> None:
    """etcd supports neither leader lease reads nor policy settings."""
    card = load_incident("stale-config-read").spec
    serializable = card.variant_settings("broken")
    check_external_servers(card, serializable, {"kv": ("etcd",)})
    leased = {**serializable, "read": "lease"}
    assert why_unusable(card, serializable, {"kv": ("etcd",)}) == why_unusable(card, leased, {}) == ""
    said = "--backend kv: read=lease requires the built-in Raft cluster"
    assert why_unusable(card, leased, {"kv": ("etcd",)}) == said
    storm = load_incident("election-storm").spec
    with pytest.raises(
        UsageError, match="election-storm configures pre_vote, check_quorum, election, spread, heartbeat, which"
    ):
        check_external_servers(storm, storm.variant_settings("canonical"), {"kv": ("etcd",)})


@pytest.mark.parametrize(
    "fault",
    [
        Fault(type="partition", target="w1 w2 | kv", at_ms=1),
        Fault(type="partition", target="w1 > kv2", at_ms=1),
        Fault(type="kill", target="w2", at_ms=1),
    ],
)
def test_faults_on_links_and_own_processes_are_allowed(fault: Fault) -> None:
    check_external_servers(card_with(fault), RAFT, URLS)


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> dict[str, ProbeRequest]:
    """Record the probe requests. Every etcd reports a minimum lease of 2 s."""
    heard: dict[str, ProbeRequest] = {}

    def answer(questions: dict[str, ProbeRequest]) -> dict[str, ProbeResult]:
        heard.update(questions)
        return {
            name: ProbeResult(min_ttl_ms=2_000 if question.kind == "etcd" else 0)
            for name, question in questions.items()
        }

    monkeypatch.setattr("scenarios.run.external_servers.probe_backends", answer)
    return heard


@pytest.mark.parametrize(
    ("ttl_ms", "scale", "possible"),
    [
        ("1000", 1.0, 2.0),
        ("2000", 1.0, 1.0),
        ("500", 1.0, 4.0),
        ("1000", 2.0, 2.0),
        ("1000", 2.5, 3.0),
        ("1000", 0.1, 2.0),
        ("2000", 4.0, 4.0),
    ],
)
def test_time_scale_is_raised_to_the_minimum_etcd_lease(
    ttl_ms: str, scale: float, possible: float, asked: dict[str, ProbeRequest]
) -> None:
    assert probe_external_servers(STALE, URLS, [{**RAFT, "ttl_ms": ttl_ms}], scale) == pytest.approx(possible)
    assert asked == {"kv": ProbeRequest("etcd", URLS["kv"], 1)}


def test_time_scale_is_also_raised_for_a_local_etcd(asked: dict[str, ProbeRequest]) -> None:
    assert probe_external_servers(STALE, {"kv": ("etcd",)}, [RAFT], 0.5) == 1.0
    assert probe_external_servers(STALE, {}, [RAFT], 0.5) == 0.5
    assert asked == {}


def test_all_runs_use_the_largest_scale_and_unused_backends_are_not_probed(asked: dict[str, ProbeRequest]) -> None:
    urls = {**URLS, "redlock": ("redis://h:1",) * 5}
    assert probe_external_servers(STALE, urls, map(STALE.variant_settings, ("broken", "canonical")), 1.0) == 2.0
    assert [*asked] == ["kv"]
    probe_external_servers(STALE, urls, [{**STALE.variant_settings("broken"), "lock": "redlock5"}], 1.0)
    assert asked["redlock"].min_usable == 3


def test_failed_probe_is_reported_with_its_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "scenarios.run.external_servers.probe_backends",
        lambda questions: {"kv": ProbeResult("h:1: connection refused")},
    )
    with pytest.raises(EnvironmentFailed, match=r"^--backend kv: h:1: connection refused$"):
        probe_external_servers(STALE, URLS, [RAFT], 1.0)
