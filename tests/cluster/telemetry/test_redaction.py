"""Masking of secrets in events and histories."""

import pytest

from cluster.telemetry.event_types.reported_state import StateReported
from cluster.telemetry.event_types.run_results import RunChecked
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.redaction import Redactor


def test_different_values_stay_different_and_equal_ones_equal():
    values = ('"hunter2"', "20240229", '"***"', '"hunter2"', "1", None)
    lines = [HistoryLine(1, "ok", "read", "1", (value,), 1, "n1") for value in values]
    masked = Redactor(["hunter2", "20240229", "1"]).redact(lines)
    assert [line.value[0] for line in masked] == ['"***"', '"*** #2"', '"*** #3"', '"***"', "1", None]


@pytest.mark.parametrize("password", ["1", "n1", "leader", "append", "ok"])
def test_identifiers_and_numbers_survive_an_equal_password(password):
    items = [
        StateReported(1, "n1", 1, {"role": '"leader"', "voted_for": '"n1"', "term": "1", "sizes": '{"auth":1}'}),
        HistoryLine(1, "ok", "txn", "", ('[["append",1,1]]',), 1, "n1", is_json=True),
    ]
    assert Redactor([password]).redact(items) == items


def test_secret_is_masked_as_a_field_name_and_as_a_role_in_lower_case():
    state = StateReported(1, "n1", 1, {"Zq7madeUp": "1", "Zq8madeUp": "2", "role": '"zq7madeup"'})
    result = RunChecked(2, notes=("unknown roles count as followers: zq7madeup",))
    masked = Redactor(["Zq7madeUp", "Zq8madeUp"]).redact([state, result])
    assert "madeup" not in repr(masked).lower()
    assert list(masked[0].fields.values()) == ["1", "2", '"***"']
