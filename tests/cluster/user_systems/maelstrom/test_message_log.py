"""The names that a node chooses are masked in the records of its messages, and nowhere else."""

from cluster.telemetry.redaction import Redactor
from tests.cluster.user_systems.maelstrom.harness import Harness

SECRETS = ("Zq7madeUp", "Zq8madeUp")


def start_lab():
    lab = Harness()
    lab.engine.network.log.secrets = SECRETS
    return lab


def test_secret_types_are_masked_and_stay_different():
    lab = start_lab()
    for secret in (*SECRETS, SECRETS[0]):
        lab.write("n0", "n1", {"type": secret})
    records = [each for each in lab.records().values() if each.dest == "n1" and each.sender == "n0"]
    counters = Redactor(SECRETS).redact(lab.engine.count_traffic())
    assert "madeUp" not in repr((records, counters))
    first, second, third = (each.type for each in records)
    assert first == third != second
    assert {each.type: each.sent for each in counters.types}.items() >= {first: 2, second: 1}.items()
    assert [body["type"] for body in lab.bodies("n1")] == [*SECRETS, SECRETS[0]]


def test_rule_matches_the_real_type():
    lab = start_lab()
    lab.command(f"hold {SECRETS[1]}")
    for secret in SECRETS:
        lab.write("n0", "n1", {"type": secret})
    assert [body["type"] for body in lab.bodies("n1")] == [SECRETS[0]]


def test_secret_addresses_are_masked_even_if_they_are_shortened():
    lab = start_lab()
    address = "x" * 57 + SECRETS[0]
    lab.write("n0", "n1", {"type": "hello"}, src=address)
    lab.write("n0", address, {"type": "hello", "msg_id": 1})
    problems = Redactor(SECRETS).redact(lab.problems)
    assert {each.code for each in problems} == {"src", "dest"}
    assert "Zq7m" not in repr((lab.records(), problems))


def test_secret_name_of_an_edited_field_is_masked():
    lab = start_lab()
    lab.command("hold hello")
    lab.write("n0", "n1", {"type": "hello", SECRETS[0]: 1})
    [number] = lab.engine.network.held
    lab.command(f"edit m{number} {SECRETS[0]}=2")
    assert lab.records()[number].alteration.path == "***"


def test_secret_is_masked_in_a_type_that_is_shortened():
    lab = start_lab()
    lab.write("n0", "n1", {"type": "x" * 57 + SECRETS[0]})
    counters = Redactor(SECRETS).redact(lab.engine.count_traffic())
    assert "Zq7m" not in repr((lab.records(), counters))
