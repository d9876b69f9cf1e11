"""The *jobs* of a causes file: programs that run a script again and again, beside those of the server file.

A cause needs one to hold a lock or to repeat a command, because a process that a script starts ends with that script.
"""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from msgspec.structs import replace

from cluster.server_file.model import Server, ServerFile
from cluster.telemetry.event_types.servers import ServerInfo

TASK_FILE = "task.sh"
# The task runs in the background, so that the trap need not wait for it. The job's name identifies its sessions.
_LOOP = f"""\
trap 'kill $! 2>/dev/null; exit 0' TERM
while :; do
  if [ -f environment ]; then
    (. ./environment; export HOME="$1" PGAPPNAME="$2"; cd; exec bash {TASK_FILE}) &
    wait $!
  fi
  sleep 1 &
  wait $!
done"""


def add_jobs(file: ServerFile, names: Iterable[str]) -> ServerFile:
    servers = list(file.servers)
    for name in names:
        command = ("bash", "-c", _LOOP, name, "{data}", name)
        servers.append(Server(node=f"n{len(servers) + 1}", name=name, group=name, command=command, cwd="{data}"))
    return replace(file, servers=tuple(servers))


def install_tasks(tasks: Mapping[str, str], servers: Sequence[ServerInfo], environment: Path) -> None:
    """Give each job its script, and the shell's `environment`. A job is idle until then."""
    for server in servers:
        if server.name in tasks:
            Path(server.data_dir, TASK_FILE).write_text(tasks[server.name], encoding="utf-8")
            Path(server.data_dir, "environment").symlink_to(environment)
