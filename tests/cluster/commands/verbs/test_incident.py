"""Verbs specific to incident runs: parsing, one-line errors and consequences."""

import pytest

from cluster.commands import parse
from cluster.commands.dialect import incident_dialect
from cluster.commands.model import ArmFailpoint, DropResponse, HoldResponse, IncidentCommand, TypeInEditor
from cluster.commands.verb import Verb
from cluster.commands.verbs import INCIDENT_VERBS
from cluster.core.errors import UsageError

RUN = incident_dialect(
    ("checkout", "payd", "w1"), {}, ("pay.before_charge@w1", "txn.all_votes_yes@c1"), ("alice", "bob")
)


@pytest.mark.parametrize(
    ("text", "command", "said"),
    [
        (
            "drop-response checkout > payd",
            DropResponse("checkout", "payd"),
            "payd handles the next call from checkout, but no response arrives.",
        ),
        (
            "drop-response checkout>payd 3 payment=p-01,p-02",
            DropResponse("checkout", "payd", 3, "payment", ("p-01", "p-02")),
            "payd handles the next 3 calls from checkout for each of payment=p-01,p-02, but no response arrives.",
        ),
        (
            "hold-response checkout > payd 800ms 2",
            HoldResponse("checkout", "payd", 800_000, 2),
            "payd handles the next 2 calls from checkout, but responds 800ms late.",
        ),
        (
            "arm pay.before_charge@w1 pause 2s",
            ArmFailpoint("pay.before_charge", "w1", "pause", 2_000_000),
            "When w1 next reaches pay.before_charge, it pauses there (SIGSTOP) for 2s.",
        ),
        (
            "arm txn.all_votes_yes@c1 crash",
            ArmFailpoint("txn.all_votes_yes", "c1", "crash"),
            "When c1 next reaches txn.all_votes_yes, it crashes there (SIGKILL) and stays down.",
        ),
        (
            "arm txn.all_votes_yes@c1 term 8s",
            ArmFailpoint("txn.all_votes_yes", "c1", "term", 8_000_000),
            "When c1 next reaches txn.all_votes_yes, it is terminated there (SIGTERM) and restarts after 8s.",
        ),
        (
            "arm pay.before_charge@w1 delay 80ms",
            ArmFailpoint("pay.before_charge", "w1", "delay", 80_000),
            "When w1 next reaches pay.before_charge, it is delayed there by 80ms; its other tasks keep running.",
        ),
        (
            "type Alice  hello | there, > bob",
            TypeInEditor("alice", "hello | there, > bob"),
            "alice inserts 'hello | there, > bob' as user input.",
        ),
    ],
)
def test_command_is_parsed_with_its_consequence(text: str, command: IncidentCommand, said: str) -> None:
    assert parse(text, RUN) == command
    assert parse(command.canonical(), RUN) == command
    assert command.predicted_effect() == said


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("drop-response", "column 14: incomplete command: expected a process"),
        ("drop-response checkout", "column 23: incomplete command: expected '>' followed by the process being called"),
        (
            "drop-response checkout | payd",
            "column 24: invalid argument '|': expected '>' followed by the process being called",
        ),
        (
            "drop-response checkout,w1 > payd",
            "column 15: invalid argument 'checkout,w1': expected one process on each side of '>'",
        ),
        ("drop-response checkout > paid", "(did you mean 'payd'?)"),
        (
            "drop-response checkout > payd 0",
            "column 31: invalid argument '0': expected a number of calls from 1 to 1000",
        ),
        (
            "drop-response checkout > payd 1001",
            "column 31: invalid argument '1001': expected a number of calls from 1 to 1000",
        ),
        (
            "drop-response checkout > payd soon",
            "column 31: invalid argument 'soon': expected a number of calls, or FIELD=VALUE such as payment=p-01",
        ),
        (
            "drop-response checkout > payd payment=,",
            "column 31: invalid argument 'payment=,': expected a number of calls, or FIELD=VALUE",
        ),
        ("drop-response checkout > payd 2 a=b c", "column 37: unexpected argument 'c'"),
        ("hold-response checkout > payd", "column 30: incomplete command: expected a delay such as 800ms"),
        ("hold-response checkout > payd -1s", "column 31: invalid argument '-1s': expected a delay such as 800ms"),
        ("hold-response checkout > payd 2h", "column 31: invalid argument '2h': expected a delay such as 800ms"),
        ("arm", "column 4: incomplete command: expected a failpoint of this incident"),
        ("arm pay.before@w1 pause 2s", "(did you mean 'pay.before_charge@w1'?)"),
        ("arm pay.before_charge@w1", "column 25: incomplete command: expected pause, crash, term or delay"),
        ("arm pay.before_charge@w1 kill", "column 26: invalid argument 'kill': expected pause, crash, term or delay"),
        ("arm pay.before_charge@w1 pause", "column 31: incomplete command: expected a duration such as 2s"),
        ("arm pay.before_charge@w1 crash soon", "column 32: invalid argument 'soon': expected a duration such as 2s"),
        ("arm pay.before_charge@w1 crash 2s 3s", "column 35: unexpected argument '3s'"),
        ("type", "column 5: incomplete command: expected an editor of this run"),
        ("type w1 hello", "column 6: invalid argument 'w1': expected an editor of this run (alice, bob)"),
        ("type alice", "column 11: incomplete command: expected the text to type"),
        (f"type bob {'a' * 201}", "column 10: text too long: 201 characters (maximum 200)"),
        ("drop-respond checkout > payd", "unknown command 'drop-respond' (did you mean 'drop-response'?)"),
    ],
)
def test_error_is_one_line_with_a_column(text: str, reason: str) -> None:
    with pytest.raises(UsageError) as refused:
        parse(text, RUN)
    assert reason in str(refused.value)
    assert "\n" not in str(refused.value)


@pytest.mark.parametrize("verb", INCIDENT_VERBS, ids=lambda verb: verb.verb)
def test_lab_rejects_incident_verbs_with_a_hint(verb: Verb) -> None:
    assert verb.help.endswith(".")
    assert parse(verb.example, RUN)
    with pytest.raises(UsageError, match=f"'{verb.verb}' .*only in an incident run"):
        parse(verb.example)


def test_incident_without_failpoints_is_reported() -> None:
    with pytest.raises(UsageError, match=r"expected a failpoint of this incident \(it has none\)"):
        parse("arm a.b@w1 crash", incident_dialect(("w1",), {}))
