"""Executes commands against the servers of a server file. The parser has already rejected unsupported commands.

A *server file* is a TOML file that describes real servers, such as etcd, for a lab to run.
"""

from __future__ import annotations

from cluster.commands import model
from cluster.commands.command import BaseCommand
from cluster.core.errors import UsageError
from cluster.external.lab.executor import UserNodeExecutor
from cluster.supervisor.executor import ResponseOrPending
from cluster.telemetry.history_line import SINGLE_WRITER_KEY_PREFIX
from cluster.telemetry.traffic import PHASE_FINISHED, PHASE_FINISHING, PHASE_RUNNING

_NO_WORKLOAD = (
    "the lab has no workload client: add a `client` setting to the server file, or use the server's own client"
)


class ServerExecutor(UserNodeExecutor):
    def _dispatch(self, command: model.Command, issuer: str, text: str) -> ResponseOrPending:
        if isinstance(command, model.Workload) and command.rate != 0 and not self._lab.options.workload:
            raise UsageError(_NO_WORKLOAD)
        return super()._dispatch(command, issuer, text)

    def _check_phase(self, command: BaseCommand) -> None:
        phase = self._lab.phase
        if (
            phase == PHASE_RUNNING
            or isinstance(command, model.Keep)
            or (phase == PHASE_FINISHED and isinstance(command, model.Get))
        ):
            return
        if phase not in (PHASE_FINISHING, PHASE_FINISHED):
            raise UsageError("the servers are still starting: wait until all are ready")
        if command.verb != "finish":
            raise UsageError("the run has finished: use 'get' or your own client to inspect the servers")
        super()._check_phase(command)

    def _check_client_operation(self, command: model.Put | model.Get) -> None:
        workload = self._lab.options.workload
        if not workload:
            raise UsageError(_NO_WORKLOAD)
        if workload != "lin-kv":
            raise UsageError(f"'{command.verb}' needs the lin-kv workload, not {workload}")
        if isinstance(command, model.Put) and command.key.startswith(SINGLE_WRITER_KEY_PREFIX):
            raise UsageError(
                f"keys that start with {SINGLE_WRITER_KEY_PREFIX} are reserved for the write durability check"
            )
        super()._check_client_operation(command)
