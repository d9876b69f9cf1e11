"""Compiles the patterns of the rules, and converts the values that they capture.

A pattern is a regular expression in which `{name}` captures a value of the type in `_BLANKS`. It becomes the claim's
argument of that name. `{_name}` matches the same, but is not passed on.
"""

import re
from typing import NamedTuple

from cluster.core.types import MS, SECOND
from tests.audits.screens.gossip_claims import OUTAGES

_UNITS_US = {"µs": 1, "ms": MS, "s": SECOND}


class Duration(NamedTuple):
    """A printed duration, which may be rounded either way in its last digit."""

    us: float
    last_digit_us: float

    def matches(self, real_us):
        # Heartbeat times are reported in whole milliseconds, at each end of a silence.
        return abs(real_us - self.us) <= self.last_digit_us + 2 * MS


def _parse_duration(text):
    whole, fraction, unit = re.fullmatch(r"(\d+)\.?(\d*) ?(\w+)", text).groups()
    return Duration(float(f"{whole}.{fraction}") * _UNITS_US[unit], _UNITS_US[unit] / 10 ** len(fraction))


def _parse_nodes(text):
    ranges = re.findall(r"n(\d)(?:–n(\d))?", text)
    return [f"n{number}" for first, last in ranges for number in range(int(first), int(last or first) + 1)]


_NODE = (r"n\d\b", str)
_NODES = (r"n\d(?:(?:, |,| and | |–)n\d)*\b", _parse_nodes)
_NUMBER = (r"\d+(?:,\d{3})*", lambda text: int(text.replace(",", "")))
_BLANKS = {
    **dict.fromkeys(("node", "observer", "peer", "sender"), _NODE),
    **dict.fromkeys(("nodes", "peers"), _NODES),
    **dict.fromkeys(("number", "found", "total", "term", "index", "last"), _NUMBER),
    "time": (r"\d+(?:\.\d+)? ?(?:µs|ms|s)\b", _parse_duration),
    **dict.fromkeys(("zone", "other"), (r"\b(?:us|eu|ap|az\d)\b", str)),
    "zonestate": (r"down|paused|cut off|unavailable", str),
    "kind": (r"write|read", str),
    "setting": (r".+", str),
    "status": (r"QUORUM|NO QUORUM|NO LEADER|NO WRITES", str),
    "verb": (r"crash|pause|isolated?|partition|latency|loss|throttle|dup|reorder|disk|skew|drift", str),
    "state": (r"(?i:stale leader|stale|leader\??|follower|pre-cand(?:\.|idate)|candidate|paused|down|starting)", str),
    "cause": ("|".join(map(re.escape, sorted(OUTAGES, key=len, reverse=True))), str),
}


def compile_pattern(pattern):
    def expand(blank):
        expression, _ = _BLANKS[blank[2]]
        return f"(?:{expression})" if blank[1] else f"(?P<{blank[2]}>{expression})"

    return re.compile(re.sub(r"\{(_?)([a-z]+)\}", expand, pattern), re.MULTILINE)


def convert_values(match):
    return {name: _BLANKS[name][1](text) for name, text in match.groupdict().items() if text is not None}
