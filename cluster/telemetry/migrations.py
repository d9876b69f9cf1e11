"""Turns the events of an older recording into current ones. The reader calls these functions as it loads a recording.

Recordings have one version, because a release only appends fields and adds types of events. An older release stored
some of those facts only as text. For example, it gave the reason for a role change as "votes of n1 n2". The migrated
event also has a `cause`, which holds the code `ELECTION_WON` and the two nodes. A current event is returned unchanged.

    migrate_event     any event, by itself
    migrate_report    a Raft event in the debugger's trace (see `tracing.turn_reports`)
    add_crashes       the events of a recording without `CrashObserved`
    cite_witness      a run's results, with the help of its earlier events

The patterns are the wording of the older releases, and must not follow later changes to the messages. If none matches:
- A role change or vote keeps `cause=None`.
- A violation's `ViolationDetail` lists only the nodes that are named in the text.
- A command's outcome is derived from its `ok` flag.
- A row of a witness cites no operation.
"""

# allow-file(prose): maps the text of released recordings to codes

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import takewhile
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from cluster.commands.verbs import find_leading_verb
from cluster.core.raft.ready import RaftEvent, RoleChanged, VoteDecided
from cluster.core.raft.reasons import RoleReason, VoteReason, VoteRule
from cluster.core.raft.roles import RoleEvent
from cluster.core.raft.wire_text import STEP_DOWN_WIRE_TEXT, UNKNOWN_LEADER, VOTE_WIRE_TEXT
from cluster.core.types import SECOND, Micros, Role
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.messages import MessageRecord, MessagesLogged
from cluster.telemetry.event_types.requests import RequestRecord, RequestsLogged
from cluster.telemetry.event_types.run_results import CitedOperation, RunChecked
from cluster.telemetry.event_types.traffic import CrashObserved, LostChange, StderrLogged
from cluster.telemetry.event_types.violations import ViolationDetail


def migrate_event(event: e.Event) -> e.Event:
    """Return a lab event with the structured fields that its release did not record."""
    migrate = _MIGRATIONS.get(type(event))
    return event if migrate is None else migrate(event)


def migrate_report(report: RaftEvent) -> RaftEvent:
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


def _migrate_role(event: e.RoleReported) -> e.RoleReported:
    return (
        event
        if event.cause is not None
        else replace(event, cause=_parse_role_reason(event.reason, event.role, event.term))
    )


def _migrate_vote(event: e.VoteReported) -> e.VoteReported:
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


def _migrate_check(event: e.CheckStatusChanged) -> e.CheckStatusChanged:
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


def _migrate_command(event: e.CommandDone) -> e.CommandDone:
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


# ---- requests, up to 0.11.0 ---------------------------------------------------------------------------------------

_SHAPE_OPERATION: Final = re.compile(r" \(([^()]+)\)$")
_SCRIPT_OPERATION: Final = re.compile(r"EVAL\w* \S+ \S+ ([a-z_]+)(?!\S)")  # before 0.11.0, only the text has it
_HTTP_SHAPE: Final = re.compile(r"[A-Z]+ /")
_HTTP_STATUS: Final = re.compile(r"[0-9]{3}\b")


def _migrate_requests(event: RequestsLogged) -> RequestsLogged:
    return replace(event, records=tuple(map(_migrate_request, event.records)))


def _migrate_request(request: RequestRecord) -> RequestRecord:
    if request.command:
        return request
    command = request.shape.partition(" ")[0].rstrip(";").upper()
    operation = _SCRIPT_OPERATION.match(request.text)
    if request.coarse_shape and command != "EXEC":  # `EXEC` has its transaction's commands in parentheses
        operation = _SHAPE_OPERATION.search(request.shape)
    status = _HTTP_STATUS.match(request.result) if _HTTP_SHAPE.match(request.shape) else None
    return replace(
        request,
        command=command,
        operation=operation[1] if operation else "",
        http_status=int(status[0]) if status else 0,
    )


# ---- crashes, up to 0.8.0 -----------------------------------------------------------------------------------------

_CRASH_POINT: Final = re.compile(r"\[disk\] stopped (.*)")
_LOST_CHANGE: Final = re.compile(r"\[disk\] lost: (.*), from (\d{1,9}\.\d{4}) s")
# A change's time was rounded to 100 µs, and must not precede the request that led to the change.
_ROUNDING_US: Final[Micros] = 50


def add_crashes(events: Iterable[e.Event]) -> tuple[e.Event, ...]:
    """Add the crashes that only the simulator's lines in the nodes' logs describe.

    A current recording has both, with the event first. Do not call this once a recording has had a `CrashObserved`.
    """
    migrated: list[e.Event] = []
    for event in events:
        if isinstance(event, StderrLogged):
            migrated += _parse_crashes(event)
        migrated.append(event)
    return tuple(migrated)


