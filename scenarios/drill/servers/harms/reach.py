"""Decides from the trainee's commands which data they cannot have changed, where no inventory can show that.

faultline cannot read the files of a team's own program, such as the SQLite database of `payments`. After only
`app rollback payments` and `restart payments`, nothing but that program has written them. After `./fix.sh` or
`rm data/payments/charges.db`, anything may have happened to them, and so the data is not verified.
"""

import re
from collections.abc import Collection, Sequence

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.trainee.shell_effects import Effect, Part, split_command

_CONTROLS = frozenset({"start", "stop", "restart", "crash", "kill", "app", "firewall"})  # they write no data
_OTHER_SERVER = re.compile(r"-[pu].*|--port.*|.*(://|\bport=).*")  # a client's argument that may choose one
_DATA_FOLDER = re.compile(r"(?<![^/])data/([^/]*)")
_NOT_FOUND_EXIT_CODE = 127


def list_edits(record: ActionRecord) -> list[Part]:
    """Return the parts of a command that may do more than read, and control programs, releases and the network."""
    *parts, last = split_command(record.action.argument)
    is_typo = record.exit_code == _NOT_FOUND_EXIT_CODE and last.program.isalnum() and not last.program.endswith("sh")
    if not is_typo:
        parts.append(last)
    return [part for part in parts if part.effect != Effect.READ and part.program not in _CONTROLS]


def find_file_edits(
    commands: Sequence[ActionRecord], other_servers: Collection[str], clients: Collection[str]
) -> list[ActionRecord]:
    """Return the commands that may have changed files which no inventory covers.

    Args:
        other_servers: The names of the servers that have no such files.
        clients: The programs, such as `psql`, that connect to a server with an inventory.
    """

    def may_reach(part: Part) -> bool:
        if part.program in clients:
            return any(map(_OTHER_SERVER.fullmatch, part.arguments))
        if any(".." in word for word in part.arguments):
            return True
        named = [name for word in part.arguments for name in _DATA_FOLDER.findall(word)]
        if part.program == "wipe":
            named = list(part.arguments)
        return not named or any(name not in other_servers for name in named)

    return [record for record in commands if any(map(may_reach, list_edits(record)))]
