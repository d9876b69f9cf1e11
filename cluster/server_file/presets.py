"""The servers that one line of a server file brings, as in `preset = "postgres"`.

Each is a single server that loses no acknowledged write, even in a power loss, so that a failed check points to the
application. None has a `client`, so no workload runs.
"""

from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.server_file.model import Server
from cluster.server_file.tables import ReadyTable, ServerTable


class Preset(NamedTuple):
    table: ServerTable
    url: str  # the template of `{NAME.url}`
    quiet_args: tuple[str, ...] = ()  # keep the values of requests out of the log

    def build_table(self, *, logs_values: bool) -> ServerTable:
        if logs_values:
            return self.table
        return replace(self.table, command=(*self.table.command, *self.quiet_args))


_POSTGRES = ServerTable(
    install="apt install postgresql, or brew install postgresql@17",
    # Most packages keep the server's programs off PATH.
    path=(
        "/usr/lib/postgresql/*/bin",  # Debian and Ubuntu
        "/usr/pgsql-*/bin",  # Red Hat
        "/usr/libexec/postgresql*",  # Alpine
        "/opt/homebrew/opt/postgresql*/bin",  # Homebrew
        "/usr/local/opt/postgresql*/bin",
        "/home/linuxbrew/.linuxbrew/opt/postgresql*/bin",
        "/Applications/Postgres.app/Contents/Versions/latest/bin",
        "/opt/local/lib/postgresql*/bin",  # MacPorts
        "/usr/local/pgsql/bin",  # built from source
    ),
    user="nobody",  # PostgreSQL refuses to run as root
    env={"LC_ALL": "C"},  # without a locale, the server does not start on macOS
    ports=("client",),
    proxied=("client",),
    init=(
        *("initdb", "--pgdata={data}/pg", "--username=postgres", "--auth=trust", "--encoding=UTF8", "--no-sync"),
        "--wal-segsize=1",  # every simulated run writes a whole segment
    ),
    command=(
        *("postgres", "-D", "{data}/pg", "-h", "127.0.0.1", "-p", "{client}"),
        *("-c", "unix_socket_directories=", "-c", "shared_buffers=16MB"),
        *("-c", "dynamic_shared_memory_type=mmap"),  # otherwise a killed server leaves files in /dev/shm
    ),
    stop="SIGINT",  # a fast shutdown; after SIGTERM, the server would wait for its clients to disconnect
    ready=ReadyTable(command=("pg_isready", "--host=127.0.0.1", "--port={client}", "--username=postgres")),
)
_REDIS = ServerTable(
    install="apt install redis-server, or brew install redis",
    ports=("client",),
    proxied=("client",),
    command=(
        *("redis-server", "--bind", "127.0.0.1", "--port", "{client}", "--dir", "{data}"),
        *("--appendonly", "yes", "--appendfsync", "always"),
    ),
    ready=ReadyTable(tcp="127.0.0.1:{client}", send="PING\r\n", expect="PONG|NOAUTH"),
)
PRESETS: Final = {
    "postgres": Preset(
        _POSTGRES,
        "postgresql://postgres@127.0.0.1:{client.proxy}/postgres",
        quiet_args=("-c", "log_min_error_statement=panic", "-c", "log_error_verbosity=terse"),
    ),
    "redis": Preset(_REDIS, "redis://127.0.0.1:{client.proxy}"),
}


def remove_quiet_args(server: Server) -> Server:
    """Undo `build_table(logs_values=False)`, for a server whose placeholders are not yet expanded."""
    for preset in PRESETS.values():
        quiet = preset.build_table(logs_values=False).command
        if server.command[: len(quiet)] == quiet:
            command = server.command[: len(preset.table.command)] + server.command[len(quiet) :]
            return replace(server, command=command)
    return server
