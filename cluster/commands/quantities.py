"""Parses and formats durations, percentages, rates, plain numbers and ranges.

The parsers accept informal spellings (`2 sec`, `1,5s`, `20 %`), and return None for invalid or ambiguous text.
`ambiguous_readings` lists the alternatives for an error message.

Invariant: parsing a formatted value returns exactly that value.
"""

# allow-file(prose): parses typed units, such as "per second"

import re
from decimal import Decimal

from cluster.commands.normalization import normalize_characters
from cluster.core.types import Micros

# Eighteen integer digits exceed every valid value, and cannot overflow 64 bits.
_DECIMAL = r"(?:[0-9]{1,18}(?:\.[0-9]{1,400})?|\.[0-9]{1,400})"
# Also accepts a decimal comma and thousands separators.
_NUMBER_PATTERN = r"[0-9][0-9.,]{0,420}|[.,][0-9]{1,400}"
_PLAIN_NUMBER = re.compile(rf"{_DECIMAL}\Z")
_DECIMAL_COMMA_NUMBER = re.compile(r"([0-9]{0,18}),([0-9]{1,400})\Z")
_GROUPED_NUMBER = re.compile(r"([1-9][0-9]{0,2}(?:([.,])[0-9]{3})(?:\2[0-9]{3}){0,4})(?:(?!\2)[.,]([0-9]{1,400}))?\Z")
_AMBIGUOUS_COMMA = re.compile(r"([^0-9.,]*)([1-9][0-9]{0,2}),([0-9]{3})(?![0-9.,])(.*)\Z", re.DOTALL)

_UNITS_US = {"us": 1, "ms": 1_000, "s": 1_000_000, "min": 60_000_000, "h": 3_600_000_000}
_UNIT_NAMES = {
    "us": ("us", "µs", "usec", "usecs", "microsecond", "microseconds"),
    "ms": ("ms", "msec", "msecs", "millis", "millisecond", "milliseconds"),
    "s": ("s", "sec", "secs", "second", "seconds"),
    "min": ("min", "mins", "m", "minute", "minutes"),
    "h": ("h", "hr", "hrs", "hour", "hours"),
}
_MICROS_BY_UNIT_NAME = {name: _UNITS_US[unit] for unit, names in _UNIT_NAMES.items() for name in names}
_DURATION = re.compile(rf"([+-]?)({_DECIMAL})(us|µs|ms|s|min|m|h)\Z")
_DURATION_PART = re.compile(rf"({_NUMBER_PATTERN})\s*([a-zµ]+)[.,:;]?\s*")
_PERCENT = re.compile(rf"({_NUMBER_PATTERN})\s*(?:%|percent|per cent|pct)\Z", re.IGNORECASE)
_PER_SECOND = r"(?:/ ?s(?:ec(?:ond)?)?|(ps)| per second|)"
_RATE = re.compile(rf"({_NUMBER_PATTERN})\s*([kmg]?i?)(bit|bits|byte|bytes|b){_PER_SECOND}\Z", re.IGNORECASE)
_PREFIX_FACTORS = {"": 1, "k": 1_000, "m": 1_000_000, "g": 1_000_000_000, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30}
_RANGE = re.compile(r"([0-9]{1,18})(?:\s*(?:\.{2,3}|…|-|—|to)\s*([0-9]{1,18}))?\Z")
_OPS_RATE_SUFFIX = re.compile(r"\s*(?:(?:ops?|operations?)\s*)?(?:/\s*s(?:ec)?|per second)?\Z")

# Words that attach to the preceding number, even across a space.
UNITS = frozenset((*_MICROS_BY_UNIT_NAME, "%", "percent", "pct"))
_RATE_UNIT = re.compile(r"[kmg]?i?(?:bits?|bytes?|b)(?:/s(?:ec)?|ps)?\Z", re.IGNORECASE)


def is_unit(word: str) -> bool:
    """Return whether `word` is a unit of time, percentage or data rate."""
    return word.lower().rstrip(".,:;") in UNITS or _RATE_UNIT.match(word) is not None


def _parse_decimal(text: str) -> Decimal | None:
    """Parse `1.5`, `1,5`, `1,500.5` or `1.500,5`. `1.500` is 1.5, but `1,500` is ambiguous and gives None."""
    if _PLAIN_NUMBER.match(text):
        return Decimal(text)
    if comma := _DECIMAL_COMMA_NUMBER.match(text):
        ambiguous = _AMBIGUOUS_COMMA.match(text)
        return None if ambiguous else Decimal(f"{comma[1] or 0}.{comma[2]}")
    if thousands := _GROUPED_NUMBER.match(text):
        return Decimal(re.sub(r"[.,]", "", thousands[1]) + (f".{thousands[3]}" if thousands[3] else ""))
    return None


def ambiguous_readings(text: str) -> tuple[str, ...]:
    """Return both unambiguous spellings of an ambiguous number (`1,500s`: `1.5s` and `1500s`), or ()."""
    if ambiguous := _AMBIGUOUS_COMMA.match(normalize_characters(text)):
        before, whole, rest, after = ambiguous.groups()
        return f"{before}{_format_decimal(Decimal(f'{whole}.{rest}'))}{after}", f"{before}{whole}{rest}{after}"
    return ()


