"""Compiles the patterns of the rules, and converts the values that they capture.

A pattern is a regular expression in which `{name}` captures a value of the type in `_BLANKS`. It becomes the claim's
argument of that name. `{_name}` matches the same, but is not passed on.
"""

import re

from tests.audits.screens.durations import DURATION, parse_duration
from tests.audits.screens.gossip_claims import OUTAGES


def _parse_nodes(text):
    ranges = re.findall(r"n(\d)(?:–n(\d))?", text)
    return [f"n{number}" for first, last in ranges for number in range(int(first), int(last or first) + 1)]


_NODE = (r"n\d\b", str)
_NODES = (r"n\d(?:(?:, |,| and | |–)n\d)*\b", _parse_nodes)
_NUMBER = (r"\d+(?:,\d{3})*", lambda text: int(text.replace(",", "")))
_VERB = r"crash|pause|isolated?|partition|latency|loss|throttle|dup|reorder|disk|skew|drift"
# A fault's command, which may be shortened, has these words after its verb.
_WORD = r"n\d|us|eu|ap|az\d|all|rest|\d nodes|[|>]|ring|bridge|slow|hang|fail|for|[-+±]?\d+(?:\.\d+)?(?:m?s|%|kB/s)?"
# What follows a word that is cut short, or that begins the next column, such as "12 requests failed".
_OTHER_USE = r"[\w/%…]|\.\d| unserved|(?<=slow) for \d\S* m?s| m?s\b|(?<=\d) (?:no?d?e?…|requests?|errors?)"
_COMMAND = rf"\b(?:{_VERB})\b(?:[ ,](?:{_WORD})(?!{_OTHER_USE}))*"
_LINK_EFFECT = rf"(?:(?:[\d.]+% )?(?:loss|dup|reorder)|(?:{DURATION} )?slow|throttled|cut)"
_BLANKS = {
    **dict.fromkeys(("node", "observer", "peer", "sender"), _NODE),
    **dict.fromkeys(("nodes", "peers"), _NODES),
    **dict.fromkeys(("number", "found", "total", "term", "index", "last"), _NUMBER),
    **dict.fromkeys(("time", "longest", "before"), (DURATION, parse_duration)),
    "command": (_COMMAND, str),
    "detector": (r"akka|timeout", str),
    "effects": (rf"{_LINK_EFFECT}(?:, {_LINK_EFFECT})*", str),
    "way": (r"[↔→←]", str),
    "sign": (r"[-+−]", str),
    "value": (r"\d+(?:\.\d+)?", float),
    **dict.fromkeys(("zone", "other"), (r"\b(?:us|eu|ap|az\d)\b", str)),
    "zonestate": (r"down|paused|cut off|unavailable", str),
    "kind": (r"write|read", str),
    "setting": (r".+", str),
    "status": (r"QUORUM|NO QUORUM|NO LEADER|NO WRITES", str),
    "verb": (_VERB, str),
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
