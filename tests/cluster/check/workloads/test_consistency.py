"""The names of the consistency models, and the anomalies that each one prohibits."""

import pytest

from cluster.check.workloads.consistency import MODELS, parse_consistency
from cluster.core.errors import UsageError

COMMITTED = "G0 G1a G1b G1c future-read incompatible-order reordered-appends"
ATOMIC = f"{COMMITTED} internal non-repeatable-read fractured-read OTV"
SNAPSHOT = f"{ATOMIC} lost-update G-single G-nonadjacent"
CONSISTENT_VIEW = f"{COMMITTED} lost-update non-repeatable-read G-single"

# Every name that Elle 0.2.2 accepts, the prohibited anomalies, and the required order.
EXPECTED = [
    ("1SR view-serializable session-serializable sequential causal PRAM", "", ""),
    ("writes-follow-reads read-your-writes monotonic-reads monotonic-writes", "", ""),
    ("read-uncommitted PL-1", "G0", ""),
    ("read-committed PL-2 monotonic-view PL-2L monotonic-snapshot-read PL-MSR", COMMITTED, ""),
    ("monotonic-atomic-view", f"{COMMITTED} OTV", ""),
    ("cursor-stability PL-CS", f"{COMMITTED} lost-update", ""),
    ("read-atomic causal-cerone prefix", ATOMIC, ""),
    ("update-atomic", f"{ATOMIC} lost-update", ""),
    ("parallel-snapshot-isolation", f"{ATOMIC} lost-update G-single", ""),
    ("consistent-view PL-2+ forward-consistent-view PL-FCV update-serializable PL-3U", CONSISTENT_VIEW, ""),
    ("repeatable-read PL-2.99", f"{CONSISTENT_VIEW} G-nonadjacent G2 OTV", ""),
    ("snapshot-isolation PL-SI", SNAPSHOT, ""),
    ("serializable conflict-serializable PL-3", f"{SNAPSHOT} G2", ""),
    ("strong-session-read-uncommitted strong-session-PL-1", "G0", "process"),
    ("strong-session-read-committed strong-session-PL-2", COMMITTED, "process"),
    ("strong-session-snapshot-isolation", SNAPSHOT, "process"),
    ("strong-session-serializable", f"{SNAPSHOT} G2", "process"),
    ("strong-read-uncommitted strong-PL-1", "G0", "realtime"),
    ("strong-read-committed strong-PL-2", COMMITTED, "realtime"),
    ("strong-snapshot-isolation", SNAPSHOT, "realtime"),
    ("strict-serializable strong-serializable PL-SS linearizable", f"{SNAPSHOT} G2", "realtime"),
]


@pytest.mark.parametrize(("names", "prohibited", "order"), EXPECTED)
def test_model_prohibits_its_anomalies(names: str, prohibited: str, order: str) -> None:
    for name in names.split():
        (canonical,) = parse_consistency(name)
        assert MODELS[canonical][:2] == (set(prohibited.split()), order), name


def test_model_names_are_normalized() -> None:
    assert parse_consistency(":Read_Committed, strong-serializable,PL-2") == ("read-committed", "strict-serializable")


@pytest.mark.parametrize(("name", "advice"), [("eventual", "choose"), ("serialisable", "did you mean serializable")])
def test_unknown_model_is_rejected(name: str, advice: str) -> None:
    with pytest.raises(UsageError, match=f"unknown consistency model '{name}' .{advice}"):
        parse_consistency(name)
