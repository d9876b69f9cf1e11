"""The `--metrics PORT` option, and the hooks through which a command exports the metrics of its lab or drill.

The option starts a Prometheus metrics server, which is stored in the click context and stops when the command ends. The
hooks are the `export_*` functions. Without the option, they do nothing, and the metrics code is not imported.
"""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from importlib.util import find_spec
from typing import TYPE_CHECKING

import click

from cluster.core.errors import EnvironmentFailed
from tui.cli.exits import GOOD, print_error
lazy from cluster.runtime.extras import install_command
lazy from tui.metrics.drill import export_drill
lazy from tui.metrics.server import serve_metrics

if TYPE_CHECKING:
    from cluster.telemetry.view import ClusterView
    from scenarios.drill.engine.session import DrillSession
    from scenarios.spec.model import IncidentSpec
    from tui.metrics.server import MetricsServer

_CONTEXT_KEY = "faultline.metrics"


def _start_server(context: click.Context, parameter: click.Parameter, port: int | None) -> None:
    if port is None or context.resilient_parsing:
        return
    if find_spec("prometheus_client") is None:
        raise EnvironmentFailed(
            f"--metrics needs prometheus-client from the 'web' extra: {install_command('web', 'prometheus-client')}"
        )
    server = context.meta[_CONTEXT_KEY] = context.with_resource(serve_metrics(port))
    if not port:
        print_error(f"metrics: {server.url}", GOOD)


METRICS_OPTION = click.option(
    "--metrics",
    type=click.IntRange(0, 65_535),
    metavar="PORT",
    expose_value=False,
    callback=_start_server,
    help="Serve Prometheus metrics at http://127.0.0.1:PORT/metrics.",
)


def find_metrics_server() -> MetricsServer | None:
    """Return the server of the running command, or None if `--metrics` was not given."""
    context = click.get_current_context(silent=True)
    return context.meta.get(_CONTEXT_KEY) if context is not None else None


def export_lab_metrics(current_view: Callable[[], ClusterView]) -> None:
    """Export a lab's metrics from now on.

    `current_view` returns the lab's latest state. The server's threads call it, so it must be thread-safe.
    """
    if (server := find_metrics_server()) is not None:
        # Now, so that the first scrape does not delay a running lab.
        from tui.metrics.lab import sample_lab  # noqa: PLC0415

        server.collector.set_source(lambda: sample_lab(current_view()))


def export_drill_metrics(spec: IncidentSpec, session: DrillSession) -> AbstractAsyncContextManager[None]:
    """Return a context in which a drill's metrics are exported."""
    if (server := find_metrics_server()) is None:
        return nullcontext()
    return export_drill(server.collector.set_source, spec.drill, session)
