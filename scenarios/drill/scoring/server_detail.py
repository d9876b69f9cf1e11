"""Checks the answer to a server drill's detail question, which may be a sentence.

Each candidate in the answer is replaced with an upper-case *mark*, and the patterns then read the marked text. For the
detail "billing", "Billing on db1, not reports" becomes "SERVER on CONTEXT , not PEER".

- SERVER: an accepted server or job. DETAIL: any other accepted detail.
- PEER: another server or job of the same kind as an accepted one. WRONG: any other job, or another cause's detail.
- CONTEXT: a server or a setting that does not compete with the accepted details.
"""

# allow-file(prose): parses a trainee's free-text answer

import re
from collections.abc import Mapping, Sequence

from scenarios.drill.model.ground_truth import matches_detail

_ROLES = frozenset(("primary", "master", "leader", "replica", "slave", "standby", "follower"))
_TOKEN = re.compile(r"[^\W_]+|[,;:()/|&+?]|\.(?!\w)")
_SETTING = re.compile(r"\b[a-z]+(?:(?:_[a-z]+)+|(?:-[a-z]+){2,})")
_IGNORED = re.compile(r"\b(?:the|an?|s|jobs?|servers?|members?|settings?)\b")

_ACCEPTED = ("SERVER", "DETAIL")
_RIGHT = "(?:SERVER|DETAIL)"
_LIST = re.compile(r"[A-Z]+(?: (?:(?:[,;/|&+?.]|and|n?or) )*[A-Z]+)*")
_RULED_OUT = re.compile(
    r"\b(?:not(?: think it(?: is| was)?)?|neither|nor|rather than|instead of|anything but|except)"
    r" [A-Z]+(?: (?:n?or )?[A-Z]+)*"
    r"|\b(?:[A-Z]+ and (?=[A-Z]+ (?:are|were|look) ))?[A-Z]+ (?:is|are|was|were|looks?)"
    r" (?:fine|ok|healthy|innocent|not (?:problem|cause|culprit|at fault))\b(?!(?: ,)? but)"
    r"|(?:WRONG|PEER) (?:is|was) (?:only|just)\b"
)
_GUESS = "(?:or|vs|versus|maybe|perhaps|possibly|also be)"
_HEDGE = re.compile(
    rf"{_RIGHT}(?: on [A-Z]+)?(?: \W)? {_GUESS} (?!{_RIGHT})|\b{_GUESS} (?:WRONG|PEER)|CONTEXT or {_RIGHT}"
    rf"|{_RIGHT}((?: [a-z]+){{2,4}}) (?:[,;.] )?(?:and )?(?:WRONG|PEER)\1\b"  # the same claim about both
)
# In "db1, db2 is waiting", the comma does not continue a list.
_NEW_CLAUSE = re.compile(r"(?:[,;.]|\band) (?=[A-Z]+ (?!(?:and|or|on|in|too)\b)[a-z])")
_CIRCUMSTANCE = re.compile(r"\b(?:on|in|to|for|with|after|during) (?:WRONG|PEER)")
_WRONG_PLACE = re.compile(r"(?:\b(?:on|in|of|at|is)|[(:/]) PEER")
_REASON = re.compile(r"\b(?:because of|due to|(?:blocked|caused) by)\b")
_BLAMED = re.compile(f"{_RIGHT}|WRONG|PEER")


def matches_server_detail(
    answer: str, details: Sequence[str], question: str, candidates: Sequence[Sequence[str]]
) -> bool:
    """Return whether the answer blames one of the `details` first, and offers no alternative to it.

    `candidates` holds the details of all causes, followed by the names in each group of servers.
    """
    text = _RULED_OUT.sub("-", _mark_candidates(answer, _assign_marks(details, candidates)))
    lists = [run for run in _LIST.findall(_NEW_CLAUSE.sub("- ", text)) if re.search(_RIGHT, run)]
    listed = " ".join(lists).split()
    if "PEER" in listed or "WRONG" in listed:
        return False
    if matches_detail(answer, details, question):
        return True
    if any(run.count("CONTEXT") > 1 for run in lists):
        return False
    if _HEDGE.search(text) or _lists_unknown_words(text):
        return False
    if "SERVER" not in text and _WRONG_PLACE.search(text):
        return False
    clauses = re.split(r" because (?!of )", _CIRCUMSTANCE.sub("-", text), maxsplit=1)
    return any(map(_blames_detail, clauses))


