"""Adds structured fields to events from older releases, by parsing their message text.

For example, an older release recorded the reason for a role change only as text, such as "votes of n1 n2". The upgraded
event also has a `cause`, which holds the code `ELECTION_WON` and the two nodes. An event that already has the fields is
returned unchanged.

There are two entry points:
- `upgrade_event`, for the lab events in a recording.
- `upgrade_report`, for the Raft events in a live or recorded debugger trace (see the module `turn_reports`).

The patterns are the wording of the older releases, and must not follow later changes to the messages. If none matches:
- A role change or vote keeps `cause=None`.
- A violation's `ViolationDetail` lists only the nodes that are named in the text.
- A command's outcome is derived from its `ok` flag.
"""

# allow-file(prose): maps the text of released recordings to codes

import re
from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from cluster.commands.verbs import find_leading_verb
from cluster.core.raft.ready import RaftEvent, RoleChanged, VoteDecided
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.wire_text import STEP_DOWN_WIRE_TEXT, UNKNOWN_LEADER, VOTE_WIRE_TEXT
from cluster.core.types import Role
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.violations import ViolationDetail


def upgrade_event(event: e.Event) -> e.Event:
    """Return a lab event with the structured fields that its release did not record."""
    upgrade = _UPGRADES.get(type(event))
    return event if upgrade is None else upgrade(event)


def upgrade_report(report: RaftEvent) -> RaftEvent:
    """Return a Raft event from a debugger trace with the structured fields that its release did not record."""
    if isinstance(report, RoleChanged) and report.cause is None:
        return replace(report, cause=_parse_role_reason(report.cause_text, report.role, report.term))
    if isinstance(report, VoteDecided) and report.cause is None:
        return replace(report, cause=_parse_vote_reason(report.cause_text))
    return report


# ---- role changes and votes ---------------------------------------------------------------------------------------

_NODE: Final = r"n[0-9]{1,9}"
_NUMBER: Final = r"[0-9]{1,18}"
_FIELD_PATTERNS: Final = {"nodes": rf"{_NODE}(?: {_NODE})*", "node": f"{_NODE}|{UNKNOWN_LEADER}"}


def _compile_template(template: str) -> re.Pattern[str]:
    """Turn a format string into a pattern with one named group per field."""
    escaped = re.escape(template)
    return re.compile(
        re.sub(r"\\{(\w+)\\}", lambda field: f"(?P<{field[1]}>{_FIELD_PATTERNS.get(field[1], _NUMBER)})", escaped)
    )


_ROLE_REASON_TEMPLATES: Final = (
    (RoleEvent.ELECTION_TIMEOUT, "first election"),
    (RoleEvent.ELECTION_TIMEOUT, "no leader for {ms} ms or more"),
    (RoleEvent.PRE_VOTE_WON, "would get the votes of {nodes}"),
    (RoleEvent.ELECTION_WON, "votes of {nodes}"),
    (RoleEvent.ELECTION_LOST, "a majority refused: {nodes}"),
    (RoleEvent.LEADER_DISCOVERED, "{nodes} leads term {term}"),
    (RoleEvent.LEADERSHIP_TRANSFER, "{nodes} hands over"),
    *STEP_DOWN_WIRE_TEXT.items(),
)
_ROLE_PATTERNS: Final = tuple((code, _compile_template(text)) for code, text in _ROLE_REASON_TEMPLATES)
_VOTE_PATTERNS: Final = tuple((code, _compile_template(text)) for code, text in VOTE_WIRE_TEXT.items())


def _parse_role_reason(text: str, role: str, new_term: int) -> RoleReason | None:
    for code, pattern in _ROLE_PATTERNS:
        if match := pattern.fullmatch(text):
            fields = match.groupdict()
            term = int(fields.get("term", 0))
            if code is RoleEvent.ELECTION_TIMEOUT:
                # Without pre-vote, the timeout makes the node a candidate of the next term at once.
                is_candidate = role == Role.CANDIDATE
                code = RoleEvent.TIMEOUT_WITHOUT_PRE_VOTE if is_candidate else code
                term = new_term - 1 if is_candidate else new_term
            return RoleReason(code, tuple(fields.get("nodes", "").split()), term, int(fields.get("ms", 0)))
    return None


def _parse_vote_reason(text: str) -> VoteReason | None:
    for code, pattern in _VOTE_PATTERNS:
        if match := pattern.fullmatch(text):
            return _build_vote_reason(code, match.groupdict())
    return None


def _build_vote_reason(code: VoteRule, fields: dict[str, str]) -> VoteReason:
    def number(name: str) -> int:
        return int(fields.get(name, 0))

    node = fields.get("node")
    return VoteReason(
        code,
        node=None if node == UNKNOWN_LEADER else node,
        term=number("term"),
        age_ms=number("ms"),
        candidate_log=(number("candidate_index"), number("candidate_term")),
        # The text of a granted vote has no term for the voter's log.
        voter_log=(number("voter_index"), number("voter_term")),
    )