def _parse_crashes(event: StderrLogged) -> Iterator[CrashObserved]:
    """In a simulated run, all lines of one event have the same node and time."""
    lost = []
    for line in event.lines:
        if found := _CRASH_POINT.fullmatch(line.text):
            yield CrashObserved(line.at_us, line.node, point=found[1])
        elif found := _LOST_CHANGE.fullmatch(line.text):
            lost.append(LostChange(round(float(found[2]) * SECOND) + _ROUNDING_US, found[1]))
    if lost:
        yield CrashObserved(line.at_us, line.node, lost=tuple(lost), lost_count=len(lost))


# ---- witnesses, up to 0.8.0 ---------------------------------------------------------------------------------------

_TRANSACTION_NAME: Final = re.compile(r"\s*(T\d+)\s")
# The released forms are "T1  3.052 to 3.053 s, process 3 at n2, …" and "0.4321 to 0.4327 s: c2 wrote …".
_OPERATION_ROW: Final = re.compile(r"\s*(?:T\d+\s+)?(\d{1,9}\.(\d{3,4})) to \S+ s(?:, process c?|[:,] c)(\d{1,9}) ")


class _RowStart(NamedTuple):
    """The client and the rounded start time in a row of a witness."""

    client: str
    at_us: Micros
    precision_us: Micros


def _parse_row(text: str) -> _RowStart | None:
    parts = _OPERATION_ROW.match(text)
    if parts is None:
        return None
    return _RowStart(f"c{parts[3]}", round(float(parts[1]) * SECOND), SECOND // 10 ** len(parts[2]))


def cite_witness(result: RunChecked, earlier: Iterable[e.Event]) -> RunChecked:
    """Cite the operations of a witness that is only text. `earlier` is read only for such a witness.

    A witness's times exclude freezes and a message's do not, so the rows after a freeze normally match no request.
    """
    if result.cited or not any(map(_parse_row, result.witness)):
        return result
    events = iter(earlier)
    opened = next(events, None)
    if not isinstance(opened, e.LabOpened):  # the recording is damaged
        return result
    records = {each.id: each for event in events if isinstance(event, MessagesLogged) for each in event.records}
    messages = [records[number] for number in sorted(records)]
    cited = []
    for row, start in enumerate(map(_parse_row, result.witness)):
        if start is None:
            continue
        if opened.servers:  # their operations have no messages
            cited.append(CitedOperation(row, start.client, "", 0, 0))
        elif request := _find_request(start, messages, opened.at_us):
            response_id = _find_response_id(request, messages)
            cited.append(CitedOperation(row, start.client, request.dest, request.id, response_id))
    return _migrate_cited(replace(result, cited=tuple(cited)))


def _find_request(start: _RowStart, messages: Sequence[MessageRecord], opened_us: Micros) -> MessageRecord | None:
    """Return the client's request at that time, if there is exactly one."""
    sent = [each for each in messages if each.sender == start.client]
    candidates = [each for each in sent if abs(each.sent_us - opened_us - start.at_us) < start.precision_us]
    return candidates[0] if len(candidates) == 1 else None


def _find_response_id(request: MessageRecord, messages: Sequence[MessageRecord]) -> int:
    """Return the ID of the first message to the client between `request` and the client's next request, or 0."""
    for message in messages:
        if message.id > request.id and request.sender in (message.sender, message.dest):
            return message.id if message.dest == request.sender else 0
    return 0


def _migrate_cited(result: RunChecked) -> RunChecked:
    """Add the times and descriptions of the cited operations."""
    if any(each.invoked_us for each in result.cited):
        return result
    cited = []
    for each in result.cited:
        row, *later = result.witness[each.row :] or [""]
        start = _parse_row(row)
        each = replace(each, invoked_us=start.at_us if start else 0, description=row.partition(": ")[2])
        if name := _TRANSACTION_NAME.match(row):
            rows = map(str.strip, takewhile(_TRANSACTION_NAME.match, later))
            reason = next((text for text in rows if text.startswith(f"{name[1]} -> ")), "")
            each = replace(each, description=f"{name[1]}: {each.description}", reason=reason)
        cited.append(each)
    return replace(result, cited=tuple(cited))


_MIGRATIONS: Final[dict[type, Callable[[Any], e.Event]]] = {
    e.RoleReported: _migrate_role,
    e.VoteReported: _migrate_vote,
    e.CheckStatusChanged: _migrate_check,
    e.CommandDone: _migrate_command,
    RequestsLogged: _migrate_requests,
    RunChecked: _migrate_cited,
}
