"""`LoggedExceptions`: finds the stack trace that a report should quote from the logs of servers and adapters."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from cluster.server_file.model import Server
from cluster.server_file.passwords import mask_passwords
from cluster.text.stderr_errors import FAULT_SYMPTOM, LastError
from cluster.user_systems.protocol.control import adapter_process_name


class _Logged(NamedTuple):
    is_unexpected: bool = False
    is_in_users_code: bool = False
    text: str = ""

    @property
    def rank(self) -> tuple[bool, bool]:
        return self.is_unexpected, self.is_in_users_code


class LoggedExceptions:
    """Keeps each process's last exception of the highest rank. `explain` returns a suffix for one that it logs now."""

    def __init__(self, servers: Sequence[Server]) -> None:
        self._names = {server.node: server.name for server in servers}
        self._names |= {adapter_process_name(node): adapter_process_name(name) for node, name in self._names.items()}
        self._passwords = servers[0].masked
        self._commands = {server.name: server.command for server in servers}
        self._errors: dict[str, LastError] = {}
        self._logged: dict[str, _Logged] = {}
        self.explain: Callable[[str], str] = lambda _: ""

    def feed(self, process: str, line: str) -> None:
        name = self._names.get(process, process)
        if name not in self._names.values():  # a probe, an action or a setup step
            return
        if name not in self._errors:
            self._errors[name] = LastError(self._commands.get(name, ()))
        error = self._errors[name]
        # Mask first, because shortening the message can cut a password in two.
        if not error.feed(mask_passwords(line, self._passwords)) or error.frame is None:
            return
        if error.message.endswith(":"):  # the next line has the rest, which decides its rank
            return
        logged = _Logged(
            is_unexpected=not FAULT_SYMPTOM.search(error.message),
            is_in_users_code=not error.frame.is_library,
            text=f"{name} logged {error.text}{self.explain(process)}",
        )
        if logged.rank >= self._logged.get(name, _Logged()).rank:
            self._logged[name] = logged

    def forget_quoted(self, name: str, report: str) -> None:
        """Forget a server's last exception if the report of its exit quotes it."""
        message = self._errors.pop(name, LastError()).message
        if message and message in report and message in self._logged.get(name, _Logged()).text:
            del self._logged[name]

    def describe(self, *, includes_fault_symptoms: bool = False) -> str:
        """Return a text such as "db logged KeyError: 3 (db.py, line 8)", or "". A server precedes an adapter."""
        candidates = (self._logged[name] for name in self._names.values() if name in self._logged)
        best = max(candidates, key=lambda logged: logged.rank, default=_Logged())
        return best.text if best.is_unexpected or includes_fault_symptoms else ""

    def describe_server(self, name: str) -> str:
        return self._logged.get(name, _Logged()).text
