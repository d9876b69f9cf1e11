"""Checks that an application's server file suits a drill, and adds what the trainee needs. The file is not edited."""

import re
from collections.abc import Collection, Iterator
from typing import Any

from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import SECOND
from cluster.server_file.errors import ServerFileError
from cluster.server_file.model import Server, ServerFile
from cluster.server_file.presets import PRESETS
from scenarios.drill.servers.loading.causes_file import CausesFile
from scenarios.drill.servers.loading.release_checks import NEEDS_ORDERS, find_program_errors
from scenarios.drill.servers.log_names import REQUEST_LOG
from scenarios.drill.servers.outcome.measurements import ALERT_LOG, CHANGE_LOG, SHELL_LOG
from scenarios.drill.servers.own.checks import WITHIN_MAX_S

_DRIVER_ADVICE = "add a [server.NAME] with driver = true that sends requests in an endless loop"
# The name of each session's program, and the locks for which one waits.
_POSTGRES_LOGGING = ("-c", "log_line_prefix=%m [%p] %q%a ", "-c", "log_lock_waits=on")
_REDIS_CONFIG = "redis.conf"  # without a file, a restart would undo every `CONFIG SET`
_POSTGRES_LISTING = """\
set -- -h 127.0.0.1 -p {port} -U postgres -d {database}
list_config data/{name}/pg/postgresql.conf
list_config data/{name}/pg/postgresql.auto.conf
list_postgres "$@"
"""
_REDIS_LISTING = "list_redis_settings {port} {name}\ntrack_redis_keys {port}"
_PSQL = 'PATH=$SYSTEM_PATH exec psql ${DRILL_PSQL_LOG:+-L "$DRILL_PSQL_LOG"} "$@"'


def list_presets(file: ServerFile, preset: str) -> list[Server]:
    return [server for server in file.servers if server.url == PRESETS[preset].url]


def list_deployable(file: ServerFile, jobs: Collection[str] = ()) -> list[str]:
    """Return the tables of the team's own programs, which can have releases."""
    servers = (server for server in file.servers if not (server.is_driver or server.url or server.name in jobs))
    return list(dict.fromkeys(server.group for server in servers))


def check_suitability(file: ServerFile) -> None:
    """Raise `UsageError`, with the remedy, if the application cannot have a drill."""
    drivers = [server for server in file.servers if server.is_driver]
    if not drivers:
        raise UsageError(f"{file.path}: a drill needs customers; {_DRIVER_ADVICE}")
    for server in drivers:
        if server.is_suite or server.on_exit == "finish":
            reason = "this driver runs only once, but a drill's customers must keep coming; make it an endless loop"
            raise ServerFileError(file.path, server.table, reason)
    for server in file.servers:
        if server.name in (REQUEST_LOG, ALERT_LOG, CHANGE_LOG, SHELL_LOG):
            raise ServerFileError(file.path, server.table, "a log of the drill has this name; choose another")


def check_causes(file: CausesFile, servers: ServerFile, path: str) -> None:
    for key in _list_order_keys(file):
        raise ServerFileError(path, key, NEEDS_ORDERS)
    for key, reason in find_program_errors(file, servers, list_deployable(servers)):
        raise ServerFileError(path, key, reason)


def _list_order_keys(file: CausesFile) -> Iterator[str]:
    is_used = {"failover": file.failover, "orders": file.orders != CausesFile().orders}
    yield from (key for key, value in is_used.items() if value)
    for name, cause in file.cause.items():
        for key in ("loses_writes_s", "needs_all_orders"):
            if getattr(cause, key):
                yield f"cause.{name}.{key}"


def equip(file: ServerFile) -> ServerFile:
    postgres = list_presets(file, "postgres")
    redis = list_presets(file, "redis")
    servers = []
    for server in file.servers:
        program, *arguments = server.command
        if server in postgres:
            server = replace(server, command=(*server.command, *_POSTGRES_LOGGING))
        elif server in redis and arguments[:1] == ["--bind"]:  # otherwise the team has replaced the preset's command
            command = (program, f"{{data}}/{_REDIS_CONFIG}", *arguments)
            server = replace(server, command=command, files={_REDIS_CONFIG: "", **server.files})
        elif postgres:  # otherwise every session is the same unnamed user
            server = replace(server, env={"PGAPPNAME": server.name, **server.env})
        servers.append(server)
    checks = (replace(check, within_us=min(check.within_us, WITHIN_MAX_S * SECOND)) for check in file.checks)
    return replace(file, servers=tuple(servers), checks=tuple(checks))


def find_database(file: ServerFile, server: Server) -> str:
    """Return the database that the programs' URLs name. `{NAME.url}` leads to "postgres"."""
    url = re.compile(rf"\{{{re.escape(server.name)}\.client\.proxy\}}/(\w+)")
    for program in file.servers:
        for text in (*program.command, *program.env.values(), *program.files.values()):
            if found := url.search(text):
                return found[1]
    return "postgres"


def build_defaults(file: ServerFile) -> dict[str, Any]:
    """Return the document that every causes file of this application extends: the presets' clients and listings."""
    shell: dict[str, Any] = {"help": "", "env": {}, "command": {}}
    files = {"include": ["."], "ignore": []}
    document: dict[str, Any] = {"shell": shell, "files": files, "roles": {}, "listing": {}, "cause": {}}
    document["service"] = "Your application"
    for server in list_presets(file, "postgres"):
        port = f"{{{server.name}.client}}"
        database = find_database(file, server)
        script = _POSTGRES_LISTING.format(name=server.name, port=port, database=database)
        document["listing"][server.name] = {"script": script}
        document["roles"][server.group] = "PostgreSQL"
        files["include"].append(f"data/{server.name}/pg/pg_hba.conf")
        if "psql" not in shell["command"]:
            shell["command"]["psql"] = _PSQL
            shell["env"] |= {"PGHOST": "127.0.0.1", "PGPORT": port, "PGUSER": "postgres", "PGDATABASE": database}
            shell["help"] += f"psql connects to {server.name}.\n"
    for server in list_presets(file, "redis"):
        port = f"{{{server.name}.client}}"
        document["listing"][server.name] = {"script": _REDIS_LISTING.format(name=server.name, port=port)}
        document["roles"][server.group] = "Redis"
        if "redis-cli" not in shell["command"]:
            shell["command"]["redis-cli"] = f'PATH=$SYSTEM_PATH exec redis-cli -p {port} "$@"'
            shell["help"] += f"redis-cli connects to {server.name}.\n"
    return document
