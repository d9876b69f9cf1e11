"""Quantities round-trip through their text, and invalid text parses to None."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cluster.commands import quantities as q

pytestmark = pytest.mark.exhaustive

_FAR = 10**15


@given(st.integers(-_FAR, _FAR))
def test_durations_round_trip(duration_us: int) -> None:
    assert q.parse_duration(q.format_exact_duration(duration_us)) == duration_us


@given(st.floats(0, 1))
def test_shares_round_trip(chance: float) -> None:
    assert q.parse_percent(q.format_percent(chance)) == chance


@given(st.integers(1, _FAR))
def test_rates_round_trip(bytes_per_s: int) -> None:
    assert q.parse_data_rate(q.format_data_rate(bytes_per_s)) == bytes_per_s


@given(st.floats(0, 1e17))
def test_numbers_round_trip(value: float) -> None:
    assert q.parse_number(q.format_number(value)) == value


@pytest.mark.parametrize(
    ("text", "us"),
    [
        ("2s", 2_000_000),
        ("80ms", 80_000),
        ("1.5s", 1_500_000),
        (".5s", 500_000),
        ("250us", 250),
        ("250µs", 250),
        ("2min", 120_000_000),
        ("2m", 120_000_000),
        ("1h", 3_600_000_000),
        ("+1s", 1_000_000),
        ("-1s", -1_000_000),
        ("0.4us", 0),
        ("999999999999999999h", 999_999_999_999_999_999 * 3_600_000_000),
    ],
)
def test_duration_units_are_parsed(text: str, us: int) -> None:
    assert q.parse_duration(text) == us


@pytest.mark.parametrize(
    "text",
    [
        "",
        "2",
        "s",
        "--2s",
        "1e3s",
        "2.s",
        "1_0s",
        "٣s",
        "2s 3",
        "9" * 19 + "s",
        "nan",
        "infs",
        "2 weeks",
        "30s 1min",
        "1,500s",
        "1 500s",
    ],
)
def test_invalid_duration(text: str) -> None:
    assert q.parse_duration(text) is None


@pytest.mark.parametrize(
    ("text", "us"),
    [
        ("2 s", 2_000_000),
        ("2S", 2_000_000),
        ("2sec", 2_000_000),
        ("2 seconds", 2_000_000),
        ("2\u00a0s", 2_000_000),
        ("2\u202fs", 2_000_000),
        ("1,5s", 1_500_000),
        (",5 s", 500_000),
        ("0,500s", 500_000),
        ("1.500s", 1_500_000),
        ("1,500.5ms", 1_500_500),
        ("1.500,5ms", 1_500_500),
        ("1,500,000us", 1_500_000),
        ("80 msec", 80_000),
        ("80 milliseconds", 80_000),
        ("250 μs", 250),
        ("2 mins", 120_000_000),
        ("1m30s", 90_000_000),
        ("1 h 30 min", 5_400_000_000),
        ("1 hour", 3_600_000_000),
        ("− 2 s", -2_000_000),
        ("–2s", -2_000_000),
        ("２ｓ", 2_000_000),
        ("2 sec.", 2_000_000),
    ],
)
def test_common_duration_spellings(text: str, us: int) -> None:
    assert q.parse_duration(text) == us


@pytest.mark.parametrize(
    ("text", "bytes_per_s"),
    [
        ("64kB/s", 64_000),
        ("64 KB/s", 64_000),
        ("1MB/s", 1_000_000),
        ("1MBps", 1_000_000),
        ("900B/s", 900),
        ("64kB", 64_000),
        ("8Mbps", 1_000_000),
        ("8 Mbit/s", 1_000_000),
        ("512kbps", 64_000),
        ("512 kbit/s", 64_000),
        ("8 megabit", None),
        ("8Mb/s", None),
        ("64kb", None),
        ("1Gbps", 125_000_000),
        ("1 MiB/s", 1_048_576),
        ("2 kbytes/s", 2_000),
        ("1,5MB/s", 1_500_000),
        ("1 MB/sec", 1_000_000),
    ],
)
def test_rate_unit_selects_bytes_or_bits(text: str, bytes_per_s: int | None) -> None:
    assert q.parse_data_rate(text) == bytes_per_s


@pytest.mark.parametrize("per_second", ["", "/s", "/S", "ps", "pS", "Ps", "PS"])
@pytest.mark.parametrize(
    ("unit", "byte_rate", "bit_rate"),
    [
        ("B", 64, None),
        ("kB", 64_000, None),
        ("KB", 64_000, None),
        ("mB", 64_000_000, None),
        ("MB", 64_000_000, None),
        ("b", 64, 8),
        ("kb", 64_000, 8_000),
        ("Kb", 64_000, 8_000),
        ("mb", 64_000_000, 8_000_000),
        ("Mb", 64_000_000, 8_000_000),
    ],
)
def test_lowercase_b_is_a_rate_only_in_bps(unit: str, byte_rate: int, bit_rate: int | None, per_second: str) -> None:
    expected = byte_rate
    if bit_rate is not None:
        expected = bit_rate if per_second.lower() == "ps" else None
    assert q.parse_data_rate(f"64{unit}{per_second}") == expected
    assert q.parse_size(f"64{unit}") == byte_rate


@pytest.mark.parametrize(
    ("text", "share"), [("20 %", 0.2), ("20\u00a0%", 0.2), ("0,5%", 0.005), ("20 percent", 0.2), ("20％", 0.2)]
)
def test_common_share_spellings(text: str, share: float) -> None:
    assert q.parse_percent(text) == share


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("0..99", (0, 99)),
        ("0-99", (0, 99)),
        ("0–99", (0, 99)),
        ("0—99", (0, 99)),
        ("0 .. 99", (0, 99)),
        ("0…99", (0, 99)),
        ("0 to 99", (0, 99)),
        ("7", (7, 7)),
        ("0,99", None),
        ("-1", None),
        ("1-", None),
        ("a..b", None),
        ("1..2..3", None),
    ],
)
def test_range_spellings(text: str, found: tuple[int, int] | None) -> None:
    assert q.parse_range(text) == found


@pytest.mark.parametrize(
    ("text", "pace"),
    [
        ("40", 40),
        ("40/s", 40),
        ("40 ops/s", 40),
        ("2,5 /s", 2.5),
        ("40 per second", 40),
        ("40%", None),
        ("1,000", None),
        ("", None),
    ],
)
def test_operations_per_second(text: str, pace: float | None) -> None:
    assert q.parse_ops_rate(text) == pace


@pytest.mark.parametrize(
    ("text", "ways"),
    [
        ("1,500s", ("1.5s", "1500s")),
        ("±1,250 ms", ("±1.25 ms", "±1250 ms")),
        ("10,000", ("10", "10000")),
        ("1,500kb/s", ("1.5kb/s", "1500kb/s")),
        ("64kb/s", ()),
        ("1.500s", ()),
        ("0,500s", ()),
        ("1,5s", ()),
        ("2s", ()),
        ("", ()),
    ],
)
def test_ambiguous_input_suggests_both_readings(text: str, ways: tuple[str, ...]) -> None:
    assert q.ambiguous_readings(text) == ways


@pytest.mark.parametrize("text", ["", "20", "%", "-1%", "100.1%", "1e1%", "nan%", "9" * 400 + "%"])
def test_invalid_share(text: str) -> None:
    assert q.parse_percent(text) is None


@pytest.mark.parametrize("text", ["", "64", "kB/s", "-1kB/s", "64kB/h", "9" * 400 + "MB/s", "64 knots"])
def test_invalid_rate(text: str) -> None:
    assert q.parse_data_rate(text) is None


@pytest.mark.parametrize("text", ["", "-1", "+1", "1e3", "inf", "nan", "1_0", "1,500", "9" * 400])
def test_invalid_number(text: str) -> None:
    assert q.parse_number(text) is None


@pytest.mark.parametrize(
    ("us", "text"),
    [
        (0, "0us"),
        (1, "1us"),
        (1_000, "1ms"),
        (1_500, "1.5ms"),
        (999_999, "999.999ms"),
        (1_000_500, "1000.5ms"),
        (90_000_000, "90s"),
    ],
)
def test_duration_is_formatted_compactly(us: int, text: str) -> None:
    assert q.format_exact_duration(us) == text
