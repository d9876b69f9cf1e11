"""Runs the locally installed mosquitto in place of the built-in amqtt broker (`--backend mqtt=mosquitto`).

The module implements `scenarios.backends.group.BackendModule`, and shares its constants with the built-in broker. The
incident runner calls `prepare` once. It then forks one process per broker, which calls `serve`.

Invariants:
- Configuration files are readable only by their owner, and mosquitto's password file holds only a hash.
- Persistent sessions survive a graceful broker restart, but not a kill.
"""

import base64
import hashlib
import os
import secrets
import shutil
from collections.abc import Mapping
from pathlib import Path

import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.processes.environment import exec_server
from cluster.text.output_files import write_atomically
from scenarios.backends.group import Group, GroupSpec, Launch, Trace
from scenarios.backends.mqtt.embedded import (
    CHECK_FUNCTION,
    PORTS_PER_SERVER,
    PRELOAD_MODULES,
    URL_FORMAT,
    USER,
    Server,
    wait_for_broker,
)

__all__ = [
    "CHECK_FUNCTION",
    "PORTS_PER_SERVER",
    "PRELOAD_MODULES",
    "REQUIRED_PACKAGES",
    "URL_FORMAT",
    "MosquittoGroup",
    "prepare",
    "serve",
]

REQUIRED_PACKAGES = ("aiomqtt",)

_BROKER_ENTRY_POINT = "scenarios.backends.mqtt.local:serve"
# Debian installs servers in directories that are not on a normal user's PATH.
_EXTRA_SEARCH_DIRS = ("/usr/sbin", "/usr/local/sbin")
_PBKDF2_ITERATIONS = 101  # the default of mosquitto_passwd


class MosquittoGroup(Group):
    def __init__(self, servers: dict[str, Server], argv: Mapping[str, tuple[str, ...]]) -> None:
        self._servers = servers
        self._argv = argv
        self.urls = tuple(server.url for server in servers.values())

    def build_launch(self, name: str, peer_urls: tuple[str, ...] = ()) -> Launch:
        return Launch(_BROKER_ENTRY_POINT, msgspec.msgpack.encode(self._argv[name]))

    async def wait_ready(self, name: str) -> None:
        await wait_for_broker(self._servers[name])


def prepare(spec: GroupSpec, trace: Trace) -> MosquittoGroup:
    """Write each broker's configuration. Raise `EnvironmentFailed` if mosquitto is not installed."""
    program = find_mosquitto()
    if program is None:
        raise EnvironmentFailed("mosquitto not found: install it, pass --backend mqtt=mqtt://…, or omit --backend")
    servers = {name: Server(port, secrets.token_hex(16)) for name, port in zip(spec.names, spec.ports, strict=True)}
    configs = {name: _write_configuration(spec.folder / name, server) for name, server in servers.items()}
    return MosquittoGroup(servers, {name: (program, "-c", str(config)) for name, config in configs.items()})


def find_mosquitto() -> str | None:
    """Return the path of the mosquitto program, or None if it is not installed."""
    return shutil.which("mosquitto", path=os.pathsep.join((os.environ.get("PATH", ""), *_EXTRA_SEARCH_DIRS)))


def _write_configuration(folder: Path, server: Server) -> Path:
    """Write a broker's configuration and password file to `folder`, and return the configuration's path."""
    folder.mkdir(mode=0o700)
    passwords = folder / "passwords"
    config = folder / "mosquitto.conf"
    write_atomically(passwords, f"{USER}:{_hash_password(server.password)}\n".encode())
    lines = (
        f"listener {server.port} 127.0.0.1",
        "allow_anonymous false",
        f"password_file {passwords}",
        "persistence true",
        f"persistence_location {folder}/",
        "log_dest stderr",
    )
    write_atomically(config, "\n".join((*_user_config_lines(), *lines, "")).encode())
    return config


def _user_config_lines() -> tuple[str, ...]:
    """Return `user root` if this process runs as root, and otherwise no lines.

    Without that line, mosquitto would switch to another user, who cannot read the broker's private directory.
    """
    return ("user root",) if os.geteuid() == 0 else ()


def _hash_password(password: str) -> str:
    """Hash a password in the format of `mosquitto_passwd`: PBKDF2 with SHA-512."""
    salt = secrets.token_bytes(12)
    key = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, _PBKDF2_ITERATIONS)
    return f"$7${_PBKDF2_ITERATIONS}${base64.b64encode(salt).decode()}${base64.b64encode(key).decode()}"


def serve(payload: bytes) -> None:
    """Replace this process with mosquitto. `payload` is the command line, encoded with MessagePack."""
    argv = msgspec.msgpack.decode(payload, type=tuple[str, ...])
    exec_server(argv)  # the parent-death signal survives the exec
