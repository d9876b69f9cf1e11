"""Defines the `--share` options, and starts the server that mirrors a dashboard to browsers."""

import functools
import importlib.util
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from cluster.core.errors import EnvironmentFailed, UsageError
lazy from cluster.runtime.extras import install_command
lazy from tui.web.host.mode import MirrorMode
lazy from tui.web.listener import load_tls_context, open_socket
lazy from tui.web.server import serve
lazy from tui.web.settings import LOOPBACK, ShareSettings, parse_public_url

if TYPE_CHECKING:
    from tui.shell.mode import Mode

MIRROR_HELP: Final = "Mirror the dashboard to browsers through a read-only link."
# The parameter names of the options other than `--share`.
NETWORK_PARAMETERS: Final = ("share_port", "share_bind", "share_cert", "share_key", "public_url")
_PEM_FILE: Final = click.Path(exists=True, dir_okay=False, path_type=Path)
_NETWORK_OPTIONS: Final = (
    click.option(
        "--share-port",
        type=click.IntRange(0, 65_535),
        metavar="PORT",
        help="Port to listen on with --share (default: a free port).",
    ),
    click.option(
        "--share-bind",
        metavar="ADDRESS",
        help="IP address to listen on with --share (default: 127.0.0.1). Any address other than loopback needs "
        "--share-cert.",
    ),
    click.option("--share-cert", type=_PEM_FILE, help="TLS certificate chain for --share, in PEM format."),
    click.option(
        "--share-key", type=_PEM_FILE, help="Private key for --share-cert, if the certificate file does not include it."
    ),
    click.option("--public-url", metavar="URL", help="Base URL of the links, if browsers connect through a proxy."),
)


def share_options[Result](help_text: str = MIRROR_HELP) -> Callable[[Callable[..., Result]], Callable[..., Result]]:
    """Return a decorator that adds the options to a command, which receives them as `share: ShareSettings | None`.

    `help_text` describes `--share`. The settings are checked before the command runs.
    """

    def decorate(command: Callable[..., Result]) -> Callable[..., Result]:
        @functools.wraps(command)
        def run(*arguments: Any, share: bool, **options: Any) -> Result:
            given = {name: value for name in NETWORK_PARAMETERS if (value := options.pop(name)) is not None}
            if given and not share:
                raise UsageError(f"--{next(iter(given)).replace('_', '-')} needs --share")
            return command(*arguments, share=_build_settings(**given) if share else None, **options)

        for option in reversed((click.option("--share", is_flag=True, help=help_text), *_NETWORK_OPTIONS)):
            option(run)
        return run

    return decorate


def reject_share(share: ShareSettings | None, alternatives: str) -> None:
    """Raise `UsageError` if `--share` was given. Call this when a command runs without a dashboard.

    `alternatives` names the options that disable the dashboard, such as "--headless or --lines", for the error message.
    """
    if share is not None:
        raise UsageError(f"--share mirrors the dashboard: it needs a terminal, and cannot be used with {alternatives}")


@asynccontextmanager
async def mirror_modes(share: ShareSettings | None) -> AsyncIterator[list[Mode[Any]]]:
    """Run the sharing server for the duration of the block, and print the URL for viewers to standard output.

    Yield a list with the dashboard mode that mirrors the screen to the server. If `share` is None, start no server and
    yield an empty list. Standard output must be the terminal of the user who is sharing.
    """
    if share is None:
        yield []
        return
    async with serve(share) as links:
        mode = MirrorMode(links)
        print(f"read-only link: {mode.link.url}", flush=True)  # not to standard error, which may be a log file
        yield [mode]


def _build_settings(
    share_port: int = 0,
    share_bind: str = "localhost",
    share_cert: Path | None = None,
    share_key: Path | None = None,
    public_url: str | None = None,
) -> ShareSettings:
    """Build the settings and check that a server can start with them, so that errors appear before a lab starts."""
    address = share_bind.strip().strip("[]").lower()
    settings = ShareSettings(
        LOOPBACK if address == "localhost" else address,
        share_port,
        share_cert,
        share_key,
        None if public_url is None else parse_public_url(public_url),
    )
    settings.validate()
    if importlib.util.find_spec("aiohttp") is None:
        raise EnvironmentFailed(f"--share needs aiohttp from the 'web' extra: {install_command('web', 'aiohttp')}")
    load_tls_context(settings)
    open_socket(settings).close()
    return settings
