"""The stored output of a check, and whether it was still shrinking."""

import pytest

from cluster.telemetry.event_types.check_output import CheckOutput, Decline
from cluster.user_systems.servers.check_attempts import build_excerpt, find_decline


def test_long_output_keeps_both_ends_and_counts_the_rest():
    excerpt = build_excerpt(b"".join(b"job%d\n\n" % number for number in range(500)), ())
    lines = excerpt.list_lines()
    assert (lines[0], lines[30], lines[-1]) == ("job0", "[450 lines omitted]", "job499")
    assert excerpt.summarize() == "job0 (and 499 more lines)"


def test_long_traceback_is_summarized_by_its_error():
    data = b"warning\n" * 40 + b"Traceback (most recent call last):\n" + b"  File x\n" * 90 + b"KeyError: 7\n"
    assert build_excerpt(data, ()).summarize() == "KeyError: 7"


def test_syntax_error_is_summarized_by_its_error():
    data = b'  File "audit.py", line 1\n    print(\n         ^\nSyntaxError: never closed\n'
    assert build_excerpt(data, ()).summarize() == "SyntaxError: never closed"


def test_secret_is_masked_even_where_its_line_is_cut():
    data = b"\x1b" + b"x" * 292 + b"hunter-2-secret"
    excerpt = build_excerpt(data, ["hunter-2-secret"])
    assert "hunt" not in excerpt.head[0]
    assert "\x1b" not in excerpt.head[0]


@pytest.mark.parametrize(
    ("outputs", "decline"),
    [
        (["j\n" * count for count in (9, 6, 3, 3)], Decline(9, 3)),
        (["j\n" * count for count in (9, 1, 1, 1)], None),
        (["j\n" * count for count in (1, 2, 3, 4)], None),
        ([f"{count} jobs wait" for count in (90, 60, 30, 30)], Decline(90, 30, is_number=True)),
        ([f"job {number} is lost" for number in (12, 60, 30, 30)], None),
    ],
)
def test_output_is_shrinking_only_if_it_fell_near_the_end(outputs, decline):
    attempts = [CheckOutput(build_excerpt(text.encode(), ())) for text in outputs]
    assert find_decline(list(zip((0, 5, 9.9, 10), attempts, strict=True))) == decline


def test_earlier_error_is_no_backlog():
    error = CheckOutput(stderr=build_excerpt(b"cannot\nconnect\n", ()), status=1)
    assert find_decline([(0, error), (5, CheckOutput(build_excerpt(b"job1", ())))]) is None


@pytest.mark.parametrize(
    ("stderr", "status", "is_broken"),
    [
        ("Traceback (most recent call last):\nNameError: name 'x' is not defined", 1, True),
        ("sh: 1: audit: not found", 127, True),
        ('ERROR:  relation "order" does not exist', 1, True),
        ("Traceback (most recent call last):\nAssertionError: 3 charges for 4 orders", 1, False),
        ("the totals differ", 1, False),
        ("", 1, False),
    ],
)
def test_an_error_of_the_check_is_told_from_a_finding(stderr, status, is_broken):
    assert CheckOutput(stderr=build_excerpt(stderr.encode(), ()), status=status).is_broken == is_broken
