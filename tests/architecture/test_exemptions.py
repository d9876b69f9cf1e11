"""A comment with a reason excuses a finding, and every other `allow` comment is itself a finding."""

import pytest

from tests.architecture.bans import sleeps
from tests.architecture.source import Finding, Rule, Source, apply_exemptions, malformed_exemptions, report, sources


def check(text: str) -> list[Finding]:
    source = Source.of("planted.py", text)
    return apply_exemptions(Rule.SLEEP, sleeps(source), [source]) + malformed_exemptions(source)


@pytest.mark.preflight
@pytest.mark.exhaustive
def test_checkout_has_no_malformed_comment() -> None:
    findings = [finding for source in sources() for finding in malformed_exemptions(source)]
    assert not findings, report(findings)


@pytest.mark.parametrize(
    "text",
    [
        "sleep(1)  # allow(sleep): the stall",
        "sleep(1)  # noqa: ASYNC251  # allow(sleep): the stall",
        "# allow(sleep): the stall\nsleep(1)",
        "if stalls:\n    # allow(sleep): a reason that needs\n    # two lines\n    sleep(1)",
        '"""A server."""\n\n# allow-file(sleep): it runs in virtual time\n\nsleep(1)\nsleep(2)',
    ],
)
def test_comment_excuses_a_finding(text: str) -> None:
    assert check(text) == []


@pytest.mark.parametrize(
    "text",
    [
        "sleep(1)  # allow(sleep): the stall\nsleep(2)",
        "sleep(1)  # allow(sleep): the stall\nsleep(2)  # allow(prose): another rule",
        "# allow-file(prose): another rule\nsleep(2)",
        "text = '''\n# allow-file(sleep): in a string'''; sleep(2)",
    ],
)
def test_finding_that_no_comment_covers_says_how_to_write_one(text: str) -> None:
    (finding,) = check(text)
    assert finding.line == 2
    assert "`# allow(sleep): REASON`" in finding.message


def test_comment_excuses_nothing_in_another_file() -> None:
    excused = Source.of("excused.py", "# allow-file(sleep): the stall\nsleep(1)")
    other = Source.of("other.py", "\nsleep(1)")
    findings = apply_exemptions(Rule.SLEEP, sleeps(excused) + sleeps(other), [excused, other])
    assert [finding.path for finding in findings] == ["other.py"]


@pytest.mark.parametrize(
    ("text", "line", "problem"),
    [
        ("wait()  # allow(sleep): the stall", 1, "excuses nothing"),
        ("wait()\n# allow(sleep): the stall", 2, "excuses nothing"),
        ("# allow-file(sleep): the stall\nwait()", 1, "excuses nothing"),
        ("# allow-file(sleep): the stall\nsleep(1)  # allow(sleep): again", 2, "excuses nothing"),
        ("wait()  # allow(slep): the stall", 1, "unknown rule 'slep'"),
        ("import time\n# allow-file(sleep): the stall\nsleep(1)", 2, "above the imports"),
    ],
)
def test_needless_or_malformed_comment_is_a_finding(text: str, line: int, problem: str) -> None:
    (finding,) = check(text)
    assert finding.line == line
    assert problem in finding.message


@pytest.mark.parametrize("comment", ["# allow(sleep)", "# allow(sleep): ", "# allow(sleep):  # noqa: ASYNC251"])
def test_comment_without_a_reason_excuses_nothing(comment: str) -> None:
    unexcused, malformed = check(f"sleep(1)  {comment}")
    assert "sleep(1)" in unexcused.message
    assert "no reason" in malformed.message
