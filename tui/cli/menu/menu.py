"""`faultline menu`: show the menu without starting a lab."""

import asyncio

import click

from tui.cli.exits import GOOD, INTERRUPTED
lazy from cluster.lab.session.idle import IdleSession
lazy from cluster.telemetry.view import EMPTY
lazy from tui.app import DashboardOptions
lazy from tui.cli.dashboard import build_app, require_terminal, run_app
lazy from tui.state import UiState


@click.command("menu")
def command() -> int:
    """Choose a drill, talk, incident, server or past result.

    Type to filter the list, and press enter to start an entry. Quitting the entry returns to the menu. In the
    dashboard, press O to open the menu.
    """

    async def run() -> int:
        session = IdleSession()
        options = DashboardOptions(on_start=lambda app: app.open_menu(is_standalone=True))
        app = build_app(session, EMPTY, UiState(has_lab=False), "", options)
        return INTERRUPTED if await run_app(app, session) else GOOD

    require_terminal()
    return asyncio.run(run())
