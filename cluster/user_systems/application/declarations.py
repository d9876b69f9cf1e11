"""`Declarations`: what a server file says is correct, although the traffic alone could not show that.

A finding that a declaration would settle quotes the line to add.
"""

import json
from collections.abc import Iterable, Sequence

from cluster.server_file.model import Server
from cluster.user_systems.application.patterns import Pattern, Write


class Declarations:
    """`caller` and `target` are the names of tables. An empty `target` stands for any."""

    def __init__(self, servers: Sequence[Server]) -> None:
        self._tables = {server.group: server for server in servers}

    def is_optional(self, caller: str, target: str, shape: str) -> bool:
        if any(self._tables[name].is_optional for name in (caller, target) if name in self._tables):
            return True
        patterns = self._tables[target].optional_requests if target in self._tables else ()
        return any(Pattern(pattern).matches_shapes([shape]) for pattern in patterns)

    def is_expected(self, target: str, answer: str) -> bool:
        """`302` stands for every answer with that status, and `302 to /login` only for itself."""
        for name, server in self._tables.items():
            if target in (name, "") and {answer, answer.partition(" ")[0]} & set(server.expected_statuses):
                return True
        return False


def quote_optional(table: str, shapes: Iterable[str] = ()) -> str:
    """Return the advice to declare these requests to `table` optional or, without any, the whole table."""
    patterns = [Write.build([shape]).label for shape in shapes]
    return _quote_line(table, "optional", patterns or True)


def quote_expected(table: str, answers: Iterable[str]) -> str:
    statuses = [int(answer) if answer.isdigit() else answer for answer in dict.fromkeys(answers)]
    return _quote_line(table, "expect_status", statuses)


def _quote_line(table: str, key: str, value: object) -> str:
    return f"add `{key} = {json.dumps(value, ensure_ascii=False)}` to [server.{table}]"
