"""Lists the answers to a server drill's detail question that a trainee could guess."""

from scenarios.drill.servers.loading.model import ServerDrill


def list_detail_candidates(drill: ServerDrill) -> tuple[tuple[str, ...], ...]:
    """Return the details of all causes, followed by the server names of each `[server.NAME]` table."""
    tables: dict[str, list[str]] = {}
    for server in drill.servers.servers:
        tables.setdefault(server.group, []).append(server.name)
    # Any answer may mention the application as the victim, as in "the app's pool is full, and billing holds the lock".
    causes = [cause for cause in drill.file.cause.values() if cause.family != "application"]
    details = dict.fromkeys(detail for cause in causes for detail in cause.detail)
    return (tuple(details), *map(tuple, tables.values()))
