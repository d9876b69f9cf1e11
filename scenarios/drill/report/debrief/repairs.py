"""Describes the outcome of a server drill: its outages, the lost writes, and the commands that preceded them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from math import inf

from cluster.text.phrases import format_count
from scenarios.drill.engine.action_records import ActionRecord
from scenarios.drill.engine.log import DrillLog
from scenarios.drill.engine.server_outcome import DataLoss
from scenarios.drill.trainee.actions import Verb

_SUSPECTS_SHOWN_MAX = 6
_HARMLESS_COMMAND = re.compile(r"(status|logs|primary|port|help)( [\w .-]*)?")


def list_commands(log: DrillLog) -> list[ActionRecord]:
    return [record for record in log.actions if record.action.verb == Verb.SHELL]


def find_suspects(log: DrillLog, loss: DataLoss) -> list[ActionRecord]:
    """Return the commands that ran while the writes can have disappeared, or else the last one before."""
    commands = (record for record in list_commands(log) if not _HARMLESS_COMMAND.fullmatch(record.action.argument))
    earlier = [record for record in commands if record.at_s <= loss.before_s]
    return [record for record in earlier if (record.ended_s or inf) >= loss.after_s] or earlier[-1:]


def describe_loss(log: DrillLog, loss: DataLoss) -> str:
    lost = f"{format_count(loss.count, 'acknowledged write')} lost"
    if loss.is_from_cause:
        return f"{lost} by the incident itself, which costs no points"
    commands = [f"“{record.action.argument}”" for record in find_suspects(log, loss)]
    if len(commands) <= 1:
        return f"{lost} after {commands[0]}" if commands else f"{lost} before any logged command"
    omitted = ["…"] if len(commands) > _SUSPECTS_SHOWN_MAX else []
    return f"{lost} after one of {len(commands)} commands: {', '.join([*omitted, *commands[-_SUSPECTS_SHOWN_MAX:]])}"


def describe_data(log: DrillLog) -> str:
    """Say what became of the acknowledged writes."""
    assert log.servers is not None
    total = format_count(log.servers.acknowledged, "acknowledged write")
    findings = [describe_loss(log, loss) for loss in log.servers.losses]
    if log.servers.unverified:
        findings.append(f"{log.servers.unverified:,} of {total} not verified at the end")
    return "; ".join(findings) or f"no loss: {total} read back"


def describe_cause_state(log: DrillLog) -> str:
    assert log.servers is not None
    return {True: "removed", False: "still present at the end", None: "not checked"}[log.servers.is_cause_gone]


def list_availability_events(log: DrillLog) -> Iterator[tuple[float, str]]:
    """Yield the start and end of each outage, and each loss. Other kinds of drill have none."""
    if log.servers is None:
        return
    for outage in log.servers.outages:
        if outage.failed == 1:
            yield outage.began_s, "one request failed or was slow"
            continue
        yield outage.began_s, "requests began to fail"
        yield outage.ended_s, f"last failure of an outage with {outage.failed:,} failed or slow requests"
    for loss in log.servers.losses:
        yield loss.before_s, f"data loss: {describe_loss(log, loss)}"


def list_repair_facts(log: DrillLog) -> Iterator[tuple[str, str]]:
    """Yield the labels and texts that compare the trainee's repair with the cause's own."""
    if log.servers is None:
        return
    yield "data", describe_data(log)
    yield "cause", describe_cause_state(log)
    for label, lines in (
        ("you ran", [record.description for record in list_commands(log)] or ["no commands"]),
        ("reference", [f"$ {command}" for command in log.servers.repair]),
        ("avoid", [*(f"$ {command}" for command in log.servers.wrong_repair), log.servers.why_wrong]),
    ):
        for index, line in enumerate(filter(None, lines)):
            yield "" if index else label, line
