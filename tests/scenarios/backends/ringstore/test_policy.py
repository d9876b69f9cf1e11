"""Tests of the ring store options in an incident spec."""

import pytest

from cluster.core.errors import UsageError
from scenarios.backends.ringstore.policy import build_policy


def test_timers_are_scaled_and_settings_are_parsed() -> None:
    options = {
        "policy": {"factor": "eu:3 us:2", "read_repair": "on"},
        "timers_ms": {"write_timeout": "300", "repair_every": "off"},
    }
    store = build_policy(options, 2.0).ringstore
    assert store.factors == (("eu", 3), ("us", 2))
    assert (store.read_repair, store.write_timeout_us, store.repair_every_us) == ("blocking", 600_000, 0)
    assert build_policy({"timers_ms": {"suspect": "1000"}}, 0.5).detect.timeout_us == 500_000


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"policy": {"hint": "off"}}, "unknown field 'hint' (did you mean 'hints'?)"),
        ({"policy": {"hints": "disk"}}, "policy.hints: invalid value 'disk' (choose from memory, durable, off)"),
        ({"policy": {"factor": "many"}}, "policy.factor: expected a replication factor such as 3"),
        ({"count": 3, "policy": {"factor": "4"}}, "policy.factor: 4 replicas need 4 nodes, but the backend has only 3"),
        (
            {"count": 5, "policy": {"factor": "eu:3 us:3"}},
            "policy.factor: 3 replicas need 3 nodes, but data center us has only 2",
        ),
        ({"policy": {"factor": "eu:3 eu:3"}}, "policy.factor: expected each data center to be named once"),
        ({"policy": {"factor": "3 us:3"}}, "policy.factor: expected each data center to be named once"),
        ({"timers_ms": {"write_timeout": "inf"}}, "timers_ms.write_timeout: expected milliseconds, not 'inf'"),
        ({"timers_ms": {"write_timeout": "1e300"}}, "timers_ms.write_timeout: expected milliseconds, not '1e300'"),
        ({"timers_ms": {"write_timeout": "soon"}}, "timers_ms.write_timeout: expected milliseconds, not 'soon'"),
        ({"timers_ms": {"hints": "5"}}, "timers_ms: unknown field 'hints'"),
    ],
)
def test_invalid_options_are_rejected(options: dict, said: str) -> None:
    with pytest.raises(UsageError) as refused:
        build_policy(options, 1.0)
    assert said in str(refused.value)