def find_rival_names(answer: str, candidates: Sequence[Sequence[str]]) -> list[str]:
    """Return several jobs, or servers of one group, if the answer names them and does not plainly rule them out.

    The result does not depend on the correct answer, so the trainee may see it.
    """
    details, *groups = candidates
    jobs = [group[0] for group in groups if len(group) == 1]
    for names in (jobs, *groups):
        marks = {name: "N" * number for number, name in enumerate(names, 1)}
        text = _mark_candidates(answer, {_normalize(name): mark for name, mark in marks.items()})
        words = _RULED_OUT.sub("-", text).split()
        named = [name for name, mark in marks.items() if mark in words]
        if len(named) > 1 and any(name in details for group in groups for name in group):
            return named
    return []


def _lists_unknown_words(text: str) -> bool:
    words = [item for item in text.split(" , ") if item.isalpha()]
    return "DETAIL" in words and sum(word not in _ACCEPTED for word in words) > 1


def _blames_detail(text: str) -> bool:
    # "reports is blocked by billing" blames billing.
    blamed = _BLAMED.search(_REASON.split(text, maxsplit=1)[-1]) or _BLAMED.search(text)
    return blamed is not None and blamed[0] in _ACCEPTED


def _assign_marks(details: Sequence[str], candidates: Sequence[Sequence[str]]) -> dict[str, str]:
    """Return the mark of each candidate, by its normalized name."""
    all_details, *groups = ({_normalize(name) for name in names} for names in candidates)
    accepted = set(map(_normalize, details))
    servers = set[str]().union(*groups)
    peers = set[str]().union(*(group for group in groups if len(group) > 1 and group & accepted))
    jobs = set[str]().union(*(group for group in groups if len(group) == 1))
    # A phrase such as "db1 redis.conf" would hide the server's own mark.
    marks = {_normalize(detail): "WRONG" for detail in candidates[0] if servers.isdisjoint(_split(detail))}
    marks |= dict.fromkeys(servers | (_ROLES & all_details), "CONTEXT")
    marks |= dict.fromkeys(peers, "PEER")
    if accepted & _ROLES:
        marks |= dict.fromkeys(_ROLES & all_details, "PEER")
    if all_details & servers:  # otherwise the question never asks for a server or a job
        marks |= dict.fromkeys(jobs, "PEER" if jobs & accepted else "WRONG")
    for detail in details:
        name = _normalize(detail)
        marks[name] = "SERVER" if servers & accepted & {name, *_split(detail)} else "DETAIL"
    marks.pop("", None)
    return marks


def _mark_candidates(answer: str, marks: Mapping[str, str]) -> str:
    def mark_setting(found: re.Match[str]) -> str:
        name = _normalize(found[0])
        is_accepted = any(mark in _ACCEPTED and known in name for known, mark in marks.items())
        return found[0] if is_accepted or name in marks else " CONTEXT "

    text = re.sub(r"n['’]t\b", " not", answer.casefold())
    text = " ".join(_TOKEN.findall(_SETTING.sub(mark_setting, text)))
    # Longer names come first, so that "master auth" is read as "masterauth" and not as "master".
    for name in sorted(marks, key=len, reverse=True):
        text = re.sub(rf"\b{'(?: (?:[:/] )?)?'.join(name)}(?:s|e?d)?\b", marks[name], text)
    return " ".join(_IGNORED.sub("", text).split())


def _split(text: str) -> list[str]:
    return re.findall(r"[^\W_]+", text.casefold())


def _normalize(name: str) -> str:
    return "".join(_split(name))