def _upgrade_role(event: e.RoleReported) -> e.RoleReported:
    return (
        event
        if event.cause is not None
        else replace(event, cause=_parse_role_reason(event.reason, event.role, event.term))
    )


def _upgrade_vote(event: e.VoteReported) -> e.VoteReported:
    return event if event.cause is not None else replace(event, cause=_parse_vote_reason(event.reason))


# ---- violations ---------------------------------------------------------------------------------------------------

_VALUE: Final = r"None|'[^']*'"
_NOT_LINEARIZABLE: Final = re.compile(
    rf"(?P<key>\S+): (?P<operation>read|write|cas) (?P<values>(?:{_VALUE})(?: → (?:{_VALUE}))?)"
    rf" by process (?P<process>{_NUMBER}) at (?P<node>\S+) cannot be explained"
)
_STALE_READ: Final = re.compile(
    rf"(?P<key>\S+): (?P<node>{_NODE}) answered (?P<values>(?:{_VALUE}), which (?:{_VALUE}))"
    r" had replaced before the read began"
)
_LOST_WRITES: Final = re.compile(
    rf"(?P<lost>{_NUMBER}) acknowledged writes are gone: (?P<key>\S+): (?P<acked>{_NUMBER}) was acknowledged,"
    r" (?P<present>\w+) is there"
)


def _upgrade_check(event: e.CheckStatusChanged) -> e.CheckStatusChanged:
    """If the event reports a violation, add the details that its `evidence` text contains."""
    if event.detail is not None or event.state != "violated":
        return event
    return replace(event, detail=_parse_violation(event.evidence))


def _parse_violation(text: str) -> ViolationDetail:
    if match := _LOST_WRITES.match(text):
        present = None if match["present"] == "nothing" else match["present"]
        return ViolationDetail(key=match["key"], values=(match["acked"], present), lost=int(match["lost"]))
    if match := _NOT_LINEARIZABLE.fullmatch(text):
        nodes = () if match["node"] == "?" else (match["node"],)
        return ViolationDetail(
            nodes, match["key"], _parse_values(match["values"]), match["operation"], int(match["process"])
        )
    if match := _STALE_READ.fullmatch(text):
        return ViolationDetail((match["node"],), match["key"], _parse_values(match["values"]))
    return ViolationDetail(tuple(dict.fromkeys(re.findall(rf"\b{_NODE}\b", text))))


def _parse_values(text: str) -> tuple[str | None, ...]:
    return tuple(None if value == "None" else value[1:-1] for value in re.findall(_VALUE, text))


# ---- command outcomes ---------------------------------------------------------------------------------------------

# Responses to a command that had nothing to do, because the requested state already held.
_NEEDLESS_RESPONSE: Final = re.compile(
    rf"nobody was down|no fault touched any of them|no fault is in force|{_NODE} leads already|nothing to change: .*"
)
_FAILED_RESPONSE: Final = re.compile(
    r"(?:fail|unknown): |no answer within |no client can be asked |a clean cluster, but "
    r"|no leader is known now who could "
    rf"|an earlier change of the group |{_NODE} has begun it, |{_NODE} leads, but "
)
_STARTED_FAULT: Final = re.compile(rf"#({_NUMBER}) ")
_READ_VALUE: Final = re.compile(rf"\S+ = (.*) \({_NODE}, revision {_NUMBER}\)", re.DOTALL)


def _upgrade_command(event: e.CommandDone) -> e.CommandDone:
    if event.outcome is not None:
        return event
    verb = find_leading_verb(event.text)
    name = verb.verb if verb is not None else ""
    read = _READ_VALUE.fullmatch(event.answer) if name == "get" and event.ok else None
    fault = _STARTED_FAULT.match(event.answer) if name != "get" and event.ok else None
    return replace(
        event,
        outcome=_parse_command_outcome(event, name),
        value=read[1] if read else None,
        fault=int(fault[1]) if fault else 0,
    )


def _parse_command_outcome(event: e.CommandDone, verb: str) -> CommandOutcome:
    """Derive how a command ended. `event.answer` is the response text."""
    if event.client_name == e.RECORDER and event.text == "record":
        return (
            CommandOutcome.RECORDING_STOPPED
            if event.answer.startswith("recording ")
            else CommandOutcome.HISTORY_STOPPED
        )
    if verb == "expect":
        return CommandOutcome.MET if event.ok else CommandOutcome.MISSED
    if _NEEDLESS_RESPONSE.fullmatch(event.answer):
        return CommandOutcome.NEEDLESS
    if event.ok:
        return CommandOutcome.DONE
    return CommandOutcome.FAILED if _FAILED_RESPONSE.match(event.answer) else CommandOutcome.REJECTED


_UPGRADES: Final[dict[type, Callable[[Any], e.Event]]] = {
    e.RoleReported: _upgrade_role,
    e.VoteReported: _upgrade_vote,
    e.CheckStatusChanged: _upgrade_check,
    e.CommandDone: _upgrade_command,
}
