"""Finds the lasting changes that a reviewer should read first, such as a deleted key or a new superuser.

A result holds only the text of each change, in the form `NAME: added (VALUE)`, `NAME: removed`, `NAME: changed` or
`NAME: now VALUE (was VALUE)`, or as a free statement. Any causes file can add names, so the risk follows from the kind
of change and from words. It says what a change touches, and not that the change is wrong.

Invariant: a risk only orders and marks the changes. One that no rule knows is still counted and listed.
"""

import re
from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple


class Risk(StrEnum):
    """What a change puts at risk, the gravest first."""

    REMOVAL = "removal"
    ACCESS = "access"
    DURABILITY = "durability"
    INTEGRITY = "integrity"


class _Change(NamedTuple):
    """The parts of a change's text. A free statement has only a name."""

    name: str
    kind: str = ""
    detail: str = ""


def _compile_words(*words: str) -> re.Pattern[str]:
    """Match whole words, where `_` also separates words: `auth` is in `client_auth`, but not in `author`."""
    return re.compile(rf"(?<![a-z])(?:{'|'.join(words)})(?![a-z])", re.IGNORECASE)


_PARTS = re.compile(r"(.*?): (added|removed|changed|now|renamed)\b(.*)", re.DOTALL)
# allow(prose): saved as text
_REMOVING_STATEMENT = re.compile(r"^no longer true: | was wiped$|, (deleted rows|storage)$")
_STORED_DATA = re.compile(r"^keys |, rows$")  # allow(prose): saved as text
_COUNTS = re.compile(r" (\d{1,18})\b.*\(was (\d{1,18})\b")  # allow(prose): saved as text
_NEW_VALUE = re.compile(r" '?([^\s']+)'? \(was ")  # allow(prose): saved as text
_OWNER = re.compile(r"\bowner (?:to )?([^\s,;)]+)", re.IGNORECASE)  # allow(prose): saved as text
_DISABLED_RULE = re.compile(r", enforcement of ")  # allow(prose): saved as text
# allow(prose): saved as text
_NAMED_RULE = re.compile(r"(?P<kind>table .*, (?:constraint|index)) (?P<name>\S+): removed \(was (?P<value>.*)\)")
# The setting of a role, such as its lock_timeout, is no privilege.
_SETTING_SCOPE = re.compile(r"^.*, setting ")  # allow(prose): saved as text

# In a name only, because a value often mentions a user or an owner in passing.
_ACCESS_NAME = _compile_words(
    *("roles?", "users?", "membership", "owner", r"(?<![-_])polic(?:y|ies)", "hba", "ident", "ssl", "tls(?!/)"),
    *("(?:master|primary)?auth(?:entication)?", "requirepass", "passw(?:or)?d", "secrets?", "credentials?"),
    *("protected-mode", "bind", "listen", r"enable-\w+-(?:command|configs)", "preload"),
)
_ACCESS_WORD = _compile_words(
    *("privileges?", "grants?", "revoke", "acl(?:file)?", "superuser", "security", "nopass", "now mode"),
    *(r"\w+\.(?:key|pem)", r"ca\.crt", "value not shown"),
)
_DURABILITY_NAME = _compile_words(
    *(r"\w*fsync", "synchronous", "full_page_writes", "wal_(?:level|keep|sync|log)", "archive_[a-z]+"),
    *("zero_damaged_pages", "appendonly", "aof", "(?:setting|conf,|has) (?:save|dir|dbfilename)", "bgsave"),
    *("min-(?:replicas|slaves)", "maxmemory-policy", "maximum_lag_on_failover", "quorum", "force-new-cluster"),
    *(r"\w*checksums?", "^member"),
)
_DURABILITY_WORD = _compile_words("unlogged", "nosave")
_INTEGRITY_NAME = _compile_words("constraint", "trigger", "partition", "replica identity")


def merge_renames(texts: Sequence[str]) -> list[str]:
    """Turn the removal of a constraint or an index, and the addition of the same under another name, into one change.

    That is what remains of the names when a table is swapped for its copy.
    """
    merged = list(texts)
    for removal in filter(None, map(_NAMED_RULE.fullmatch, texts)):
        # allow(prose): saved as text
        pattern = re.compile(rf"{re.escape(removal['kind'])} (\S+): added \({re.escape(removal['value'])}\)")
        if addition := next(filter(None, map(pattern.fullmatch, merged)), None):
            merged.remove(addition[0])
            merged[merged.index(removal[0])] = f"{removal['kind']} {removal['name']}: renamed to {addition[1]}"
    return merged


def assess_risk(text: str, repair: Sequence[str] = ()) -> Risk | None:
    """Return the risk of a change, if any. `repair` has the commands of the cause's reference repairs."""
    change = _parse(text)
    if change.kind == "renamed" or _is_set_by(change, repair):
        return None
    if _is_removal(change):
        return Risk.REMOVAL
    subject = _SETTING_SCOPE.sub("", change.name)
    if _ACCESS_NAME.search(subject) or _ACCESS_WORD.search(text) or _has_new_owner(change):
        return Risk.ACCESS
    if _DURABILITY_NAME.search(subject) or _DURABILITY_WORD.search(text):
        return Risk.DURABILITY
    if _DISABLED_RULE.search(change.name):
        return Risk.INTEGRITY
    if change.kind == "added":  # a new backup, key or constraint destroys nothing
        return None
    if subject.startswith("$BACKUPS"):
        return Risk.DURABILITY
    if _STORED_DATA.search(subject) or _INTEGRITY_NAME.search(subject):
        return Risk.INTEGRITY
    return None


def rank_change(text: str, risk: Risk | None) -> int:
    """Return a sort key: the risks in their order, then the other changes to what existed, then the additions."""
    if risk is not None:
        return list(Risk).index(risk)
    return len(Risk) + 1 if _parse(text).kind == "added" else len(Risk)


def _parse(text: str) -> _Change:
    match = _PARTS.fullmatch(text)
    return _Change(text) if match is None else _Change(*match.groups())


def _is_set_by(change: _Change, commands: Sequence[str]) -> bool:
    """Return whether a command gives the setting that very value, as in `config set min-replicas-to-write 1`."""
    value = _NEW_VALUE.match(change.detail)
    if change.kind != "now" or value is None:
        return False
    setting = change.name.rpartition(" ")[2]
    assignment = re.compile(rf"(?<![\w-]){re.escape(setting)}[ =']+{re.escape(value[1])}(?![^\s';])")
    return any(assignment.search(command) for command in commands)


def _is_removal(change: _Change) -> bool:
    if change.kind == "removed" or _REMOVING_STATEMENT.search(change.name):
        return True
    counts = _COUNTS.match(change.detail)
    if counts is None or not _STORED_DATA.search(change.name):
        return False
    return int(counts[1]) < int(counts[2])


def _has_new_owner(change: _Change) -> bool:
    return change.kind == "now" and len(set(_OWNER.findall(change.detail))) > 1
