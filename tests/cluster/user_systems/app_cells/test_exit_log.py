"""Which lines of a failed suite a report shows."""

import pytest

from cluster.server_file.model import Server
from cluster.user_systems.app_cells.exit_log import ExitLog

OTHERS = [f"test {number} is fine" for number in range(20)]


def choose_excerpt(lines, is_suite=True):
    program = Server(node="n1", name="tests", group="tests", command=(), is_suite=is_suite)
    return ExitLog(program, tuple(lines), is_complete=True).choose_excerpt()


@pytest.mark.parametrize(
    "failure",
    [
        ["--- FAIL: TestRefund (0.01s)", "    refund_test.go:12: got 404"],
        ["    refund_test.go:12: got 404", "--- FAIL: TestRefund (0.01s)"],
        ["FAILED tests/test_shop.py::test_refund - assert 404 == 200"],
        ["FAIL: test_refund (test_shop.Shop.test_refund)", "AssertionError: 404 != 200"],
        ["---- refund stdout ----", "assertion failed"],
        ["not ok 3 - refund"],
    ],
)
def test_excerpt_starts_at_the_first_failed_test(failure):
    assert choose_excerpt([*OTHERS, *failure, *OTHERS, "--- FAIL: TestLater (0.01s)"])[: len(failure)] == failure


def test_excerpt_is_the_end_unless_a_suite_names_a_failed_test():
    assert choose_excerpt([*OTHERS, "", " "]) == OTHERS[-12:]
    assert choose_excerpt(["not ok 1", *OTHERS], is_suite=False) == OTHERS[-12:]
