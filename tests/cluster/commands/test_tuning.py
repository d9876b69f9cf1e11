"""The tunable fields: their spellings, limits and effect on a policy."""

import pytest
from msgspec.structs import asdict, replace

from cluster.commands import model, parse
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import (
    Tuning,
    attributes_changed_by,
    check_interval_fits_timeout,
    parse_assignment,
    with_tuning,
)
from cluster.core.errors import UsageError
from cluster.core.policy import Policy
from cluster.core.types import MS, SECOND
from cluster.lab.supervisor.profiles import PROFILES


@pytest.mark.parametrize(
    "text",
    [
        "tune acceptable-pause 1.5s",
        "TUNE  Acceptable_Pause   1500 ms",
        "tune acceptable pause 1,5 seconds",
        "tune acceptable-pause=1.5s",
        "tune pause = 1.5 s",
        "tune acceptable_pause_us 1500000us",
    ],
)
def test_spelling_variants_give_the_same_command(text):
    assert parse(text) == model.Tune((("acceptable-pause", "1.5s"),))


@pytest.mark.parametrize("field", TUNABLE_PARAMETERS.values(), ids=TUNABLE_PARAMETERS)
@pytest.mark.parametrize(
    "value", ["", "nan", "inf", "-1", "-1s", "1e999", "9" * 500, "9999h", "phi"], ids=lambda v: v[:6]
)
def test_invalid_value_gets_one_short_line_with_the_valid_values(field, value):
    with pytest.raises(UsageError) as error:
        parse_assignment(f"{field.name}={value}")
    assert field.valid_values in str(error.value)
    assert len(str(error.value)) < 120


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("treshold=8", r"did you mean 'threshold'\?\); choose from election-timeout, "),
        ("=8", "choose from election-timeout, "),
        ("threshold", "expected NAME=VALUE"),
        ("", "expected NAME=VALUE"),
    ],
)
def test_invalid_assignment_says_what_is_expected(text, error):
    with pytest.raises(UsageError, match=error):
        parse_assignment(text)


@pytest.mark.parametrize(
    ("field", "accepted", "rejected"),
    [
        ("threshold", ["0.1", "1000"], ["0", "0.09", "1000.1", "8s"]),
        ("acceptable-pause", ["0", "0ms", "10min"], ["601s", "150"]),
        ("timeout", ["10ms", "10min"], ["0", "9ms"]),
        ("fanout", ["1", "100"], ["0", "101", "2.5"]),
        ("interval", ["20ms", "10s"], ["19ms", "10.001s"]),
    ],
)
def test_limits_are_inclusive(field, accepted, rejected):
    for value in accepted:
        assert Tuning.from_policy(with_tuning(Policy(), [(field, value)])).is_plausible
    for value in rejected:
        with pytest.raises(UsageError):
            with_tuning(Policy(), [(field, value)])


@pytest.mark.parametrize("field", TUNABLE_PARAMETERS.values(), ids=TUNABLE_PARAMETERS)
def test_change_affects_exactly_the_declared_settings(field):
    changes = [(field.name, field.examples[-1])]
    before, after = Policy(), with_tuning(Policy(), changes)
    old, new = (asdict(policy.gossip) | asdict(policy.detect) for policy in (before, after))
    assert {name for name in old if old[name] != new[name]} == set(attributes_changed_by(changes))
    assert Tuning.from_policy(before).changed_parameters(Tuning.from_policy(after)) == (field.name,)
    assert Tuning.from_policy(after).format_value(field.name) == field.examples[-1]


@pytest.mark.parametrize("policy", PROFILES.values(), ids=PROFILES)
def test_returning_to_an_interval_restores_the_profile(policy):
    original = Tuning.from_policy(policy).format_value("interval")
    assert with_tuning(policy, [("interval", "20ms"), ("interval", "7s"), ("interval", original)]) == policy


def test_interval_that_outgrows_an_active_fixed_timeout_is_rejected():
    phi = Tuning.from_policy(Policy())
    fixed = replace(phi, detector="timeout")
    with pytest.raises(UsageError, match="at least 3s"):
        check_interval_fits_timeout(fixed, replace(fixed, interval_us=SECOND))
    check_interval_fits_timeout(fixed, replace(fixed, interval_us=333 * MS))
    check_interval_fits_timeout(fixed, replace(fixed, interval_us=SECOND, timeout_us=2 * SECOND))
    check_interval_fits_timeout(phi, replace(phi, interval_us=SECOND))
