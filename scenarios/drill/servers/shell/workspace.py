"""Creates the files of a drill's shell: its environment, its commands and the trainee's home directory.

They are in the lab's run directory, which only this user can enter, and which is removed however the lab ends.
"""

import os
import re
import shlex
import shutil
import site
import sys
from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from cluster.core.errors import EnvironmentFailed
from cluster.runtime.platform.sync_calls import explain_unavailable
from cluster.server_file.model import ServerFile
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.text.columns import align_columns
from cluster.text.escaping import escape_controls
from scenarios.drill.servers.loading.causes_file import RUNBOOK_FILE, CausesFile, ShellTable
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.operation_usages import USAGES
from scenarios.drill.servers.shell.guard import FOLDER_NAME, SOCKET_NAME
from scenarios.drill.servers.shell.operations import ACTIONS, INFRASTRUCTURE_USAGES, ROUTES
from scenarios.drill.servers.shell.shells import IMPORT_ROOT

_GREETING = """\
This is a real shell on your machine, and not a sandbox. Each command is logged
with its time and exit code, and saved with the result. Type exit to leave."""
_ACTIONS_HEADING = """As in the console (quote text: update "We're on it"; to pin: COMMAND | pin):"""
_LOGS_SCRIPT = """\
names=() options=()
for word; do
    case $word in [-+0-9]*) options+=("$word") ;; *) names+=("$word.log") ;; esac
done
case ${options[*]} in *[0-9]*) ;; *) options+=(-n 40) ;; esac
cd ~/logs || exit
for name in "${names[@]-}"; do
    [ -f "$name" ] || { echo "logs: expected one of" $(ls | sed 's/.log$//') >&2; exit 1; }
done
exec tail "${options[@]}" "${names[@]}"
"""
_CLIENTS = ("psql", "redis-cli", "valkey-cli", "etcdctl", "patronictl")
_HOST_FIREWALLS = (
    *(
        f"{tables}{suffix}"
        for tables in ("iptables", "ip6tables")
        for suffix in ("", "-save", "-restore", "-nft", "-legacy")
    ),
    *("nft", "ufw", "firewall-cmd", "pfctl", "tc"),
)
_HOST_FIREWALL_WARNING = "would act on your machine, and not on the drill; use `firewall`"
# sudo has a PATH of its own, on which it would find the real programs.
_SUDO_SCRIPT = f"""\
for word; do
    case ${{word##*/}} in {"|".join(_HOST_FIREWALLS)}) echo "$word:" '{_HOST_FIREWALL_WARNING}' >&2; exit 127 ;; esac
done
PATH=$SYSTEM_PATH exec sudo "$@"
"""
_FAULT_WARNING = (
    "only a cause's own scripts have this command; a repair can use `firewall delete`, `volume` or `restart`"
)
_DISK_TOOLS = ("dd", "sync", "fio", "ioping", "pg_test_fsync")


def list_placeholders(servers: Sequence[ServerInfo]) -> dict[str, str]:
    """Return the values that are known once the servers run, such as `db1.client` and `db1.data`."""
    values = {"python": sys.executable}
    for server in servers:
        values[f"{server.name}.data"] = server.data_dir
        for port in server.ports:
            values[f"{server.name}.{port.name}"] = str(port.port)
            if port.proxy_port:
                values[f"{server.name}.{port.name}.proxy"] = str(port.proxy_port)
    return values


def list_setup_placeholders(file: ServerFile, servers: Sequence[ServerInfo]) -> dict[str, str]:
    """Return `STEP.data` for each setup step. Those directories are beside the servers', and above the volumes."""
    nodes_dir = Path(servers[0].data_dir).parents[1 if file.servers[0].disk_bytes else 0]
    return {f"{step.name}.data": str(nodes_dir / step.node) for step in file.programs if step.is_setup}


def build_client_command(run_dir: Path, operation: str) -> str:
    """Return shell code that runs an operation with the arguments of the script or function."""
    client = Path(__file__).with_name("operation_client.py")
    return shlex.join([sys.executable, "-IS", str(client), str(run_dir / SOCKET_NAME), operation]) + ' "$@"'


def _build_program_command(module: str, run_dir: Path, argument: str) -> str:
    program = f"""\
import sys
sys.path.insert(0, {IMPORT_ROOT!r})
from scenarios.drill.servers.shell.{module} import main
sys.exit(main())"""
    return f'exec {shlex.join([sys.executable, "-Pc", program, str(run_dir), argument])} "$@"'


def _wrap_disk_tools(run_dir: Path, search_path: str) -> dict[str, str]:
    paths = {name: shutil.which(name, path=search_path) for name in _DISK_TOOLS}
    return {name: _build_program_command("disk_tools", run_dir, path) for name, path in paths.items() if path}


def keep_used_firewalls(file: CausesFile) -> ShellTable:
    """Return the file's shell, in which `sudo` and the host's firewall programs stay available if a cause runs one."""
    scripts = (
        script for each in file.cause.values() for script in (each.prepare, each.inject, each.check, *each.repair)
    )
    used = {word for script in scripts for word in re.findall(r"[\w-]+", script) if word in _HOST_FIREWALLS}
    return (
        replace(file.shell, programs=dict.fromkeys([*used, "sudo"], "") | file.shell.programs) if used else file.shell
    )