def parse_duration(text: str) -> Micros | None:
    """Parse a duration such as `80ms`, `1.5s`, `2 seconds` or `1m30s`, with an optional sign."""
    match = _DURATION.match(text)
    if match is not None:
        sign, digits, unit = match.groups()
        amount = int((Decimal(digits) * _MICROS_BY_UNIT_NAME[unit]).to_integral_value())
    else:
        written = normalize_characters(text).strip().lower()
        sign = written[:1] if written[:1] in ("+", "-") else ""
        parts = _parse_duration_parts(written[len(sign) :].lstrip())
        if parts is None:
            return None
        amount = int(sum(parts, Decimal()).to_integral_value())
    return -amount if sign == "-" else amount


def _parse_duration_parts(text: str) -> list[Decimal] | None:
    """Parse a duration such as `1h 30min` into its parts, in microseconds. The units must decrease."""
    parts: list[Decimal] = []
    previous_unit_us = max(_UNITS_US.values()) + 1
    position = 0
    while position < len(text) or not parts:
        match = _DURATION_PART.match(text, position)
        number = _parse_decimal(match[1]) if match is not None else None
        if match is None or number is None or _MICROS_BY_UNIT_NAME.get(match[2], previous_unit_us) >= previous_unit_us:
            return None
        previous_unit_us = _MICROS_BY_UNIT_NAME[match[2]]
        position = match.end()
        parts.append(number * previous_unit_us)
    return parts


def format_exact_duration(duration_us: Micros) -> str:
    """Format a duration exactly, in s, ms or us."""
    sign = "-" if duration_us < 0 else ""
    amount = abs(duration_us)
    for unit, size in (("s", 1_000_000), ("ms", 1_000)):
        if amount >= size and amount % (size // 1_000) == 0:
            return f"{sign}{_format_decimal(Decimal(amount) / size)}{unit}"
    return f"{sign}{amount}us"


def parse_percent(text: str) -> float | None:
    """Parse a percentage such as `20%` or `0.5 %` into a fraction from 0 to 1."""
    match = _PERCENT.match(normalize_characters(text).strip())
    number = _parse_decimal(match[1]) if match is not None else None
    return float(number / 100) if number is not None and number <= 100 else None


def format_percent(fraction: float) -> str:
    return f"{_format_decimal(Decimal(repr(fraction)) * 100)}%"


def parse_data_rate(text: str) -> int | None:
    """Parse a data rate such as `64kB/s`, `1MiB/s`, `8Mbit/s` or `512kbps` into bytes per second. k is 1,000."""
    match = _RATE.match(normalize_characters(text).strip())
    if match is None or list_rate_readings(text):
        return None
    return _count_bytes(match, is_bits=match[3] == "b" or match[3].lower().startswith("bit"))


def list_rate_readings(text: str) -> tuple[str, ...]:
    """Return `8MB/s` and `8Mbit/s` for `8Mb/s`, which network engineers read as bits and `tc` as bytes, or ()."""
    match = _RATE.match(normalize_characters(text).strip())
    if match is None or match[3] != "b" or match[4] is not None:
        return ()
    return f"{match[1]}{match[2]}B/s", f"{match[1]}{match[2]}bit/s"


def parse_size(text: str) -> int | None:
    """Parse a size such as `100B`, `4kb` or `800bits` into bytes."""
    match = _RATE.match(f"{normalize_characters(text).strip()}/s")
    return None if match is None else _count_bytes(match, is_bits=match[3].lower().startswith("bit"))


def _count_bytes(match: re.Match[str], *, is_bits: bool) -> int | None:
    number = _parse_decimal(match[1])
    if number is None:
        return None
    return int(number * _PREFIX_FACTORS[match[2].lower()] / (8 if is_bits else 1))


def format_data_rate(bytes_per_s: int) -> str:
    for unit, size in (("MB", 1_000_000), ("kB", 1_000)):
        if bytes_per_s % size == 0:
            return f"{bytes_per_s // size}{unit}/s"
    return f"{bytes_per_s}B/s"


def parse_number(text: str) -> float | None:
    """Parse a number without a sign or unit, such as `1.02` or `1,02`."""
    number = _parse_decimal(text.strip())
    return float(number) if number is not None else None


def format_number(value: float) -> str:
    return _format_decimal(Decimal(repr(value)))


def parse_ops_rate(text: str) -> float | None:
    """Parse a rate in operations per second, such as `40`, `40/s` or `40 ops/s`."""
    match = re.match(_NUMBER_PATTERN, text.strip())
    if match is None or not _OPS_RATE_SUFFIX.match(text.strip().lower(), match.end()):
        return None
    return parse_number(match[0])


def parse_range(text: str) -> tuple[int, int] | None:
    """Parse an inclusive range such as `0..99`, `0-99` or `0 to 99`, or a single number."""
    match = _RANGE.match(normalize_characters(text).strip().lower())
    return (int(match[1]), int(match[2] or match[1])) if match is not None else None


def _format_decimal(value: Decimal) -> str:
    text = format(value, "f")
    return text.rstrip("0").rstrip(".") if "." in text else text
