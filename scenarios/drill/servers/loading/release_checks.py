"""Finds the releases of a causes file that do not fit its application."""

from collections.abc import Collection, Iterator

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from cluster.server_file.errors import quote
from cluster.server_file.model import Server, ServerFile
from scenarios.drill.servers.loading.causes_file import CausesFile
from scenarios.drill.servers.orders.deployment import parse_settings
from scenarios.drill.servers.releases import ORDER_KEYS, PROGRAM_DEFECT_KEYS, VARIABLE, Release

_NEEDS_DRIVERS = "this key needs your own application, with drivers; remove it"
NEEDS_ORDERS = "this key needs the drill's own application, and not your drivers; remove it"


def find_order_errors(file: CausesFile) -> Iterator[tuple[str, str]]:
    """Yield the key and the reason of each error, for faultline's own application."""
    if file.other_releases:
        yield "other_releases", _NEEDS_DRIVERS
    for key, release in file.list_releases():
        for name in release.list_used_keys(("program", *PROGRAM_DEFECT_KEYS)):
            yield f"{key}.{name}", _NEEDS_DRIVERS
        try:
            parse_settings(release.settings)
        except UsageError as error:
            yield f"{key}.settings", str(error)


def find_program_errors(file: CausesFile, servers: ServerFile, programs: Collection[str]) -> Iterator[tuple[str, str]]:
    """Likewise for a team's own application, of which `programs` can have releases."""
    for key, release in file.list_releases():
        if release.program not in programs:
            choices = ", ".join(programs) or "it has none"
            yield f"{key}.program", f"expected a program that is no driver, preset or job ({choices})"
            continue
        for name in release.list_used_keys(ORDER_KEYS):
            yield f"{key}.{name}", NEEDS_ORDERS
        if release in (*file.releases, *file.other_releases):
            for name in release.list_used_keys(PROGRAM_DEFECT_KEYS):
                yield f"{key}.{name}", "only a release of a cause has any effect; move it there"
        server = next(server for server in servers.servers if server.group == release.program)
        yield from ((f"{key}.{name}", reason) for name, reason in _find_defect_errors(release, server))


def _find_defect_errors(release: Release, server: Server) -> Iterator[tuple[str, str]]:
    for name in release.settings:
        if not VARIABLE.fullmatch(name):
            yield "settings", f"{quote(name)} is not a valid name for a variable"
    for name, (old, _) in release.replace.items():
        if name not in server.env:
            yield "replace", f"{server.table} sets no variable {quote(name)}{did_you_mean(name, server.env)}"
        if not old:
            yield f"replace.{name}", "the text to replace is empty"
    if release.fails and not server.proxied:
        yield "fails", f"{server.table} has no `proxied` port, on which faultline could answer"
    if release.crashes and release.hangs:
        yield "hangs", "set either crashes or hangs"
