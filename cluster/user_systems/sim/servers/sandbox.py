"""`Sandbox`: the ports, paths, account and environment that the programs of a server file see.

Invariant: none of them depends on the run's real directory, the user's account or the time zone. Even the length of
an unused variable can change when a Go program collects garbage, and so change the run.
"""

import os
from collections.abc import Mapping
from ipaddress import IPv4Address
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from cluster.commands.targets import CLIENT
from cluster.processes.environment import server_environment
from cluster.server_file.host import with_search_path
from cluster.server_file.model import Allocation, Check, ServerFile
from cluster.server_file.placeholders import allocate_simulated, expand_servers
from cluster.server_file.presets import remove_quiet_args
from cluster.user_systems.programs.target import describe_server
from cluster.user_systems.sim.disk.file_table import FileTable
from cluster.user_systems.sim.servers.networking.addresses import EPHEMERAL_PORTS, assign_hosts
from cluster.user_systems.sim.servers.networking.routing import Aliases
from cluster.user_systems.sim.servers.networking.wires import OBSERVER

_HOSTS_PER_PROGRAM: Final = 5  # itself, its adapter, an action, and two probes at once
_USER_ID: Final = 65_534
_HOME: Final = "/faultline-home"
_PATH_BYTES: Final = 2_048  # PATH is padded to this length, which few exceed
_HOSTNAME: Final = "faultline"
_ETC_FILES: Final = {
    "hosts": f"127.0.0.1 localhost {_HOSTNAME}\n::1 localhost ip6-localhost\n",
    "host.conf": "multi on\n",
    "hostname": f"{_HOSTNAME}\n",
    "nsswitch.conf": "hosts: files\n",
    "resolv.conf": "nameserver 127.0.0.1\n",
    "gai.conf": "precedence ::ffff:0:0/96 100\n",  # so that localhost means 127.0.0.1 first
    "passwd": f"root:x:0:0::/root:/bin/sh\nnobody:x:{_USER_ID}:{_USER_ID}::{_HOME}:/bin/sh\n",
    "group": f"root:x:0:\nnobody:x:{_USER_ID}:\n",
}


class Sandbox:
    """Prepares `root` for one run of `file`.

    Attributes:
        programs: The servers and the setup steps, with their placeholders expanded, by node.
        ports: The name of each declared port, such as "n1.peer". A port is its own proxy, because faults reach all.
        aliases: The addresses of the servers' names, and the fixed proxy ports, if `has_aliases`.
        free_ports: The ranges of ephemeral ports that no host is using.
        settings: The runtime's settings for every program.
    """

    def __init__(self, file: ServerFile, root: Path, *, has_aliases: bool = True) -> None:
        self.root = root = root.resolve()
        if not file.keeps_request_values:
            # Any further argument changes a run, so saved repros would not replay. `Redactor` masks those log lines.
            file = replace(file, servers=tuple(map(remove_quiet_args, file.servers)))
        allocations = allocate_simulated(file, avoids_proxy_ports=has_aliases)
        expanded = [with_search_path(each, file.constants) for each in expand_servers(file, allocations, "sim")]
        self.programs = {each.node: each for each in expanded if not isinstance(each, Check)}
        self.checks = tuple(each for each in expanded if isinstance(each, Check))
        self.servers = tuple(self.programs[node] for node in file.nodes)
        self.server_infos = tuple(describe_server(server, allocations[server.node]) for server in self.servers)
        self.ports = {port.port: f"{info.node}.{port.name}" for info in self.server_infos for port in info.ports}
        self.aliases = _list_aliases(file, allocations) if has_aliases else Aliases()
        count = _HOSTS_PER_PROGRAM * len(file.programs) + 1
        size = len(EPHEMERAL_PORTS) // count
        self.free_ports = [EPHEMERAL_PORTS[index * size : (index + 1) * size] for index in range(count)]
        self._data_mounts = {allocations[node].data_dir: root / node for node in self.programs}
        self.settings = {
            "hostname": _HOSTNAME,
            "file_table": FileTable.of_servers(root).path,
            "user_id": _USER_ID,
            "real_start": root.stat().st_mtime_ns,  # so that no program sees the real time of another's file
            **self._data_mounts,
            **self._create_mounts(file),
        }

    def to_real_path(self, path: str) -> str:
        """Translate a path that may be in a program's data directory."""
        for simulated, real in self._data_mounts.items():
            if Path(path).is_relative_to(simulated):
                return str(real / Path(path).relative_to(simulated))
        return path

    def _create_mounts(self, file: ServerFile) -> dict[str, object]:
        root = self.root
        for name in ("etc", "tmp", "shm"):
            (root / name).mkdir()
        hosts = _ETC_FILES["hosts"] + _format_hosts(file, self.aliases.hosts)
        for name, text in (_ETC_FILES | {"hosts": hosts}).items():
            (root / "etc" / name).write_text(text, encoding="utf-8")
            os.utime(root / "etc" / name, (1, 1))
        (root / "etc" / "localtime").symlink_to("/usr/share/zoneinfo/Etc/UTC")  # a missing file means UTC too
        (root / "home").symlink_to(os.path.expanduser("~"))
        mounts: dict[str, object] = {f"/etc/{name}": root / "etc" / name for name in (*_ETC_FILES, "localtime")}
        mounts |= {_HOME: root / "home", "/dev/shm": root / "shm", "/tmp/hsperfdata_nobody": root / "absent" / "file"}
        # An interpreter must be able to list the directory of the user's code.
        return mounts if "/tmp" in (os.getcwd(), file.constants.get("dir")) else mounts | {"/tmp": root / "tmp"}


def _list_aliases(file: ServerFile, allocations: Mapping[str, Allocation]) -> Aliases:
    """`{PORT.proxy}` stays the port's own number even with a `proxy_port`, so that the key changes no seed."""
    fixed = [server for server in file.servers if server.proxy_port]
    ports = {server.proxy_port: allocations[server.node].ports[server.client_port] for server in fixed}
    machines = (*(program.node for program in file.programs), CLIENT, OBSERVER)  # each may need a response over UDP
    return Aliases(assign_hosts(machines), ports)


def _format_hosts(file: ServerFile, hosts: Mapping[str, int]) -> str:
    """Return the servers' lines of /etc/hosts. As under Docker Compose, a table's name means all of its instances."""
    lines = []
    for server in file.servers:
        names = [name for name in dict.fromkeys((server.name, server.group)) if name not in ("localhost", _HOSTNAME)]
        if names and server.node in hosts:
            lines.append(f"{IPv4Address(hosts[server.node])} {' '.join(names)}\n")
    return "".join(lines)


def resolve_folder(path: str) -> str:
    """Redis reports its own path, which must not depend on whether /bin or /usr/bin comes first on PATH."""
    return os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))


def without_time_zone(inherited: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in inherited.items() if name != "TZ"}


def build_environment(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the environment of a program whose table sets `variables`."""
    fixed = {"HOME": _HOME, "USER": "nobody", "LOGNAME": "nobody", "TMPDIR": "/tmp", "PYTHONPATH": ""}
    environment = {**without_time_zone(server_environment()), **fixed, **variables}
    environment["PATH"] = f"{environment.get('PATH', os.defpath)}:/nonexistent".ljust(_PATH_BYTES, "/")
    return dict(sorted(environment.items()))
