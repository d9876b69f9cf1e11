"""Screens describe a violation from its fields, with short client and key names."""

import pytest

from cluster.telemetry.display.violation_text import describe_check
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.history.histories import client_of_process, first_process_number


def violated(detail):
    return CheckStatusChanged(0, "any check", "violated", "original evidence", 1, detail)


@pytest.mark.parametrize(("client", "life"), [("c1", 1), ("c4", 7), ("c99", 3)])
def test_process_number_identifies_its_client(client, life):
    assert client_of_process(first_process_number(client, life) + 12) == client


def test_operation_is_described_with_short_names():
    detail = ViolationDetail(("n4",), "2ab5e1/3392/k2", ("c4.1.28",), "read", first_process_number("c2", 1))
    assert describe_check(violated(detail)) == "c2 read 'c4.1.28' from k2 on n4: no linearizable order exists"


def test_lost_writes_are_described_with_one_example():
    detail = ViolationDetail(key="slot/403af0/c1.1/17", values=("18", None), lost=2)
    assert (
        describe_check(violated(detail))
        == "2 acknowledged writes lost. Example: c1 wrote 18 to key 17, but a later read returned no value."
    )


@pytest.mark.parametrize("detail", [None, ViolationDetail(("n1", "n2")), ViolationDetail(lost=6)])
def test_other_evidence_is_shown_unchanged(detail):
    assert describe_check(violated(detail)) == "original evidence"
