"""Shares parsed CSS between the Textual apps of a test session."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from textual.css.model import RuleSet
from textual.css.stylesheet import Stylesheet


@pytest.fixture(scope="package", autouse=True)
def _share_parsed_css() -> Iterator[None]:
    """Parse each CSS source once per theme. Textual caches the rules per app, and most tests start a new app."""
    parse_rules = Stylesheet._parse_rules
    parsed: dict[object, list[RuleSet]] = {}

    def parse_rules_once(stylesheet: Stylesheet, css: str, **options: object) -> list[RuleSet]:
        key = (css, tuple(options.items()), tuple(stylesheet._variables.items()))
        if key not in parsed:
            parsed[key] = parse_rules(stylesheet, css, **options)
        return parsed[key]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Stylesheet, "_parse_rules", parse_rules_once)
        yield
