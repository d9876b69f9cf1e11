"""`faultline verify RUN_DIR`: recompute the verdict of a finished incident run from the records in its directory."""

from pathlib import Path

import click

from tui.cli.incident.options import JSON_OPTION, exit_code, print_result
from tui.cli.wrapping import wrap_report
lazy from cluster.processes.rundir import absolute_path
lazy from scenarios.catalog import resolve_incident
lazy from scenarios.verdict.run_summary import format_run
lazy from scenarios.verdict.verdicts import verify


@click.command("verify")
@click.argument("run_dir", type=click.Path(path_type=Path))
@click.option(
    "--incident",
    default="",
    metavar="DIR",
    type=click.Path(),
    help="The incident's directory, if the incident is neither built in nor configured.",
)
@JSON_OPTION
def command(run_dir: Path, incident: str, as_json: bool) -> int:
    """Verify a finished incident run against its raw records.

    RUN_DIR is the directory in which `faultline run` saved the run's records. The verdict is ERROR if a record was
    changed, removed or reordered.
    """
    outcome = verify(absolute_path(run_dir), resolve_incident(incident) if incident else "")
    print_result(outcome, lambda: wrap_report(format_run(outcome)), as_json=as_json)
    return exit_code(outcome.verdict)
