"""Standard verbs and aliases parse to the released commands, whose stored form does not change."""

import pytest

from cluster.commands import VERBS, Roster, complete, display_command, find_leading_verb, model, parse, parse_script
from cluster.commands.dialect import incident_dialect

ROSTER = Roster(nodes=("n1", "n2", "n3"), voters=("n1", "n2", "n3"), leader="n1")
STORED_FORMS = [
    ("partition n1 | n2,n3 for 3s", "cut n1 | n2,n3 for 3s"),
    ("partition ring", "cut ring"),
    ("split n1 > n2", "cut n1 > n2"),
    ("latency n1>n2 80ms", "slow n1 > n2 80ms"),
    ("delay n1 80ms for 2s", "slow n1 80ms for 2s"),
    ("duplicate all 5%", "dup all 5%"),
    ("kill leader 2s", "crash leader for 2s"),
    ("sigkill n1", "crash n1"),
    ("sigstop n1", "pause n1"),
    ("start n1", "restart n1"),
    ("resume", "thaw"),
    ("resume n2", "resume n2"),
    ("unfreeze", "thaw"),
    ("unpause n1 n2", "resume n1,n2"),
    ("sigcont all", "resume all"),
    ("rumor a | b > c", "rumour a | b > c"),
    ("write key a | b", "put key a | b"),
    ("read key lease", "get key lease"),
    ("assert leader within 2s", "expect leader within 2s"),
    ("every 5s kill any 1s", "every 5s crash any for 1s"),
]


@pytest.mark.parametrize(("typed", "stored"), STORED_FORMS)
def test_alias_parses_to_the_stored_command(typed: str, stored: str) -> None:
    command = parse(typed)
    assert command.canonical() == stored
    assert command == parse(stored) == parse(display_command(stored)) == parse(typed.capitalize())
    assert parse_script(f"at 1 {typed}") == [(1_000_000, command)]
    verb = find_leading_verb(typed)
    assert verb is not None
    assert verb.verb == command.verb


@pytest.mark.preflight
def test_every_alias_is_tested_and_belongs_to_one_verb() -> None:
    spellings = [spelling for verb in VERBS for spelling in verb.spellings]
    assert len(spellings) == len(set(spellings))
    assert set(spellings) - {verb.verb for verb in VERBS} <= {typed.split()[0] for typed, _ in STORED_FORMS}


def test_aliases_work_in_an_incident_run() -> None:
    run = incident_dialect(("w1", "w2"), {})
    assert parse("partition w1 | w2", run) == model.Partition(sides=(("w1",), ("w2",)))
    assert parse("resume w1", run) == model.Resume(("w1",))


@pytest.mark.parametrize(
    ("stored", "shown"),
    [
        ("cut", "partition"),
        ("cut n1 | n2", "partition n1 | n2"),
        ("slow n1 80ms", "latency n1 80ms"),
        ("thaw", "resume"),
        ("rumour cut costs", "rumor cut costs"),
        ("every 1s for 5s cut leader | rest", "every 1s for 5s partition leader | rest"),
        ("disk n1 slow 20ms", "disk n1 slow 20ms"),
        ("at 1.5 slow n1 80ms", "at 1.5 latency n1 80ms"),
        ("before 700 cut ring", "before 700 partition ring"),
        ("cutlery", "cutlery"),
        ("", ""),
    ],
)
def test_display_command_replaces_only_the_verb(stored: str, shown: str) -> None:
    assert display_command(stored) == shown


@pytest.mark.parametrize(
    ("typed", "offers"),
    [
        ("par", ["partition"]),
        ("c", ["crash", "clients"]),
        ("cu", ["cut"]),
        ("ki", ["kill"]),
        ("resume n", ["resume n1", "resume n2", "resume n3"]),
    ],
)
def test_completion_offers_an_alias_only_when_no_standard_verb_matches(typed: str, offers: list[str]) -> None:
    assert complete(typed, ROSTER) == offers
