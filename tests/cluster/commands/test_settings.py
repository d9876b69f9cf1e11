"""`set FIELD VALUE` covers every policy field, and accepts only values that a process can start with."""

import random

import msgspec
import pytest

from cluster.commands.settings import (
    DETECTOR_NAMES,
    bug_settings,
    bugs_in,
    display_setting,
    setting_sections,
    setting_values,
    validate_setting,
    with_bugs,
    with_setting,
)
from cluster.commands.words import Word
from cluster.core.errors import UsageError
from cluster.core.gossip.machine import Gossip
from cluster.core.policy import Policy

PARTS = {"raft": Policy().raft, "gossip": Policy().gossip, "detect": Policy().detect, "client": Policy().client}


@pytest.mark.preflight
def test_every_policy_field_is_listed_once() -> None:
    fields = [field for part in PARTS.values() for field in part.__struct_fields__]
    assert sorted(setting_sections()) == sorted(fields)
    assert len(set(fields)) == len(fields)


@pytest.mark.parametrize("field", sorted(setting_sections()))
def test_every_field_is_settable_and_keeps_its_type(field: str) -> None:
    part = setting_sections()[field]
    default = getattr(PARTS[part], field)
    value = {bool: "off" if default is True else "on", str: "normal", int: "4", float: "5.5"}[type(default)]
    if field.endswith("_us"):
        value = "160ms"
    if field == "mtu_bytes":
        value = "1024"
    changed = with_setting(Policy(), field, value)
    after = getattr(getattr(changed, part), field)
    assert after != default
    assert type(after) is type(default)
    # and nothing else has changed
    assert msgspec.structs.replace(getattr(changed, part), **{field: default}) == PARTS[part]


@pytest.mark.parametrize(
    ("field", "value", "wanted"),
    [
        ("pre_vote", "maybe", "'on' or 'off'"),
        ("heartbeat_us", "50", "a duration between 1ms and 1h, such as 150ms"),
        ("heartbeat_us", "0ms", "a duration between 1ms and 1h, such as 150ms"),
        ("interval_us", "1us", "a duration between 1ms and 1h, such as 150ms"),
        ("timeout_us", "2h", "a duration between 1ms and 1h, such as 150ms"),
        ("decider", "phi", "one of " + ", ".join(DETECTOR_NAMES)),
        ("inflight_max", "0.5", "a whole number between 1 and 4096"),
        ("fanout", "2.7", "a whole number between 1 and 100"),
        ("fanout", "1000", "a whole number between 1 and 100"),
        ("mtu_bytes", "9000", "a whole number between 512 and 8192"),
        ("window", "100000000", "a whole number between 2 and 10000"),
        ("threshold", "0", "a number between 0.1 and 1000"),
        ("threshold", "nan", "a number between 0.1 and 1000"),
    ],
)
def test_unusable_value_is_rejected(field: str, value: str, wanted: str) -> None:
    with pytest.raises(UsageError) as refused:
        validate_setting(Word(field, 5), Word(value, 20))
    assert str(refused.value) == f"column 20: invalid argument {value!r}: expected {wanted}"
    with pytest.raises(UsageError, match=f"^invalid value '{value}' for {display_setting(field)}: expected {wanted}$"):
        with_setting(Policy(), field, value)


def test_minimum_election_timeout_stays_below_the_maximum() -> None:
    with pytest.raises(UsageError, match=r"election-min \(2s\) would exceed election-max \(300ms\)"):
        with_setting(Policy(), "election_min_us", "2s")
    slow = with_setting(with_setting(Policy(), "election_max_us", "4s"), "election_min_us", "2s")
    assert (slow.raft.election_min_us, slow.raft.election_max_us) == (2_000_000, 4_000_000)


@pytest.mark.parametrize(
    ("field", "value"), [("mtu_bytes", "8192"), ("mtu_bytes", "512"), ("fanout", "100"), ("interval_us", "1ms")]
)
def test_node_starts_with_gossip_settings_at_their_limits(field: str, value: str) -> None:
    policy = with_setting(Policy(), field, value)
    Gossip("n1", [f"n{number}" for number in range(1, 101)], 1, policy.gossip, random.Random(1))


def test_listed_values_are_valid() -> None:
    for field in setting_sections():
        for value in setting_values(field):
            validate_setting(Word(field, 1), Word(value, 1))
    assert setting_values("pre_vote") == ("on", "off")
    assert setting_values("decider") == DETECTOR_NAMES
    assert setting_values("heartbeat_us") == ()


def test_every_bug_can_be_injected_alone_and_is_reported() -> None:
    assert bugs_in(Policy()) == ()
    for name in bug_settings():
        assert bugs_in(with_bugs(Policy(), [name])) == (name,)
    assert {"pre_vote", "ack_before_fsync", "retry_without_session"} <= set(bug_settings())
