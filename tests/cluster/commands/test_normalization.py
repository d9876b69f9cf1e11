"""Typed and pasted lines normalize to their canonical text, and previously valid lines keep their meaning."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands.dialect import incident_dialect
from cluster.commands.grammar import parse
from cluster.commands.normalization import match_name, match_value, normalize_characters, strip_outer_quotes
from cluster.commands.verbs import find_leading_verb

RUN = incident_dialect(
    ("w1", "checkout", "payd"),
    {"fencing": ("off", "on"), "lock": ("set_nx", "SetNX+Expire")},
    ("pay.before_charge@w1",),
)


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("PAUSE Leader 2 S", "pause leader for 2s"),
        ("pause N1 2sec", "pause n1 for 2s"),
        ("pause n1 for 2 seconds", "pause n1 for 2s"),
        ("pause n1 1,5s", "pause n1 for 1.5s"),
        ("pause n1 1m30s", "pause n1 for 90s"),
        ("pause n1, n2 ,n3 3s", "pause n1,n2,n3 for 3s"),
        ("pause n1 , n2 for 3s", "pause n1,n2 for 3s"),
        ("pause n1 and n2", "pause n1,n2"),
        ("pause n1–n3 2s", "pause n1,n2,n3 for 2s"),
        ("pause\u00a0leader\u202f2\u2009s", "pause leader for 2s"),
        ("pause\u200b leader\u200b2s\ufeff", "pause leader for 2s"),
        ("pause “leader” 2s", "pause leader for 2s"),
        ("“pause leader 2s”", "pause leader for 2s"),
        ("ｐａｕｓｅ ｎ１，ｎ２ ２ｓ", "pause n1,n2 for 2s"),
        ("cut N1 -> n2", "cut n1 > n2"),
        ("cut leader → REST for 3 s", "cut leader > rest for 3s"),
        ("cut RING", "cut ring"),
        ("loss all 20 % for 3 s", "loss all 20% for 3s"),
        ("throttle n1 > n2 8 Mbit/s", "throttle n1 > n2 1MB/s"),
        ("skew n2 −500 ms", "skew n2 -500ms"),
        ("skew n2 + 0,5s", "skew n2 +500ms"),
        ("slow n1>n2 80 ms ± 20 ms for 3 s", "slow n1 > n2 80ms ±20ms for 3s"),
        ("slow n1>n2 80ms +/- 20ms", "slow n1 > n2 80ms ±20ms"),
        ("drift n1 1,02", "drift n1 1.02"),
        ("disk Leader SLOW 200 ms", "disk leader slow 200ms"),
        ("workload 40 ops/s", "workload 40"),
        ("heal #3, #4", "heal 3 4"),
        ("add N6, N7 Learner", "add n6,n7 learner"),
        ("replace n1 with n6", "replace n1 n6"),
        ("get Colour Serializable", "get Colour serializable"),
        ("set Pre-Vote = off", "set pre_vote off"),
        ("set heartbeat_us 0,15 s", "set heartbeat_us 150ms"),
        ("set decider Akka", "set decider akka"),
        ("Every 5 seconds: pause any 1 s", "every 5s pause any for 1s"),
        ("expect N3 Up Within 1 sec", "expect n3 up within 1s"),
    ],
)
def test_spelling_variants_are_normalized(typed: str, meant: str) -> None:
    command = parse(typed)
    assert command.canonical() == meant
    assert parse(meant) == command


@pytest.mark.parametrize("data", ["put Key “a – b”", "put k n1, n2", "rumour It’s 20 % – at 2 s", "put k -> ２"])
def test_user_data_is_preserved_exactly(data: str) -> None:
    assert parse(data).canonical() == data
    assert parse(data.replace("put", "Put").replace("rumour", "RUMOUR")).canonical() == data


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("Pause W1 2 s", "pause w1 for 2s"),
        ("set Fencing=ON", "set fencing on"),
        ("set fencing yes", "set fencing on"),
        ("set Lock setnx+expire", "set lock SetNX+Expire"),
        ("drop_response Checkout -> payd 3 payment=p-01, p-02", "drop-response checkout > payd 3 payment=p-01,p-02"),
        ("arm Pay.Before_Charge@W1 Pause 2 s", "arm pay.before_charge@w1 pause 2s"),
    ],
)
def test_normalization_applies_in_an_incident_run(typed: str, meant: str) -> None:
    assert parse(typed, RUN).canonical() == meant


@given(st.text(max_size=60))
def test_columns_are_preserved(text: str) -> None:
    assert len(normalize_characters(text)) == len(text)
    assert normalize_characters(normalize_characters(text)) == normalize_characters(text)
    assert text.startswith(strip_outer_quotes(text).strip()) or strip_outer_quotes(text).strip() in text


def test_name_matches_any_spelling_but_is_never_guessed() -> None:
    known = ("pre_vote", "split-brain-scheduler", "On", "ON")
    assert match_name("Pre Vote", known) == "pre_vote"
    assert match_name("split_brain scheduler", known) == "split-brain-scheduler"
    assert match_name("ON", known) == "ON"
    assert match_name("on", known) is None, "two names differ in letter case only"
    assert match_name("prevote", known) is None
    assert (match_value("TRUE", ("off", "on")), match_value("no", ("off", "on")), match_value("yes", ("1", "2"))) == (
        "on",
        "off",
        None,
    )


def test_verb_is_recognized_in_any_spelling() -> None:
    assert [
        getattr(find_leading_verb(line), "verb", None) for line in ("PAUSE n1", " “cut n1 | n2”", "pauses", "  ")
    ] == [
        "pause",
        "cut",
        None,
        None,
    ]
