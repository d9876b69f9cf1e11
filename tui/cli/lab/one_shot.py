"""`faultline attach --do COMMAND`: run commands in a running lab, and return once they are in effect."""

import json
import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from cluster.commands import model, parse
from cluster.commands.dialect import Dialect
from cluster.core.errors import UsageError
from cluster.lab.session.commander import APPLY_TIMEOUT_S, LabCommander
from cluster.lab.session.driver import READY_TIMEOUT_S
from cluster.lab.session.live import LiveSession
from cluster.telemetry.event_types.command_outcome import CommandOutcome, CommandResult
from cluster.telemetry.event_types.traffic import PHASE_STARTING
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.redaction import Redactor
from cluster.text.plaintext import mask_controls
from tui.cli.exits import GOOD, UNKNOWN, VIOLATION, print_error


async def run_commands(run_dir: Path, commands: Sequence[str], *, as_json: bool) -> int:
    """Run the commands in order until one does not succeed. Print their results and return the exit code."""
    # With a unique name, the responses to an earlier caller's `every` cannot be taken for ours.
    name = f"shell-{os.getpid()}"
    session = await LiveSession.attach(run_dir, name)
    lab = LabCommander(session)
    mask = Redactor(session.secrets, is_application=lab.view.is_application).redact_error
    entries = []
    code = GOOD
    try:
        for typed in commands:  # a misspelled `heal` must not leave the fault before it active
            _check_syntax(typed, mask(typed), lab.view.dialect)
        await _wait_for_start(lab)
        for typed in commands:
            result = CommandResult(CommandOutcome.NOT_RUN) if code else await _run_command(lab, typed)
            text = mask(typed)
            entries.append({"text": text, **msgspec.structs.asdict(result)})
            command = "" if result.fault and result.outcome.succeeded else text  # a fault's detail repeats it
            line = ": ".join(filter(None, (result.outcome.replace("_", " "), command, result.detail)))
            if not result.outcome.succeeded:
                code = print_error(line, code or (VIOLATION if result.outcome is CommandOutcome.MISSED else UNKNOWN))
            elif not as_json:
                print(mask_controls(line), flush=True)
    finally:
        await session.close()
    if as_json:
        print(json.dumps({"exit_code": code, "lab": run_dir.name, "commands": entries}, ensure_ascii=False))
    return code


def _check_syntax(typed: str, masked: str, dialect: Dialect) -> None:
    """Raise `UsageError` if the command is invalid.

    The error is that of the masked command, because the parser can quote a part of a secret, which no mask would match.
    """
    try:
        parse(typed, dialect)
    except UsageError:
        parse(masked, dialect)
        raise UsageError(f"invalid command {masked!r}: the error is in the masked text") from None


async def _wait_for_start(lab: LabCommander) -> None:
    if lab.view.has_user_nodes:
        await lab.wait_until(lambda: lab.view.traffic.phase != PHASE_STARTING, None)  # the supervisor has a timeout
    elif not lab.view.faults and not lab.view.past_faults and not lab.view.frozen:
        with suppress(TimeoutError):  # a command that needs a leader is then rejected
            await lab.wait_until(lambda: find_running_leader(lab.view), READY_TIMEOUT_S)


async def _run_command(lab: LabCommander, text: str) -> CommandResult:
    result = await lab.execute_with_names(text)
    if result.outcome.succeeded and isinstance(parse(text, lab.view.dialect), model.FaultChange):
        try:
            await lab.wait_until(lab.are_faults_applied, APPLY_TIMEOUT_S)
        except TimeoutError:
            return CommandResult(
                CommandOutcome.FAILED, f"not in effect after {APPLY_TIMEOUT_S:g} s", None, result.fault
            )
    return result
