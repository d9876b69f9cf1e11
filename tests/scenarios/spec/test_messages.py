"""The shared parts of validation errors."""

from scenarios.spec.messages import format_choices


def test_omitted_value_is_neither_suggested_nor_listed() -> None:
    assert format_choices("lost_wrte", [""]) == "; valid values: none"
    assert format_choices("lost_wrte", ["", "lost_write"]) == " (did you mean 'lost_write'?); valid values: lost_write"
