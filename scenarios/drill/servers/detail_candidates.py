"""Lists the answers to a server drill's detail question that a trainee could guess."""

from __future__ import annotations

from scenarios.drill.servers.definition import ServerDrill


def list_detail_candidates(drill: ServerDrill) -> tuple[tuple[str, ...], ...]:
    """Return the details of all causes, followed by the server names of each `[server.NAME]` table."""
    tables: dict[str, list[str]] = {}
    for server in drill.servers.servers:
        tables.setdefault(server.group, []).append(server.name)
    details = dict.fromkeys(detail for cause in drill.file.cause.values() for detail in cause.detail)
    return (tuple(details), *map(tuple, tables.values()))
