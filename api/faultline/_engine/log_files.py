"""Marks the logs in a lab's `log_dir` as faultline's, before its processes append to them."""

import os
from pathlib import Path

from cluster.telemetry.specs import LabSpec
from cluster.text.input_files import starts_with
from cluster.text.output_files import check_output, write_atomically
from cluster.text.output_marks import LOG_HEADER, OutputKind
from cluster.user_systems.live.launcher import ROUTER
from cluster.user_systems.programs.target import action_process_name
from cluster.user_systems.protocol.control import adapter_process_name


def claim_logs(spec: LabSpec, directory: Path) -> None:
    """Start each log that is missing. Raise `UsageError` if a foreign file has a log's name."""
    directory.mkdir(parents=True, exist_ok=True)
    logs = [directory / f"{name}.log" for name in _list_process_names(spec)]
    for log in logs:
        _check_log(log)
        _check_log(Path(f"{log}.1"))  # a rotation replaces it
    for log in logs:
        if not _has_content(log):
            write_atomically(log, LOG_HEADER)  # without a seal, so that no other command replaces it


def _check_log(path: Path) -> None:
    can_append = path.is_file() and os.access(path, os.W_OK) and starts_with(path, LOG_HEADER)
    if not can_append:
        check_output("log_dir", str(path), OutputKind.LOG)


def _has_content(path: Path) -> bool:
    return path.is_file() and path.stat().st_size > 0


def _list_process_names(spec: LabSpec) -> list[str]:
    assert spec.user_nodes is not None
    file = spec.user_nodes.servers
    if file is None:
        return [ROUTER, *spec.node_names]
    names = [ROUTER]
    for server in (*file.servers, *file.setups):
        names.append(server.name)
        if server.actions:
            names.append(action_process_name(server.name))
        if server.client and server.client.command:
            names.append(adapter_process_name(server.name))
    return names
