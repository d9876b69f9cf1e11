"""What a cause can require of the server file and of the machine."""

import os
import subprocess
from collections.abc import Iterable
from typing import Literal

from cluster.runtime.platform import namespaces, sync_calls
from cluster.server_file.model import ServerFile
from cluster.text.escaping import escape_line

Requirement = Literal["private_network", "disk_faults", "disk_size"]
_PRECONDITION_TIMEOUT_S = 30


def find_missing_key(requirement: Requirement, file: ServerFile) -> str:
    """Return the setting that the server file lacks for a requirement, or ""."""
    match requirement:
        case "private_network":
            return "" if file.has_private_networks else 'network = "private"'
        case "disk_faults":
            return "" if any(server.has_disk_faults for server in file.servers) else requirement
        case "disk_size":
            return "" if any(server.disk_bytes for server in file.servers) else requirement


def explain_unavailable(requirements: Iterable[Requirement]) -> str:
    """Return why this machine does not meet the requirements, or "" if it does."""
    for requirement in requirements:
        feature = sync_calls if requirement == "disk_faults" else namespaces
        if reason := feature.explain_unavailable():
            return str(reason)
    return ""


def check_precondition(script: str, search_path: str) -> str:
    """Run a cause's `precondition`, if it has one. Return why it fails, or "" if it succeeds."""
    if not script:
        return ""
    try:
        result = subprocess.run(
            ["bash", "-ec", script],
            env=os.environ | {"PATH": search_path},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=_PRECONDITION_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"its precondition took over {_PRECONDITION_TIMEOUT_S} s"
    except (OSError, ValueError) as error:
        return f"its precondition cannot start: {error}"
    if result.returncode == 0:
        return ""
    last_line = result.stdout.decode(errors="replace").strip().rpartition("\n")[2]
    return escape_line(last_line) or f"its precondition exited with {result.returncode}"