def attach_runbook(shell: ShellTable, text: str) -> ShellTable:
    """Put the runbook, if there is one, into the home directory, and name it in `help`."""
    if not text:
        return shell
    help_text = f"{shell.help.rstrip()}\nYour team's runbook: less {RUNBOOK_FILE}"
    return replace(shell, file=shell.file | {RUNBOOK_FILE: escape_controls(text)}, help=help_text)


def create_workspace(
    run_dir: Path,
    shell: ShellTable,
    servers: Sequence[ServerInfo],
    search_path: str,
    infrastructure: Sequence[str] = (),
    request_log: str = APPLICATION,
) -> Path:
    """Create the files, and return their directory. `infrastructure` selects the optional commands in `help`."""
    folder = run_dir / FOLDER_NAME
    for name in ("bin", "tmp", "home/data", "home/logs"):
        (folder / name).mkdir(parents=True)
    for server in servers:
        (folder / "home/data" / server.name).symlink_to(server.data_dir)
    files = {
        "environment": _build_environment(folder, shell, search_path),
        ".zshrc": Path(__file__).with_name("startup.sh").read_text(encoding="utf-8"),  # bash accepts any name
        "help": escape_controls(_build_help(shell, infrastructure)),
        "actions": " ".join(_list_actions(shell)),
        "commands": "",
        "events": "",
        "home/.hushlogin": "",
        **{f"home/logs/{name}.log": "" for name in (request_log, *(server.name for server in servers))},
        **{f"home/{name}": text for name, text in shell.file.items()},
    }
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    # A command that is of no use with these servers must not hide the user's program of the same name.
    unused = INFRASTRUCTURE_USAGES.keys() - set(infrastructure)
    installed = {name: "" for name in unused if shutil.which(name, path=search_path)}
    commands = _list_commands(run_dir, replace(shell, programs=installed | shell.programs))
    if ROUTES in infrastructure:
        commands.setdefault(ROUTES, f"exec {build_client_command(run_dir, ROUTES)}")
    if "volume" in infrastructure and not explain_unavailable():
        commands = _wrap_disk_tools(run_dir, search_path) | commands
    for name, script in commands.items():
        (folder / "bin" / name).write_text(f"#!/usr/bin/env bash\n{script}\n", encoding="utf-8")
        (folder / "bin" / name).chmod(0o700)
    if not os.access(folder / "bin/status", os.X_OK):  # the shell would skip the wrappers, and run the bare clients
        raise EnvironmentFailed(
            f"programs in {run_dir.parent} cannot run (noexec); set XDG_RUNTIME_DIR to another path"
        )
    return folder


def _list_actions(shell: ShellTable) -> list[str]:
    return [name for name in ACTIONS if name not in shell.command and name not in shell.programs]


def _list_commands(run_dir: Path, shell: ShellTable) -> dict[str, str]:
    # A client that the file does not mention would connect to its default port, where the trainee may run a server.
    refusals = dict.fromkeys(_CLIENTS, "not part of this drill, because its causes file does not set it up")
    refusals |= dict.fromkeys(_HOST_FIREWALLS, _HOST_FIREWALL_WARNING) | {"fault": _FAULT_WARNING}
    commands = {name: f"echo {shlex.quote(f'{name}: {reason}')} >&2; exit 127" for name, reason in refusals.items()}
    commands["sudo"] = _SUDO_SCRIPT
    for name in (APPLICATION, "firewall", "volume"):
        commands[name] = f"exec {build_client_command(run_dir, name)}"
    for name in ("connect", "on"):
        commands[name] = _build_program_command("connectivity", run_dir, name)
    commands = {name: script for name, script in commands.items() if name not in shell.programs}
    commands |= {name: f"exec {build_client_command(run_dir, name)}" for name in (*USAGES, *_list_actions(shell))}
    return commands | {"logs": _LOGS_SCRIPT} | shell.command


def _build_environment(folder: Path, shell: ShellTable, search_path: str) -> str:
    variables = {
        "PATH": f"{folder / 'bin'}{os.pathsep}{search_path}",
        "SYSTEM_PATH": search_path,
        "TMPDIR": str(folder / "tmp"),
        "PYTHONUSERBASE": site.getuserbase(),  # for a client from `pip install --user`, since HOME differs
        "BASH_SILENCE_DEPRECATION_WARNING": "1",
        "PGHOST": str(folder),  # has no socket, so that PostgreSQL's other tools reach no server by default
        **shell.env,
    }
    exports = "".join(f"export {name}={shlex.quote(value)}\n" for name, value in variables.items())
    return f"unset PGHOSTADDR PGSERVICE\n{exports}cd\n"  # /etc/bash.bashrc and /etc/zshenv run before this file


def _build_help(shell: ShellTable, infrastructure: Sequence[str]) -> str:
    # Some rows serve several commands, so that the help fits 24 lines.
    usages = USAGES | {"start": ("start|stop|restart NAME...", "control servers; NAME can also be a group, or all")}
    usages["primary"] = ("primary, port NAME [PORT]", "print the leader's name, or a server's port")
    rows = [usage for name, usage in usages.items() if name not in ("stop", "restart", "port")]
    rows += [INFRASTRUCTURE_USAGES[name] for name in infrastructure if name not in shell.command | shell.programs]
    rows.append(("data/NAME, logs/", "the data directories and the whole logs"))
    commands = "\n".join(f"  {line}" for line in align_columns(rows))
    actions = f"{_ACTIONS_HEADING}\n  {' '.join(_list_actions(shell))}"
    return "\n".join(filter(None, (_GREETING, commands, actions, shell.help.strip("\n")))) + "\n"
