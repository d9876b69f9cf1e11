import pytest

from cluster.text.durations import format_precise_duration


@pytest.mark.parametrize(
    ("duration_us", "text"),
    [
        (0, "0 ms"),
        (500, "0.5 ms"),
        (405_600, "406 ms"),
        (1_168_000, "1168 ms"),
        (2_000_000, "2.0 s"),
        (12_340_000, "12.3 s"),
    ],
)
def test_precise_duration_keeps_the_milliseconds_that_rounding_would_lose(duration_us, text):
    assert format_precise_duration(duration_us) == text
