"""No product code depends on the wording of user-facing text."""

import pytest

from tests.architecture.prose import prose_tests
from tests.architecture.source import PRODUCT, Rule, Source, apply_exemptions, gc_paused, report, sources

pytestmark = [pytest.mark.exhaustive, pytest.mark.preflight]


def planted(code: str) -> list[str]:
    modules = {"tui/labels.py": Source.of("tui/labels.py", 'HEADING = "next leader"')}
    return [literal for _, literal in prose_tests(Source.of("tui/planted.py", code), modules)]


def test_no_logic_depends_on_prose() -> None:
    modules = {source.path: source for source in sources(*PRODUCT)}
    with gc_paused():
        findings = [finding for source in modules.values() for finding, _ in prose_tests(source, modules)]
    findings = apply_exemptions(Rule.PROSE, findings, sources())
    assert not findings, report(findings)


@pytest.mark.parametrize(
    ("code", "literal"),
    [
        ('style = "warn" if "no quorum" in text else "text"', "no quorum"),
        ('heading == "CANONICAL SOLUTION"', "CANONICAL SOLUTION"),
        ('why in ("it timed out", "ok")', "it timed out"),
        ('why.endswith("hands over")', "hands over"),
        ('answer.startswith(("ok", "recording "))', "recording "),
        ('text.removeprefix(f"In force: {fault}. ")', "In force: {}. "),
        ('last.partition(" for the next ")', " for the next "),
        ('text.replace(" is ", " are ")', " is "),
        (r're.compile(r"\d+ entries behind")', r"\d+ entries behind"),
        ('match why:\n    case "lost contact": pass', "lost contact"),
        ('{"fixes it": "good"}.get(does)', "fixes it"),
        ('sections["WHAT HAPPENS HERE"]', "WHAT HAPPENS HERE"),
        ('PREFIX = "This is where"\nwhere.startswith(PREFIX)', "This is where"),
        ("from tui.labels import HEADING\nHEADING in text", "next leader"),
        ('try: run()\nexcept OSError as error: "refused" in str(error).lower()', "str(error)"),
    ],
)
def test_planted_dependency_on_prose_is_caught(code: str, literal: str) -> None:
    assert planted(code) == [literal]


@pytest.mark.parametrize(
    "code",
    [
        'line.kind == "READY"',
        'setting.partition("=")',
        'target.split(" | ")',
        'coverage["every request was answered"] = True',
        'raise UsageError("no such node")',
        'ENDED = "it was stopped"\nrun.lost == ENDED',
        r're.compile(r"(?P<name>[a-z ]+) \d+")',
        "try: run()\nexcept OSError as error: say(str(error))",
    ],
)
def test_codes_separators_and_messages_are_not_flagged(code: str) -> None:
    assert planted(code) == []
