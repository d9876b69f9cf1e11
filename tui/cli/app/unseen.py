"""The sentences about a route that real time cannot see."""

from cluster.user_systems.app_cells.unseen import UnseenRoute


def describe_unseen(route: UnseenRoute) -> str:
    """Return the sentence for a report's first lines."""
    return f"Not seen: {explain_unseen(route)}."


def explain_unseen(route: UnseenRoute) -> str:
    name = f"{route.caller} to {route.target}"
    if not route.port:
        return (
            f"{name}, because real time sees only proxy ports, and {route.caller} connects to an undeclared port; "
            f"add it to the `ports` and `proxied` of {route.target}, and give {route.caller} its proxy"
        )
    port = f"{route.server}.{route.port}"
    verb = "connects to" if route.is_connected else "is given"
    remedy = f"give it {{{port}.proxy}} instead"
    if not route.has_proxy:
        remedy = f'add "{route.port}" to the `proxied` list of {route.target}, and use {{{port}.proxy}}'
    return f"{name}, because real time sees only proxy ports, and {route.caller} {verb} {{{port}}}; {remedy}"
